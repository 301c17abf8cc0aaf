//! `environment`: reads the environment variables of the daemons of an entry.

use std::collections::BTreeMap;

use crate::config::yaml::diagnostic::{Position, Report};
use crate::config::yaml::field::{items_of, text_of};
use crate::config::yaml::fields::Fields;
use crate::config::yaml::names::Names;
use crate::config::yaml::node::{Node, Value};
use crate::util::spread::{Spread, longest_value, spread};
use crate::util::words::pluralize;

#[derive(Default)]
pub(super) struct Environment {
    /// Variables with the same value for all daemons.
    same: BTreeMap<String, String>,
    /// Variables with a value for each daemon, in the order of the daemons.
    each: BTreeMap<String, Vec<String>>,
}

impl Environment {
    /// Reads a mapping, or a list of mappings and `NAME=value` strings.
    pub(super) fn read(node: &Node, daemons: &Names, report: &Report) -> Option<Environment> {
        let mut environment = Environment::default();
        for item in items_of(node) {
            if let Value::Text(text) = item.value() {
                let Some((name, value)) = text.split_once('=') else {
                    let message = format!("environment variable `{text}` has no value");
                    report.error(item.position, message, "write `NAME: value`, or `- NAME=value` in a list");
                    return None;
                };
                environment.add(name.trim(), value, item.position, daemons, report);
                continue;
            }
            let fields = Fields::of(item, "the environment", report)?;
            for entry in fields.others().filter(|entry| entry.value.value() != &Value::Absent) {
                let value = text_of(&entry.value, &entry.key, report)?;
                environment.add(&entry.key, value, entry.value.position, daemons, report);
            }
        }
        Some(environment)
    }

    fn add(&mut self, name: &str, value: &str, position: Position, daemons: &Names, report: &Report) {
        // Each item of a list is copied for its block of daemons, so the longest must fit before that.
        if !report.try_reserve(daemons.list.len(), longest_value(value), position) {
            return;
        }
        match spread(value, daemons.list.len()) {
            Spread::Same => {
                if value.contains(char::is_whitespace) {
                    let message = format!(
                        "`{name}={value}` is cut off at the first space when maestro sends it to a running ldmsd"
                    );
                    report.warning(
                        position,
                        message,
                        "remove the spaces, or set the variable in the script or unit that starts ldmsd",
                    );
                }
                let count = daemons.list.len();
                if count > 1 && value.split(',').count() == count {
                    report.note(
                        position,
                        format!("each of the {count} daemons gets the whole list as the value of `{name}`"),
                        "to give each daemon one item, write a hostlist with brackets, such as `top-[1-2]`",
                    );
                }
                self.same.insert(name.to_owned(), value.to_owned());
            }
            Spread::Each(values) => {
                self.each.insert(name.to_owned(), values);
            }
            Spread::Uneven(count) => report_uneven_values(name, count, daemons.list.len(), position, report),
        }
    }

    /// Returns the memory that each daemon needs for its variables, except for the texts of the values.
    pub(super) fn bytes_of_each(&self) -> usize {
        self.same.keys().chain(self.each.keys()).map(|name| name.len() + 2 * size_of::<String>()).sum()
    }

    pub(super) fn of(&self, index: usize) -> BTreeMap<String, String> {
        let each = self.each.iter().filter_map(|(name, values)| Some((name.clone(), values.get(index)?.clone())));
        self.same.clone().into_iter().chain(each).collect()
    }
}

pub(super) fn report_uneven_values(name: &str, values: usize, daemons: usize, position: Position, report: &Report) {
    let message = format!("`{name}` has {} for {}", pluralize(values, "value"), pluralize(daemons, "daemon"));
    report.error(
        position,
        message,
        format!("write one value per daemon, such as `[1-{daemons}]`, or a single value for all daemons"),
    );
}
