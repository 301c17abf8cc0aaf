//! Finds things that work otherwise than they seem, until the operator changes them.
//!
//! Everybody who looks at a daemon or at a group says all that is wrong there at that moment. The same at many places is
//! one fact.

mod groups;

use std::collections::BTreeMap;
use std::time::Duration;

pub(super) use self::groups::AFTER_ARRIVAL;
use super::Controller;
use super::event::Action;
use super::finding::{Finding, FindingKind, Loss};
use crate::facts::{Fact, Tone};
use crate::notation::time::{MonoTime, Now, earlier};
use crate::notation::words::{NAMES_WIDTH, fitted};
use crate::notation::{Name, NameSet};

/// A finding is stated when it has lasted for so long. By then, the same has been found on all daemons that are alike,
/// and one fact is for them all.
const PATIENCE: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::controller) enum Place {
    Daemon(Name),
    Group(Name),
}

/// The findings at each place.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Each with since when it has been there, on the monotonic clock.
    found: BTreeMap<Place, Vec<(MonoTime, Finding)>>,
    /// The keys of the facts: they stay the same while the places change.
    keys: BTreeMap<FindingKind, String>,
    /// When to state anew all that lasts.
    pub(super) due_at: Option<MonoTime>,
}

/// A finding at one place, and since when.
type Found<'f> = (&'f Place, &'f (MonoTime, Finding));

impl Findings {
    /// Takes in everything that is found at a place now.
    pub(super) fn review(&mut self, place: Place, found: Vec<Finding>, now: Now) {
        self.end(&place, |known| !found.iter().any(|finding| finding.kind == known.kind));
        self.add(place, found, now);
    }

    /// Takes in a part of what is found at a place now. What was found there before stays.
    fn add(&mut self, place: Place, found: Vec<Finding>, now: Now) {
        if found.is_empty() {
            return;
        }
        let here = self.found.entry(place).or_default();
        for finding in found {
            if let Some((_, known)) = here.iter_mut().find(|(_, known)| known.kind == finding.kind) {
                *known = finding;
            } else {
                here.push((now.mono, finding));
                self.due_at = earlier(self.due_at, Some(now.mono + PATIENCE));
            }
        }
    }

    /// Some of what was found at a place is over.
    pub(super) fn end(&mut self, place: &Place, is_over: impl Fn(&Finding) -> bool) {
        let Some(here) = self.found.get_mut(place) else { return };
        if here.extract_if(.., |(_, known)| is_over(known)).count() > 0 {
            self.due_at = Some(MonoTime::ORIGIN);
        }
        if here.is_empty() {
            self.found.remove(place);
        }
    }

    /// All that has lasted for long enough.
    fn lasting(&mut self, now: Now) -> Vec<Fact> {
        let mut alike: BTreeMap<&FindingKind, Vec<Found<'_>>> = BTreeMap::new();
        for (place, here) in &self.found {
            here.iter().for_each(|found| alike.entry(&found.1.kind).or_default().push((place, found)));
        }
        self.due_at = None;
        let (mut facts, mut keys) = (Vec::new(), BTreeMap::new());
        for (what, found) in alike {
            let since = found.iter().map(|(_, (since, _))| *since).min().unwrap_or_default();
            if now.mono < since + PATIENCE {
                self.due_at = earlier(self.due_at, Some(since + PATIENCE));
                continue;
            }
            let fact = as_fact(what, &found);
            let key = self.keys.remove(what).unwrap_or_else(|| format!("found {}", fact.what));
            keys.insert(what.clone(), key.clone());
            facts.push(Fact { key, since_ms: Some(now.wall_at(since).as_millis()), ..fact });
        }
        self.keys = keys;
        facts
    }
}

/// The fact for a finding at all of its places.
fn as_fact(kind: &FindingKind, found: &[Found<'_>]) -> Fact {
    let mut fact = Fact::warning("");
    let (mut places, mut objects) = (NameSet::default(), NameSet::default());
    for (place, (_, finding)) in found {
        match place {
            Place::Daemon(name) => drop(fact.names.insert(name.clone())),
            Place::Group(name) => drop(places.insert(name.clone())),
        }
        objects.extend(finding.objects.iter().cloned());
        if fact.doing.is_empty() {
            fact.doing.clone_from(&finding.advice);
        }
        let sets = match &finding.loss {
            Loss::Nothing => continue,
            Loss::Samples => 0,
            Loss::Time => {
                fact.is_misdated = true;
                continue;
            }
            Loss::NotStored { policy, sets } => {
                fact.tone = Tone::Alarm;
                fact.policies.insert(policy.clone());
                *sets
            }
        };
        fact.lost = Some(fact.lost.unwrap_or(0) + sets);
    }
    places.extend(fact.names.iter().cloned());
    fact.what = kind.describe(&fitted(&places, Some(NAMES_WIDTH)));
    if !objects.is_empty() {
        fact.what += &format!(" ({})", fitted(&objects, Some(NAMES_WIDTH)));
    }
    fact
}

impl Controller {
    /// States all that lasts, if that may have changed.
    pub(super) fn state_lasting(&mut self, now: Now) {
        if self.findings.due_at.is_some_and(|due_at| due_at <= now.mono) {
            let found = self.findings.lasting(now).into_iter().chain(self.arrivals.lacking().cloned());
            let are_all =
                |fact: &Fact, are: &dyn Fn(&Name) -> bool| !fact.names.is_empty() && fact.names.iter().all(are);
            let found = found.filter(|fact| !are_all(fact, &|name| self.is_out_of_service(name)));
            let found = found.map(|fact| match are_all(&fact, &|name| self.drains.is_paused(name)) {
                true => fact.because("nothing is sent there before the pause ends"),
                false => fact,
            });
            self.actions.push(Action::Lasting(found.map(|fact| (fact.key.clone(), fact)).collect()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Now {
        Now::from_micros(second * 1_000_000, 0)
    }

    fn review(findings: &mut Findings, place: &str, second: u64, found: &[&str]) {
        let found = found.iter().map(|what| Finding::new(FindingKind::UnmatchedPolicy((*what).into()), "")).collect();
        findings.review(Place::Daemon(place.into()), found, at(second));
    }

    fn lasting(findings: &mut Findings, second: u64) -> Vec<String> {
        findings.lasting(at(second)).into_iter().map(|fact| fact.what).collect()
    }

    #[test]
    fn what_lasts_is_one_fact_for_all_places_until_it_is_over_at_the_last() {
        let mut findings = Findings::default();
        for (number, place) in (1..).zip(["agg-1", "agg-2", "agg-3"]) {
            review(&mut findings, place, number, &["mine"]);
        }
        assert_eq!(lasting(&mut findings, 5), [""; 0], "others may follow");
        assert_eq!(findings.due_at, Some(at(11).mono));
        assert_eq!(lasting(&mut findings, 11), ["storage policy mine of agg-[1-3] stores nothing"]);
        assert_eq!(findings.due_at, None);
        review(&mut findings, "agg-1", 12, &["mine"]);
        assert_eq!(findings.due_at, None, "nothing has changed");
        review(&mut findings, "agg-2", 12, &[]);
        assert_eq!(lasting(&mut findings, 13), ["storage policy mine of agg-1,agg-3 stores nothing"]);
        review(&mut findings, "agg-1", 31, &[]);
        review(&mut findings, "agg-3", 31, &[]);
        assert_eq!((findings.due_at, lasting(&mut findings, 31)), (Some(MonoTime::ORIGIN), vec![]));
    }
}
