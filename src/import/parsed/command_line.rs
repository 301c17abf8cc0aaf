//! Parses ldmsd's command-line options and the equivalent configuration commands.

use super::listening::pairs;
use super::tracked_command::TrackedCommand;
use super::{DaemonParser, to_hostlist_name};
use crate::config::model::Endpoint;
use crate::config::parse::daemon_options::{COMMAND_PERM, COMMAND_SEPARATOR};
use crate::import::shell;
use crate::ldmsd::Verb;

/// The short and long names of the options that take a value.
const VALUE_OPTIONS: [(char, &str); 15] = [
    ('A', "default_auth_args"),
    ('a', "default_auth"),
    ('B', "banner"),
    ('C', "default_quota"),
    ('c', "config"),
    ('L', "log_config"),
    ('l', "log_file"),
    ('m', "set_memory"),
    ('n', "daemon_name"),
    ('P', "worker_threads"),
    ('r', "pid_file"),
    ('s', "kernel_file"),
    ('v', "log_level"),
    ('x', "listen"),
    ('y', "yaml"),
];

impl DaemonParser<'_> {
    /// Parses options such as `-a munge --log_level=ERROR`.
    pub(super) fn read_options(&mut self, words: &str) {
        let mut options: Vec<(&str, &str)> = Vec::new();
        let words = shell::words(words);
        let mut words = words.iter().map(String::as_str);
        while let Some(word) = words.next() {
            let (option, value) = match (word.strip_prefix("--"), word.strip_prefix('-')) {
                (Some(long), _) => match long.split_once('=') {
                    Some((option, value)) => (option, Some(value)),
                    None => (long, None),
                },
                (None, Some(short)) => {
                    let mut rest = short.chars();
                    let first = rest.next();
                    let letter = VALUE_OPTIONS.iter().find(|(letter, _)| Some(*letter) == first);
                    let value = Some(rest.as_str()).filter(|value| !value.is_empty());
                    (letter.map_or(short, |(_, option)| option), value)
                }
                (None, None) => (word, None),
            };
            let is_known = VALUE_OPTIONS.iter().any(|(_, known)| *known == option);
            match value.or_else(|| if is_known { words.next() } else { None }) {
                Some(value) if is_known => options.push((option, value)),
                _ if word.contains('$') => {
                    self.remarks
                        .not_followed(&self.location, format!("argument `{word}` contains an undefined variable"));
                }
                _ => self.note(format!("option `{word}` has no YAML equivalent and is ignored")),
            }
        }
        // The default authentication applies to all listeners, regardless of the order of the options.
        options.sort_by_key(|(option, _)| !option.starts_with("default_auth"));
        options.into_iter().for_each(|(option, value)| self.read_option(option, value));
    }

    fn read_option(&mut self, option: &str, value: &str) {
        match option {
            "default_auth" if value.contains('$') => {
                self.omit(format!("authentication plugin `{value}` contains an undefined variable"));
            }
            "default_auth" => {
                let mut options = std::mem::take(&mut self.parsed.default_auth.options);
                // The `ovis` plugin of ldmsd can take the path of its secret from the environment.
                if value == "ovis"
                    && let Some(file) = self.parsed.environment.get("LDMS_AUTH_FILE")
                {
                    options.entry("conf".to_owned()).or_insert_with(|| file.clone());
                }
                self.set_default_auth(value, options);
            }
            "default_auth_args" => self.parsed.default_auth.options.extend(pairs(value)),
            "listen" => {
                let mut parts = value.splitn(3, ':');
                let xprt = parts.next().unwrap_or_default();
                let port = parts.next().unwrap_or_default();
                let auth = self.parsed.default_auth.clone();
                self.add_listen(
                    (xprt, port, parts.next().map(str::to_owned)),
                    Endpoint { auth, ..Endpoint::default() },
                );
            }
            "daemon_name" => self.rename(value),
            "config" | "yaml" => {}
            _ if self.reject_substitution(value) => {}
            _ => _ = self.parsed.options.insert(option.to_owned(), value.to_owned()),
        }
    }

    /// Sets the daemon's name, unless the name contains a variable.
    fn rename(&mut self, name: &str) {
        if !name.contains('$') {
            self.parsed.name = to_hostlist_name(name);
        }
    }

    /// Parses a command that is equivalent to an option. Returns `false` for any other command.
    pub(super) fn read_setting(&mut self, command: &TrackedCommand<'_>) -> bool {
        let (option, attribute) = match command.verb {
            Verb::Banner => ("banner", "mode"),
            Verb::DaemonName => ("daemon_name", "name"),
            Verb::DefaultQuota => ("default_quota", "quota"),
            Verb::LogFile => ("log_file", "path"),
            Verb::LogLevel if command.get("name").or(command.get("regex")).is_none() => ("log_level", "level"),
            Verb::Memory => ("set_memory", "size"),
            Verb::PidFile => ("pid_file", "path"),
            Verb::PublishKernel => ("kernel_file", "path"),
            Verb::WorkerThreads => ("worker_threads", "num"),
            Verb::LogLevel if command.get("name").is_some() => {
                let [log, level] = ["name", "level"].map(|each| command.get(each).unwrap_or_default());
                let levels = self.parsed.options.entry("log_levels".to_owned()).or_default();
                *levels = format!("{levels} {log}={level}").trim_start().to_owned();
                return true;
            }
            Verb::CommandPerm => {
                let [names, perm] = ["name", "perm"].map(|each| command.get(each).unwrap_or_default());
                let entries = self.parsed.options.entry(COMMAND_PERM.to_owned()).or_default();
                let separator = if entries.is_empty() { "" } else { COMMAND_SEPARATOR };
                *entries += &format!("{separator}name={names} perm={perm}");
                return true;
            }
            Verb::MetricSetsDefaultAuthz | Verb::StorageThreads | Verb::StorageQueue => {
                let words: Vec<String> =
                    command.take_unread().iter().map(|(option, value)| format!("{option}={value}")).collect();
                self.parsed.options.insert(command.verb.to_string(), words.join(" "));
                return true;
            }
            _ => return false,
        };
        match command.get(attribute) {
            Some(name) if command.verb == Verb::DaemonName => self.rename(name),
            Some(value) => _ = self.parsed.options.insert(option.to_owned(), value.to_owned()),
            None => {}
        }
        true
    }
}
