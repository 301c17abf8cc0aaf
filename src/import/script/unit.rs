//! Interprets the settings of a systemd unit that determine how a service is started.

use super::Interpreter;
use super::cost::text_cost;
use crate::import::shell::{assignment, commands};

impl Interpreter<'_> {
    /// Interprets the settings of a systemd unit. Its `ExecStart` commands are treated as shell commands.
    pub(super) fn read_unit(&mut self, text: &str) {
        let text = text.replace("\\\n", "\u{1}");
        let mut line = 1;
        let mut settings: Vec<(u8, usize, String)> = Vec::new();
        for text in text.lines() {
            if let Some((key, value)) = text.split_once('=') {
                // `EnvironmentFile` overrides `Environment`, and an empty `ExecStart` resets the previous commands.
                let order = match key.trim() {
                    "Environment" => 0,
                    "EnvironmentFile" => 1,
                    "WorkingDirectory" => {
                        self.directory = value.trim().into();
                        3
                    }
                    "ExecStart" if value.trim().is_empty() => {
                        settings.retain(|(order, ..)| *order < 2);
                        3
                    }
                    key if key.starts_with("ExecStart") => 2,
                    _ => 3,
                };
                settings.push((order, line, value.trim().replace('\u{1}', "\n")));
            }
            line += 1 + text.matches('\u{1}').count();
        }
        settings.sort_by_key(|(order, ..)| *order);
        for (order, line, value) in settings {
            match order {
                0 => self.set_unit_variables(&value),
                1 => {
                    let text = self.load_file(value.trim_start_matches('-'), line).unwrap_or_default();
                    if self.charge(line, text_cost(&text)) {
                        text.lines().for_each(|line| self.set_unit_variables(line));
                    }
                    self.variables.are_all_known = self.script.missing.is_empty();
                }
                2 => self.run_text(&value.trim_start_matches(['-', '@', ':', '+', '!']).replace('\n', " "), line, 0),
                _ => {}
            }
            if !self.charge(line, 0) {
                return;
            }
        }
    }

    /// Applies the `NAME=value` assignments of a unit. Each may be quoted as a whole.
    fn set_unit_variables(&mut self, line: &str) {
        for word in commands(line, 0).iter().flat_map(|command| &command.words) {
            let text = self.variables.text(word);
            let Some((name, value)) = assignment(&text) else { continue };
            // Only systemd knows the value of a specifier such as `%H`. A path with one is kept, so that it can be
            // reported.
            let is_known = !value.contains('%');
            if is_known || value.contains('/') {
                self.variables.values.insert(name.to_owned(), value.to_owned());
            }
            if is_known {
                self.exported.insert(name.to_owned());
            }
        }
    }
}
