//! Takes in what operators say by command: which samplers nobody misses, which aggregators are to have no work, and which
//! daemons nothing is sent to.

use std::collections::BTreeMap;

use super::checkpoint::CheckpointWrite;
use super::{Controller, Shard};
use crate::cluster::{EVERY_DAEMON, Exemption, Exemptions};
use crate::facts::Fact;
use crate::notation::time::{MonoTime, Now};
use crate::notation::{Name, NameSet};
use crate::status::Exempted;
use crate::status::exempted::terms;

impl Controller {
    /// Takes what operators say of daemons.
    pub(super) fn exempt(&mut self, exemptions: Exemptions, now: Now) {
        let before = self.drains.clone();
        self.drains.commanded = exemptions;
        for aggregator in self.drains.changed_since(&before) {
            self.plan_at_once(&aggregator, "is drained, or not any more", now);
        }
        // The findings of drained daemons are told no more, and of others again.
        self.findings.due_at = Some(MonoTime::ORIGIN);
        self.tell_of_exemptions(&before.commanded, now);
        let has_changed = |daemon: &&Name| before.is_paused(daemon) != self.drains.is_paused(daemon);
        for daemon in self.daemons.own.keys().filter(has_changed).cloned().collect::<Vec<_>>() {
            self.due_daemons.by(&daemon, now.mono, "is paused, or not any more");
            self.plan_at_once(&daemon, "is paused, or not any more", now);
        }
        self.take_shard(self.told_shard.clone(), now);
    }

    /// The shard, as far as operators let this instance act.
    pub(super) fn allowed(&self, shard: Shard) -> Shard {
        let is_paused = self.drains.commanded.pause_of_all().is_some();
        Shard { is_suspended: shard.is_suspended || is_paused, ..shard }
    }

    /// Whether a daemon is a sampler that an operator has taken out of service.
    pub(super) fn is_out_of_service(&self, daemon: &Name) -> bool {
        self.drains.commanded_drain(daemon).is_some() && self.site.relations.group_of(daemon).is_none()
    }

    /// A sampler is up again: that may be what an operator has waited for. One that was up when it was drained has to have
    /// restarted since; another connection is none.
    pub(super) fn end_drain(&mut self, daemon: &Name, has_restarted: bool, down_since: Option<MonoTime>, now: Now) {
        let was_down = |drain: &Exemption| {
            down_since.is_some_and(|down_since| Some(now.wall_at(down_since).as_millis()) <= drain.since_ms)
        };
        if self.drains.commanded_drain(daemon).is_some_and(|drain| drain.until_up && (has_restarted || was_down(drain)))
        {
            self.checkpoint.writes.push(CheckpointWrite::EndDrain(daemon.clone()));
        }
    }

    /// The samplers that are out of service, and the daemons that are paused.
    pub(super) fn status_of_exemptions(&self) -> [Vec<Exempted>; 2] {
        let Exemptions { drained, paused } = &self.drains.commanded;
        let samplers = drained.iter().filter(|(daemon, _)| self.is_out_of_service(daemon));
        let is_known = |daemon: &Name| *daemon == *EVERY_DAEMON || self.site.cluster.daemons.contains_key(daemon);
        [alike(samplers, is_known), alike(paused, is_known)]
    }

    /// Tells of the samplers and pauses for which something else holds than before. The group of an aggregator tells of its
    /// drain.
    fn tell_of_exemptions(&mut self, before: &Exemptions, now: Now) {
        let is_told = |daemon: &Name| *daemon == *EVERY_DAEMON || self.daemons.own.contains_key(daemon);
        let is_sampler = |daemon: &Name| is_told(daemon) && self.site.relations.group_of(daemon).is_none();
        let Exemptions { drained, paused } = &self.drains.commanded;
        let now_ms = now.wall.as_millis();
        let mut facts = news((&before.drained, drained), is_sampler, ["out of service", "in service again"], now_ms);
        facts.extend(news((&before.paused, paused), is_told, ["paused", "no longer paused"], now_ms));
        self.happened(facts);
    }
}

type All = BTreeMap<Name, Exemption>;

/// Those of which the same is said.
fn alike<'e>(
    all: impl IntoIterator<Item = (&'e Name, &'e Exemption)>,
    is_meant: impl Fn(&Name) -> bool,
) -> Vec<Exempted> {
    let mut alike: BTreeMap<&Exemption, NameSet> = BTreeMap::new();
    for (daemon, exemption) in all.into_iter().filter(|(daemon, _)| is_meant(daemon)) {
        alike.entry(exemption).or_default().insert(daemon.clone());
    }
    alike.into_iter().map(|(terms, daemons)| Exempted { daemons, terms: terms.clone() }).collect()
}

/// What has begun and ended between two moments, in these words.
fn news(
    (before, after): (&All, &All),
    is_meant: impl Fn(&Name) -> bool,
    [begins, ends]: [&str; 2],
    now_ms: u64,
) -> Vec<Fact> {
    let begun = alike(after.iter().filter(|(daemon, exemption)| before.get(*daemon) != Some(exemption)), &is_meant);
    let ended = before.keys().filter(|daemon| !after.contains_key(*daemon) && is_meant(daemon));
    let ended: NameSet = ended.cloned().collect();
    let begun = begun.into_iter().map(|one| {
        Fact::news(format!("{} {begins}", one.subject())).because(terms(&one.terms, now_ms)).of(&one.daemons)
    });
    let ended = (!ended.is_empty()).then(|| {
        let one = Exempted { daemons: ended, ..Exempted::default() };
        Fact::news(format!("{} {ends}", one.subject())).of(&one.daemons)
    });
    begun.chain(ended).collect()
}
