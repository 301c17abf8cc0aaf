//! Child processes that are killed when their guard is dropped.

use std::process::{Child, Command};
use std::time::Duration;

use super::eventually;

pub struct Process(Child);

impl Process {
    /// Starts a program. If that fails, the panic message includes `advice` on how to install it.
    pub fn start(command: &mut Command, advice: &str) -> Process {
        let child = command.spawn();
        Process(child.unwrap_or_else(|error| panic!("cannot start {:?}: {error}; {advice}", command.get_program())))
    }

    pub fn id(&self) -> u32 {
        self.0.id()
    }

    pub fn is_running(&mut self) -> bool {
        matches!(self.0.try_wait(), Ok(None))
    }

    /// Sends a signal, such as `TERM`, to the process.
    pub fn signal(&self, name: &str) {
        let kill = Command::new("sh").args(["-c", &format!("kill -{name} {}", self.0.id())]).status();
        assert!(kill.is_ok_and(|status| status.success()), "cannot send {name}");
    }

    /// Waits for the process to exit. Returns its exit code, or `None` if a signal terminated it.
    pub async fn exit_code_within(&mut self, deadline: Duration) -> Option<i32> {
        eventually("the program has ended", deadline, async || self.0.try_wait().ok().flatten()).await.code()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may already have exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
