//! Names that tell nothing but their host: what `agg-1` calls `mem_agg-1` and `agg-2` calls `mem_agg-2` is one thing, and
//! must not keep the two from being a group.

use std::collections::{BTreeMap, BTreeSet};

use super::stated::Stated;
use crate::notation::Name;

/// Gives such things the name that is left without the host, if several daemons have it.
pub(super) fn share(stated: &mut [Stated]) {
    // How many daemons have each name that is left.
    let mut daemons: BTreeMap<Name, usize> = BTreeMap::new();
    let mut shared: Vec<BTreeMap<Name, Name>> = Vec::new();
    for daemon in stated.iter_mut() {
        let hosts = hosts(daemon);
        let names: BTreeSet<Name> = names(daemon).into_iter().map(|name| name.clone()).collect();
        let without = |name: &Name| {
            let left = hosts.iter().find_map(|host| without_host(name, host)).map(Name::from)?;
            Some((name.clone(), left)).filter(|(_, left)| !names.contains(left))
        };
        let renamed: BTreeMap<Name, Name> = names.iter().filter_map(without).collect();
        for left in renamed.values().collect::<BTreeSet<_>>() {
            *daemons.entry(left.clone()).or_default() += 1;
        }
        shared.push(renamed);
    }
    for (daemon, renamed) in stated.iter_mut().zip(shared) {
        for name in names(daemon) {
            if let Some(left) = renamed.get(name).filter(|left| daemons.get(*left).is_some_and(|count| *count > 1)) {
                name.clone_from(left);
            }
        }
    }
}

/// The names that a group of aggregators has in common.
fn names(daemon: &mut Stated) -> Vec<&mut Name> {
    let Stated { policies, plugins, listeners, .. } = daemon;
    let stores: BTreeSet<Name> = policies.iter().map(|policy| policy.plugin.clone()).collect();
    let plugins = plugins.iter_mut().map(|plugin| &mut plugin.instance).filter(|instance| stores.contains(*instance));
    let policies = policies.iter_mut().flat_map(|policy| [&mut policy.name, &mut policy.plugin]);
    plugins.chain(policies).chain(listeners.iter_mut().map(|listener| &mut listener.name)).collect()
}

/// The names that a daemon may have for its host.
fn hosts(daemon: &Stated) -> Vec<String> {
    let listens = daemon.listens.iter().filter_map(|listen| listen.host.as_deref());
    let full = [daemon.name.as_str(), daemon.identity()].into_iter().chain(listens);
    let both = full.flat_map(|host| [host, host.split('.').next().unwrap_or(host)]);
    both.filter(|host| !host.is_empty()).map(str::to_owned).collect()
}

/// The rest of a name without that of its host, if that stands in it as a word of its own.
fn without_host(name: &str, host: &str) -> Option<String> {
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
    fn a_host_in_a_name_is_a_word_of_its_own() {
        let left = |name| without_host(name, "agg-1");
        assert_eq!(left("mem_agg-1").as_deref(), Some("mem"));
        assert_eq!(left("agg-1.mem").as_deref(), Some("mem"));
        assert_eq!(left("mem_agg-1_csv").as_deref(), Some("mem_csv"));
        assert_eq!([left("mem_agg-12"), left("agg-1"), left("mem")], [None, None, None]);
    }
}
