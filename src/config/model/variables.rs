//! Replaces `${NAME}` by the value from a daemon's `environment`, where maestro needs that value itself.
//!
//! A variable that the configuration does not define may still exist in the environment of the ldmsd process. It is
//! sent unchanged.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::{Cluster, Daemon};
use crate::util::{Interval, Name};

/// Returns `text` with the variables that `environment` defines replaced. Others remain.
pub(crate) fn expand_variables(text: &str, environment: &BTreeMap<String, String>) -> String {
    let mut expanded = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("${")
        && let Some((variable, after)) = after.split_once('}')
    {
        expanded.push_str(before);
        match environment.get(variable) {
            Some(value) => expanded.push_str(value),
            None => expanded.extend(["${", variable, "}"]),
        }
        rest = after;
    }
    expanded + rest
}

impl Daemon {
    /// Returns `text` with the variables that the daemon's `environment` defines replaced. Others remain.
    pub fn expand(&self, text: &str) -> String {
        expand_variables(text, &self.environment)
    }

    /// Returns the value that an interval or offset has on this daemon. Returns `time` unchanged if the daemon's
    /// `environment` does not define its variable.
    pub(crate) fn resolve(&self, time: &Interval) -> Interval {
        if time.us().is_some() {
            return time.clone();
        }
        let resolved = Interval::parse(&self.expand(time.as_written())).ok();
        resolved.filter(|resolved| resolved.us().is_some()).unwrap_or_else(|| time.clone())
    }
}

impl Cluster {
    /// Expands `${NAME}` in the intervals and offsets of plugins and updaters, where the result is the same on all of
    /// their daemons.
    pub(crate) fn resolve_interval_variables(&mut self) {
        let Cluster { daemons, groups, samplers, plugins } = self;
        let of_samplers = samplers.values().map(|group| (&group.plugins, &group.daemons));
        let of_aggregators = groups.values().map(|group| (&group.plugins, &group.aggregators));
        let uses = of_samplers.chain(of_aggregators).flat_map(|(keys, users)| keys.iter().map(move |key| (key, users)));
        for (key, users) in uses.into_group_map() {
            let Some(plugin) = plugins.get_mut(key) else { continue };
            for time in plugin.interval.iter_mut().chain(&mut plugin.offset) {
                resolve_if_uniform(time, users.iter().copied().flatten(), daemons);
            }
        }
        for group in groups.values_mut() {
            for updater in &mut group.updaters {
                for time in std::iter::once(&mut updater.interval).chain(&mut updater.offset) {
                    resolve_if_uniform(time, group.aggregators.iter(), daemons);
                }
            }
        }
    }
}

fn resolve_if_uniform<'a>(
    time: &mut Interval,
    users: impl Iterator<Item = &'a Name>,
    daemons: &BTreeMap<Name, Daemon>,
) {
    if time.us().is_some() {
        return;
    }
    let mut values = users.filter_map(|name| daemons.get(name)).map(|daemon| daemon.resolve(time));
    if let Some(first) = values.next()
        && values.all(|value| value == first)
    {
        *time = first;
    }
}
