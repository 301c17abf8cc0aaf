//! Recognizes an ldmsd process on another connection.

use super::Report;
use crate::ldmsd::{Client, ClientError, Command, Verb};

/// Containers number their processes from 1, so different daemons can share an ID up to this one. On a host, the kernel's
/// threads and the boot use up these IDs.
const MAX_CONTAINER_PID: u32 = 100;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct ProcessMark {
    /// `None` on LDMS 4.4.
    pid: Option<u32>,
    /// The number of configuration commands and subscriptions that the process has received.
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

    /// Returns whether this can be a later mark of the same process. It is no proof: hosts that boot from one image can
    /// give their daemons the same ID, and nothing tells a process without commands from a new one.
    pub(super) fn looks_like(self, earlier: ProcessMark) -> bool {
        let count_fits = if self.pid.is_some_and(|pid| pid > MAX_CONTAINER_PID) {
            self.command_count >= earlier.command_count
        } else {
            // A higher count can be that of a new daemon with a longer file.
            self.command_count == earlier.command_count
        };
        self.pid == earlier.pid && earlier.command_count > 0 && count_fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_container_with_the_same_pid_is_another_process() {
        let mark = |pid, command_count| ProcessMark { pid: Some(pid), command_count };
        assert!(mark(1, 9).looks_like(mark(1, 9)));
        assert!(!mark(1, 12).looks_like(mark(1, 9)));
        assert!(!mark(1, 0).looks_like(mark(1, 9)));
        assert!(!mark(1, 0).looks_like(mark(1, 0)));
        assert!(!mark(2, 9).looks_like(mark(1, 9)));
    }

    #[test]
    fn process_on_a_host_is_recognized_after_subscriptions_have_raised_its_count() {
        let mark = |pid, command_count| ProcessMark { pid, command_count };
        assert!(mark(Some(4711), 12).looks_like(mark(Some(4711), 9)));
        assert!(!mark(Some(4711), 3).looks_like(mark(Some(4711), 9)));
        assert!(!mark(Some(4712), 12).looks_like(mark(Some(4711), 9)));
        assert!(!mark(None, 12).looks_like(mark(None, 9)));
    }
}
