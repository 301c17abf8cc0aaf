//! Finds the fixtures that were recorded from real daemons, and lists the fields of recorded responses.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::RealDaemon;
use crate::ldmsd::LdmsVersion;

/// The names of all objects in `tests/fixtures/responses` contain this. Some responses use names as keys.
pub const NAME_MARK: &str = "recorded";
/// In the path of a field, this stands for each item of a list, and for each name or thread ID that is a key.
pub const EACH: &str = "*";

/// One line of a file in `tests/fixtures/responses`.
#[derive(Debug, Serialize, Deserialize)]
pub struct RecordedResponse {
    pub query: String,
    pub response: Value,
}

/// Returns the recording of a line of LDMS in a folder of `tests/fixtures`.
pub fn of_line(folder: &str, line: LdmsVersion) -> PathBuf {
    named(folder, line.to_possible_value().expect("a version with a name").get_name())
}

/// Returns the recording for an ldmsd: that of its release if the folder has one, and otherwise that of its line.
pub async fn of_build(folder: &str, ldmsd: &Path) -> PathBuf {
    let own = named(folder, &RealDaemon::release(ldmsd));
    if own.exists() { own } else { of_line(folder, RealDaemon::version(ldmsd).await) }
}

fn named(folder: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/fixtures/{folder}/{name}.jsonl"))
}

pub fn responses(path: &Path) -> Vec<RecordedResponse> {
    let text = fs::read_to_string(path).expect("a recording");
    text.lines().map(|line| serde_json::from_str(line).expect("a recorded response")).collect()
}

/// Returns the type of each field by its path. The empty path is the whole response.
pub fn fields(response: &Value) -> BTreeMap<Vec<&str>, &'static str> {
    let (kind, children): (_, Vec<(&str, &Value)>) = match response {
        Value::Object(entries) => {
            let is_name = |key: &str| key.contains(NAME_MARK) || key.parse::<u32>().is_ok();
            let step = |key| if is_name(key) { EACH } else { key };
            ("an object", entries.iter().map(|(key, value)| (step(key), value)).collect())
        }
        Value::Array(items) => ("a list", items.iter().map(|item| (EACH, item)).collect()),
        Value::String(_) => ("a string", Vec::new()),
        Value::Number(_) => ("a number", Vec::new()),
        Value::Bool(_) => ("a Boolean", Vec::new()),
        Value::Null => ("null", Vec::new()),
    };
    let below = children.into_iter().flat_map(|(step, child)| {
        fields(child).into_iter().map(move |(path, kind)| ([vec![step], path].concat(), kind))
    });
    below.chain([(Vec::new(), kind)]).collect()
}
