//! Determines the LDMS version of an ldmsd program from its usage text. `ldmsd -V` is of no use for that, because a
//! build from a source archive reports its version as `UNKNOWN`.

use std::fs;
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::timeout;

use crate::ldmsd::Numbering;

/// The time that `ldmsd -h` may take. It needs about 20 ms, but its libraries may be on a slow shared file system.
const USAGE_TIMEOUT: Duration = Duration::from_secs(5);
/// `ldmsd -y` runs its parser through a shell, and a site may add a wrapper script.
const MAX_ANCESTORS: usize = 4;

/// An ldmsd executable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LdmsdProgram {
    /// The absolute path.
    pub path: PathBuf,
    /// `None` if the program prints no usage text of ldmsd, as may happen with a wrapper script.
    pub version: Option<Numbering>,
}

impl LdmsdProgram {
    /// Runs `PATH -h` to learn the version of the program.
    pub(crate) async fn inspect(path: PathBuf) -> LdmsdProgram {
        let mut command = Command::new(&path);
        let output = command.arg("-h").stdin(Stdio::null()).kill_on_drop(true).output();
        let version = match timeout(USAGE_TIMEOUT, output).await {
            Ok(Ok(output)) => version_from_usage(&String::from_utf8_lossy(&output.stdout)),
            _ => None,
        };
        LdmsdProgram { path, version }
    }

    /// Returns the program of the ldmsd that started this process, as `ldmsd -y` does, or `None` if no ldmsd did.
    pub(crate) async fn of_caller() -> Option<LdmsdProgram> {
        let ancestors = std::iter::successors(Some(parent_id()), |pid| parent_of(*pid)).take(MAX_ANCESTORS);
        let mut programs = ancestors.filter_map(|pid| fs::read_link(format!("/proc/{pid}/exe")).ok());
        let path = programs.find(|path| path.file_name() == Path::new("ldmsd").file_name())?;
        Some(LdmsdProgram::inspect(path).await)
    }

    /// Returns whether the program may detach unless it gets `-F`. LDMS 4.5 always runs in the foreground, and logs a
    /// deprecation warning for `-F`.
    pub(super) fn needs_foreground_option(&self) -> bool {
        self.version != Some(Numbering::V45)
    }
}

/// Every version lists the option `-x`, and only 4.4 and earlier list `-F`.
fn version_from_usage(usage: &str) -> Option<Numbering> {
    let lists = |option: &str| usage.lines().any(|line| line.split_whitespace().next() == Some(option));
    lists("-x").then(|| if lists("-F") { Numbering::V44 } else { Numbering::V45 })
}

fn parent_of(pid: u32) -> Option<u32> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("PPid:"))?.trim().parse().ok()
}
