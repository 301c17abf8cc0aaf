//! The two programs: their options, input files, logging and manual pages.
//!
//! [`maestro()`] starts the [`crate::runtime`]. [`maestro_ctrl()`] dispatches to one of the [`commands`].

pub mod commands;
mod daemon_main;
mod discovery;
mod files;
mod instance;
mod log;
mod maestro;
mod maestro_ctrl;
mod manual;
mod operator;
pub(crate) mod output;
mod selection;
mod state_directory;
pub mod time;

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::process;

use clap::error::ContextValue;
use clap::{Arg, Command, Parser};
pub(crate) use instance::own_member;
pub(crate) use log::log_to_stderr;
pub use log::{LogFormat, LogLevel, Logging};
pub use maestro::{maestro, maestro_definition};
pub use maestro_ctrl::{maestro_ctrl, maestro_ctrl_definition};
pub use operator::operator;
use output::errln;
pub(crate) use state_directory::state_directory;

pub use daemon_main::run_daemon;
pub(crate) use files::{
    directory_or_home, print_warnings, read_cluster_file, reload_etcd_file_on_hangup, warn_if_secrets_exposed,
};
pub use files::{etcd_file, read_cluster};

use crate::util::excerpt;

/// Parses the command line. Exits after a usage error, `--help`, `--version` or `--manual`.
pub fn arguments<A: Parser>(version: &'static str) -> A {
    let (command, words) = command_line(A::command().version(version));
    let parsed = command.try_get_matches_from(words).and_then(|matches| A::from_arg_matches(&matches));
    parsed.unwrap_or_else(|error| exit_with(&error))
}

/// Returns the arguments of this process in the spelling of `program`, and the definition with which to parse them.
/// Exits after `--manual`.
fn command_line(program: Command) -> (Command, Vec<OsString>) {
    let command = manual::with_option(program.clone());
    let words = normalize_option_spelling(&command, without_output_syntax(std::env::args_os()).into_iter());
    // An empty variable counts as unset. `--manual` excludes all other options, and variables must not count as such.
    let wants_manual = words.iter().any(|word| word.to_string_lossy().split('=').next() == Some("--manual"));
    let is_ignored =
        |variable: &OsStr| wants_manual || std::env::var_os(variable).is_some_and(|value| value.is_empty());
    let command =
        command.mut_args(|option| if option.get_env().is_some_and(is_ignored) { option.env(None) } else { option });
    if wants_manual {
        let matches = command.clone().try_get_matches_from(&words).unwrap_or_else(|error| exit_with(&error));
        if let Some(directory) = matches.get_one::<PathBuf>(manual::OPTION) {
            if let Err(error) = manual::write(&program, directory) {
                errln!("cannot write the manual to {}: {error}", directory.display());
                process::exit(1);
            }
            process::exit(0);
        }
    }
    (command, words)
}

/// Prints a usage error, the help or the version, and exits.
pub(crate) fn exit_with(error: &clap::Error) -> ! {
    if !error.use_stderr() {
        error.exit();
    }
    errln!("{}", usage_message(error));
    process::exit(error.exit_code());
}

/// Returns the text of a usage error, with the value that it quotes shortened and escaped.
pub(crate) fn usage_message(error: &clap::Error) -> String {
    let mut message = error.render().ansi().to_string();
    for (_, value) in error.context() {
        if let ContextValue::String(value) = value
            && !value.is_empty()
        {
            message = message.replace(value, &excerpt(value));
        }
    }
    anstream::adapter::strip_str(&message).to_string().trim_end().to_owned()
}

/// Returns the subcommand of a command line that may be invalid: the first word that names a subcommand and is not the
/// value of an option.
pub(crate) fn find_subcommand_name<A: Parser>() -> Option<String> {
    let command = A::command();
    let takes_value = |word: &str| {
        let is_word = |option: &&Arg| option.get_long().is_some_and(|long| word.strip_prefix("--") == Some(long));
        command.get_arguments().find(is_word).is_some_and(|option| option.get_action().takes_values())
    };
    let words = normalize_option_spelling(&command, std::env::args_os());
    let words: Vec<_> = words.iter().map(|word| word.to_string_lossy()).collect();
    let candidates = || words.windows(2).filter(|pair| command.find_subcommand(&*pair[1]).is_some());
    // In `--address status`, assume that the value was forgotten and that `status` is the subcommand.
    let found = candidates().find(|pair| !takes_value(&pair[0])).or_else(|| candidates().next());
    found.map(|pair| pair[1].to_string())
}

/// Parses the command line of another process. Returns `None` if the arguments are invalid.
pub(crate) fn parse_arguments_of_process<A: Parser>(words: Vec<OsString>) -> Option<A> {
    let words = without_output_syntax(words.into_iter());
    A::try_parse_from(normalize_option_spelling(&A::command(), words.into_iter())).ok()
}

/// Removes `--version 4` and `--version 5`, with which existing scripts select the ldmsd syntax of the Python maestro.
/// A bare `--version` is kept, and prints the version of this program.
fn without_output_syntax(arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let is_syntax = |text: &OsString| text == "4" || text == "5";
    let mut kept: Vec<OsString> = Vec::new();
    for argument in arguments {
        if is_syntax(&argument) && kept.last().is_some_and(|last| last == "--version") {
            kept.pop();
        } else if argument != "--version=4" && argument != "--version=5" {
            kept.push(argument);
        }
    }
    kept
}

/// Rewrites each long option to the spelling that `command` defines, such as `--log_level` to `--log-level` or the
/// reverse. Existing scripts use both spellings.
fn normalize_option_spelling(command: &Command, arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let commands = command.get_subcommands().chain([command]);
    let known: Vec<&str> = commands.flat_map(Command::get_arguments).filter_map(Arg::get_long).collect();
    let same = |a: &str, b: &str| a.len() == b.len() && a.replace('_', "-") == b.replace('_', "-");
    let mut options_ended = false;
    arguments
        .map(|argument| {
            if options_ended {
                return argument;
            }
            let Some(text) = argument.to_str() else { return argument };
            options_ended = text == "--";
            let Some(option) = text.strip_prefix("--") else { return argument };
            let (name, value) = option.split_at(option.find('=').unwrap_or(option.len()));
            match known.iter().find(|known| same(known, name)) {
                Some(known) => format!("--{known}{value}").into(),
                None => argument,
            }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn legacy_version_option_is_ignored() {
        let kept = |arguments: &[&str]| without_output_syntax(arguments.iter().map(OsString::from));
        assert_eq!(kept(&["m", "--version", "4", "--prefix", "4"]), ["m", "--prefix", "4"]);
        assert_eq!(kept(&["m", "--version=5", "--debug"]), ["m", "--debug"]);
        assert_eq!(kept(&["m", "--version"]), ["m", "--version"]);
    }

    #[test]
    fn options_accept_hyphens_and_underscores() {
        let command =
            Command::new("test").arg(Arg::new("a").long("ldms_config")).arg(Arg::new("b").long("generate-config-path"));
        let arguments =
            ["--ldms-config", "x_y-z", "--generate_config_path=out_dir", "--other_one", "--", "--ldms-config"];
        let normalized = normalize_option_spelling(&command, arguments.iter().map(OsString::from));
        assert_eq!(
            normalized,
            ["--ldms_config", "x_y-z", "--generate-config-path=out_dir", "--other_one", "--", "--ldms-config"]
        );
    }
}
