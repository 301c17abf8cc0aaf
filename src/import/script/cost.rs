//! Measures the work of the interpreter in words, so that loops and calls cannot make an import run indefinitely.

use std::collections::BTreeMap;

use super::Interpreter;
use crate::import::limits::{Limit, MAX_SCRIPT_WORDS};
use crate::import::shell::{Command, Input};

/// The number of bytes that count as one more word of the interpreter's work, since they take about as long.
const WORD_BYTES: usize = 32;

/// The fixed cost of interpreting a command, in words, in addition to the words that it consists of.
const COMMAND_WORDS: usize = 4;

/// Returns the cost of running a command, in words.
pub(super) fn command_cost(command: &Command) -> usize {
    let input = match &command.reads {
        Some(Input::Text(_, text) | Input::File(text)) => Some(text),
        None => None,
    };
    COMMAND_WORDS + cost(command.words.iter().chain(input))
}

/// Returns the cost of splitting a text into commands, in words.
pub(super) fn text_cost(text: &str) -> usize {
    text.len() / WORD_BYTES + text.bytes().filter(|byte| b"\n;&|()".contains(byte)).count()
}

/// Returns the cost of these words, in words of ordinary length.
pub(super) fn cost<'w>(words: impl IntoIterator<Item = &'w String>) -> usize {
    words.into_iter().map(|word| 1 + word.len() / WORD_BYTES).sum()
}

impl Interpreter<'_> {
    /// Counts work against [`MAX_SCRIPT_WORDS`]. Returns `false` once the script has exceeded any limit.
    pub(super) fn charge(&mut self, line: usize, words: usize) -> bool {
        self.words = self.words.saturating_add(words);
        if self.variables.is_exhausted() {
            self.script.exceed(line, Limit::ScriptVariables);
        } else if self.words > MAX_SCRIPT_WORDS {
            self.script.exceed(line, Limit::ScriptWords);
        }
        self.script.exceeded.is_none()
    }

    /// Returns a copy of the variables, to restore after a subshell.
    pub(super) fn save_variables(&mut self, line: usize) -> BTreeMap<String, String> {
        let values = &self.variables.values;
        // Copying is much cheaper than interpreting.
        self.charge(line, cost(values.values()) / 8);
        self.variables.values.clone()
    }
}
