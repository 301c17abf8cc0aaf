//! Commands that daemons have rejected.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::report::Answer;
use crate::report::catalog::daemon_settings::{CommandRejected, rejection_phrase, restart_advice};
use crate::report::{ClusterEvent, Condition};
use crate::util::{Name, NameSet, printable, secrets, serde_hostlist};

/// The subject of every command that a daemon rejects because of maestro's user, so that they are one condition.
const ALL_CHANGES: &str = "all changes from maestro's user";

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Refusal {
    /// The object of the command, such as `plugin meminfo`.
    pub subject: String,
    /// The rejected command, without secrets.
    pub command: String,
    pub answer: Answer,
    /// Whether maestro has not sent the command, because it would harm the daemon or does not exist there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_withheld: bool,
    /// Whether the command can succeed only after a restart of the daemons.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_restart: bool,
    /// In milliseconds since the epoch.
    pub since_ms: u64,
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
    /// The storage policies that store nothing on these daemons because of the rejection.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub policies: NameSet,
}

impl Refusal {
    /// Creates the refusal of a `command` for `subject`, from the result code and text of the daemon's reply. A command
    /// that maestro has withheld has no code.
    pub fn new(
        daemon: &Name,
        subject: String,
        command: String,
        (code, text): (Option<i32>, &str),
        since_ms: u64,
    ) -> Refusal {
        // The reply may quote secrets from the command.
        let text = printable(&secrets::hide(text, secrets::is_secret)).into_owned();
        let answer = match code {
            Some(code) => Answer::Rejected { code, text: text.trim().to_owned() },
            None => Answer::Withheld(text),
        };
        let subject = if answer.denies_user() { ALL_CHANGES.to_owned() } else { subject };
        let daemons = NameSet::from_iter([daemon.clone()]);
        Refusal {
            needs_restart: restart_advice(&command, &answer).is_some(),
            subject,
            command,
            answer,
            is_withheld: code.is_none(),
            since_ms,
            daemons,
            policies: NameSet::default(),
        }
    }

    /// Merges the refusals with the same subject, verb and reply. A merged entry keeps the command of only one daemon,
    /// although each command may contain its daemon's own host or name.
    pub(crate) fn merge<'r>(refusals: impl IntoIterator<Item = &'r Refusal>) -> Vec<Refusal> {
        let mut together: BTreeMap<(&str, &str, String), Refusal> = BTreeMap::new();
        for refusal in refusals {
            let Refusal { subject, command, answer, since_ms, daemons, policies, .. } = refusal;
            let answer = match daemons.iter().next() {
                Some(daemon) => answer.to_string().replace(daemon.as_str(), ""),
                None => answer.to_string(),
            };
            let verb = command.split(' ').next().filter(|_| !refusal.denies_user()).unwrap_or_default();
            let known = together.entry((subject, verb, answer)).or_insert_with(|| refusal.clone());
            known.since_ms = known.since_ms.min(*since_ms);
            known.daemons.extend(daemons.iter().cloned());
            known.policies.extend(policies.iter().cloned());
        }
        together.into_values().collect()
    }

    pub(super) fn denies_user(&self) -> bool {
        self.answer.denies_user()
    }

    /// Returns the port that the daemons have failed to open, if that is what they have refused.
    pub(super) fn failed_port(&self) -> Option<u16> {
        let options = self.command.strip_prefix("listen ").filter(|_| !self.is_withheld && !self.denies_user())?;
        options.split(' ').find_map(|option| option.strip_prefix("port=")?.parse().ok())
    }

    /// Returns whether a plugin may only have found that its host lacks what it samples. It looks at `config`.
    pub(crate) fn may_mean_missing_device(&self) -> bool {
        self.command.starts_with("config ") && !self.is_withheld && !self.denies_user() && !self.lacks_set_memory()
    }

    /// Returns whether a plugin could not allocate its metric set, which is what ENOMEM means for `config`.
    pub(crate) fn lacks_set_memory(&self) -> bool {
        self.command.starts_with("config ") && self.answer.code() == Some(libc::ENOMEM)
    }

    pub(super) fn phrase(&self) -> String {
        rejection_phrase(&self.subject, self.is_withheld)
    }

    /// Returns the event for the first rejection.
    pub(crate) fn first_event(&self) -> ClusterEvent {
        let what = format!("{} {}", self.daemons.folded(), self.phrase());
        ClusterEvent { what, ..self.condition(false, self.since_ms).started() }
    }

    pub(super) fn condition(&self, disables_store: bool, now_ms: u64) -> Condition {
        let Refusal { subject, command, answer: reply, is_withheld, since_ms, daemons, .. } = self.clone();
        CommandRejected { daemons, subject, command, reply, is_withheld, disables_store, since_ms, now_ms }.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_refusals_of_several_daemons_are_merged() {
        let refusal = |number: u32, name: &str, text: &str| {
            let command = format!("listen xprt=rdma port=10002 host=node-{number}");
            Refusal::new(&name.into(), "listener rdma:10002".to_owned(), command, (Some(2), text), 5)
        };
        let refusals = [
            refusal(1, "s-1", "no such transport"),
            refusal(2, "s-2", "no such transport"),
            refusal(3, "s-3", "s-3 has no memory"),
            refusal(4, "s-4", "s-4 has no memory"),
        ];
        let together = Refusal::merge(&refusals);
        assert_eq!(together.iter().map(|one| one.daemons.folded()).collect::<Vec<_>>(), ["s-[3-4]", "s-[1-2]"]);
        assert!(together[1].command.ends_with("host=node-1"));

        let absent =
            Refusal::new(&"s-1".into(), "plugin b".to_owned(), "config name=b".to_owned(), (Some(2), "no b"), 5);
        assert!(absent.condition(false, 5).advice.contains("did not create the plugin instance"));
    }

    #[test]
    fn commands_that_are_denied_to_the_user_are_one_refusal_that_names_the_remedy() {
        let refusal = |name: &str, subject: &str, command: &str, text: &str| {
            Refusal::new(&name.into(), subject.into(), command.into(), (Some(libc::EPERM), text), 5)
        };
        let together = Refusal::merge(&[
            refusal("s-1", "plugin a", "load name=a", "Operation not permitted."),
            refusal("agg", "producer s-1", "prdcr_add name=s-1", "Operation not permitted."),
            refusal("s-2", "plugin b", "config name=b", "Plugin 'b' configuration error."),
        ]);
        let names_remedy = |one: &Refusal| one.condition(false, 5).advice.contains("User=root");
        let summary: Vec<_> = together.iter().map(|one| (one.daemons.len(), names_remedy(one))).collect();
        assert_eq!(summary, [(2, true), (1, false)]);
    }

    #[test]
    fn withheld_command_has_no_error_code_and_is_not_called_rejected() {
        let withheld =
            Refusal::new(&"s-1".into(), "plugin b".into(), "term name=b".into(), (None, "it would crash"), 5);
        assert_eq!(withheld.condition(false, 5).advice, "maestro withholds `term name=b`: it would crash.");
        assert!(!withheld.condition(false, 5).what.contains("rejected"));
        assert!(!withheld.first_event().what.contains("rejected"));
    }
}
