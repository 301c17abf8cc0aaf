//! Remembers the producers that each aggregator has failed to deliver, and when it may try again.

use std::collections::{BTreeMap, BTreeSet};

use super::RETRY_PAUSE;
use crate::controller::group::blocked_paths::paths::{self, ADVERTISEMENT_TIME, Passage, blocked_collector};
use crate::controller::group::plan::PlanContext;
use crate::util::{MonoTime, Name};

#[derive(Debug, Default)]
pub(crate) struct Detours {
    /// The detour around each aggregator that has one.
    current: BTreeMap<Name, Detour>,
    /// The aggregators whose previous detour has ended less than [`RETRY_PAUSE`] ago.
    ended: BTreeMap<Name, Ended>,
}

#[derive(Debug)]
struct Ended {
    at: MonoTime,
    /// The downstream level could not connect either, so the fault was the aggregator's own.
    was_isolated: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Detour {
    /// The producers that the aggregator has failed to deliver, each with the neighbor that it could not reach.
    pub(crate) peers: BTreeMap<Name, Name>,
    /// Those of them whose daemon may only have been off, until a trial fails too.
    pub(crate) unproven: BTreeSet<Name>,
    pub(crate) trial_at: MonoTime,
    downstream: Downstream,
}

/// What the connection from the downstream level has shown since the aggregator last failed.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Downstream {
    #[default]
    Untested,
    /// A trial has asked for a new connection at this time.
    Renewed(MonoTime),
    /// No attempt to connect succeeds.
    Isolated,
    /// The isolation has ended.
    Restored,
}

impl Detour {
    /// Returns the neighbors that the aggregator is known not to reach.
    pub(crate) fn proven_peers(&self) -> impl Iterator<Item = &Name> {
        self.peers.iter().filter(|(producer, _)| !self.unproven.contains(*producer)).map(|(_, peer)| peer)
    }

    pub(crate) fn is_proven(&self) -> bool {
        self.proven_peers().next().is_some()
    }

    fn pause_until(&mut self, time: MonoTime) {
        self.trial_at = self.trial_at.max(time);
        if self.downstream != Downstream::Isolated {
            self.downstream = Downstream::Untested;
        }
    }
}

impl Detours {
    /// Records that an aggregator has failed to deliver a producer which another one delivers.
    pub(crate) fn add(&mut self, aggregator: &Name, producer: &Name, peer: &Name, trial_at: MonoTime) {
        let detour = self.current.entry(aggregator.clone()).or_default();
        if detour.peers.insert(producer.clone(), peer.clone()).is_none() {
            detour.pause_until(trial_at);
        }
    }

    /// Like [`Self::add`], for a daemon that may have booted just in time for its substitute. The trial is due at once.
    ///
    /// An aggregator that has recently been isolated gets no such benefit, because each outage of a flapping link would
    /// cost samples.
    pub(crate) fn add_unproven(&mut self, aggregator: &Name, producer: &Name, peer: &Name, now: MonoTime) {
        if self.ended.get(aggregator).is_some_and(|ended| ended.was_isolated) {
            return self.add(aggregator, producer, peer, now + RETRY_PAUSE);
        }
        let detour = self.current.entry(aggregator.clone()).or_default();
        if !detour.peers.contains_key(producer) {
            detour.unproven.insert(producer.clone());
        }
        self.add(aggregator, producer, peer, now);
    }

    /// Records a handover to an aggregator that has failed. Returns whether a blocked path explains that.
    pub(crate) fn on_failed_handover(&mut self, context: PlanContext<'_>, aggregator: &Name, producer: &Name) -> bool {
        let source = context.daemon_of(producer).filter(|source| {
            paths::is_stopping(context, aggregator, producer)
                || paths::judge(context, aggregator, producer, source) == Some(Passage::Blocked)
        });
        let known = self.current.get(aggregator).and_then(|detour| detour.peers.get(producer));
        let Some(peer) = source.or(blocked_collector(context, aggregator)).or(known).cloned() else { return false };
        let detour = self.current.entry(aggregator.clone()).or_default();
        detour.peers.insert(producer.clone(), peer);
        detour.unproven.remove(producer);
        detour.pause_until(context.now.mono + RETRY_PAUSE);
        true
    }

    /// Postpones a trial that has become due, because the aggregator has just had its turn.
    pub(crate) fn on_failed_turn(&mut self, aggregator: &Name, producer: &Name, now: MonoTime) {
        if let Some(detour) = self
            .current
            .get_mut(aggregator)
            .filter(|detour| detour.trial_at <= now && detour.peers.contains_key(producer))
        {
            detour.pause_until(now + RETRY_PAUSE);
        }
    }

    /// Returns the bypassed members that deliver nothing at all.
    pub(super) fn cut_off(&self, context: PlanContext<'_>) -> BTreeSet<&Name> {
        let passes_nothing =
            |name: &&Name| paths::delivering(context, name).next().is_none() || paths::is_isolated(context, name);
        self.current.keys().filter(passes_nothing).collect()
    }

    /// Keeps the entries for which `keep(aggregator, producer, peer, time of the next trial)` holds.
    pub(crate) fn retain(&mut self, now: MonoTime, keep: impl Fn(&Name, &Name, &Name, MonoTime) -> bool) {
        self.ended.retain(|_, ended| now < ended.at + RETRY_PAUSE);
        self.current.retain(|aggregator, detour| {
            detour.peers.retain(|producer, peer| keep(aggregator, producer, peer, detour.trial_at));
            detour.unproven.retain(|producer| detour.peers.contains_key(producer));
            if detour.peers.is_empty() {
                let was_isolated = matches!(detour.downstream, Downstream::Isolated | Downstream::Restored);
                self.ended.insert(aggregator.clone(), Ended { at: now, was_isolated });
            }
            !detour.peers.is_empty()
        });
    }

    /// Ends the pause of each aggregator to which the downstream level can connect again. Returns whether there is one.
    ///
    /// The pause continues after a relapse, because each outage of a flapping link would cost samples.
    pub(crate) fn follow_isolation(&mut self, context: PlanContext<'_>) -> bool {
        let mut is_due = false;
        for (aggregator, detour) in &mut self.current {
            if paths::is_isolated(context, aggregator) {
                detour.downstream = Downstream::Isolated;
            } else if detour.downstream == Downstream::Isolated
                && paths::outlet(context, aggregator)
                    .and_then(|outlet| outlet.view)
                    .is_some_and(|view| view.is_connected)
            {
                detour.downstream = Downstream::Restored;
                if !self.ended.contains_key(aggregator) {
                    (detour.trial_at, is_due) = (context.now.mono, true);
                }
            }
        }
        is_due
    }

    /// Returns the aggregators on trial to which the downstream level must connect anew, now that they have their sets.
    ///
    /// A path with a wrong MTU passes the small notices of new sets, and no fetch is possible while the substitute's
    /// copies hold their names. A new connection gets the whole directory, which is large.
    pub(crate) fn renew_outlets(&mut self, context: PlanContext<'_>) -> Vec<Name> {
        let mut to_renew = Vec::new();
        for (aggregator, detour) in self.current.iter_mut().filter(|(_, detour)| context.now.mono >= detour.trial_at) {
            let ready_at = paths::delivering(context, aggregator).map(|(_, view)| view.readiness_since).max();
            let is_due = match detour.downstream {
                Downstream::Untested => ready_at.is_some(),
                Downstream::Renewed(time) => ready_at > Some(time),
                Downstream::Isolated | Downstream::Restored => false,
            };
            let was_blocked = detour.peers.iter().any(|(producer, peer)| context.daemon_of(producer) != Some(peer));
            if is_due && was_blocked && !paths::delivers_alone(context, aggregator) {
                detour.downstream = Downstream::Renewed(context.now.mono);
                to_renew.push(aggregator.clone());
            }
        }
        to_renew
    }

    /// Returns when the current trial of an aggregator has asked for a new downstream connection.
    pub(crate) fn renewed_at(&self, aggregator: &Name) -> Option<MonoTime> {
        if let Downstream::Renewed(time) = self.of(aggregator)?.downstream { Some(time) } else { None }
    }

    pub(crate) fn of(&self, aggregator: &Name) -> Option<&Detour> {
        self.current.get(aggregator)
    }

    /// Ends the pause of an aggregator that may have been repaired.
    pub(super) fn allow_trial(&mut self, aggregator: &Name, now: MonoTime) {
        if let Some(detour) = self.current.get_mut(aggregator) {
            detour.trial_at = now;
        }
    }

    /// Returns the producers whose next trial is not due, or cannot begin because their daemons do not advertise to the
    /// aggregator.
    pub(super) fn pausing(&self, context: PlanContext<'_>) -> impl Iterator<Item = &Name> {
        let now = context.now.mono;
        self.current.iter().flat_map(move |(aggregator, detour)| {
            detour.peers.keys().filter(move |producer| {
                now < detour.trial_at
                    || (now >= detour.trial_at + ADVERTISEMENT_TIME && !context.can_connect(aggregator, producer))
            })
        })
    }

    pub(crate) fn bypasses(&self, aggregator: &Name) -> bool {
        self.current.contains_key(aggregator)
    }

    pub(crate) fn has_producer(&self, producer: &Name) -> bool {
        self.current.values().any(|detour| detour.peers.contains_key(producer))
    }
}
