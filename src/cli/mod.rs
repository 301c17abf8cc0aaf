//! What the two programs share on the command line: how options are spelt, how they log, and how a daemon runs.

mod files;
mod instance;
mod lasting;
mod log;
mod manual;
mod operator;
pub(crate) mod output;
mod state_directory;
pub mod time;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process;

use clap::{Command, Parser};
use git_version::git_version;
pub use instance::own_member;
pub use log::{LogFormat, LogLevel, Logging, log_to_stderr};
pub use operator::operator;
use output::errln;
pub use state_directory::state_directory;

pub use files::{
    directory_or_home, etcd_file, follow_etcd_file, read_cluster, read_cluster_and_yaml, warn_of_exposed_secrets,
};
pub use lasting::run_daemon;

/// The version of the programs and, where they are built from a clone, the commit.
pub const VERSION: &str = git_version!(
    args = ["--always", "--abbrev=9", "--exclude=*"],
    prefix = concat!(env!("CARGO_PKG_VERSION"), " ("),
    suffix = ")",
    fallback = env!("CARGO_PKG_VERSION")
);

/// The arguments of this program. Ends it where they are wrong, or where they ask for help, or for the manual.
pub fn arguments<A: Parser>() -> A {
    let command = manual::with_option(A::command());
    let arguments = without_output_syntax(std::env::args_os());
    let matches = command.clone().get_matches_from(spelt_as_known(&command, arguments.into_iter()));
    if let Some(directory) = matches.get_one::<PathBuf>(manual::OPTION) {
        if let Err(error) = manual::write(&A::command(), directory) {
            errln!("cannot write the manual to {}: {error}", directory.display());
            process::exit(1);
        }
        process::exit(0);
    }
    A::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
}

/// What a program of this kind was started with; `None` if it would not have started.
pub fn understood<A: Parser>(words: Vec<OsString>) -> Option<A> {
    let words = without_output_syntax(words.into_iter());
    A::try_parse_from(spelt_as_known(&A::command(), words.into_iter())).ok()
}

/// The arguments without `--version 4`: with it, scripts chose the syntax of what the Python program sends to ldmsd. Alone,
/// `--version` prints that of this program.
fn without_output_syntax(arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let is_syntax = |text: &OsString| text == "4" || text == "5";
    let mut left: Vec<OsString> = Vec::new();
    for argument in arguments {
        if is_syntax(&argument) && left.last().is_some_and(|last| last == "--version") {
            left.pop();
        } else if argument != "--version=4" && argument != "--version=5" {
            left.push(argument);
        }
    }
    left
}

/// The arguments with every option spelt as `command` spells it: `--log_level` for `--log-level` and the other way
/// round, since scripts have been written for either.
fn spelt_as_known(command: &Command, arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let commands = command.get_subcommands().chain([command]);
    let known: Vec<&str> = commands.flat_map(Command::get_arguments).filter_map(clap::Arg::get_long).collect();
    let same = |a: &str, b: &str| a.len() == b.len() && a.replace('_', "-") == b.replace('_', "-");
    let mut options_ended = false;
    arguments
        .map(|argument| {
            let Some(text) = argument.to_str().filter(|_| !options_ended) else { return argument };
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
    use clap::Arg;

    use super::*;

    #[test]
    fn scripts_may_choose_the_syntax_that_is_always_used() {
        let left = |arguments: &[&str]| without_output_syntax(arguments.iter().map(OsString::from));
        assert_eq!(left(&["m", "--version", "4", "--prefix", "4"]), ["m", "--prefix", "4"]);
        assert_eq!(left(&["m", "--version=5", "--debug"]), ["m", "--debug"]);
        assert_eq!(left(&["m", "--version"]), ["m", "--version"]);
    }

    #[test]
    fn options_are_known_in_either_spelling() {
        let command =
            Command::new("test").arg(Arg::new("a").long("ldms_config")).arg(Arg::new("b").long("generate-config-path"));
        let arguments =
            ["--ldms-config", "x_y-z", "--generate_config_path=out_dir", "--other_one", "--", "--ldms-config"];
        let spelt = spelt_as_known(&command, arguments.iter().map(OsString::from));
        assert_eq!(
            spelt,
            ["--ldms_config", "x_y-z", "--generate-config-path=out_dir", "--other_one", "--", "--ldms-config"]
        );
    }
}
