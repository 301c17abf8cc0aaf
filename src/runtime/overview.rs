//! Builds the overview of this instance, from which the HTTP server answers queries.

use std::sync::Arc;
use std::time::Duration;

use super::RunOptions;
use super::coordination::Coordination;
use super::source::SourceConditions;
use crate::controller::{Controller, Now};
use crate::http::Overview;
use crate::report::status::{Configuration, Gaps, Maestro, Rollout, Status};
use crate::report::{Condition, now_ms};
use crate::util::Name;

const GAP_WINDOW: Duration = Duration::from_hours(24);
const VERSION: &str = env!("CARGO_PKG_VERSION");
const NO_CONFIGURATION: &str = "there is no configuration yet";

/// Returns the current overview of this instance.
pub(super) fn build(
    (job, cluster): (&RunOptions, &str),
    controller: &Controller,
    (source_conditions, revision): (&SourceConditions, Option<i64>),
    coordination: &Coordination,
    now: Now,
) -> Overview {
    let (me, maestros) = coordination.maestros(&job.host);
    let status = controller.status(now);
    let configuration = source_conditions.with_source_condition(
        Configuration {
            revision,
            copy: job.copy.clone(),
            max_removed_percent: Some(job.max_removed_percent),
            ..status.configuration
        },
        status.at_ms,
    );
    let events = source_conditions.0.own_since(GAP_WINDOW);
    let gaps = Gaps::of(events.iter().map(Arc::as_ref));
    let cluster = cluster.to_owned();
    let findings = source_conditions.other_conditions();
    let is_spare = coordination.is_spare();
    let status = Status {
        cluster,
        maestro_version: VERSION.to_owned(),
        maestros,
        is_spare,
        configuration,
        rollout: Rollout { revision, ..status.rollout },
        findings,
        gaps,
        ..status
    };
    let joining = || coordination.awaits_daemons().then(|| "the instance is taking over its daemons".to_owned());
    // An instance that waits for another one to exit is working as intended.
    let unready =
        if is_spare { coordination.obstacle_of_spare() } else { unready_reason(&status, &me).or_else(joining) };
    let is_suspended = status.maestros.iter().any(|maestro| maestro.name == me && maestro.suspended.is_some());
    let is_starting = unready.is_some() && (coordination.is_registering() || !is_suspended);
    let others = coordination.others();
    let is_absent = |instance: &Name| others.iter().all(|(other, _)| other != instance);
    let gaps_of_absent = Gaps::of(source_conditions.0.of_peers_since(GAP_WINDOW, is_absent).iter().map(Arc::as_ref));
    let cluster = controller.cluster().clone();
    Overview {
        me,
        status,
        cluster,
        unready,
        is_starting,
        others,
        working_address: coordination.working_address(),
        gaps_of_absent,
    }
}

/// Returns the overview of an instance `me` that has no configuration yet. `reason` is shown to operators.
pub fn unconfigured_overview(cluster: Option<&str>, me: &Name, reason: &str) -> Overview {
    let reason = Some(reason.to_owned());
    let maestro = Maestro { name: me.clone(), is_alive: true, leads: false, suspended: reason.clone(), silent: None };
    let status = Status {
        cluster: cluster.unwrap_or_default().to_owned(),
        at_ms: now_ms(),
        maestro_version: VERSION.to_owned(),
        maestros: vec![maestro],
        configuration: Configuration { problem: reason.clone(), ..Configuration::default() },
        ..Status::default()
    };
    Overview {
        me: me.clone(),
        status,
        cluster: Arc::default(),
        unready: reason,
        is_starting: false,
        others: Vec::new(),
        working_address: None,
        gaps_of_absent: Gaps::default(),
    }
}

/// Returns the overview of an instance `me` that waits for the first load into etcd, as `condition` says.
pub(super) fn unloaded_overview(cluster: Option<&str>, me: &Name, condition: Option<Condition>) -> Overview {
    let mut overview = unconfigured_overview(cluster, me, NO_CONFIGURATION);
    overview.status.maestros.iter_mut().for_each(|maestro| maestro.suspended = None);
    overview.status.configuration = Configuration { condition, ..Configuration::default() };
    overview
}

/// Returns why the instance `me` is not ready, or `None` if it is ready.
fn unready_reason(status: &Status, me: &Name) -> Option<String> {
    if status.configuration.daemons == 0 {
        return Some(NO_CONFIGURATION.to_owned());
    }
    let own = status.maestros.iter().find(|maestro| maestro.name == *me);
    // While the whole cluster is paused, no assignment is expected.
    let waiting = status.groups.iter().find(|group| group.awaits_plan() && !status.is_paused());
    let no_plan = || waiting.map(|group| format!("the producers of {} have not been assigned yet", group.name));
    own.and_then(|own| own.suspended.clone()).or_else(no_plan)
}
