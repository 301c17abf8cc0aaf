//! Remembers what one run of a daemon has been sent and does not show ([`crate::ldmsd::operations::unshown`]).
//!
//! Of the text of a command only a digest is kept. It is only compared, never sent, and it goes into the checkpoint, where
//! secrets among the options must not appear.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use litemap::LiteMap;
use serde::{Deserialize, Serialize, Serializer};

use super::change::{AppliedEntry, Change, Entry, Step, Subject};
use super::inventory::Inventory;
use super::unshown::Given;
use crate::ldmsd::Verb;
use crate::notation::{Name, Shared};

/// The most entries that go into the checkpoint: there can be as many undeletable producers as producers.
const MOST_REMEMBERED: usize = 2_000;
/// Stands in place of a digest if it is not known how much of a change arrived.
const UNKNOWN: &str = "unknown";
/// Stands before a written digest if somebody else may have undone what was sent.
const DOUBTFUL: char = '?';
/// Stands before a written digest if the daemon has refused it.
const REFUSED: char = '!';

/// The commands that one run of a daemon has been sent, as digests. It is emptied when the daemon restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LastApplied {
    #[serde(skip_serializing_if = "Given::is_empty")]
    pub(super) producers: Given,
    /// The attributes that updaters were given, by the names of the updaters on the daemon.
    #[serde(skip_serializing_if = "Given::is_empty")]
    pub(super) updaters: Given,
    #[serde(flatten, serialize_with = "as_map")]
    sent: LiteMap<String, Sent>,
}

/// An empty list would be none of a map.
fn as_map<S: Serializer>(sent: &LiteMap<String, Sent>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(sent.iter())
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
struct Sent {
    digest: String,
    standing: Standing,
}

/// Whether the daemon has taken what it was sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Standing {
    InForce,
    /// It is what was sent last, but may not be in force any more.
    Doubtful,
    /// The daemon has refused it, and had nothing else in its place.
    Refused,
}

impl Sent {
    fn unknown() -> Sent {
        Sent { digest: UNKNOWN.to_owned(), standing: Standing::Doubtful }
    }

    /// A refusal stays one, whatever others have done since.
    fn doubt(&mut self) {
        if self.standing == Standing::InForce {
            self.standing = Standing::Doubtful;
        }
    }
}

impl LastApplied {
    /// Whether exactly this has been sent last under its key, and nobody can have undone it.
    pub fn holds(&self, entry: &AppliedEntry) -> bool {
        match &entry.0 {
            Entry::Sent { key, digest } => {
                self.sent.get(key).is_some_and(|sent| sent.digest == *digest && sent.standing == Standing::InForce)
            }
            Entry::Producer(name, given) => self.producers.of(name) == Some(*given),
            Entry::Updater(name, given) => self.updaters.of(name) == Some(*given),
        }
    }

    /// Whether something else has been sent last under its key.
    pub fn contradicts(&self, entry: &AppliedEntry) -> bool {
        match &entry.0 {
            Entry::Sent { key, digest } => self.sent.get(key).is_some_and(|sent| sent.digest != *digest),
            Entry::Producer(name, given) => self.producers.contradicts(name, *given),
            Entry::Updater(name, given) => self.updaters.contradicts(name, *given),
        }
    }

    /// Whether the daemon has refused what was sent last under the key of an entry.
    pub(super) fn was_refused(&self, entry: &AppliedEntry) -> bool {
        let Entry::Sent { key, .. } = &entry.0 else { return false };
        self.sent.get(key).is_some_and(|sent| sent.standing == Standing::Refused)
    }

    /// Whether exactly this has been sent last under its key, in force or not.
    pub(super) fn remembers(&self, entry: &AppliedEntry) -> bool {
        let Entry::Sent { key, digest } = &entry.0 else { return false };
        self.sent.get(key).is_some_and(|sent| sent.digest == *digest)
    }

    /// Whether anything has been sent for a subject in this run of the daemon.
    pub fn knows(&self, subject: &Subject) -> bool {
        self.sent.contains_key(&subject.to_string())
    }

    /// Returns whether the daemon has accepted what was last sent for a subject, and nobody can have undone it.
    pub(super) fn is_in_force(&self, subject: &Subject) -> bool {
        self.sent.get(&subject.to_string()).is_some_and(|sent| sent.standing == Standing::InForce)
    }

    /// Returns whether anything has been sent under the key of an entry.
    pub(super) fn has_key_of(&self, entry: &AppliedEntry) -> bool {
        self.remembers(entry) || self.contradicts(entry)
    }

    /// Whether this run of the daemon was given updaters.
    pub fn has_updaters(&self) -> bool {
        !self.updaters.is_empty()
    }

    pub fn enter(&mut self, entry: AppliedEntry) {
        match entry.0 {
            Entry::Sent { key, digest } => drop(self.sent.insert(key, Sent { digest, standing: Standing::InForce })),
            Entry::Producer(name, given) => self.producers.enter(&name, given),
            Entry::Updater(name, given) => self.updaters.enter(&name, given),
        }
    }

    /// Takes `entry` as sent, unless something is known under its key already.
    pub(super) fn assume(&mut self, entry: AppliedEntry) {
        if let Entry::Sent { key, digest } = entry.0 {
            self.sent.entry(key).or_insert(Sent { digest, standing: Standing::InForce });
        }
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        self.sent.keys().map(String::as_str)
    }

    pub(super) fn forget(&mut self, is_gone: impl Fn(&str) -> bool) {
        self.sent.retain(|key, _| !is_gone(key));
    }

    /// Marks the entries with these keys as doubtful. They are sent again as soon as they are wanted.
    pub(super) fn doubt_those(&mut self, mut those: impl FnMut(&str) -> bool) {
        for (_, sent) in self.sent.iter_mut().filter(|(key, _)| those(key)) {
            sent.doubt();
        }
    }

    /// Marks all entries as doubtful, because somebody else has changed the daemon. What can be sent again without harm
    /// is then sent again. A plugin is not loaded anew for that, since its configuration stays known.
    pub fn doubt(&mut self) {
        self.sent.iter_mut().for_each(|(_, sent)| sent.doubt());
    }

    /// Takes note that a step of a change was refused; `step` counts from 0. What the steps before have done is done: a
    /// plugin may be unloaded, or may have its configuration although it did not start.
    pub fn refuse(&mut self, change: &Change, step: usize) {
        let Some(AppliedEntry(Entry::Sent { key, digest })) = change.remember.clone() else { return };
        let is = |verb| move |step: &Step| step.command.verb == verb;
        let (done, refused) = change.steps.split_at(step.min(change.steps.len()));
        let sent = if refused.first().is_some_and(is(Verb::Config)) {
            Sent { digest, standing: Standing::Refused }
        } else if done.iter().any(is(Verb::Config)) {
            Sent { digest, standing: Standing::Doubtful }
        } else if done.iter().any(is(Verb::Term)) {
            Sent::unknown()
        } else {
            // A plugin that was stopped to be started otherwise has its configuration, and does not run.
            return self.doubt_those(|known| known == key && done.iter().any(is(Verb::Stop)));
        };
        self.sent.insert(key, sent);
    }

    /// Takes note that the daemon was lost while these changes were under way. Some of their commands may have been
    /// carried out.
    pub fn break_off(&mut self, changes: &[Change]) {
        self.doubt();
        for change in changes {
            let Some(entry) = change.remember.clone() else { continue };
            let any = |verbs: &[Verb]| change.steps.iter().any(|step| verbs.contains(&step.command.verb));
            match entry.0 {
                // The object is as it was before, or as the change was to make it.
                Entry::Sent { key, .. } if any(&[Verb::Load, Verb::Term, Verb::StrgpDel]) => {
                    self.sent.insert(key, Sent::unknown());
                }
                // The plugin had no other configuration, and may have this one.
                Entry::Sent { key, digest } if any(&[Verb::Config]) => {
                    self.sent.insert(key, Sent { digest, standing: Standing::Doubtful });
                }
                // The object does not exist, or it is as the change was to make it.
                Entry::Producer(..) | Entry::Updater(..) => self.enter(entry),
                Entry::Sent { .. } if any(&[Verb::StrgpAdd]) => self.enter(entry),
                Entry::Sent { .. } => {}
            }
        }
    }

    /// The part that goes into the checkpoint: everything, unless the daemon has very many undeletable producers. Their
    /// entries come last, so they are the ones that are left out.
    pub fn to_remember(&self) -> LastApplied {
        let first = self.sent.iter().take(MOST_REMEMBERED);
        LastApplied {
            producers: self.producers.clone(),
            updaters: self.updaters.clone(),
            sent: first.map(|(key, sent)| (key.clone(), sent.clone())).collect(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.sent.is_empty() && self.producers.is_empty() && self.updaters.is_empty()
    }
}

impl From<String> for Sent {
    fn from(text: String) -> Sent {
        let (digest, standing) = match text.chars().next() {
            Some(DOUBTFUL) => (text[DOUBTFUL.len_utf8()..].to_owned(), Standing::Doubtful),
            Some(REFUSED) => (text[REFUSED.len_utf8()..].to_owned(), Standing::Refused),
            _ => (text, Standing::InForce),
        };
        Sent { digest, standing }
    }
}

impl From<Sent> for String {
    fn from(sent: Sent) -> String {
        match sent.standing {
            Standing::InForce => sent.digest,
            Standing::Doubtful => format!("{DOUBTFUL}{}", sent.digest),
            Standing::Refused => format!("{REFUSED}{}", sent.digest),
        }
    }
}

/// The record of a daemon in the checkpoint.
///
/// Producers are not in it: there are thousands of them, and they belong to a group, not to a daemon.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DaemonRecord {
    /// The address at which it was reached, `host:port`. At another address it is another daemon.
    pub address: String,
    /// The addresses that the name of its host had then.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<IpAddr>,
    /// Its process ID; `None` on 4.4, which does not tell it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pid: Option<u32>,
    /// How many configuration commands it had taken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cfg_cntr: Option<u64>,
    /// The commands that this run of the daemon has been sent, where the daemon does not show their effect.
    #[serde(skip_serializing_if = "LastApplied::is_empty")]
    pub sent: LastApplied,
    /// The beginning of the names of maestro's objects there, if another cluster has objects there, too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub beginning: Option<Name>,
    /// The groups whose producers it may have.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<Name>,
    /// A digest of the columns of each SOS table that it writes to, by `PATH/CONTAINER/SCHEMA`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<String, u64>,
    /// The other objects that it may have.
    #[serde(flatten)]
    pub has: Shared<Inventory>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::desired::Subject;
    use crate::desired::unshown::Unshown;
    use crate::ldmsd::{Attribute, Command};

    fn entry(key: &str, text: &str) -> AppliedEntry {
        AppliedEntry::new(key, text)
    }

    /// Whether an entry is in force, another is, or that is not known.
    fn known(last_applied: &LastApplied, entry: &AppliedEntry) -> &'static str {
        match (last_applied.holds(entry), last_applied.contradicts(entry)) {
            (true, false) => "in force",
            (false, true) => "another",
            (false, false) => "in doubt",
            (true, true) => panic!("both: {last_applied:?}"),
        }
    }

    fn knowing(entries: &[(&str, &str)]) -> LastApplied {
        let mut last_applied = LastApplied::default();
        entries.iter().for_each(|(key, text)| last_applied.enter(entry(key, text)));
        last_applied
    }

    /// A change of `name` by these commands, after which it is `new`.
    fn change(subject: Subject, name: &str, verbs: &[Verb]) -> Change {
        let step = |verb: &Verb| Command::new(*verb).with(Attribute::Name, name).into();
        Change { subject, steps: verbs.iter().map(step).collect(), remember: Some(entry(name, "new")) }
    }

    fn of_plugin(name: &str, verbs: &[Verb]) -> Change {
        change(Subject::Plugin(name.into()), name, verbs)
    }

    #[test]
    fn what_somebody_may_have_undone_is_sent_again_and_still_known() {
        let mut last_applied = knowing(&[("plugin mem", "a")]);
        last_applied.doubt();
        assert_eq!(["a", "b"].map(|text| known(&last_applied, &entry("plugin mem", text))), ["in doubt", "another"]);
        last_applied.enter(entry("plugin mem", "a"));
        assert_eq!(known(&last_applied, &entry("plugin mem", "a")), "in force");
    }

    #[test]
    fn it_is_written_without_what_was_sent_and_read_as_it_was() {
        let mut last_applied = knowing(&[("environment", "PASSWORD=opensesame")]);
        last_applied.doubt();
        last_applied.enter(entry("stream service", "stream_enable"));
        let text = serde_json::to_string(&last_applied).unwrap();
        assert!(!text.contains("opensesame"), "{text}");
        assert_eq!(serde_json::from_str::<LastApplied>(&text).unwrap(), last_applied);
    }

    #[test]
    fn of_a_plugin_that_was_being_loaded_nothing_is_known() {
        let mut last_applied = knowing(&[("loaded", "old"), ("started", "old"), ("other", "old")]);
        let begun = [("loaded", Verb::Load), ("started", Verb::Start)];
        last_applied.break_off(&begun.map(|(name, verb)| of_plugin(name, &[Verb::Stop, verb])));
        last_applied.break_off(&[of_plugin("configured", &[Verb::Stop, Verb::Config])]);
        for (name, text, expected) in [
            ("configured", "new", "in doubt"),
            ("configured", "another", "another"),
            ("loaded", "old", "another"),
            ("loaded", "new", "another"),
            ("started", "old", "in doubt"),
            ("other", "old", "in doubt"),
        ] {
            assert_eq!(known(&last_applied, &entry(name, text)), expected, "{name} {text}");
        }
    }

    #[test]
    fn a_plugin_that_could_not_be_made_anew_is_not_what_it_was() {
        let change = of_plugin("m", &[Verb::Stop, Verb::Term, Verb::Load, Verb::Config]);
        for (refused, expected) in ["in force", "in doubt", "another", "another"].into_iter().enumerate() {
            let mut last_applied = knowing(&[("m", "old")]);
            last_applied.refuse(&change, refused);
            assert_eq!(known(&last_applied, &entry("m", "old")), expected, "{refused}");
        }
    }

    #[test]
    fn a_refused_configuration_is_known_as_such_until_another_is_in_force() {
        let change = of_plugin("m", &[Verb::Load, Verb::Config, Verb::Start]);
        let mut last_applied = LastApplied::default();
        last_applied.refuse(&change, 1);
        last_applied.doubt();
        let text = serde_json::to_string(&last_applied).unwrap();
        let mut last_applied: LastApplied = serde_json::from_str(&text).unwrap();
        assert!(last_applied.was_refused(&entry("m", "new")) && !last_applied.holds(&entry("m", "new")));
        last_applied.enter(entry("m", "new"));
        assert!(!last_applied.was_refused(&entry("m", "new")));
        last_applied.refuse(&change, 2);
        assert!(last_applied.contradicts(&entry("m", "other")), "it is configured, and only did not start");
    }

    #[test]
    fn what_was_being_added_counts_as_added_and_a_policy_that_was_being_replaced_is_unknown() {
        let policy = |name: &str, verbs: &[Verb]| change(Subject::StoragePolicy(name.into()), name, verbs);
        let given = AppliedEntry::of_producer(&"node-1".into(), Unshown { perm: Some(0o700), ..Unshown::default() });
        let producer = change(Subject::Producer("node-1".into()), "node-1", &[Verb::PrdcrAdd]);
        let producer = Change { remember: Some(given), ..producer };
        let mut last_applied = knowing(&[("added", "old"), ("replaced", "old")]);
        let replaced = policy("replaced", &[Verb::StrgpStop, Verb::StrgpDel, Verb::StrgpAdd]);
        last_applied.break_off(&[policy("added", &[Verb::StrgpAdd]), replaced, producer]);
        assert_eq!(known(&last_applied, &entry("added", "new")), "in force");
        assert_eq!(["old", "new"].map(|text| known(&last_applied, &entry("replaced", text))), ["another"; 2]);
        assert!(last_applied.contradicts(&AppliedEntry::of_producer(&"node-1".into(), Unshown::default())));
    }
}
