//! Commands that daemons have rejected.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::report::catalog::daemon_settings::CommandRejected;
use crate::report::{ClusterEvent, Condition};
use crate::util::{Name, NameSet, printable, secrets, serde_hostlist};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Refusal {
    /// The object of the command, such as `plugin meminfo`.
    pub subject: String,
    /// The rejected command, without secrets.
    pub command: String,
    pub answer: String,
    /// In milliseconds since the epoch.
    pub since_ms: u64,
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
    /// The storage policies that store nothing on these daemons because of the rejection.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub policies: NameSet,
}

impl Refusal {
    /// Creates the refusal of a `command` for `subject`, from the result code and text of the daemon's reply.
    pub fn new(daemon: &Name, subject: String, command: String, (code, text): (i32, &str), since_ms: u64) -> Refusal {
        // The reply may quote secrets from the command.
        let text = secrets::hide(text, secrets::is_secret);
        let answer = format!("{code} ({}) {}", describe_result_code(code), printable(&text)).trim_end().to_owned();
        let daemons = NameSet::from_iter([daemon.clone()]);
        Refusal { subject, command, answer, since_ms, daemons, policies: NameSet::default() }
    }

    /// Merges the refusals with the same subject, verb and reply. A merged entry keeps the command of only one daemon,
    /// although each command may contain its daemon's own host or name.
    pub(crate) fn merge<'r>(refusals: impl IntoIterator<Item = &'r Refusal>) -> Vec<Refusal> {
        let mut together: BTreeMap<(&str, &str, String), Refusal> = BTreeMap::new();
        for refusal in refusals {
            let Refusal { subject, command, answer, since_ms, daemons, policies } = refusal;
            let answer = match daemons.iter().next() {
                Some(daemon) => answer.replace(daemon.as_str(), ""),
                None => answer.clone(),
            };
            let verb = command.split(' ').next().unwrap_or_default();
            let known = together.entry((subject, verb, answer)).or_insert_with(|| refusal.clone());
            known.since_ms = known.since_ms.min(*since_ms);
            known.daemons.extend(daemons.iter().cloned());
            known.policies.extend(policies.iter().cloned());
        }
        together.into_values().collect()
    }

    /// Returns whether a plugin could not allocate its metric set, which is what ENOMEM means for `config`.
    pub(crate) fn lacks_set_memory(&self) -> bool {
        self.command.starts_with("config ") && self.answer.starts_with("12 ")
    }

    /// Returns the event for the first rejection.
    pub(crate) fn first_event(&self) -> ClusterEvent {
        let what = format!("{} rejected {}", self.daemons.folded(), self.subject);
        ClusterEvent { what, ..self.condition(false, self.since_ms).started() }
    }

    pub(super) fn condition(&self, is_losing_rows: bool, now_ms: u64) -> Condition {
        let Refusal { subject, command, answer: reply, since_ms, daemons, .. } = self.clone();
        // Instances exchange only the text of the reply, which begins with the error code. A plugin that lacks
        // a file has the same code as a missing plugin.
        let is_plugin_missing =
            command.starts_with("config ") && reply.starts_with("2 ") && !reply.contains("configuring");
        let lacks_set_memory = self.lacks_set_memory();
        CommandRejected {
            daemons,
            subject,
            command,
            reply,
            is_plugin_missing,
            lacks_set_memory,
            is_losing_rows,
            since_ms,
            now_ms,
        }
        .into()
    }
}

/// Describes a result code (see [`crate::ldmsd::protocol::requests`]).
fn describe_result_code(code: i32) -> &'static str {
    match code {
        0 => "malformed request",
        1 => "not permitted",
        2 => "does not exist",
        7 => "message too long",
        8 => "cannot listen",
        12 => "out of memory",
        13 => "permission denied",
        16 => "busy",
        17 => "exists already",
        22 => "invalid value",
        38 => "not implemented",
        _ => "error",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_refusals_of_several_daemons_are_merged() {
        let refusal = |number: u32, name: &str, text: &str| {
            let command = format!("listen xprt=rdma port=10002 host=node-{number}");
            Refusal::new(&name.into(), "listener rdma:10002".to_owned(), command, (2, text), 5)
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

        let absent = Refusal::new(&"s-1".into(), "plugin b".to_owned(), "config name=b".to_owned(), (2, "no b"), 5);
        assert!(absent.condition(false, 5).details.get::<CommandRejected>().unwrap().is_plugin_missing);
    }
}
