//! Builds the status of the groups and daemons that this maestro instance manages.

use std::collections::BTreeMap;

use crate::controller::configuration::Configuration;
use crate::controller::configuration::exemptions::{drained_samplers, paused_daemons};
use crate::controller::facts::contact::Health;
use crate::controller::facts::view::Outage;
use crate::controller::planning::plan_context;
use crate::controller::planning::plan_context::PlanInputs;
use crate::controller::state::ClusterState;
use crate::ldmsd::{LdmsVersion, Standing};
use crate::report::StatusReason;
use crate::report::TOGETHER_MS;
use crate::report::status::{
    self, Down, Group, Refusal, Restarts, Rollout, RunningVersion, Samplers, Status, VersionCaveat,
};
use crate::util::{NameSet, Now};

pub(crate) fn status(state: &ClusterState, configuration: &Configuration, inputs: PlanInputs<'_>, now: Now) -> Status {
    let refusals: Vec<Refusal> = state.daemons.names().flat_map(|name| state.refusals_of(name)).collect();
    let lagging = state.daemons.iter().filter(|(_, daemon)| daemon.is_up() && daemon.view().is_outdated);
    let pending = lagging.map(|(name, _)| name).filter(|name| state.refusals_of(name).next().is_none());
    Status {
        at_ms: now.wall.as_millis(),
        drained: drained_samplers(state),
        paused: paused_daemons(state),
        configuration: status::Configuration {
            since_ms: now.wall_at(configuration.received_at()).as_millis(),
            daemons: configuration.cluster().daemons.len(),
            ..status::Configuration::default()
        },
        rollout: Rollout { pending: pending.cloned().collect(), ..Rollout::default() },
        groups: groups(state, inputs, now),
        samplers: samplers(state),
        versions: versions(state),
        restarts: restarts(state, now.wall.as_millis()),
        refusals: Refusal::merge(&refusals),
        ..Status::default()
    }
}

/// Returns the status of each group, in the direction of the data flow.
fn groups(state: &ClusterState, inputs: PlanInputs<'_>, now: Now) -> Vec<Group> {
    let mut planners: Vec<_> = state.planners.iter().collect();
    planners.sort_by_key(|(group, _)| state.site.relations.level_of(group));
    planners
        .into_iter()
        .filter_map(|(group, planner)| {
            let context = plan_context::for_group(state, inputs, group, now)?;
            Some(planner.status(context, &state.planners))
        })
        .collect()
}

fn restarts(state: &ClusterState, now_ms: u64) -> Vec<Restarts> {
    let mut alike: BTreeMap<(u32, Option<u64>), NameSet> = BTreeMap::new();
    for (name, series) in state.daemons.iter().filter_map(|(name, daemon)| Some((name, daemon.restarts()?))) {
        let since_ms = series.repeated_since_ms(now_ms).filter(|_| !state.drains.is_in_maintenance(name));
        let since_ms = since_ms.map(|time| time - time % TOGETHER_MS);
        alike.entry((series.count(now_ms), since_ms)).or_default().insert(name.clone());
    }
    let current = alike.into_iter().filter(|((count, _), _)| *count > 0);
    current.map(|((count, repeated_since_ms), daemons)| Restarts { count, repeated_since_ms, daemons }).collect()
}

fn versions(state: &ClusterState) -> Vec<RunningVersion> {
    let mut by_version: BTreeMap<(&str, Option<VersionCaveat>), NameSet> = BTreeMap::new();
    for (name, daemon) in state.daemons.iter().filter(|(_, daemon)| daemon.is_up()) {
        let build = &daemon.observed().build;
        let version = match build.version.as_str() {
            // 4.4 reports only the version of its plugin interface. Its protocol shows the release line.
            _ if daemon.view().is_v44 => "4.4",
            // A build from sources without their git history has no number.
            "" if build.standing == Standing::Unidentified => "unknown",
            "" if build.line == LdmsVersion::Main => "development branch",
            "" => "4.5 or later",
            reported => reported,
        };
        let caveat = match build.standing {
            Standing::Unread | Standing::Supported => None,
            Standing::Newer => Some(VersionCaveat::Newer),
            Standing::Unmeasured | Standing::Unidentified => Some(VersionCaveat::Untested),
            Standing::Outdated => Some(VersionCaveat::Outdated),
        };
        by_version.entry((version, caveat)).or_default().insert(name.clone());
    }
    let running =
        |((version, caveat), daemons): ((&str, _), _)| RunningVersion { version: version.into(), daemons, caveat };
    by_version.into_iter().map(running).collect()
}

/// Samplers that are down are listed together if they have the same reason, and failed at about the same time.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DownKey {
    reason: StatusReason,
    is_since_unknown: bool,
    /// The time of the failure, in units of [`TOGETHER_MS`].
    period: u64,
}

fn samplers(state: &ClusterState) -> Samplers {
    let mut samplers = Samplers::default();
    let mut down: BTreeMap<DownKey, Down> = BTreeMap::new();
    for (name, daemon) in state.daemons.iter().filter(|(name, _)| !state.is_aggregator(name)) {
        let view = daemon.view();
        let list = match (view.contact.health(), &view.source.down, view.outage) {
            (Health::Up, _, _) => &mut samplers.up,
            (Health::Down, Some(reason), Some(Outage { since_ms, is_older })) => {
                let key = DownKey { reason: reason.into(), is_since_unknown: is_older, period: since_ms / TOGETHER_MS };
                let entry = down.entry(key).or_insert_with_key(|key| Down {
                    reason: key.reason.clone(),
                    since_ms,
                    is_older: key.is_since_unknown,
                    daemons: NameSet::default(),
                });
                &mut entry.daemons
            }
            _ => &mut samplers.unknown,
        };
        list.insert(name.clone());
    }
    Samplers { down: down.into_values().collect(), ..samplers }
}
