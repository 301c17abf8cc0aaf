//! Checks JSON values against the tables of `json.md`.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;
use serde_json::Value;

use super::page::tables;

/// The field name of a row that stands for all fields of another object.
const INLINE: &str = "…";

pub(crate) struct Types {
    /// The fields of each object, with their types.
    objects: BTreeMap<String, Vec<(String, String)>>,
    /// The values of each enumeration.
    enums: BTreeMap<String, Vec<String>>,
    /// The fields and values that no checked value has had so far, as `Type.name`.
    pub(crate) unseen: BTreeSet<String>,
}

impl Types {
    pub(crate) fn of_page() -> Types {
        let mut types = Types { objects: BTreeMap::new(), enums: BTreeMap::new(), unseen: BTreeSet::new() };
        // The unit tests of `diff` check the JSON of a preview, which comes last.
        for table in tables("json.md").into_iter().take_while(|table| table.heading != "JSON output of a preview") {
            let names: Vec<String> = table.rows.iter().map(|row| row[0].trim_matches('`').to_owned()).collect();
            match table.columns[0].as_str() {
                "Field" => {
                    let kinds = table.rows.iter().map(|row| without_links(&row[1]));
                    types.objects.insert(table.heading.clone(), names.iter().cloned().zip(kinds).collect());
                }
                "Value" => {
                    types.enums.insert(table.heading.clone(), names.clone());
                }
                _ => continue,
            }
            let names = names.iter().filter(|name| *name != INLINE);
            types.unseen.extend(names.map(|name| format!("{}.{name}", table.heading)));
        }
        types
    }

    /// Asserts that a value has a type, written as on the page. `place` is for the failure message.
    pub(crate) fn check(&mut self, kind: &str, value: &Value, place: &str) {
        let wrong = || -> ! { panic!("{place}: json.md says `{kind}`, but the value is {value}") };
        if let Some(kind) = kind.strip_suffix(" or null") {
            if !value.is_null() {
                self.check(kind, value, place);
            }
        } else if let Some(kind) = kind.strip_prefix("array of ") {
            for item in value.as_array().unwrap_or_else(|| wrong()) {
                self.check(kind, item, place);
            }
        } else if let Some(kind) = kind.strip_prefix("map of ") {
            for item in value.as_object().unwrap_or_else(|| wrong()).values() {
                self.check(kind, item, place);
            }
        } else if self.objects.contains_key(kind) {
            let mut rest = value.as_object().unwrap_or_else(|| wrong()).clone();
            self.take_fields(kind, &mut rest);
            assert!(rest.is_empty(), "{place}: json.md lacks these fields of {kind}: {rest:?}");
        } else if let Some(values) = self.enums.get(kind) {
            let known = values.iter().find(|known| value == *known).unwrap_or_else(|| wrong());
            self.unseen.remove(&format!("{kind}.{known}"));
        } else {
            let matches = match kind {
                "string" => value.is_string(),
                "boolean" => value.is_boolean(),
                "integer" | "timestamp" => value.is_i64() || value.is_u64(),
                "number" => value.is_number(),
                "array" => value.is_array(),
                _ => panic!("{place}: json.md does not define the type `{kind}`"),
            };
            if !matches {
                wrong();
            }
        }
    }

    /// Checks the documented fields of an object, and removes them from it.
    fn take_fields(&mut self, object: &str, fields: &mut serde_json::Map<String, Value>) {
        for (name, kind) in self.objects[object].clone() {
            let place = format!("{object}.{name}");
            if name == INLINE {
                self.take_fields(&kind, fields);
            } else if let Some(value) = fields.remove(&name) {
                self.check(kind.trim_end_matches(", optional"), &value, &place);
                self.unseen.remove(&place);
            } else {
                assert!(kind.ends_with(", optional"), "{place} is missing, but json.md does not call it optional");
            }
        }
    }
}

/// Turns `array of [Node](#node)` into `array of Node`, and checks that the link leads to the heading of that type.
pub(crate) fn without_links(cell: &str) -> String {
    let link = Regex::new(r"\[([^\]]+)\]\((?:json\.md)?#([^)]+)\)").unwrap();
    for found in link.captures_iter(cell) {
        assert_eq!(found[1].to_lowercase().replace(' ', "-"), found[2], "{cell}");
    }
    link.replace_all(cell, "$1").into_owned()
}
