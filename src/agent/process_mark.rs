//! Recognizes an ldmsd process on another connection.

use super::Report;
use crate::ldmsd::{Client, ClientError, Command, Verb};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct ProcessMark {
    /// `None` on LDMS 4.4. In containers, different daemons have the same ID.
    pid: Option<u32>,
    /// The number of configuration commands that the process has received.
    command_count: u64,
}

impl ProcessMark {
    pub(super) async fn read(client: &mut Client) -> Result<ProcessMark, ClientError> {
        let response = client.request(Command::new(Verb::CfgCntr)).await?;
        Ok(ProcessMark { pid: client.peer_pid(), command_count: response.config_counter().unwrap_or(0) })
    }

    /// Keeps the mark current with the reports of a connection.
    pub(super) fn update(&mut self, report: &Report) {
        if let Report::Up { pid, .. } = report {
            *self = ProcessMark { pid: *pid, command_count: 0 };
        }
        if let Report::Up { observed, .. } | Report::Observed { observed, .. } | Report::Done { observed, .. } = report
        {
            self.command_count = observed.cfg_cntr.unwrap_or(self.command_count);
        }
    }

    /// Returns whether both marks are of one process. A higher count can be that of a new daemon with a longer file, and
    /// nothing tells a process without commands from a new one.
    pub(super) fn is_same_as(self, other: ProcessMark) -> bool {
        self == other && self.command_count > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_container_with_the_same_pid_is_another_process() {
        let mark = |pid, command_count| ProcessMark { pid: Some(pid), command_count };
        assert!(mark(1, 9).is_same_as(mark(1, 9)));
        assert!(!mark(1, 12).is_same_as(mark(1, 9)));
        assert!(!mark(1, 0).is_same_as(mark(1, 9)));
        assert!(!mark(1, 0).is_same_as(mark(1, 0)));
        assert!(!mark(2, 9).is_same_as(mark(1, 9)));
    }
}
