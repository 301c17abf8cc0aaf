//! Queries maestro about any number of names, although a URL can hold only about 64 kB.

use std::collections::BTreeSet;

use anyhow::bail;
use form_urlencoded::Serializer;
use serde::de::DeserializeOwned;

use super::finder::Finder;
use crate::http::QueryError;
use crate::util::hostlist::{self, Hostlist};
use crate::util::{Name, excerpt};

/// The maximum size of the names in one request. Percent-encoding can triple it.
const MAX_LIST_BYTES: usize = 20_000;

/// The maximum memory for the expanded names of one command.
const MAX_EXPANDED_BYTES: usize = 64 << 20;

/// Requests the list at `path` for `names`, or for all daemons if `names` is empty. `path` must end in `?` or in a
/// query parameter. An item may appear twice if the names need several requests.
pub(crate) async fn query_by_names<T: DeserializeOwned>(
    maestro: &Finder,
    path: &str,
    names: &[String],
) -> anyhow::Result<Vec<T>> {
    if names.is_empty() {
        return maestro.query(path).await;
    }
    let query_start = path.find('?').map_or(path.len(), |mark| mark + 1);
    let mut items = Vec::new();
    for list in split_into_short_hostlists(names)? {
        let request = Serializer::for_suffix(path.to_owned(), query_start).append_pair("name", &list).finish();
        items.extend(maestro.query::<Vec<T>>(&request).await?);
    }
    Ok(items)
}

/// Returns hostlists of at most [`MAX_LIST_BYTES`] each, which together expand to the same names as `words`.
fn split_into_short_hostlists(words: &[String]) -> anyhow::Result<Vec<String>> {
    let joined = words.join(",");
    if joined.len() <= MAX_LIST_BYTES {
        return Ok(vec![joined]);
    }
    // maestro would refuse these names, too.
    let refusal = |reason: String| QueryError::Refused(excerpt(&reason));
    let all = Hostlist::parse(&joined).map_err(|error| refusal(error.message))?;
    if all.bytes() > MAX_EXPANDED_BYTES {
        bail!(refusal(format!("{} names are more than any cluster has", all.count())));
    }
    let names: BTreeSet<Name> = all.expand().into_iter().map(Name::from).collect();
    let mut lists: Vec<String> = Vec::new();
    for word in hostlist::fold(&names).split(',') {
        match lists.last_mut() {
            _ if word.len() > MAX_LIST_BYTES => bail!(refusal(format!("this name is too long: {word}"))),
            Some(list) if list.len() + word.len() < MAX_LIST_BYTES => list.extend([",", word]),
            _ => lists.push(word.to_owned()),
        }
    }
    Ok(lists)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consecutive_words_become_one_short_hostlist() {
        let words: Vec<String> = (1..=6_000).chain(1..=6_000).map(|number| format!("nid{number:06}")).collect();
        assert_eq!(split_into_short_hostlists(&words).unwrap(), ["nid[000001-006000]"]);
    }

    #[test]
    fn scattered_words_are_spread_over_several_lists() {
        let words: Vec<String> = (1..=15_000).map(|number| format!("nid{:06}", 2 * number)).collect();
        let lists = split_into_short_hostlists(&words).unwrap();
        assert!(lists.iter().all(|list| list.len() <= MAX_LIST_BYTES));
        assert_eq!(hostlist::expand(&lists.join(",")).unwrap(), words);
    }
}
