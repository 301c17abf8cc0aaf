//! The result of interpreting a script: the ldmsd invocations that were found, and what could not be interpreted.

use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;

use crate::import::limits::{Limit, MAX_COMMAND_LINES_BYTES, MAX_DAEMONS, OVERHEAD_BYTES, fingerprint};
use crate::util::hostlist;

/// An ldmsd that a script starts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Invocation {
    /// The 1-based line number in the script.
    pub(crate) line: usize,
    /// The host that the daemon runs on, if known.
    pub(crate) host: Option<String>,
    pub(crate) directory: PathBuf,
    pub(crate) arguments: Vec<String>,
    /// `NAME=value` for each variable that the script passes to the daemon.
    pub(crate) environment: Vec<String>,
    /// The commands that the script sends to the running daemon, each text with its first line number.
    pub(crate) sent_commands: Vec<(usize, String)>,
}

impl Invocation {
    /// Returns the approximate memory of the command line and environment, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let words = self.arguments.iter().chain(&self.environment).map(|word| word.len() + size_of::<String>());
        OVERHEAD_BYTES + self.directory.as_os_str().len() + words.sum::<usize>()
    }

    /// Returns the values of an option, which is written as `-c FILE`, `-cFILE`, `--config FILE` or `--config=FILE`.
    pub(crate) fn option_values(&self, letter: &str, long: &str) -> Vec<String> {
        let value = |(at, argument): (usize, &String)| match argument
            .strip_prefix(long)
            .or_else(|| argument.strip_prefix(letter))?
        {
            "" => self.arguments.get(at + 1).cloned(),
            value => Some(value.trim_start_matches('=').to_owned()),
        };
        self.arguments.iter().enumerate().filter_map(value).collect()
    }
}

/// The result of interpreting a script.
#[derive(Debug, Default)]
pub(crate) struct Script {
    pub(crate) started: Vec<Invocation>,
    /// The contents of the files that the script writes from here-documents, by path.
    pub(crate) written: BTreeMap<String, String>,
    /// The line number and path of each file that the script reads but that was not found.
    pub(crate) missing: Vec<(usize, String)>,
    /// The line number and explanation for each command that may start or configure an ldmsd but was not interpreted.
    pub(crate) not_followed: Vec<(usize, String)>,
    /// The first limit that the script exceeds, with the line. The other fields are incomplete then.
    pub(crate) exceeded: Option<(usize, Limit)>,
    /// The last index in `started` for each fingerprint of a host and a command line.
    indexes: HashMap<u64, usize>,
    /// The number of daemons that the script starts, and their memory. Both include repetitions.
    starts: usize,
    command_lines_bytes: usize,
}

impl Script {
    pub(super) fn exceed(&mut self, line: usize, limit: Limit) {
        self.exceeded.get_or_insert((line, limit));
    }

    /// Adds an ldmsd on each host of a hostlist, or one on an unknown host.
    pub(crate) fn start(&mut self, ldmsd: Invocation, hosts: Option<&str>) {
        let line = ldmsd.line;
        let count = hosts.and_then(hostlist::count).map_or(1, |count| usize::try_from(count).unwrap_or(usize::MAX));
        let bytes = ldmsd.bytes() + hosts.map_or(0, |hosts| hosts.split(',').map(str::len).max().unwrap_or(0));
        self.command_lines_bytes = self.command_lines_bytes.saturating_add(count.saturating_mul(bytes));
        self.starts = self.starts.saturating_add(count);
        if self.starts > MAX_DAEMONS {
            self.exceed(line, Limit::Daemons);
        } else if self.command_lines_bytes > MAX_COMMAND_LINES_BYTES {
            self.exceed(line, Limit::CommandLines);
        }
        if self.exceeded.is_some() {
            return;
        }
        let hosts = match hosts {
            Some(hosts) => {
                hostlist::expand(hosts).unwrap_or_else(|_| vec![hosts.to_owned()]).into_iter().map(Some).collect()
            }
            None => vec![None],
        };
        let command_line = fingerprint(&(&ldmsd.directory, &ldmsd.arguments, &ldmsd.environment));
        for host in hosts {
            let key = fingerprint(&(command_line, &host));
            let started = Invocation { host, ..ldmsd.clone() };
            // Two branches of the script may start the same daemon.
            let earlier = self.indexes.get(&key).map(|index| Invocation { line, ..self.started[*index].clone() });
            if earlier.as_ref() != Some(&started) {
                self.indexes.insert(key, self.started.len());
                self.started.push(started);
            }
        }
    }
}
