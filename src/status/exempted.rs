//! What operators have said of daemons by command: how it is told, and what counts without those that nobody misses.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::{Group, Samplers, Status, Why};
use crate::cluster::{EVERY_DAEMON, Exemption};
use crate::facts::{Fact, Phrase, Tone, clock};
use crate::notation::words::{NAMES_WIDTH, are, capital, fitted};
use crate::notation::{Name, NameSet, counted, printable};

/// The key of the matter that everything is paused. Nobody is called for that.
pub(crate) const ALL_PAUSED: &str = "all paused";

/// Daemons of which an operator has said the same.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Exempted {
    #[serde(with = "counted")]
    pub daemons: NameSet,
    #[serde(flatten)]
    pub terms: Exemption,
}

impl Exempted {
    fn is_of_all(&self) -> bool {
        self.daemons.iter().any(|name| *name == *EVERY_DAEMON)
    }

    /// `n[06-12] are`
    pub(crate) fn subject(&self) -> String {
        match self.is_of_all() {
            true => "all daemons are".to_owned(),
            false => format!("{} {}", fitted(&self.daemons, Some(NAMES_WIDTH)), are(self.daemons.len())),
        }
    }

    fn matter(&self, phrase: Phrase, doing: &str, now_ms: u64) -> Fact {
        let since_ms = self.terms.since_ms.unwrap_or_default();
        let fact = Fact::so(phrase, vec![(since_ms, self.daemons.clone())], now_ms);
        let key = format!("{} {since_ms}", fact.what);
        let doing = format!("{doing}{}.", capital(&terms(&self.terms, now_ms)));
        Fact { key, tone: Tone::Drained, doing, is_harmless: true, ..fact }
    }
}

/// `DIMM, says anna@mgmt-1, until 15:00 UTC`
pub(crate) fn terms(terms: &Exemption, now_ms: u64) -> String {
    let Exemption { until_ms, until_up, by, reason, .. } = terms;
    let said = match (reason.as_str(), &*printable(by)) {
        ("", "") => None,
        ("", by) => Some(format!("by {by}")),
        (reason, "") => Some(printable(reason).into_owned()),
        (reason, by) => Some(format!("{}, says {by}", printable(reason))),
    };
    let time = until_ms.map(|until_ms| format!("until {} UTC", clock(until_ms, now_ms)));
    let started = until_up.then(|| "until started again".to_owned());
    let parts: Vec<String> = said.into_iter().chain(time).chain(started).collect();
    if parts.is_empty() { "as an operator has said".to_owned() } else { parts.join(", ") }
}

/// The samplers that are out of service, and the daemons that are paused.
pub(super) fn matters(status: &Status) -> Vec<Fact> {
    let by_name = |thing, begun, over| Phrase { by_name: true, ..Phrase::new(thing, begun, over) };
    let samplers = status
        .out_of_service
        .iter()
        .map(|one| one.matter(by_name("sampler", "{are} out of service", "{are} in service again"), "", status.at_ms));
    let paused = status.paused.iter().map(|one| match one.is_of_all() {
        true => Fact {
            key: ALL_PAUSED.to_owned(),
            tone: Tone::Warning,
            what: "All daemons are paused".to_owned(),
            doing: format!(
                "Nothing is sent to them, and nobody takes over if an aggregator fails. {}. `maestro_ctrl resume` ends it.",
                capital(&terms(&one.terms, status.at_ms))
            ),
            since_ms: one.terms.since_ms,
            ..Fact::default()
        },
        false => {
            one.matter(by_name("daemon", "{are} paused", "{are} no longer paused"), "Nothing is sent there. ", status.at_ms)
        }
    });
    samplers.chain(paused).collect()
}

impl Status {
    /// Whether an operator has paused everything.
    pub(crate) fn is_paused(&self) -> bool {
        self.paused.iter().any(Exempted::is_of_all)
    }

    /// How an operator has taken a sampler out of service, if so.
    pub(crate) fn out_of_service(&self, sampler: &Name) -> Option<&Exemption> {
        self.out_of_service.iter().find(|one| one.daemons.contains(sampler)).map(|one| &one.terms)
    }

    /// The status without what is wrong with samplers that are out of service: nobody misses them. And who collects what is
    /// unknown to a maestro that has been started while all is paused.
    pub(crate) fn in_service(&self) -> Cow<'_, Status> {
        if self.out_of_service.is_empty() && !self.is_paused() {
            return Cow::Borrowed(self);
        }
        let rest = |names: &NameSet| -> NameSet {
            names.iter().filter(|name| self.out_of_service(name).is_none()).cloned().collect()
        };
        let mut status = self.clone();
        let Samplers { up, unknown, down } = &mut status.samplers;
        down.iter_mut().for_each(|down| down.daemons = rest(&down.daemons));
        down.retain(|down| !down.daemons.is_empty());
        (*up, *unknown) = (rest(up), rest(unknown));
        for Group { uncollected, producers, is_placed, .. } in &mut status.groups {
            let gone = uncollected.extract_if(.., |these| these.is_out_of_service);
            *producers = producers.saturating_sub(gone.map(|these| these.producers.len()).sum());
            for these in uncollected.iter_mut().filter(|_| self.is_paused()) {
                let cause = match these.why {
                    Why::NotPlanned if *is_placed => {
                        "Their aggregator is down, and nobody takes over while all is paused."
                    }
                    Why::NotPlanned => "maestro asks nobody while all is paused. What is collected goes on.",
                    Why::AggregatorSilent => "Their aggregator is silent, and nobody takes over while all is paused.",
                    _ => continue,
                };
                these.cause = cause.to_owned();
                if !*is_placed {
                    these.why = Why::Unknown;
                }
            }
        }
        status.refusals.retain(|refusal| !rest(&refusal.daemons).is_empty());
        Cow::Owned(status)
    }
}
