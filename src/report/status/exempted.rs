//! Drains and pauses: their conditions, and the status without the drained samplers.

use std::borrow::Cow;
use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::{Aggregator, Group, Samplers, Status, Uncollected, UncollectedReason};
use crate::config::model::{EVERY_DAEMON, Exemption};
use crate::report::catalog::collection::CollectionObstacle;
use crate::report::catalog::daemons::{ClusterPaused, DaemonPaused, SamplerDrained};
use crate::report::{Condition, clock};
use crate::util::words::are;
use crate::util::{Name, NameSet, printable, serde_hostlist};

/// Daemons that one command has drained or paused.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Exempted {
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
    #[serde(flatten)]
    pub terms: Exemption,
}

impl Exempted {
    pub(super) fn is_cluster_wide(&self) -> bool {
        self.daemons.iter().any(|name| *name == *EVERY_DAEMON)
    }
}

/// Returns the author, the end and the reason of a drain or pause: `by anna@mgmt-1, until 15:00 UTC, reason: DIMM`.
pub(crate) fn terms(terms: &Exemption, now_ms: u64) -> String {
    let mut parts = Vec::new();
    if !terms.by.is_empty() {
        parts.push(format!("by {}", printable(&terms.by)));
    }
    parts.push(describe_end(terms, now_ms));
    if !terms.reason.is_empty() {
        parts.push(format!("reason: {}", printable(&terms.reason)));
    }
    parts.join(", ")
}

/// Formats the parts of [`terms`] as sentences that begin with `verb`: `Drained by anna until 15:00 UTC. Reason: DIMM.`
pub(crate) fn terms_as_sentences(verb: &str, terms: &Exemption, now_ms: u64) -> String {
    let mut text = verb.to_owned();
    if !terms.by.is_empty() {
        text += &format!(" by {}", printable(&terms.by));
    }
    text += &format!(" {}.", describe_end(terms, now_ms));
    if !terms.reason.is_empty() {
        text += &format!(" Reason: {}.", printable(terms.reason.trim_end_matches('.')));
    }
    text
}

fn describe_end(terms: &Exemption, now_ms: u64) -> String {
    match (terms.until_up, terms.until_ms.map(|until_ms| clock(until_ms, now_ms))) {
        (true, Some(time)) => format!("until ldmsd restarts ({time} UTC at the latest)"),
        (true, None) => "until ldmsd restarts".to_owned(),
        (false, Some(time)) => format!("until {time} UTC"),
        (false, None) => "with no end time".to_owned(),
    }
}

/// Returns the conditions for drained samplers and paused daemons.
pub(super) fn conditions(status: &Status) -> Vec<Condition> {
    let now_ms = status.at_ms;
    let mut conditions = Vec::new();
    for drain in &status.drained {
        let since_ms = drain.terms.since_ms.unwrap_or_default();
        let terms = terms_as_sentences("Drained", &drain.terms, now_ms);
        conditions.push(SamplerDrained { samplers: drain.daemons.clone(), since_ms, terms, now_ms }.into());
    }
    for pause in &status.paused {
        let since_ms = pause.terms.since_ms;
        let terms = terms_as_sentences("Paused", &pause.terms, now_ms);
        conditions.push(if pause.is_cluster_wide() {
            ClusterPaused { since_ms, terms }.into()
        } else {
            let daemons = pause.daemons.clone();
            DaemonPaused { daemons, since_ms: since_ms.unwrap_or_default(), terms, now_ms }.into()
        });
    }
    conditions
}

impl Status {
    /// Returns whether an operator has paused all daemons.
    pub(crate) fn is_paused(&self) -> bool {
        self.paused.iter().any(Exempted::is_cluster_wide)
    }

    /// Returns why producers have no aggregator, if theirs is down and a pause prevents the failover.
    pub(super) fn paused_failover(&self, entry: &Uncollected) -> Option<String> {
        if self.paused.is_empty() || entry.why != UncollectedReason::NotPlanned {
            return None;
        }
        let group = self.groups.iter().find(|group| group.uncollected.iter().any(|own| std::ptr::eq(own, entry)))?;
        let down: NameSet = group.aggregators.iter().filter(|it| it.is_down()).map(|it| it.name.clone()).collect();
        let is_paused = |member: &Aggregator| member.is_down() || self.pause_of(&member.name).is_some();
        (group.is_placed && !down.is_empty() && group.aggregators.iter().all(is_paused))
            .then(|| format!("{} {} down, and failover is paused", down.excerpt(), are(down.len())))
    }

    /// Returns the drain of each drained sampler. A scheduler's hook drains thousands of nodes with a command each.
    pub(crate) fn drains(&self) -> HashMap<&Name, &Exemption> {
        self.drained.iter().rev().flat_map(|one| one.daemons.iter().map(|name| (name, &one.terms))).collect()
    }

    /// Returns the status without the problems of drained samplers, which raise no alerts.
    ///
    /// While all daemons are paused, also gives the pause as the cause for uncollected producers. An instance that
    /// started during the pause does not know the assignment, so collection counts as unknown.
    pub(crate) fn with_exemptions_applied(&self) -> Cow<'_, Status> {
        if self.drained.is_empty() && !self.is_paused() {
            return Cow::Borrowed(self);
        }
        let drains = self.drains();
        let rest =
            |names: &NameSet| -> NameSet { names.iter().filter(|name| !drains.contains_key(name)).cloned().collect() };
        let mut status = self.clone();
        let Samplers { up, unknown, down } = &mut status.samplers;
        down.iter_mut().for_each(|down| down.daemons = rest(&down.daemons));
        down.retain(|down| !down.daemons.is_empty());
        *up = rest(up);
        *unknown = rest(unknown);
        for Group { uncollected, producers, is_placed, .. } in &mut status.groups {
            let gone = uncollected.extract_if(.., |entry| entry.is_drained);
            *producers = producers.saturating_sub(gone.map(|entry| entry.producers.len()).sum());
            if !self.is_paused() {
                continue;
            }
            for entry in uncollected.iter_mut() {
                let obstacle = match entry.why {
                    UncollectedReason::NotPlanned if *is_placed => CollectionObstacle::FailoverPaused,
                    UncollectedReason::NotPlanned => CollectionObstacle::DiscoveryPaused,
                    UncollectedReason::AggregatorSilent => CollectionObstacle::UnresponsiveWhilePaused,
                    _ => continue,
                };
                entry.set_cause(&obstacle);
                if !*is_placed {
                    entry.why = UncollectedReason::Unknown;
                }
            }
        }
        for refusal in &mut status.refusals {
            refusal.daemons = rest(&refusal.daemons);
        }
        status.refusals.retain(|refusal| !refusal.daemons.is_empty());
        Cow::Owned(status)
    }
}
