//! Finds the samplers that keep restarting before they deliver a sample.
//!
//! A restarted sampler gets time for its first sample. If it restarts again within that time, no other check ever
//! finds a sample overdue.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::controller::facts::copies::is_late;
use crate::controller::group::plan::PlanContext;
use crate::util::{MonoTime, Name};

/// A sampler is reported when it has started this often without delivering a sample.
const MAX_STARTS: u32 = 3;
/// maestro and the aggregator each notice a restart, at most this far apart.
const SAME_START: Duration = Duration::from_secs(4);

/// The producers that have delivered no sample since they last connected.
#[derive(Debug, Default)]
pub(super) struct Restarts(BTreeMap<Name, Streak>);

#[derive(Debug)]
struct Streak {
    /// The owner, and when it came up. Connections also end for reasons on its side.
    owner: (Name, Option<MonoTime>),
    since: MonoTime,
    last_start: MonoTime,
    starts: u32,
}

impl Restarts {
    /// Records the starts and the samples that the latest survey of metric sets has shown.
    pub(super) fn update(&mut self, owners: &BTreeMap<Name, Name>, context: PlanContext<'_>) {
        let mut previous = std::mem::take(&mut self.0);
        for (producer, owner) in owners {
            let Some(aggregator) = context.views.up(owner) else { continue };
            let view =
                aggregator.producers.get(producer).filter(|view| view.is_connected && !context.is_down(producer));
            if view.is_some_and(|view| view.flow.age.is_some()) || !context.is_sampler(producer) {
                continue;
            }
            let sampled = context.daemon_of(producer).and_then(|daemon| context.site.first_sample_after(daemon));
            let interval = sampled.unwrap_or_default() + 2 * context.first_lookup_after(owner, producer);
            // A sampler that stays up, or down, is a case for the other checks.
            let is_recent = |start: MonoTime| !is_late(context.now.mono - start, interval);
            let owner = (owner.clone(), aggregator.since);
            let mut streak =
                previous.remove(producer).filter(|streak| streak.owner == owner && is_recent(streak.last_start));
            let source_since = context.source(producer).and_then(|source| source.since);
            if let Some(start) =
                view.and_then(|view| view.connection_since.max(source_since)).filter(|start| is_recent(*start))
            {
                let streak = streak.get_or_insert(Streak { owner, since: start, last_start: start, starts: 1 });
                if start > streak.last_start + SAME_START {
                    streak.last_start = start;
                    streak.starts += 1;
                }
            }
            self.0.extend(streak.map(|streak| (producer.clone(), streak)));
        }
    }

    /// Returns since when a producer's daemon has kept restarting without delivering a sample.
    pub(super) fn since(&self, producer: &Name) -> Option<MonoTime> {
        self.0.get(producer).filter(|streak| streak.starts >= MAX_STARTS).map(|streak| streak.since)
    }
}
