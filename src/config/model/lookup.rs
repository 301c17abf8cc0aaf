//! Finds daemons by any name that an operator may use: that of the daemon, a producer or the host.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;

use super::{Cluster, Daemon};
use crate::config::yaml::diagnostic::nearest;
use crate::util::hostlist::{self, Hostlist};
use crate::util::words::pluralize;
use crate::util::{Name, excerpt};

/// The memory limit for the names of one request, since any client can send names. The names of 30,000 nodes take 3 MB.
const MAX_REQUESTED_NAME_BYTES: usize = 16 << 20;

/// A part of a name can match every node.
const MAX_PARTIAL_MATCHES: usize = 20;

/// A failed lookup: a name is not in the cluster, or a hostlist is invalid or too large.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("{0}")]
pub struct UnknownNames(String);

/// Returns the daemons that match hostlists of daemon, producer or host names, in natural order. A host name matches in
/// any case, and with or without its domain. `HOST:PORT`, the name of an advertised producer, matches too.
///
/// # Errors
/// Returns [`UnknownNames`] if a name matches no daemon, or if the hostlists are too large.
pub fn find_daemons<'c, S: AsRef<str>>(cluster: &'c Cluster, hostlists: &[S]) -> Result<Vec<&'c Daemon>, UnknownNames> {
    find_daemons_or(cluster, hostlists, |_| false, |_| false)
}

/// Returns a hostlist of the daemons among the names in `text` or, if there are none, of the first ones whose name or
/// host contains it. Returns `None` if nothing matches.
pub(crate) fn search_daemons(cluster: &Cluster, text: &str) -> Option<String> {
    let mut found = find_daemons_or(cluster, &[text], |_| false, |_| true).unwrap_or_default();
    if found.is_empty() {
        let part = text.trim().to_lowercase();
        let contains = |daemon: &&Daemon| {
            [daemon.name.as_str(), &daemon.host].iter().any(|name| name.to_lowercase().contains(&part))
        };
        found = cluster.daemons.values().filter(contains).take(MAX_PARTIAL_MATCHES).collect();
    }
    (!found.is_empty()).then(|| hostlist::fold(found.iter().map(|daemon| &daemon.name)))
}

/// Like [`find_daemons`], but a name that matches no daemon is no error if `accept` returns `true` for it.
///
/// If all names are `is_exact`, they mean only the daemons of these names. That saves the search by host, which visits the
/// whole cluster.
pub(crate) fn find_daemons_or<'c, S: AsRef<str>>(
    cluster: &'c Cluster,
    hostlists: &[S],
    is_exact: impl Fn(&str) -> bool,
    mut accept: impl FnMut(&str) -> bool,
) -> Result<Vec<&'c Daemon>, UnknownNames> {
    let mut requested = BTreeSet::new();
    let mut parse_error = None;
    let mut bytes = 0;
    for text in hostlists.iter().map(AsRef::as_ref) {
        match Hostlist::parse(text) {
            Ok(list) => {
                bytes += list.bytes();
                if bytes > MAX_REQUESTED_NAME_BYTES {
                    return Err(UnknownNames(format!("hostlist {} expands to too many names", excerpt(text))));
                }
                requested.extend(list.expand());
            }
            // The brackets of an IPv6 address are not those of a hostlist.
            Err(error) => {
                requested.insert(text.trim().to_owned());
                parse_error = Some(format!("{error} in hostlist {}", excerpt(text)));
            }
        }
    }
    let mut unknown = requested.clone();
    let are_exact = requested.iter().all(|name| is_exact(name));
    let mut found = if are_exact {
        let daemons = requested.iter().filter_map(|name| cluster.daemons.get(&Name::from(name.as_str())));
        daemons
            .inspect(|daemon| _ = unknown.remove(daemon.name.as_str()))
            .sorted_by_key(|daemon| &daemon.name)
            .collect()
    } else {
        matching_daemons(cluster, &requested, &mut |name| {
            unknown.remove(name);
            requested.contains(name)
        })
    };
    if !are_exact && !unknown.is_empty() {
        // Other programs may write host names in another case, or with or without the domain.
        let mut spelled: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for name in &unknown {
            spelled.entry(without_domain(name).to_lowercase()).or_default().push(name.clone());
        }
        found = matching_daemons(cluster, &requested, &mut |name| {
            let alike = spelled.get(&without_domain(name).to_lowercase()).into_iter().flatten();
            let mut alike = alike.filter(|spelling| is_same_host(spelling, name)).peekable();
            let is_match = requested.contains(name) || alike.peek().is_some();
            alike.for_each(|spelling| _ = unknown.remove(spelling));
            is_match
        });
    }
    unknown.retain(|name| !accept(name));
    if unknown.is_empty() {
        return Ok(found);
    }
    let others = unknown.len() - 1;
    let first = unknown.iter().map(|name| Name::from(name.as_str())).min();
    let first = first.map_or_default(|name| excerpt(&name));
    let names = if others > 0 { format!("{first} (and {})", pluralize(others, "more unknown name")) } else { first };
    let range =
        unknown.iter().find_map(|name| intended_hostlist(name)).map(|range| format!("; write a range as `{range}`"));
    let near = || {
        let names = cluster.daemons.values().flat_map(|daemon| [daemon.name.as_str(), &daemon.host]);
        nearest(unknown.first()?, names).map(|near| format!("; did you mean `{near}`?"))
    };
    let range = range.or_else(near).unwrap_or_default();
    Err(UnknownNames(
        parse_error.unwrap_or_else(|| format!("the cluster has no daemon, producer or host {names}{range}")),
    ))
}

/// Returns the daemons that have a name for which `is_match` is true. Calls `is_match` for every name of every daemon.
fn matching_daemons<'c>(
    cluster: &'c Cluster,
    requested: &BTreeSet<String>,
    is_match: &mut dyn FnMut(&str) -> bool,
) -> Vec<&'c Daemon> {
    let has_addresses = requested.iter().any(|name| name.contains(':'));
    let has_match = |daemon: &&Daemon| {
        let mut has_match = false;
        let mut check = |name: &str| has_match |= is_match(name);
        [daemon.name.as_str(), &daemon.host, without_domain(&daemon.host)].into_iter().for_each(&mut check);
        for endpoint in &daemon.endpoints {
            let host = daemon.host_of(endpoint);
            [endpoint.name.as_str(), host, without_domain(host)].into_iter().for_each(&mut check);
            if has_addresses {
                check(&format!("{host}:{}", endpoint.port));
            }
        }
        has_match
    };
    cluster.daemons.values().filter(has_match).collect()
}

/// Returns whether two names may denote the same host: they are equal except for case, or for a domain that one lacks.
fn is_same_host(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
        || (without_domain(one) == one) != (without_domain(other) == other)
            && without_domain(one).eq_ignore_ascii_case(without_domain(other))
}

/// Returns the hostlist that is probably intended by `n09-n12` or `n09-12`.
fn intended_hostlist(name: &str) -> Option<String> {
    let (first, last) = name.rsplit_once('-')?;
    let (prefix, first) = first.split_at(first.trim_end_matches(|letter: char| letter.is_ascii_digit()).len());
    let last = last.trim_prefix(prefix);
    let are_numbers = !prefix.is_empty() && [first, last].iter().all(|text| text.parse::<u64>().is_ok());
    are_numbers.then(|| format!("{prefix}[{first}-{last}]"))
}

/// Returns a host name without its domain. An IP address is returned unchanged.
fn without_domain(host: &str) -> &str {
    match host.split_once('.') {
        Some((short, _)) if !host.contains(':') && !host.starts_with(|first: char| first.is_ascii_digit()) => short,
        _ => host,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse;

    fn named(names: &[&str]) -> Result<Vec<String>, UnknownNames> {
        let yaml = include_str!("../../../tests/fixtures/programs/cluster.yaml").replace("NETWORK.31", "top.example");
        let cluster = parse::parse_valid(&yaml.replace("NETWORK", "10.0.0"));
        Ok(find_daemons(&cluster, names)?.into_iter().map(|daemon| daemon.name.to_string()).collect())
    }

    #[test]
    fn daemon_is_found_by_each_of_its_names() {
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
        assert!(!is_same_host("n1.a.org", "n1.b.org"), "they are of different domains");
    }

    #[test]
    fn unknown_names_are_reported() {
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
    fn huge_hostlist_is_rejected_without_expanding_it() {
        for text in ["sampler-[0-999999]", &format!("{}[0-99][0-99]", "1a".repeat(4_000))] {
            let query = || assert!(named(&[text]).unwrap_err().0.contains(&excerpt(text)));
            let bytes = allocation_counter::measure(query).bytes_max;
            assert!(bytes < 2_000_000, "{bytes} bytes");
        }
        let long = named(&[&"1a".repeat(4_000)]).unwrap_err().to_string();
        assert!(long.len() < 400, "{long}");
    }
}
