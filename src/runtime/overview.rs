//! The overview of this instance, from which its port answers.

use std::sync::Arc;
use std::time::Duration;

use super::source::SourceFacts;
use super::{Job, Peers, SingleMaestro};
use crate::controller::{Controller, Now};
use crate::facts::now_ms;
use crate::http::Overview;
use crate::notation::Name;
use crate::peers::Standing;
use crate::status::{Configuration, Gaps, Maestro, Status};

const A_DAY: Duration = Duration::from_secs(86_400);

/// The overview of this instance at this moment, among its `peers` or as the `single` maestro of the cluster.
pub(super) fn of(
    (job, cluster): (&Job, &str),
    controller: &Controller,
    (source_facts, revision): (&SourceFacts, Option<i64>),
    peers: Option<&Peers>,
    single: Option<&SingleMaestro>,
    now: Now,
) -> Overview {
    let (me, maestros) = peers.map_or_else(|| alone(&job.host, single), Peers::maestros);
    let status = controller.status(now);
    let configuration = source_facts
        .told_with(Configuration { revision, copy: job.copy.clone(), ..status.configuration }, status.at_ms);
    let events = source_facts.0.own_since(A_DAY);
    let gaps = Gaps::of(events.iter().map(Arc::as_ref));
    let (cluster, findings) = (cluster.to_owned(), source_facts.others());
    let status = Status { cluster, maestros, configuration, findings, gaps, ..status };
    // A maestro that waits for the end of another one does what it should.
    let is_waiting = single.is_some_and(SingleMaestro::is_waiting);
    let unready = if is_waiting { None } else { unready(&status, &me) };
    let others = peers.map(Peers::others).unwrap_or_default();
    Overview { me, status, cluster: controller.cluster().clone(), unready, is_waiting, others }
}

/// The overview of an instance `me` that has no configuration yet. Operators are told the `reason`.
pub fn nothing_yet(cluster: Option<&str>, me: &Name, reason: &str) -> Overview {
    let reason = Some(reason.to_owned());
    let maestro = Maestro { name: me.clone(), is_alive: true, leads: false, suspended: reason.clone(), silent: None };
    let status = Status {
        cluster: cluster.unwrap_or_default().to_owned(),
        at_ms: now_ms(),
        maestros: vec![maestro],
        configuration: Configuration { trouble: reason.clone(), ..Configuration::default() },
        ..Status::default()
    };
    let (cluster, others) = (Arc::default(), Vec::new());
    Overview { me: me.clone(), status, cluster, unready: reason, is_waiting: false, others }
}

/// A maestro without peers, which is named after its `host`.
fn alone(host: &Name, single: Option<&SingleMaestro>) -> (Name, Vec<Maestro>) {
    let standing = single.map_or(Standing::Managing, |single| single.claim.standing());
    let occupied = single.and_then(SingleMaestro::occupied).filter(|_| standing == Standing::Waiting);
    let maestro = |name: Name, leads: bool, suspended: Option<String>| Maestro {
        name,
        is_alive: true,
        leads,
        suspended,
        silent: None,
    };
    let other = occupied.as_ref().map(|_| maestro("the other maestro".into(), true, None));
    let suspended = match standing {
        Standing::Managing => None,
        Standing::Starting => Some("checking in etcd whether another instance is managing the cluster".to_owned()),
        Standing::Waiting => {
            Some(occupied.unwrap_or_else(|| "taking over from another instance that has just stopped".to_owned()))
        }
    };
    let this = maestro(host.clone(), standing == Standing::Managing, suspended);
    (host.clone(), [this].into_iter().chain(other).collect())
}

/// Why an instance does not do its part.
fn unready(status: &Status, me: &Name) -> Option<String> {
    if status.configuration.daemons == 0 {
        return Some("there is no configuration yet".to_owned());
    }
    let own = status.maestros.iter().find(|maestro| maestro.name == *me);
    // While all is paused, there is nothing to plan.
    let waiting = status.groups.iter().find(|group| group.awaits_plan() && !status.is_paused());
    let no_plan = || waiting.map(|group| format!("the producers of {} have not been assigned yet", group.name));
    own.and_then(|own| own.suspended.clone()).or_else(no_plan)
}
