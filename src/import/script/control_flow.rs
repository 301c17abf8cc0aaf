//! Runs sequences of shell commands: loops, subshells, function definitions and called scripts.

use std::sync::LazyLock;

use regex::Regex;

use super::Interpreter;
use super::cost::{command_cost, cost, text_cost};
use crate::import::limits::{Limit, MAX_ITERATIONS};
use crate::import::shell::{Command, commands, end_of_block, items};
use crate::util::regex::expression;

/// Matches a shell keyword that may precede a command.
static KEYWORD: LazyLock<Regex> =
    LazyLock::new(|| expression("^(?:[!{(]|if|then|elif|else|fi|case|esac|for|while|until|do|done|time)$"));

/// The maximum nesting depth of calls and loops.
const MAX_DEPTH: usize = 8;

impl Interpreter<'_> {
    /// Splits a text into commands and runs them.
    pub(super) fn run_text(&mut self, text: &str, first_line: usize, depth: usize) {
        if depth == 0 || self.charge(first_line, text_cost(text)) {
            self.run_block(&commands(text, first_line), depth);
        }
    }

    /// Runs another script, and attributes all its commands to the calling line.
    pub(super) fn run_script(&mut self, text: &str, line: usize, depth: usize) {
        if !self.charge(line, text_cost(text)) {
            return;
        }
        let mut all = commands(text, 0);
        all.iter_mut().for_each(|command| command.line = line);
        self.run_block(&all, depth + 1);
    }

    /// Runs the body of a `for` loop. A loop beyond [`MAX_ITERATIONS`] is cut short, or refused if it starts daemons.
    fn run_loop(&mut self, line: usize, variable: &str, over: &[String], body: &[Command], depth: usize) {
        let mut values = Vec::new();
        for word in over {
            let words = self.variables.words(word);
            if !self.charge(line, cost(&words)) {
                return;
            }
            for word in words {
                let room = (MAX_ITERATIONS + 1).saturating_sub(values.len());
                for value in items(&word).take(room) {
                    if !self.charge(line, cost([&value])) {
                        return;
                    }
                    values.push(value);
                }
            }
        }
        let is_too_long = values.len() > MAX_ITERATIONS;
        let started = self.script.started.len();
        for value in values {
            self.variables.values.insert(variable.to_owned(), value);
            self.run_block(body, depth + 1);
            let is_truncated = is_too_long || self.iterations > MAX_ITERATIONS;
            if is_truncated && self.script.started.len() > started {
                self.script.exceed(line, Limit::Iterations);
            }
            if is_truncated || self.script.exceeded.is_some() {
                return;
            }
        }
    }

    /// Runs a sequence of commands, including its loops, subshells and function definitions.
    pub(super) fn run_block(&mut self, mut commands: &[Command], depth: usize) {
        self.iterations += 1;
        // The top level runs once, so its work is in proportion to the size of the file.
        if depth > 0
            && let Some(first) = commands.first()
            && !self.charge(first.line, commands.iter().map(command_cost).sum())
        {
            return;
        }
        if depth > MAX_DEPTH || self.iterations > MAX_ITERATIONS {
            return commands.iter().for_each(|command| self.report_skipped(command.line, &command.words.join(" ")));
        }
        // The saved variables of each open subshell.
        let mut saved_variables = Vec::new();
        while let [command, rest @ ..] = commands {
            commands = rest;
            let keywords = command.words.iter().take_while(|word| KEYWORD.is_match(word)).count();
            let (keywords, words) = command.words.split_at(keywords);
            let is_in = |word: &str| keywords.iter().any(|keyword| keyword == word);
            if is_in("(") {
                saved_variables.push(self.save_variables(command.line));
            }
            let ended = usize::from(is_in("fi") || is_in("esac"));
            self.branches = (self.branches + usize::from(is_in("if") || is_in("case"))).saturating_sub(ended);
            match words {
                [variable, of, over @ ..] if is_in("for") && of == "in" => {
                    let Some(end) = end_of_block(rest, "do", "done") else { continue };
                    self.run_loop(command.line, variable, over, &rest[..end], depth);
                    commands = &rest[end..];
                }
                [name] if command.end == "(" && rest.first().is_some_and(|next| next.words[0] == "{") => {
                    let Some(end) = end_of_block(rest, "{", "}") else { continue };
                    self.functions.insert(name.clone(), rest[..end].to_vec());
                    self.uncalled.insert(name.clone());
                    commands = &rest[end..];
                }
                _ => self.run_command(command, words, depth),
            }
            if command.end == ")"
                && let Some(values) = saved_variables.pop()
            {
                self.variables.values = values;
            }
            self.separator.clone_from(&command.end);
            if !self.charge(command.line, 0) {
                return;
            }
        }
    }
}
