//! Interprets a shell script or a systemd unit to find the ldmsds that it starts, with their options, files and
//! environment, and the commands that it sends to them. Nothing is executed.
//!
//! The interpreter handles only constructs whose effect is certain. Any other line that may involve an ldmsd is
//! reported to the operator. Container definitions are only searched for such lines.

mod builtins;
mod control_flow;
mod cost;
mod invocations;
mod programs;
mod specifiers;
mod unit;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::LazyLock;

use regex::Regex;

pub(super) use invocations::{Invocation, Script};

use super::ConfigurationFile;
use crate::import::shell::{Command, Input, Variables, without_comment};
use crate::util::regex::expression;

/// Matches a line that may start or configure an ldmsd.
static MAY_INVOLVE_LDMSD: LazyLock<Regex> = LazyLock::new(|| {
    expression(
        r#"(?ix) (?:^|[\s/{$"'`=(!]) ldmsd (?:[^_\s/][^\s/]*)? ["',\s]+ [-$]
        | \$\{?\w*ldmsd\w*\}? \s+ - | \b(?:image|run)\b.*/ldms-
        | ^ (?:(?:ba|pd)?sh|clush|exec|nohup|sbatch|srun|ssh|sudo)?\b (?:.*\s)? \S*ldms\S*\.(?:ba)?sh (?:\s|$) | \bldms(?:d_controller|ctl)\b
        | \b(?:start|restart|enable)\b .* \bldmsd(?:[^_]|$) | \bldmsd\S* \s+ (?:start|restart)\b
        | (?:entrypoint|cmd|command) \b .* ldmsd
        | (?:^|[;&|(]|\bdo\b|\bthen\b) \s* (?:-\s+)? (?:[^\s=]*/)? ldmsd [^_\s=/;]* \s* (?:[;&|)]|$)"#,
    )
});

/// Matches a Dockerfile, a Compose file, a Kubernetes manifest or an Ansible playbook.
static CONTAINER_DEFINITION: LazyLock<Regex> =
    LazyLock::new(|| expression(r"(?m)^(?:FROM\s|services:|apiVersion:|\s*(?:-\s+)?(?:containers|hosts|tasks):\s*$)"));

/// Matches a systemd unit, which may begin with comments such as the header from `systemctl cat`.
static SYSTEMD_UNIT: LazyLock<Regex> = LazyLock::new(|| expression(r"\A(?:\s*(?:[#;].*)?\n)*\[\w+\]"));

/// Interprets a file as a script or a unit. `find` resolves the files that the script reads or calls.
pub(super) fn read(ConfigurationFile { path, text }: &ConfigurationFile, find: FileFinder<'_>) -> Script {
    let mut shell = Interpreter {
        script: Script::default(),
        find,
        variables: Variables::default(),
        exported: BTreeSet::new(),
        functions: BTreeMap::new(),
        uncalled: BTreeSet::new(),
        host: None,
        directory: PathBuf::new(),
        output: None,
        branches: 0,
        separator: String::new(),
        iterations: 0,
        words: 0,
    };
    if SYSTEMD_UNIT.is_match(text) {
        for text in specifiers::expand(path, text, find) {
            (shell.variables, shell.exported, shell.directory) = Default::default();
            shell.read_unit(&text);
        }
    } else if CONTAINER_DEFINITION.is_match(text) {
        (1..).zip(text.lines()).for_each(|(line, text)| shell.report_skipped(line, without_comment(text)));
    } else {
        shell.run_text(text, 1, 0);
        // Functions that the script never calls may be called by name, as in `script.sh start`.
        while let Some(body) = shell.uncalled.pop_first().and_then(|name| shell.functions.get(&name).cloned()) {
            shell.variables.set_arguments(&[]);
            shell.run_block(&body, 1);
        }
    }
    shell.script
}

/// Returns the files that match a path. The last component of the path may contain a `*`.
type FileFinder<'f> = &'f dyn Fn(&str) -> Vec<ConfigurationFile>;

/// The state of the interpreter.
struct Interpreter<'f> {
    script: Script,
    find: FileFinder<'f>,
    variables: Variables,
    exported: BTreeSet<String>,
    functions: BTreeMap<String, Vec<Command>>,
    uncalled: BTreeSet<String>,
    /// The hosts on which the current command runs, if it runs remotely.
    host: Option<String>,
    directory: PathBuf,
    /// The output of the previous command, if known.
    output: Option<Input>,
    /// The number of `if` and `case` statements that enclose the current line.
    branches: usize,
    /// The separator between the previous command and the current one.
    separator: String,
    /// The number of loop iterations and calls so far.
    iterations: usize,
    /// The number of words interpreted so far, limited by [`super::limits::MAX_SCRIPT_WORDS`].
    words: usize,
}

impl Interpreter<'_> {
    /// Reports a command that is not interpreted, if it may involve an ldmsd.
    fn report_skipped(&mut self, line: usize, text: &str) {
        if MAY_INVOLVE_LDMSD.is_match(text) {
            self.script.not_followed.push((line, "this command may start or configure an ldmsd".to_owned()));
        }
    }

    /// Returns the content of a file that is read on `line`, or records the file as missing.
    fn load_file(&mut self, path: &str, line: usize) -> Option<String> {
        let text = self.find_file_text(path);
        if text.is_none() {
            self.script.missing.push((line, path.to_owned()));
        }
        text
    }

    fn find_file_text(&self, path: &str) -> Option<String> {
        (self.find)(path).into_iter().next().map(|file| file.text)
    }
}
