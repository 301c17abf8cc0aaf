//! Limits on the size of an input, and on what its includes, variables, loops and ranges expand to.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::{ConfigurationFile, Location};
use crate::import::shell::{MAX_SUBSTITUTION_BYTES, MAX_TOTAL_SUBSTITUTION_BYTES};

/// The maximum number of words and command separators in one file. An aggregator with 158,976 producers needs about
/// 2,000,000.
const MAX_TOKENS: usize = 10_000_000;

/// The maximum length of a line. A list of 158,976 host names fits.
const MAX_LINE_BYTES: usize = 8 << 20;

/// The maximum number of daemons that one script, unit or process list starts.
pub(crate) const MAX_DAEMONS: usize = 400_000;

/// The maximum total size of the command lines and environments in one script, unit or process list: about 3 kB for
/// each of 158,976 daemons.
pub(super) const MAX_COMMAND_LINES_BYTES: usize = 512 << 20;

/// The maximum number of loop iterations and function calls in one script.
pub(super) const MAX_ITERATIONS: usize = 10_000;

/// The maximum number of words that loops, calls and variables add to one script.
pub(super) const MAX_SCRIPT_WORDS: usize = 500_000;

/// The maximum amount of text that one daemon includes repeatedly. The first inclusion is real input, not expansion.
const MAX_REPEATED_INCLUDE_BYTES: usize = 2 << 20;

/// The maximum total configuration of all daemons of one file: about 13 kB for each of 158,976 samplers.
const MAX_CONFIGURATION_BYTES: usize = 2 << 30;

/// The maximum amount of text that `${NAME}` variables add to configuration files, beyond an allowance that is
/// proportional to the input.
pub(super) const MAX_EXPANSION_BYTES: usize = 4 << 20;

/// The approximate memory of a line or a string in addition to its text.
pub(super) const OVERHEAD_BYTES: usize = 128;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Limit {
    #[error("the file exceeds the limit of {MAX_TOKENS} words and lines")]
    Tokens,
    #[error("this line exceeds the limit of {} MiB", MAX_LINE_BYTES >> 20)]
    LineLength,
    #[error("the number of daemons exceeds the limit of {MAX_DAEMONS}; check the host range")]
    Daemons,
    #[error(
        "the arguments and environments of these daemons exceed the limit of {} MiB",
        MAX_COMMAND_LINES_BYTES >> 20
    )]
    CommandLines,
    #[error("this loop starts ldmsd and exceeds the limit of {MAX_ITERATIONS} iterations; check its range")]
    Iterations,
    #[error("loops, calls and variables expand the script beyond the limit of {MAX_SCRIPT_WORDS} words")]
    ScriptWords,
    #[error(
        "variables expand beyond the limit of {} MiB in one word or {} MiB in the script",
        MAX_SUBSTITUTION_BYTES >> 20,
        MAX_TOTAL_SUBSTITUTION_BYTES >> 20
    )]
    ScriptVariables,
    #[error(
        "variables expand beyond the limit of {} MiB; check for variables that refer to each other repeatedly",
        MAX_EXPANSION_BYTES >> 20
    )]
    Variables,
    #[error(
        "repeated includes exceed the limit of {} MiB; check whether a file includes itself",
        MAX_REPEATED_INCLUDE_BYTES >> 20
    )]
    RepeatedIncludes,
    #[error("the configuration of these daemons exceeds the limit of {} GiB in total", MAX_CONFIGURATION_BYTES >> 30)]
    Configuration,
}

impl Limit {
    pub(super) fn at(self, location: &Location) -> LimitExceeded {
        LimitExceeded { location: location.clone(), limit: self }
    }
}

/// The reason why an input is refused as a whole.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{location}: {limit}")]
pub struct LimitExceeded {
    pub location: Location,
    pub limit: Limit,
}

/// Refuses a file that would take too much memory once it is split into commands and words.
pub(super) fn check_file(file: &ConfigurationFile) -> Result<(), LimitExceeded> {
    if file.text.len() <= MAX_LINE_BYTES {
        return Ok(());
    }
    let mut tokens = 0;
    for (line, text) in (1..).zip(file.text.lines()) {
        let exceeded = |limit: Limit| Err(limit.at(&Location { file: file.path.as_str().into(), line }));
        if text.len() > MAX_LINE_BYTES {
            return exceeded(Limit::LineLength);
        }
        tokens += 1;
        if !text.trim_start().starts_with('#') {
            tokens += text.split_whitespace().count() + 2 * text.bytes().filter(|byte| b";&|()".contains(byte)).count();
        }
        if tokens > MAX_TOKENS {
            return exceeded(Limit::Tokens);
        }
    }
    Ok(())
}

/// Counts the bytes of configuration that are read for the daemons of one input file, to enforce the size limits.
#[derive(Debug, Default)]
pub(super) struct SizeBudget {
    /// The files of the current daemon, by a hash of their contents, because one file can have many paths.
    seen: HashSet<u64>,
    repeated_bytes: usize,
    total_bytes: usize,
}

impl SizeBudget {
    pub(super) fn start_daemon(&mut self) {
        self.seen.clear();
        self.repeated_bytes = 0;
    }

    pub(super) fn has_seen(&self, file: &ConfigurationFile) -> bool {
        self.seen.contains(&fingerprint(&file.text))
    }

    /// Counts a file that the current daemon reads because of the line at `location`.
    pub(super) fn add_file(&mut self, file: &ConfigurationFile, location: &Location) -> Result<(), LimitExceeded> {
        check_file(file)?;
        let bytes = file.text.len() + OVERHEAD_BYTES * file.text.lines().count().max(1);
        if !self.seen.insert(fingerprint(&file.text)) {
            self.repeated_bytes += bytes;
        }
        if self.repeated_bytes > MAX_REPEATED_INCLUDE_BYTES {
            return Err(Limit::RepeatedIncludes.at(location));
        }
        self.total_bytes += bytes;
        self.check_room_for(0, location)
    }

    pub(super) fn total_bytes(&self) -> usize {
        self.total_bytes
    }

    pub(super) fn check_room_for(&self, bytes: usize, location: &Location) -> Result<(), LimitExceeded> {
        if self.total_bytes.saturating_add(bytes) > MAX_CONFIGURATION_BYTES {
            return Err(Limit::Configuration.at(location));
        }
        Ok(())
    }

    /// Counts text that is not in a file, such as a command line.
    pub(super) fn add_bytes(&mut self, bytes: usize) {
        self.total_bytes = self.total_bytes.saturating_add(bytes);
    }
}

pub(super) fn fingerprint(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
