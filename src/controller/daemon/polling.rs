//! Decides what a daemon is asked, and how often, while maestro waits for the progress of producers.
//!
//! While a producer is handed over or stopped for a moment, no cheap question shows how far it is: `prdcr_stats` counts
//! connections and sets, but not how many of these are ready. So the daemon is asked for the status of just these
//! producers, when the answer can have changed. An aggregator of 100 000 sets would do little else than answer (a fifth
//! of a second and 10 MB for each answer), so it is asked for some thousand sets at a time, in rounds.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::agent::Scope;
use crate::desired::{Change, DaemonConfig, Run, Subject};
use crate::ldmsd::observation::ProducerState;
use crate::ldmsd::{Observation, Verb};
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now};

/// With more producers than this, asking for all of them costs less than asking for each.
pub(super) const MOST_PRODUCERS_BY_NAME: usize = 250;
/// So it does with most of the producers of a short status, unless they are so few.
const FEW_PRODUCERS: usize = 20;
/// How many entries of a status (producers and sets) are asked for at a time, if producers are asked for by name.
const MOST_ENTRIES: usize = 5_000;
/// A daemon whose whole status has no more entries than this is asked for all of it, instead of for many producers by
/// name. 30 000 producers with one set each have so many entries.
const MOST_ENTRIES_IN_ALL: usize = 60_000;
/// The pause after an answer, for each of its entries: a daemon takes some microseconds to tell an entry, and has other
/// things to do.
const PAUSE: Duration = Duration::from_micros(20);

/// How far one daemon has been asked.
#[derive(Debug, Default)]
pub(super) struct Questions {
    /// When the daemon is asked again; `None` while no producer is awaited.
    due_at: Option<MonoTime>,
    /// Until when it rests after a long answer.
    rests_until: MonoTime,
    /// The last producer that was asked for, if the present round has not ended.
    reached: Option<Name>,
    round_began_at: MonoTime,
    /// When the last complete round began. Every awaited producer has been asked for since then.
    pub(super) last_round_at: MonoTime,
}

impl Questions {
    /// The next question, while some producers are awaited; if it is not time yet, when it will be. No answer changes
    /// before `pause` have passed.
    pub(super) fn next(
        &mut self,
        awaited: &BTreeSet<Name>,
        known: &Observation,
        pause: Duration,
        now: Now,
    ) -> Result<Scope, Option<MonoTime>> {
        if awaited.is_empty() {
            self.due_at = None;
            return Err(None);
        }
        // The producers awaited now may have to be known sooner than those before.
        let soonest = (now.mono + pause).max(self.rests_until);
        let due_at = self.due_at.map_or(soonest, |due_at| due_at.min(soonest));
        self.due_at = Some(due_at);
        if now.mono < due_at {
            return Err(Some(due_at));
        }
        let (scope, entries) = self.portion(awaited, known, now);
        let rest = PAUSE.saturating_mul(u32::try_from(entries).unwrap_or(u32::MAX));
        self.rests_until = now.mono + rest;
        self.due_at = Some(self.rests_until.max(now.mono + pause));
        Ok(scope)
    }

    /// As many of the awaited producers as may be asked for at a time, beginning where the last question ended; and the
    /// number of their entries.
    fn portion(&mut self, awaited: &BTreeSet<Name>, known: &Observation, now: Now) -> (Scope, usize) {
        if is_cheaper_for_all(awaited.len(), known) {
            let entries = entries_of(known);
            if entries <= MOST_ENTRIES_IN_ALL {
                self.reached = None;
                (self.round_began_at, self.last_round_at) = (now.mono, now.mono);
                return (Scope { all_producers: true, ..Scope::default() }, entries);
            }
        }
        let is_left = |producer: &&Name| self.reached.as_ref().is_some_and(|reached| *producer > reached);
        let mut left: Vec<&Name> = awaited.iter().filter(is_left).collect();
        if left.is_empty() {
            self.round_began_at = now.mono;
            left = awaited.iter().collect();
        }
        let mut entries = 0;
        let mut producers = Vec::new();
        for producer in &left {
            let more = 1 + known.producers.get(*producer).map_or(0, |found| found.sets.len());
            if !producers.is_empty() && (entries + more > MOST_ENTRIES || producers.len() == MOST_PRODUCERS_BY_NAME) {
                break;
            }
            entries += more;
            producers.push((*producer).clone());
        }
        self.reached = producers.last().filter(|_| producers.len() < left.len()).cloned();
        if self.reached.is_none() {
            self.last_round_at = self.round_began_at;
        }
        (Scope { producers, ..Scope::default() }, entries)
    }
}

/// Whether one question for all producers of a daemon costs less than one for each of so many.
fn is_cheaper_for_all(producers: usize, known: &Observation) -> bool {
    let are_most = producers > FEW_PRODUCERS.max(known.producers.len() / 2);
    producers > MOST_PRODUCERS_BY_NAME || are_most && entries_of(known) <= MOST_ENTRIES
}

fn entries_of(known: &Observation) -> usize {
    known.producers.values().map(|producer| 1 + producer.sets.len()).sum()
}

/// The parts that may look different after `changes`, on a daemon that was as `observed` and should become `config`.
pub(super) fn scope_of(changes: &[Change], config: &DaemonConfig, observed: &Observation) -> Scope {
    let mut scope = Scope::default();
    let mut producers = BTreeSet::new();
    for change in changes {
        match &change.subject {
            Subject::ProducerStopped(name) | Subject::Producer(name) | Subject::Advertiser(name) => {
                producers.insert(name.clone());
            }
            Subject::ProducersStarted(_) => producers.extend(to_start(config, observed)),
            Subject::Updater(_) | Subject::Boost(_) => scope.updaters = true,
            Subject::ProducerListener(_) => scope.listeners = true,
            Subject::StoragePolicy(_) => scope.policies = true,
            Subject::Plugin(_) => {
                scope.plugins = true;
                // When a store is made anew, its storage policies are deleted first.
                scope.policies |= change.steps.iter().any(|step| step.command.verb == Verb::StrgpDel);
            }
            Subject::AuthDomain(_)
            | Subject::Listener(_)
            | Subject::Environment(_)
            | Subject::Setting(_)
            | Subject::LogFile
            | Subject::Service(_)
            | Subject::Subscription(_) => {}
        }
    }
    if is_cheaper_for_all(producers.len(), observed) {
        scope.all_producers = true;
    } else {
        scope.producers = producers.into_iter().collect();
    }
    scope
}

/// The producers that are started together by one regular expression.
fn to_start(config: &DaemonConfig, observed: &Observation) -> BTreeSet<Name> {
    let runs = |name: &Name| {
        let found = observed.producers.get(name).map(|found| found.state);
        found.is_some_and(|state| !matches!(state, ProducerState::Stopped | ProducerState::Standby))
    };
    let configured = config.producers.iter().map(|(name, wanted)| (name, wanted.run));
    let all = configured.chain(config.advertised.iter().map(|(name, run)| (name, *run)));
    let meant = all.filter(|(name, run)| matches!(run, Run::Started | Run::Standby) && !runs(name));
    meant.map(|(name, _)| name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::producer;

    const SECOND: Duration = Duration::from_secs(1);

    /// The questions within some time to a daemon whose `producers` producers have `sets` sets each.
    fn asked(producers: usize, sets: usize, within: Duration) -> Vec<(MonoTime, Scope)> {
        let name = |number: usize| Name::from(format!("s-{number}"));
        let known = Observation {
            producers: (1..=producers).map(|number| (name(number), producer(true, sets, 0))).collect(),
            ..Observation::default()
        };
        let awaited = (1..=producers).map(name).collect();
        let mut questions = Questions::default();
        let mut asked = Vec::new();
        let mut now = Now::from_micros(1_000_000, 1_000_000);
        while now.mono < MonoTime::ORIGIN + SECOND + within {
            match questions.next(&awaited, &known, SECOND / 10, now) {
                Err(None) => break,
                Err(Some(at)) => now.mono = at,
                Ok(scope) => asked.push((now.mono, scope)),
            }
        }
        asked
    }

    #[test]
    fn very_many_sets_are_asked_for_in_portions_and_each_in_its_turn() {
        let asked = asked(100, 200, SECOND);
        assert!(asked.iter().all(|(_, scope)| !scope.all_producers && scope.producers.len() * 200 <= 5_000));
        assert!(asked.len() <= 11, "{}", asked.len());
        let all: BTreeSet<&Name> = asked.iter().flat_map(|(_, scope)| &scope.producers).collect();
        assert_eq!(all.len(), 100);
    }

    #[test]
    fn a_producer_with_very_many_sets_is_asked_for_less_often() {
        let times: Vec<MonoTime> = asked(1, 30_000, 3 * SECOND).iter().map(|(at, _)| *at).collect();
        assert!(times.len() >= 3 && times.windows(2).all(|pair| pair[1] - pair[0] >= SECOND / 2), "{times:?}");
    }

    #[test]
    fn many_producers_with_few_sets_are_asked_for_all_at_once() {
        let asked = asked(600, 2, SECOND);
        assert!(asked.len() >= 8 && asked.iter().all(|(_, scope)| scope.all_producers));
    }
}
