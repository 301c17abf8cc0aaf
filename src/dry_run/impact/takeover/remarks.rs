//! Lists what the preview of a takeover cannot compare, and what the takeover leaves to the operator.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;

use crate::controller::{Intent, Rehearsal};
use crate::desired::{IndexedCluster, LastApplied, Subject, changes};
use crate::dry_run::impact::objects::advertiser_to;
use crate::ldmsd::{Observation, Verb};
use crate::report::catalog::daemon_settings::PluginOptionsUnknown;
use crate::report::{Code, Condition};
use crate::util::words::plural;
use crate::util::{Name, NameSet, serde_hostlist};

#[derive(Debug, Serialize)]
pub struct Remark {
    pub kind: RemarkKind,
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
    /// Only for a condition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<Code>,
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RemarkKind {
    Unreachable,
    /// The daemons have no endpoint for maestro.
    Unmanaged,
    /// Objects that maestro neither changes nor re-creates.
    Untouched,
    /// Settings that cannot be compared.
    Unverified,
    /// The status or the events would report this after the takeover.
    Condition,
    /// The preview, or a part of it, does not hold for these daemons.
    NotApplicable,
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.code {
            Some(code) => write!(f, "{} [{code}]", self.text),
            None => write!(f, "{}: {}", self.daemons.folded(), self.text),
        }
    }
}

#[derive(Default)]
pub(super) struct Remarks {
    /// The remarks with the same text are merged.
    by_text: BTreeMap<(RemarkKind, String), NameSet>,
    /// The plugins whose options cannot be compared.
    found_plugins: NameSet,
    daemons_of_found_plugins: NameSet,
}

impl Remarks {
    pub(super) fn add_uncompared(&mut self, rehearsal: &Rehearsal) {
        for (daemon, reason) in rehearsal.unreachable() {
            self.add(RemarkKind::Unreachable, daemon, format!("not compared, and assumed to be down ({reason})."));
        }
        for daemon in rehearsal.unreadable() {
            let text = "neither compared nor changed, because maestro cannot read its responses.";
            self.add(RemarkKind::Unreachable, daemon, text.to_owned());
        }
        let cluster = &rehearsal.site().cluster;
        for daemon in cluster.daemons.keys().filter(|daemon| !cluster.is_managed(daemon)) {
            self.add(
                RemarkKind::Unmanaged,
                daemon,
                "neither compared nor changed, because no endpoint has `maestro_comm: true`.".to_owned(),
            );
        }
    }

    /// Adds the settings that a daemon does not report, and the objects with values that only the daemon can expand.
    pub(super) fn add_unreported(
        &mut self,
        daemon: &Name,
        Intent { config, numbering, found_plugins, .. }: &Intent<'_>,
    ) {
        use Subject::{AuthDomain, Environment, Listener, Service, Setting, Subscription};
        if !found_plugins.is_empty() {
            self.found_plugins.extend(found_plugins.iter().cloned());
            self.daemons_of_found_plugins.insert(daemon.clone());
        }
        let mut unreported = BTreeSet::new();
        let mut unexpanded = BTreeSet::new();
        for change in changes(config, &Observation::default(), &LastApplied::default(), *numbering) {
            // The options of plugins have a remark of their own.
            let commands = change.steps.iter().map(|step| &step.command).filter(|command| command.verb != Verb::Config);
            let mut values = commands.flat_map(|command| &command.attributes);
            if matches!(
                change.subject,
                AuthDomain(_) | Environment(_) | Listener(_) | Service(_) | Setting(_) | Subscription(_)
            ) {
                unreported.insert(change.subject);
            } else if values.any(|(_, value)| config.value_of(value).is_none()) {
                unexpanded.insert(match &change.subject {
                    Subject::Advertiser(name) => {
                        advertiser_to(&config.advertisers[name].target.host, config.advertisers[name].target.port)
                    }
                    _ => change.subject,
                });
            }
        }
        if let Some(objects) = describe(unreported) {
            self.add(
                RemarkKind::Unverified,
                daemon,
                format!("not verified: {objects}. ldmsd does not report such settings, so maestro sends them."),
            );
        }
        if let Some(objects) = describe(unexpanded) {
            self.add(
                RemarkKind::Unverified,
                daemon,
                format!(
                    "not verified: the values with variables in {objects}. Define the variables under `environment`."
                ),
            );
        }
    }

    pub(super) fn add_untouched(&mut self, daemon: &Name, observed: &Observation, objects: Vec<Subject>) {
        let objects = objects.into_iter().map(|object| match &object {
            Subject::Advertiser(name) => advertiser_to(&observed.producers[name].host, observed.producers[name].port),
            _ => object,
        });
        if let Some(objects) = describe(objects.collect()) {
            self.add(
                RemarkKind::Untouched,
                daemon,
                format!("left running, but not restored after a restart of ldmsd: {objects}."),
            );
        }
    }

    pub(super) fn add_switch(&mut self, site: &IndexedCluster, group: &Name) {
        let text = "not verified: where the producers move, and what that loses, because the group switches between \
                    `peers` and `advertise`.";
        for aggregator in &site.cluster.groups[group].aggregators {
            self.add(RemarkKind::NotApplicable, aggregator, text.to_owned());
        }
    }

    fn add(&mut self, kind: RemarkKind, daemon: &Name, text: String) {
        self.by_text.entry((kind, text)).or_default().insert(daemon.clone());
    }

    /// Scripts find this remark by its kind and code, although the status has no such condition after the takeover.
    fn of_found_plugins(&self) -> Option<Remark> {
        if self.found_plugins.is_empty() {
            return None;
        }
        let daemons = self.daemons_of_found_plugins.clone();
        let text = format!(
            "the options of {} {} on {} are not verified. ldmsd does not report them. The `config` in the YAML file \
             takes effect when the ldmsd restarts without these plugins.",
            plural(self.found_plugins.len(), "plugin", "plugins"),
            self.found_plugins.folded(),
            daemons.excerpt(),
        );
        Some(Remark { kind: RemarkKind::Condition, daemons, code: Some(PluginOptionsUnknown::CODE), text })
    }

    pub(super) fn into_list(self, conditions: &[Condition]) -> Vec<Remark> {
        let of_found_plugins = self.of_found_plugins();
        let remarks =
            self.by_text.into_iter().map(|((kind, text), daemons)| Remark { kind, daemons, code: None, text });
        let conditions = conditions.iter().map(|condition| Remark {
            kind: RemarkKind::Condition,
            daemons: condition.daemons(),
            code: Some(condition.code.clone()),
            text: condition.line(),
        });
        remarks.chain(conditions).chain(of_found_plugins).collect()
    }
}

/// Lists objects, with the producers as one hostlist. Returns `None` if there are none.
fn describe(objects: BTreeSet<Subject>) -> Option<String> {
    let mut producers = NameSet::default();
    let mut items = Vec::new();
    for object in objects {
        match object {
            Subject::Producer(name) => producers.extend([name]),
            other => items.push(other.to_string()),
        }
    }
    if !producers.is_empty() {
        items.push(format!("{} {}", plural(producers.len(), "producer", "producers"), producers.excerpt()));
    }
    (!items.is_empty()).then(|| items.join(", "))
}
