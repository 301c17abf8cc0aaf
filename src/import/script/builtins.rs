//! Expands one shell command and simulates it if it is an assignment, a builtin or `cat`.

use std::sync::LazyLock;

use regex::Regex;

use super::Interpreter;
use super::cost::cost;
use super::programs::program_name;
use crate::import::shell::{Command, Input, assignment, find_command_substitution};
use crate::util::regex::expression;

/// Matches commands that only mention, search for or stop an ldmsd.
static MENTION_ONLY: LazyLock<Regex> = LazyLock::new(|| {
    expression(r"^(?:\[\[?|:|command|echo|grep|kill.*|logger|pgrep|pidof|pkill|printf|ps|test|type|which)$")
});

impl Interpreter<'_> {
    /// Applies a `NAME=value` word that still has its quotes.
    fn assign(&mut self, word: &str) {
        self.variables.assign(word, self.branches == 0 && !["&&", "||", "("].contains(&self.separator.as_str()));
    }

    /// Simulates the effects of a command that matter to an ldmsd. `raw` holds its unexpanded words without keywords.
    pub(super) fn run_command(&mut self, command: &Command, raw: &[String], depth: usize) {
        let previous_output = self.output.take();
        let output = if self.separator == "|" { previous_output } else { None };
        let line = command.line;
        let started = self.script.started.len();
        for inner in
            raw.iter().filter_map(|word| find_command_substitution(word)).filter(|inner| inner.contains("ldmsd"))
        {
            self.run_text(inner.trim_matches(['$', '(', ')', '`']), line, depth + 1);
        }
        let assignments = raw.iter().take_while(|word| assignment(word).is_some()).count();
        let mut words = Vec::new();
        for word in raw {
            let expanded = self.variables.words(word);
            // The bytes of a value are limited separately.
            if !self.charge(line, expanded.len().saturating_sub(1)) {
                return;
            }
            words.extend(expanded);
        }
        let Some((first, arguments)) = words.get(assignments..).and_then(<[String]>::split_first) else {
            return raw.iter().for_each(|word| self.assign(word));
        };
        match program_name(first) {
            "export" | "declare" | "typeset" | "local" | "readonly" => {
                for word in &raw[assignments + 1..] {
                    let name = assignment(word).map_or(word.as_str(), |(name, _)| name);
                    if first == "export" {
                        self.exported.insert(name.to_owned());
                    }
                    if first == "local" && word != name {
                        self.variables.values.remove(name);
                    }
                    self.assign(word);
                }
            }
            "cd" => self.directory.extend(arguments.first()),
            "shift" => {
                self.charge(line, cost(self.variables.values.get("@")));
                self.variables.shift(arguments.first().and_then(|count| count.parse().ok()).unwrap_or(1));
            }
            "read" | "let" => self.variables.forget(arguments),
            sum if sum.starts_with("((") => self.variables.forget(&words),
            "." | "source" => {
                if let Some(text) = arguments.first().and_then(|path| self.load_file(path, line)) {
                    let branches = std::mem::take(&mut self.branches);
                    self.separator.clear();
                    self.run_script(&text, line, depth);
                    self.branches = branches;
                }
            }
            "eval" => self.run_text(&arguments.join(" "), line, depth + 1),
            "cat" => {
                let file = arguments.first().cloned().map(Input::File);
                match (file.or_else(|| command.input(&self.variables)), &command.writes) {
                    (Some(Input::Text(_, text)), Some((path, appends))) => {
                        let path = self.variables.text(path);
                        if !appends {
                            self.script.written.remove(&path);
                        }
                        self.script.written.entry(path).or_default().extend([&*text, "\n"]);
                    }
                    (input, _) => self.output = input,
                }
            }
            "echo" => self.output = Some(Input::Text(line, arguments.join(" "))),
            program if MENTION_ONLY.is_match(program) => {}
            _ if self.execute(command, &words, assignments, output, depth) => {}
            _ => self.report_skipped(line, &words.join(" ")),
        }
        if self.script.started.len() > started {
            // Uncertainty about logging is not worth a remark.
            let alternatives = raw.iter().flat_map(|word| self.variables.alternatives(word));
            let alternatives = alternatives.filter(|(name, _)| !name.contains("LOG")).map(|(name, others)| {
                (line, format!("on some hosts, this ldmsd may start with `{name}` set to `{others}`"))
            });
            self.script.not_followed.extend(alternatives);
        }
    }
}
