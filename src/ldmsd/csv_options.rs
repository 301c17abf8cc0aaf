//! The options that store_csv and store_function_csv reject.
//!
//! A rejection can crash ldmsd. store_csv refuses some values only when it opens a file, and then silently stores nothing
//! ([`super::operations::stores`]).

use itertools::Itertools;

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

/// The option that only the development branch has.
pub(crate) const USE_STDOUT: &str = "use_stdout";

/// The plugin options that maestro sends although its table lacks them for the releases of LDMS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FurtherOptions {
    None,
    OfDevelopmentBranch,
    Any,
}

impl FurtherOptions {
    /// Returns the options for a configuration whose daemon is unknown. One for LDMS 4.5 may be for the development branch.
    pub fn of_files(version: LdmsVersion) -> FurtherOptions {
        if version == LdmsVersion::V44 { FurtherOptions::None } else { FurtherOptions::OfDevelopmentBranch }
    }

    fn includes(self, option: &str) -> bool {
        self == FurtherOptions::Any || (self == FurtherOptions::OfDevelopmentBranch && option == USE_STDOUT)
    }
}

/// The least `rollagain` for `rolltype=5`, in seconds.
const MIN_ROLLAGAIN: i64 = 10;
/// store_csv reads its numbers into 32 bits.
const MAX_NUMBER: i64 = i32::MAX as i64;
const AT_MOST_MAX: &str = "a number of at most 2147483647";

/// An option that store_csv reads when it opens a file, the test of its value, and what to write.
type FileOption = (&'static str, fn(&str) -> bool, &'static str);

const FILE_OPTIONS: [FileOption; 14] = [
    ("altheader", is_boolean, "0 or 1"),
    (
        "buffer",
        |text| !text.starts_with('-') || leading_number(&text[1..], 10) == 0,
        "0, 1, or a size with `buffertype`",
    ),
    ("create_gid", is_id, "the number of a group"),
    ("create_perm", is_mode, "an octal mode such as 0640"),
    ("create_uid", is_id, "the number of a user"),
    ("expand_array", is_boolean, "0 or 1"),
    ("ietfcsv", is_boolean, "0 or 1"),
    ("rename_gid", is_id, "the number of a group"),
    ("rename_perm", is_mode, "an octal mode such as 0640"),
    ("rename_template", |text| text.len() >= 2, "a path of at least two characters"),
    ("rename_uid", is_id, "the number of a user"),
    ("time_format", |text| matches!(c_integer(text), Some(0..=1)), "0 or 1"),
    ("typeheader", |text| matches!(c_integer(text), Some(0..=2)), "0, 1 or 2"),
    ("userdata", is_boolean, "0 or 1"),
];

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

/// Returns the first mistake of one `config` command among `all` those of its plugin. What depends on a variable or on
/// `opt_file` is left to ldmsd.
pub(super) fn find_mistake(options: &str, all: &[String], version: LdmsVersion) -> Option<CsvMistake> {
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
    let rollover_mistake = || match version {
        // LDMS 4.4 stores without a rollover after any other mistake in it, but aborts at this one.
        LdmsVersion::V44 => {
            let is_read = |text: &str| text.has_variable() || matches!(c_integer(text), Some(0..=MAX_NUMBER));
            let is_rejected = |text: &str| !text.has_variable() && c_integer(text).is_none_or(i64::is_negative);
            let is_reached = value("rollover").is_some_and(is_read) && !value("rollagain").is_some_and(is_rejected);
            wrong_rollagain(value).filter(|_| is_reached)
        }
        _ => {
            let lacks_rollover = unpaired("rolltype", "rollover").filter(|_| value("opt_file").is_none());
            lacks_rollover.or_else(|| wrong_rollover_value(value)).or_else(|| wrong_rollagain(value))
        }
    };
    let mistake = unpaired("container", "schema").or_else(|| unpaired("schema", "container"));
    mistake.or_else(rollover_mistake).or_else(|| wrong_file_option(options, all))
}

/// Returns the options without those that the daemon may know although the releases do not. Only ldmsd can judge these.
pub(super) fn without_further(options: &str, further: FurtherOptions) -> String {
    let is_further = |word: &&str| {
        let Some((option, _)) = word.split_once('=').filter(|_| !word.starts_with("${")) else { return false };
        further.includes(option) && !OPTIONS.contains(&option)
    };
    options.split_whitespace().filter(|word| !is_further(word)).join(" ")
}

/// Returns a value for which store_csv opens no file. The options for one container override the general ones.
fn wrong_file_option(options: &str, all: &[String]) -> Option<CsvMistake> {
    let is_specific = |options: &str| value_in(options, "container").is_some();
    let others = || all.iter().map(String::as_str).filter(|other| is_specific(other) != is_specific(options));
    let elsewhere = |option| others().find_map(|other| value_in(other, option));
    let is_overridden = |option| !is_specific(options) && elsewhere(option).is_some();
    for (option, is_valid, expected) in FILE_OPTIONS {
        if value_in(options, option).is_some_and(|text| !text.has_variable() && !is_valid(text))
            && !is_overridden(option)
        {
            return Some(CsvMistake::Value { option, expected });
        }
    }
    let pair = ["buffer", "buffertype"];
    let is_hidden = |options: &str| {
        value_in(options, "opt_file").is_some() || options.split_whitespace().any(|word| word.starts_with("${"))
    };
    if pair.iter().all(|option| value_in(options, option).is_none())
        || pair.into_iter().any(is_overridden)
        || others().chain([options]).any(is_hidden)
    {
        return None;
    }
    let [size, kind] = pair.map(|option| value_in(options, option).or_else(|| elsewhere(option)));
    if size.into_iter().chain(kind).any(|text| text.has_variable()) {
        return None;
    }
    match (size.map(|text| leading_number(text, 10)), kind.map(|text| leading_number(text, 10))) {
        (None, Some(_)) => Some(CsvMistake::Unpaired { given: "buffertype", missing: "buffer" }),
        (Some(2..), None) => Some(CsvMistake::Unpaired { given: "buffer", missing: "buffertype" }),
        (Some(..=1), Some(_)) => {
            Some(CsvMistake::Value { option: "buffer", expected: "at least 2, or remove `buffertype`" })
        }
        (_, Some(..=2 | 5..)) => Some(CsvMistake::Value { option: "buffertype", expected: "3 for lines, or 4 for kB" }),
        _ => None,
    }
}

/// Returns the value of an option among the `key=value` words of a `config` command.
pub(crate) fn value_in<'o>(options: &'o str, option: &str) -> Option<&'o str> {
    options.split_whitespace().find_map(|word| word.strip_prefix(option)?.strip_prefix('='))
}

fn is_boolean(text: &str) -> bool {
    !text.starts_with(|first| !"01tTfFyYnN".contains(first))
}

fn is_id(text: &str) -> bool {
    matches!(c_integer(text), Some(0..=MAX_NUMBER))
}

/// maestro sends `0o640` as `0640`.
fn is_mode(text: &str) -> bool {
    (1..=0o4777).contains(&leading_number(text.trim_prefix("0o"), 8))
}

/// Reads the digits at the start of a text, as `atoi` does.
fn leading_number(text: &str, radix: u32) -> i64 {
    let digits = text.trim_start_matches('+').chars().map_while(|digit| digit.to_digit(radix));
    digits.fold(0, |number: i64, digit| number.saturating_mul(radix.into()).saturating_add(digit.into()))
}

/// Returns whether a new store_csv is sure to accept these options as its defaults.
pub(crate) fn are_proven(options: &str, version: LdmsVersion) -> bool {
    let has = |prefix| options.split_whitespace().any(|word| word.starts_with(prefix));
    let is_visible = !options.has_variable() && !has("opt_file=");
    is_visible && has("path=") && !has("container=") && find_mistake(options, &[], version).is_none()
}

/// Returns whether a running store_csv with these options starts a new file for each policy. LDMS 4.4 also runs after
/// it has rejected its rollover.
pub(crate) fn rolls_over(options: &str, version: LdmsVersion) -> bool {
    let is_literal = |option| value_in(options, option).is_some_and(|text| !text.has_variable());
    let is_proven =
        || is_literal("rolltype") && is_literal("rollover") && find_mistake(options, &[], LdmsVersion::V45).is_none();
    value_in(options, "rolltype").is_some() && (version != LdmsVersion::V44 || is_proven())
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
    let value = |wanted| value_in(options, wanted);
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
    if literal("rollempty").is_some_and(|text| !is_boolean(text)) {
        return Some(CsvMistake::Value { option: "rollempty", expected: "0 or 1" });
    }
    let is_too_large = value("rolltype").is_some() && number("rollover") > Some(MAX_NUMBER);
    is_too_large.then_some(CsvMistake::Value { option: "rollover", expected: AT_MOST_MAX })
}

/// Returns a mistake in the options of `rolltype=5`, at which every version of ldmsd aborts.
fn wrong_rollagain<'o>(value: impl Fn(&str) -> Option<&'o str>) -> Option<CsvMistake> {
    let number = |option| value(option).and_then(c_integer);
    if number("rolltype") != Some(5) {
        return None;
    }
    if number("rollagain") > Some(MAX_NUMBER) {
        return Some(CsvMistake::Value { option: "rollagain", expected: AT_MOST_MAX });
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
            ("rolltype=4 rollover=2147483648", "`rollover`"),
        ] {
            let found = find_mistake(&format!("path=/data {options}"), &[], LdmsVersion::V45);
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
            "rolltype=4 rollover=2147483647",
            "rollover=4294967296",
            "create_perm=640 rename_perm=0o640 altheader=true buffer=false create_uid=${UID}",
            "buffer=100 opt_file=/etc/csv",
            "container=c schema=s array_sep==",
        ] {
            assert_eq!(find_mistake(options, &[], LdmsVersion::V45), None, "{options}");
        }
        for options in ["rolltype=2", "rolltype=5", "rolltype=4 rollover=4294967296"] {
            assert_eq!(find_mistake(options, &[], LdmsVersion::V44), None, "{options}");
        }
    }

    #[test]
    fn values_that_stop_the_rows_or_abort_are_named_on_every_version() {
        for options in [
            "buffer=100",
            "buffer=0 buffertype=3",
            "buffer=100 buffertype=1",
            "buffertype=3",
            "buffer=-1",
            "create_uid=ldms",
            "rename_gid=2147483648",
            "create_perm=rw",
            "rename_perm=010000",
            "rename_template=x",
            "typeheader=true",
            "time_format=iso",
            "altheader=on",
            "altheader=2",
            "rolltype=5 rollover=0",
            "rolltype=5 rollover=60 rollagain=4294967296",
        ] {
            for version in [LdmsVersion::V44, LdmsVersion::V45] {
                assert!(find_mistake(options, &[], version).is_some(), "{options} on {version:?}");
            }
        }
    }

    #[test]
    fn other_configs_complete_and_override_the_general_one() {
        let mistakes = |general: &str, specific: &str| {
            let all = [format!("path=/data {general}"), format!("container=c schema=s {specific}")];
            all.each_ref().map(|options| find_mistake(options, &all, LdmsVersion::V45).is_some())
        };
        assert_eq!(mistakes("buffer=100", "buffertype=3"), [false, false]);
        assert_eq!(mistakes("buffer=100 buffertype=3", "buffer=200"), [false, false]);
        assert_eq!(mistakes("opt_file=/etc/csv", "buffer=200"), [false, false]);
        assert_eq!(mistakes("altheader=on", "altheader=1"), [false, false]);
        assert_eq!(mistakes("buffer=100 buffertype=3", "buffer=0"), [false, true]);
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
