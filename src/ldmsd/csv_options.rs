//! The options that store_csv and store_function_csv reject. They are the same in LDMS 4.4, 4.5 and the development branch.
//!
//! From 4.5 on, a rejection can crash ldmsd ([`super::operations::stores`]).

use super::LdmsVersion;
use crate::util::HasVariable;

const OPTIONS: [&str; 26] = [
    "altheader",
    "array_lquote",
    "array_rquote",
    "array_sep",
    "buffer",
    "buffertype",
    "container",
    "create_gid",
    "create_perm",
    "create_uid",
    "expand_array",
    "ietfcsv",
    "opt_file",
    "path",
    "rename_gid",
    "rename_perm",
    "rename_template",
    "rename_uid",
    "rollagain",
    "rollempty",
    "rollover",
    "rolltype",
    "schema",
    "time_format",
    "typeheader",
    "userdata",
];

/// The least `rollagain` for `rolltype=5`, in seconds.
const MIN_ROLLAGAIN: i64 = 10;

/// A mistake for which a CSV store rejects a `config` command.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum CsvMistake {
    #[error("the option `{0}`")]
    Unknown(String),
    #[error("`{0}` without a value")]
    NoValue(String),
    #[error("`{given}` without `{missing}`")]
    Unpaired { given: &'static str, missing: &'static str },
    #[error("this value of `{option}`")]
    Value { option: &'static str, expected: &'static str },
}

impl CsvMistake {
    pub(super) fn remedy(&self) -> String {
        match self {
            CsvMistake::Unknown(option) => format!("correct or remove `{option}` in the plugin's `config`"),
            CsvMistake::NoValue(option) => format!("give `{option}` a value, or remove it"),
            CsvMistake::Unpaired { given, missing } => {
                format!("add `{missing}` to the plugin's `config`, or remove `{given}`")
            }
            CsvMistake::Value { option, expected } => format!("set `{option}` to {expected}"),
        }
    }
}

/// Returns the first mistake of one `config` command. What depends on a variable or on `opt_file` is left to ldmsd.
pub(super) fn find_mistake(options: &str, version: LdmsVersion) -> Option<CsvMistake> {
    let words = options.split_whitespace().map(|word| word.split_once('=').map_or((word, None), |(k, v)| (k, Some(v))));
    let (variables, given): (Vec<_>, Vec<_>) = words.partition(|(option, _)| option.has_variable());
    if let Some((option, _)) = given.iter().find(|(option, _)| !OPTIONS.contains(option)) {
        // In `password:secret`, the value is a part of the word.
        return Some(CsvMistake::Unknown(option.split(':').next().unwrap_or(option).to_owned()));
    }
    if let Some((option, _)) = given.iter().find(|(_, value)| value.is_none()) {
        return Some(CsvMistake::NoValue((*option).to_owned()));
    }
    if !variables.is_empty() {
        return None;
    }
    let value = |wanted: &str| given.iter().find(|(option, _)| *option == wanted)?.1;
    let unpaired = |given, missing| {
        (value(given).is_some() && value(missing).is_none()).then_some(CsvMistake::Unpaired { given, missing })
    };
    let mut mistake = unpaired("container", "schema").or_else(|| unpaired("schema", "container"));
    // LDMS 4.4 stores all the same, without a rollover.
    if version != LdmsVersion::V44 {
        let lacks_rollover = || unpaired("rolltype", "rollover").filter(|_| value("opt_file").is_none());
        mistake = mistake.or_else(lacks_rollover).or_else(|| wrong_rollover_value(value));
    }
    mistake
}

/// Returns whether a new store_csv is sure to accept these options as its defaults.
pub(crate) fn are_proven(options: &str, version: LdmsVersion) -> bool {
    let has = |prefix| options.split_whitespace().any(|word| word.starts_with(prefix));
    let is_visible = !options.has_variable() && !has("opt_file=");
    is_visible && has("path=") && !has("container=") && find_mistake(options, version).is_none()
}

/// Returns whether store_csv may reject a rollover that only ldmsd can see, and survives a reload with these options.
pub(crate) fn hides_rollover(options: &str) -> bool {
    let words = || options.split_whitespace().map(|word| word.split_once('=').unwrap_or((word, "")));
    let hides =
        |(option, value): (&str, &str)| option == "opt_file" || (option.starts_with("roll") && value.has_variable());
    words().any(hides) && !words().any(|(option, _)| option.has_variable())
}

/// Returns a mistake that store_function_csv rejects without releasing its lock, so that the next `config` hangs ldmsd.
pub(super) fn find_jamming_mistake(options: &str) -> Option<CsvMistake> {
    let value = |wanted| options.split_whitespace().find_map(|word| word.strip_prefix(wanted)?.strip_prefix('='));
    let literal = |option| value(option).filter(|text: &&str| !text.has_variable());
    let may_have_rollover =
        value("rollover").is_some() || options.split_whitespace().any(|word| word.starts_with("${"));
    if value("rolltype").is_some() && !may_have_rollover {
        Some(CsvMistake::Unpaired { given: "rolltype", missing: "rollover" })
    } else if literal("rolltype").is_some_and(|text| !matches!(text.parse(), Ok(1..=4))) {
        Some(CsvMistake::Value { option: "rolltype", expected: "a number from 1 to 4" })
    } else if literal("rollempty").is_some_and(|text| text.starts_with('-')) {
        Some(CsvMistake::Value { option: "rollempty", expected: "0 or 1" })
    } else {
        None
    }
}

fn wrong_rollover_value<'o>(value: impl Fn(&str) -> Option<&'o str>) -> Option<CsvMistake> {
    let literal = |option| value(option).filter(|text| !text.has_variable());
    let number = |option| literal(option).and_then(c_integer);
    for option in ["rollover", "rollagain"] {
        if literal(option).is_some() && number(option).is_none_or(i64::is_negative) {
            return Some(CsvMistake::Value { option, expected: "a number without a unit, such as 86400" });
        }
    }
    if literal("rolltype").is_some() && !matches!(number("rolltype"), Some(1..=5)) {
        return Some(CsvMistake::Value { option: "rolltype", expected: "a number from 1 to 5" });
    }
    if literal("rollempty").is_some_and(|text| text.starts_with(|first| !"01tTfFyYnN".contains(first))) {
        return Some(CsvMistake::Value { option: "rollempty", expected: "0 or 1" });
    }
    if number("rolltype") != Some(5) {
        return None;
    }
    if value("rollagain").is_none() && value("opt_file").is_none() {
        return Some(CsvMistake::Unpaired { given: "rolltype=5", missing: "rollagain" });
    }
    let is_too_soon = number("rollagain")? < number("rollover").unwrap_or(0).max(MIN_ROLLAGAIN);
    is_too_soon.then_some(CsvMistake::Value { option: "rollagain", expected: "at least `rollover`, and at least 10" })
}

/// Reads a decimal, octal or hexadecimal number, as `strtol` does.
fn c_integer(text: &str) -> Option<i64> {
    match text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
        Some(digits) => i64::from_str_radix(digits, 16).ok(),
        None => i64::from_str_radix(text, if text.starts_with('0') { 8 } else { 10 }).ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_that_store_csv_rejects_are_named() {
        for (options, named) in [
            ("bufer=0", "`bufer`"),
            ("password:secret", "`password`"),
            ("altheader", "`altheader`"),
            ("container=c", "`schema`"),
            ("rolltype=2", "`rollover`"),
            ("rolltype=1 rollover=1h", "`rollover`"),
            ("rolltype=6 rollover=60", "`rolltype`"),
            ("rolltype=5 rollover=60", "`rollagain`"),
            ("rolltype=5 rollover=60 rollagain=59", "`rollagain`"),
            ("rollempty=off", "`rollempty`"),
        ] {
            let found = find_mistake(&format!("path=/data {options}"), LdmsVersion::V45);
            assert!(found.as_ref().is_some_and(|found| found.to_string().contains(named)), "{options}: {found:?}");
        }
    }

    #[test]
    fn options_that_work_or_may_work_are_sent() {
        for options in [
            "rolltype=2 rollover=0",
            "rolltype=0x5 rollover=010 rollagain=10 rollempty=false",
            "rolltype=2 opt_file=/etc/csv",
            "rolltype=${TYPE} rollover=${PERIOD}",
            "rolltype=2 ${MORE}",
            "container=c schema=s array_sep==",
        ] {
            assert_eq!(find_mistake(options, LdmsVersion::V45), None, "{options}");
        }
        assert_eq!(find_mistake("path=/data rolltype=2", LdmsVersion::V44), None);
    }

    #[test]
    fn only_a_wrong_rollover_jams_store_function_csv() {
        for options in ["rolltype=2", "rolltype=5 rollover=60", "rollempty=-1"] {
            assert!(find_jamming_mistake(options).is_some(), "{options}");
        }
        for options in ["path=/data buffer=-1", "rolltype=4 rollover=1h", "rolltype=${T} ${MORE}"] {
            assert_eq!(find_jamming_mistake(options), None, "{options}");
        }
    }
}
