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
    /// The fallback with this text, until the full file changes.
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

    /// Records that the daemon has exited before it had survived its first samples.
    pub(super) fn on_early_exit(&mut self, exit: &Exit, fallback: Option<String>) {
        // An operator ends an ldmsd in these ways. It responds to SIGTERM with status 0.
        if matches!(exit, Exit::Status(0) | Exit::Signal(SIGTERM | SIGKILL)) {
            return;
        }
        match (&self, fallback) {
            (FileChoice::Full, _) => *self = FileChoice::Suspected,
            (FileChoice::Suspected, Some(conf)) => *self = FileChoice::Provisional(conf),
            (FileChoice::Retried, Some(conf)) => *self = FileChoice::Kept(conf),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crashes_lead_to_the_fallback_and_restarts_by_an_operator_do_not() {
        let falls_back = |exit: Exit| {
            let mut choice = FileChoice::default();
            [(); 2].map(|()| {
                choice.on_early_exit(&exit, Some("listen".to_owned()));
                choice.fallback().is_some()
            })
        };
        assert_eq!([Exit::Status(22), Exit::Signal(libc::SIGSEGV)].map(falls_back), [[false, true]; 2]);
        assert_eq!([Exit::Status(0), Exit::Signal(SIGKILL)].map(falls_back), [[false, false]; 2]);
    }
}
