//! Decides whether a daemon starts with its full configuration file or with its [`Fallback`](super::Fallback).

use libc::{SIGKILL, SIGTERM};

use crate::report::catalog::events::supervision::Exit;

/// The choice for one version of the full file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum FileChoice {
    #[default]
    Full,
    /// The full file has ended the daemon once.
    Suspected,
    /// The fallback with this text. The full file gets another try, because the cause may have passed.
    Provisional(String),
    /// That try of the full file.
    Retried,
    /// The fallback with this text, after that try has failed.
    Kept(String),
}

impl FileChoice {
    /// Returns the text of the fallback, if the daemon starts with it.
    pub(super) fn fallback(&self) -> Option<&String> {
        match self {
            FileChoice::Provisional(conf) | FileChoice::Kept(conf) => Some(conf),
            FileChoice::Full | FileChoice::Suspected | FileChoice::Retried => None,
        }
    }

    /// Records that the full file has ended the daemon before it had survived its first samples.
    pub(super) fn on_failure(&mut self, fallback: Option<String>) {
        match (&self, fallback) {
            (FileChoice::Full, _) => *self = FileChoice::Suspected,
            (FileChoice::Suspected, Some(conf)) => *self = FileChoice::Provisional(conf),
            (FileChoice::Retried, Some(conf)) => *self = FileChoice::Kept(conf),
            _ => {}
        }
    }
}

/// An ldmsd responds to SIGTERM with status 0.
pub(super) fn is_by_operator(exit: &Exit) -> bool {
    matches!(exit, Exit::Status(0) | Exit::Signal(SIGTERM | SIGKILL))
}
