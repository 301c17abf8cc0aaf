//! Interprets commands that run a function or a program: ldmsd, its controllers, remote shells and other scripts.

use std::sync::LazyLock;

use regex::Regex;

use super::Interpreter;
use super::invocations::Invocation;
use crate::import::lines::has_only_queries;
use crate::import::shell::{Command, Input, assignment};
use crate::util::regex::expression;

/// Captures the hosts on which `pdsh`, `clush` or `ssh` runs a command.
static REMOTE_HOSTS: LazyLock<Regex> = LazyLock::new(|| {
    expression(
        r"(?x) (?:^|[\s/]) (?: (?:pdsh|clush)\b .*? \s-w\s*(\S+)
        | ssh (?: \s+-[a-zA-Z]*[bcDEeFIiJLlmOopQRSWw]\s+\S+ | \s+-\S+ )* \s+ (?:\S+@)?([^\s-]\S*) )",
    )
});

/// Captures the script that a command runs, directly or through a shell or wrapper.
static CALLED_SCRIPT: LazyLock<Regex> = LazyLock::new(|| {
    expression(r"^(?:(?:\S*/)?(?:bash|sh|ksh|sbatch|srun|sudo|nohup|exec|setsid)\s+(?:-\S+\s+)*)*(\S*[./]\S*)")
});

impl Interpreter<'_> {
    /// Interprets a command that may start or configure an ldmsd, directly or through another program. Returns whether
    /// the command was interpreted. The first `assignments` words are variable assignments.
    pub(super) fn execute(
        &mut self,
        command: &Command,
        words: &[String],
        assignments: usize,
        output: Option<Input>,
        depth: usize,
    ) -> bool {
        let line = command.line;
        let is_controller = |word: &String| ["ldmsd_controller", "ldmsctl"].contains(&program_name(word));
        if let Some(at) = words.iter().position(is_controller) {
            return self.record_controller_commands(line, &words[at + 1..], command.input(&self.variables).or(output));
        }
        if let Some(body) = self.functions.get(&words[assignments]).cloned() {
            self.uncalled.remove(&words[assignments]);
            self.variables.set_arguments(&words[assignments + 1..]);
            self.run_block(&body, depth + 1);
            return true;
        }
        let text = words[assignments..].join(" ");
        let named =
            REMOTE_HOSTS.captures(&text).and_then(|found| Some(found.get(1).or(found.get(2))?.as_str().to_owned()));
        let outer = self.host.clone();
        self.host = named.or(outer.clone());
        let is_started = |at: &usize| {
            program_name(&words[*at]) == "ldmsd" && words.get(at + 1).is_some_and(|next| next.starts_with(['-', '$']))
        };
        let program = CALLED_SCRIPT.captures(&text).map(|found| found[1].to_owned());
        let mut is_followed = true;
        if let Some(at) = (assignments..words.len()).find(is_started) {
            self.record_invocation(line, &words[..at], &words[at + 1..]);
        } else if let Some(text) = words.iter().find(|word| word.contains(' ') && word.contains("ldmsd")) {
            self.run_text(text, line, depth + 1);
        } else if let Some(program) = program {
            let written = self.script.written.get(&program).cloned();
            let text = written.or_else(|| self.find_file_text(&program));
            is_followed = text.is_some();
            let values = self.save_variables(line);
            self.variables.values.retain(|name, _| self.exported.contains(name));
            text.iter().for_each(|text| self.run_script(text, line, depth));
            self.variables.values = values;
        } else if let Some(Input::Text(line, text)) = command.input(&self.variables) {
            self.run_text(&text, line, depth + 1);
        } else {
            is_followed = false;
        }
        self.host = outer;
        is_followed
    }

    /// Records the start of an ldmsd. `before` holds the words that precede the program name.
    fn record_invocation(&mut self, line: usize, before: &[String], arguments: &[String]) {
        if arguments.iter().any(|argument| ["-V", "-h", "--help", "--version"].contains(&argument.as_str())) {
            return;
        }
        // A variable that holds ldmsd options is for the script, not for the daemon.
        let value = |name: &String| self.variables.values.get(name).filter(|value| !value.starts_with('-'));
        let exported = self.exported.iter().filter_map(|name| Some(format!("{name}={}", value(name)?)));
        let own = before.iter().filter(|word| assignment(word).is_some()).cloned();
        // In `start-stop-daemon --exec ldmsd -- OPTIONS`, the options of ldmsd begin after `--`.
        let arguments = arguments.rsplit(|argument| argument == "--").next().unwrap_or_default().to_vec();
        let started = Invocation {
            line,
            directory: self.directory.clone(),
            arguments,
            environment: exported.chain(own).collect(),
            ..Invocation::default()
        };
        let hosts = self.host.as_ref().filter(|hosts| !hosts.contains(['$', '`', '{', '@']));
        if hosts.is_none()
            && let Some(hosts) = &self.host
        {
            let reason = format!("this ldmsd starts on `{hosts}`, which cannot be expanded to host names");
            self.script.not_followed.push((line, reason));
        }
        self.script.start(started, hosts.map(String::as_str));
    }

    /// Adds the commands that `ldmsd_controller` or `ldmsctl` sends to the configuration of the daemon. Returns `false`
    /// if the commands or the daemon are unknown.
    fn record_controller_commands(&mut self, line: usize, arguments: &[String], reads: Option<Input>) -> bool {
        let controller = Invocation { arguments: arguments.to_vec(), ..Invocation::default() };
        let files = [controller.option_values("-S", "--source"), controller.option_values("-X", "--script")].concat();
        // A file that calls `echo` is a script that prints the commands, not a configuration file.
        let prints = |file: &String| self.find_file_text(file).is_some_and(|text| text.contains("echo "));
        let file = files.into_iter().find(|file| !prints(file)).map(Input::File);
        let inline = controller.option_values("-C", "--cmd").pop().map(|text| Input::Text(line, text));
        let port = controller.option_values("-p", "--port").pop();
        let listens = |started: &&mut Invocation| {
            let addresses = started.option_values("-x", "--listen");
            port.as_ref().is_none_or(|port| addresses.iter().any(|address| address.split(':').nth(1) == Some(port)))
        };
        match (file.or(inline).or(reads), self.script.started.iter_mut().rev().find(listens)) {
            (Some(Input::Text(_, text)), _) if has_only_queries(&text) => {}
            (Some(Input::File(file)), Some(started)) => started.arguments.extend(["-c".to_owned(), file]),
            (Some(Input::Text(line, text)), Some(started)) => started.sent_commands.push((line, text)),
            _ => return false,
        }
        true
    }
}

/// Returns the name of a program without its directory. Also handles `$(which ldmsd)`.
pub(super) fn program_name(word: &str) -> &str {
    word.trim_end_matches(')').rsplit(['/', ' ']).next().unwrap_or(word)
}
