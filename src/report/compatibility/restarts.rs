//! Recognizes what only a restart of ldmsd ends, in the reports of maestro 0.9.0 and earlier. They lack `needs_restart`.

use super::Answer;
use crate::report::Code;
use crate::report::catalog::daemon_settings::{
    OptionNeedsRestart, PluginNeedsRestart, RemovalNeedsRestart, SetDeletionDeferred, VariableNeedsRestart,
    restart_advice,
};
use crate::report::catalog::storage::{DecompositionChanged, StoreNeedsRestart};

const CODES: [Code; 7] = [
    DecompositionChanged::CODE,
    OptionNeedsRestart::CODE,
    PluginNeedsRestart::CODE,
    RemovalNeedsRestart::CODE,
    SetDeletionDeferred::CODE,
    StoreNeedsRestart::CODE,
    VariableNeedsRestart::CODE,
];

pub(in crate::report) fn is_implied_by_code(code: &Code) -> bool {
    CODES.contains(code)
}

pub(in crate::report) fn is_implied_by_answer(command: &str, answer: &Answer) -> bool {
    restart_advice(command, answer).is_some()
        || matches!(answer, Answer::Withheld(reason) if reason.to_lowercase().contains("restart this ldmsd"))
}
