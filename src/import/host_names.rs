//! Removes host names from the names of objects. `mem_agg-1` on `agg-1` and `mem_agg-2` on `agg-2` are the same object,
//! and must not keep the two aggregators from forming a group.

use std::collections::{BTreeMap, BTreeSet};

use super::parsed::ParsedDaemon;
use crate::util::Name;

/// Strips the host from each object name, provided that several daemons end up with the same name.
pub(super) fn strip(parsed: &mut [ParsedDaemon]) {
    // The number of daemons that have each stripped name.
    let mut daemons: BTreeMap<Name, usize> = BTreeMap::new();
    let mut shared: Vec<BTreeMap<Name, Name>> = Vec::new();
    for daemon in parsed.iter_mut() {
        let hosts = host_name_candidates(daemon);
        let names: BTreeSet<Name> = object_names(daemon).into_iter().map(|name| name.clone()).collect();
        let without = |name: &Name| {
            let stripped = hosts.iter().find_map(|host| without_host(name, host)).map(Name::from)?;
            Some((name.clone(), stripped)).filter(|(_, stripped)| !names.contains(stripped))
        };
        let renamed: BTreeMap<Name, Name> = names.iter().filter_map(without).collect();
        for stripped in renamed.values().collect::<BTreeSet<_>>() {
            *daemons.entry(stripped.clone()).or_default() += 1;
        }
        shared.push(renamed);
    }
    for (daemon, renamed) in parsed.iter_mut().zip(shared) {
        for name in object_names(daemon) {
            if let Some(stripped) =
                renamed.get(name).filter(|stripped| daemons.get(*stripped).is_some_and(|count| *count > 1))
            {
                name.clone_from(stripped);
            }
        }
    }
}

/// Returns the object names that must be equal within an aggregator group.
fn object_names(daemon: &mut ParsedDaemon) -> Vec<&mut Name> {
    let ParsedDaemon { policies, plugins, listeners, .. } = daemon;
    let stores: BTreeSet<Name> = policies.iter().map(|policy| policy.plugin.clone()).collect();
    let plugins = plugins.iter_mut().map(|plugin| &mut plugin.instance).filter(|instance| stores.contains(*instance));
    let policies = policies.iter_mut().flat_map(|policy| [&mut policy.name, &mut policy.plugin]);
    plugins.chain(policies).chain(listeners.iter_mut().map(|listener| &mut listener.name)).collect()
}

/// Returns the possible names of a daemon's host, with and without the domain.
fn host_name_candidates(daemon: &ParsedDaemon) -> Vec<String> {
    let listens = daemon.listens.iter().filter_map(|listen| listen.host.as_deref());
    let full = [daemon.name.as_str(), daemon.identity()].into_iter().chain(listens);
    let both = full.flat_map(|host| [host, host.split('.').next().unwrap_or(host)]);
    both.filter(|host| !host.is_empty()).map(str::to_owned).collect()
}

/// Returns `name` without `host`, or `None` unless `host` is a separate word in a longer name.
fn without_host(name: &str, host: &str) -> Option<String> {
    // Compiling takes far longer, and an aggregator can have thousands of policies.
    if !name.contains(host) {
        return None;
    }
    let expression = format!("^(?:(.+)[-_.:/])?{}(?:[-_.:/](.+))?$", regex::escape(host));
    let found = regex::Regex::new(&expression).ok()?.captures(name)?;
    match [found.get(1), found.get(2)].map(|part| part.map(|part| part.as_str())) {
        [Some(before), Some(after)] => Some(format!("{before}{}{after}", &name[before.len()..=before.len()])),
        [before, after] => before.or(after).map(str::to_owned),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_is_stripped_only_as_a_separate_word() {
        let stripped = |name| without_host(name, "agg-1");
        assert_eq!(stripped("mem_agg-1").as_deref(), Some("mem"));
        assert_eq!(stripped("agg-1.mem").as_deref(), Some("mem"));
        assert_eq!(stripped("mem_agg-1_csv").as_deref(), Some("mem_csv"));
        assert_eq!([stripped("mem_agg-12"), stripped("agg-1"), stripped("mem")], [None, None, None]);
    }
}
