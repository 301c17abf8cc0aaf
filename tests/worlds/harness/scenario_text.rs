//! The text form of a scenario: YAML, with each value on one line if it fits.

use std::fmt::Write;

use serde::{Deserialize, Serialize};
use serde_json::Value;

const WIDTH: usize = 120;
const INDENT: &str = "  ";

pub(crate) fn to_text(scenario: &impl Serialize) -> String {
    let mut text = String::new();
    write_block(&mut text, &serde_json::to_value(scenario).unwrap(), "");
    text
}

pub(crate) fn from_text<S: Deserialize<'static>>(text: &str) -> S {
    // Scenarios borrow their strings, which are constants when they are drawn.
    let value: &Value = Box::leak(Box::new(serde_yaml::from_str(text).unwrap()));
    S::deserialize(value).unwrap()
}

/// Returns whether serde can omit a field.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn write_block(text: &mut String, value: &Value, indent: &str) {
    let entries: Vec<(String, &Value)> = match value {
        Value::Object(fields) => fields.iter().map(|(key, value)| (format!("{}:", quoted(key)), value)).collect(),
        Value::Array(items) => items.iter().map(|item| ("-".to_owned(), item)).collect(),
        scalar => return writeln!(text, "{indent}{}", flow(scalar)).unwrap(),
    };
    for (label, value) in entries {
        let line = format!("{indent}{label} {}", flow(value));
        let lists_records = value.as_array().is_some_and(|items| items.iter().any(Value::is_object));
        if line.len() <= WIDTH && !(lists_records && indent.is_empty()) {
            writeln!(text, "{line}").unwrap();
        } else {
            writeln!(text, "{indent}{label}").unwrap();
            write_block(text, value, &format!("{indent}{INDENT}"));
        }
    }
}

fn flow(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let fields: Vec<_> =
                fields.iter().map(|(key, value)| format!("{}: {}", quoted(key), flow(value))).collect();
            format!("{{ {} }}", fields.join(", "))
        }
        Value::Array(items) => format!("[{}]", items.iter().map(flow).collect::<Vec<_>>().join(", ")),
        Value::String(text) => quoted(text),
        other => other.to_string(),
    }
}

/// Quotes a string unless it is a word that YAML reads as itself.
fn quoted(text: &str) -> String {
    let string = Value::from(text);
    let is_word = text.starts_with(char::is_alphabetic)
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    let is_plain = is_word && serde_yaml::from_str::<Value>(text).is_ok_and(|read| read == string);
    if is_plain { text.to_owned() } else { string.to_string() }
}
