//! Finds the daemons that operators name as they like: by daemon, producer or host.

use std::collections::{BTreeMap, BTreeSet};

use super::{Cluster, Daemon};
use crate::document::diagnostic::nearest;
use crate::notation::hostlist::Hostlist;
use crate::notation::words::many;
use crate::notation::{Name, excerpt};

/// The most memory that the names of one request may take. Any client can send names; those of 30,000 nodes take 3 MB.
const MOST_BYTES: usize = 16 << 20;

/// Why the names that an operator has given cannot be looked for: the cluster has none of these, they are no hostlist, or
/// they are more than any cluster has.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("{0}")]
pub struct UnknownNames(String);

/// The daemons that hostlists of daemons, producers or hosts mean, in counting order. A host may be named in capitals, with
/// or without its domain, or with the port of the daemon as `HOST:PORT`, as producers are called that advertise themselves.
///
/// # Errors
/// [`UnknownNames`]
pub fn daemons_named<'c, S: AsRef<str>>(
    cluster: &'c Cluster,
    hostlists: &[S],
) -> Result<Vec<&'c Daemon>, UnknownNames> {
    let (mut wanted, mut mistake) = (BTreeSet::new(), None);
    let mut bytes = 0;
    for text in hostlists.iter().map(AsRef::as_ref) {
        match Hostlist::parse(text) {
            Ok(list) => {
                bytes += list.bytes();
                if bytes > MOST_BYTES {
                    return Err(UnknownNames(format!("hostlist {} expands to too many names", excerpt(text))));
                }
                wanted.extend(list.expand());
            }
            // The brackets of an IPv6 address are not those of a hostlist.
            Err(error) => {
                wanted.insert(text.trim().to_owned());
                mistake = Some(format!("{error} in hostlist {}", excerpt(text)));
            }
        }
    }
    let mut unknown = wanted.clone();
    let mut found = daemons_called(cluster, &wanted, &mut |name| {
        unknown.remove(name);
        wanted.contains(name)
    });
    if !unknown.is_empty() {
        // Other programs write the names of hosts otherwise.
        let mut spelled: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for name in &unknown {
            spelled.entry(short(name).to_lowercase()).or_default().push(name.clone());
        }
        found = daemons_called(cluster, &wanted, &mut |name| {
            let alike = spelled.get(&short(name).to_lowercase()).into_iter().flatten();
            let mut alike = alike.filter(|asked| are_one_host(asked, name)).peekable();
            let is_meant = wanted.contains(name) || alike.peek().is_some();
            alike.for_each(|asked| _ = unknown.remove(asked));
            is_meant
        });
    }
    if unknown.is_empty() {
        return Ok(found);
    }
    let (first, others) = (unknown.iter().map(|name| Name::from(name.as_str())).min(), unknown.len() - 1);
    let first = first.map(|name| excerpt(&name)).unwrap_or_default();
    let names = if others > 0 { format!("{first} (and {})", many(others, "more unknown name")) } else { first };
    let range = unknown.iter().find_map(|name| range_in(name)).map(|range| format!("; write a range as `{range}`"));
    let near = || {
        let names = cluster.daemons.values().flat_map(|daemon| [daemon.name.as_str(), &daemon.host]);
        nearest(unknown.first()?, names).map(|near| format!("; did you mean `{near}`?"))
    };
    let range = range.or_else(near).unwrap_or_default();
    Err(UnknownNames(mistake.unwrap_or_else(|| format!("the cluster has no daemon, producer or host {names}{range}"))))
}

/// The daemons of which any name `is_meant`. It is asked for each of them.
fn daemons_called<'c>(
    cluster: &'c Cluster,
    wanted: &BTreeSet<String>,
    is_meant: &mut dyn FnMut(&str) -> bool,
) -> Vec<&'c Daemon> {
    let has_addresses = wanted.iter().any(|name| name.contains(':'));
    let is_called = |daemon: &&Daemon| {
        let mut is_called = false;
        let mut look_at = |name: &str| is_called |= is_meant(name);
        [daemon.name.as_str(), &daemon.host, short(&daemon.host)].into_iter().for_each(&mut look_at);
        for endpoint in &daemon.endpoints {
            let host = daemon.host_of(endpoint);
            [endpoint.name.as_str(), host, short(host)].into_iter().for_each(&mut look_at);
            if has_addresses {
                look_at(&format!("{host}:{}", endpoint.port));
            }
        }
        is_called
    };
    cluster.daemons.values().filter(is_called).collect()
}

/// Whether two spellings of a name may be of one host: only one of them may lack the domain.
fn are_one_host(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
        || (short(one) == one) != (short(other) == other) && short(one).eq_ignore_ascii_case(short(other))
}

/// The hostlist that is meant by `n09-n12`, or by `n09-12`.
fn range_in(name: &str) -> Option<String> {
    let (first, last) = name.rsplit_once('-')?;
    let (prefix, first) = first.split_at(first.trim_end_matches(|letter: char| letter.is_ascii_digit()).len());
    let last = last.strip_prefix(prefix).unwrap_or(last);
    let are_numbers = !prefix.is_empty() && [first, last].iter().all(|text| text.parse::<u64>().is_ok());
    are_numbers.then(|| format!("{prefix}[{first}-{last}]"))
}

/// A host name without its domain; an address as it is.
fn short(host: &str) -> &str {
    match host.split_once('.') {
        Some((short, _)) if !host.contains(':') && !host.starts_with(|first: char| first.is_ascii_digit()) => short,
        _ => host,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec;

    fn named(names: &[&str]) -> Result<Vec<String>, UnknownNames> {
        let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml").replace("NETWORK.31", "top.example");
        let cluster = spec::sound(&yaml.replace("NETWORK", "10.0.0"));
        Ok(daemons_named(&cluster, names)?.into_iter().map(|daemon| daemon.name.to_string()).collect())
    }

    #[test]
    fn a_daemon_is_found_by_each_of_its_names() {
        for name in ["sampler-4", "sampler-4-ep", "10.0.0.4", "10.0.0.4:10001"] {
            assert_eq!(named(&[name]), Ok(vec!["sampler-4".to_owned()]), "{name}");
        }
        for name in ["top", "top.example", "top.example:10201"] {
            assert_eq!(named(&[name]), Ok(vec!["top".to_owned()]), "{name}");
        }
        assert_eq!(named(&["sampler-[3-5]", "agg-1"]).unwrap().len(), 4);
        for name in ["Sampler-4", "sampler-4.example.org", "SAMPLER-4.example.org"] {
            assert_eq!(named(&[name, "agg-1"]), Ok(vec!["agg-1".to_owned(), "sampler-4".to_owned()]), "{name}");
        }
        assert!(!are_one_host("n1.a.org", "n1.b.org"), "they are of different domains");
    }

    #[test]
    fn names_that_the_cluster_does_not_have_are_told() {
        let error = named(&["sampler-[7-10]", "node-3"]).unwrap_err();
        assert!(error.0.contains(" node-3 ") && error.0.contains(" 2 "), "{error}");
        for range in ["n09-n12", "n09-12"] {
            assert!(named(&[range]).unwrap_err().0.contains("`n[09-12]`"), "{range}");
        }
        let malformed = Hostlist::parse("sampler-[7").err().unwrap();
        assert!(named(&["sampler-[7"]).unwrap_err().0.starts_with(&malformed.message));
    }

    proptest::proptest! {
        #[test]
        fn any_name_is_found_or_refused_with_a_reason(name in r"[aé€ß1 .:,\[\]-]{0,8}") {
            assert!(named(&[&name]).is_err_and(|reason| !reason.0.is_empty()), "{name}");
        }
    }

    #[test]
    fn a_short_question_for_a_million_names_costs_nothing() {
        for text in ["sampler-[0-999999]", &format!("{}[0-99][0-99]", "1a".repeat(4_000))] {
            let ask = || assert!(named(&[text]).unwrap_err().0.contains(&excerpt(text)));
            let bytes = allocation_counter::measure(ask).bytes_max;
            assert!(bytes < 2_000_000, "{bytes} bytes");
        }
        let long = named(&[&"1a".repeat(4_000)]).unwrap_err().to_string();
        assert!(long.len() < 400, "{long}");
    }
}
