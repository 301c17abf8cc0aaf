//! Reads and writes the transcripts of one LDMS version: one JSON value per line.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

pub(super) const FOLDER: &str = "transcripts";

pub(super) struct Transcript {
    pub(super) sequence: String,
    /// Fewer than the sequence has, if the daemon crashed.
    pub(super) steps: Vec<Step>,
}

pub(super) struct Step {
    pub(super) line: String,
    /// Null if the version lacks the command, or if the daemon crashed.
    pub(super) reply: Value,
    pub(super) state: Value,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Line {
    Version {
        ldmsd: String,
    },
    Sequence {
        sequence: String,
    },
    Step {
        send: String,
        #[serde(default, skip_serializing_if = "Value::is_null")]
        reply: Value,
        /// A JSON merge patch (RFC 7386) for the state of the previous step.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        changes: Option<Value>,
    },
}

pub(super) fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(FOLDER).join(name)
}

/// `release` is the version that the daemon reports.
pub(super) fn write(path: &Path, release: String, transcripts: Vec<Transcript>) {
    let mut lines = vec![Line::Version { ldmsd: release }];
    for Transcript { sequence, steps } in transcripts {
        lines.push(Line::Sequence { sequence });
        let mut previous = json!({});
        for Step { line, reply, state } in steps {
            lines.push(Line::Step {
                send: line,
                reply,
                changes: (previous != state).then(|| patch(&previous, &state)),
            });
            previous = state;
        }
    }
    let text: String = lines.iter().map(|line| serde_json::to_string(line).unwrap() + "\n").collect();
    fs::write(path, text).unwrap();
}

pub(super) fn read(path: &Path) -> Vec<Transcript> {
    let mut transcripts = Vec::new();
    for line in fs::read_to_string(path).unwrap().lines() {
        match serde_json::from_str(line).unwrap() {
            Line::Version { .. } => {}
            Line::Sequence { sequence } => transcripts.push(Transcript { sequence, steps: Vec::new() }),
            Line::Step { send, reply, changes } => {
                let steps = &mut transcripts.last_mut().unwrap().steps;
                let mut state = steps.last().map_or(json!({}), |step| step.state.clone());
                apply(&mut state, changes.unwrap_or(json!({})));
                steps.push(Step { line: send, reply, state });
            }
        }
    }
    transcripts
}

fn patch(old: &Value, new: &Value) -> Value {
    let (Value::Object(old), Value::Object(new)) = (old, new) else { return new.clone() };
    let removed = old.keys().filter(|key| !new.contains_key(*key)).map(|key| (key.clone(), Value::Null));
    let changed = new.iter().filter(|(key, value)| old.get(*key) != Some(value));
    removed
        .chain(changed.map(|(key, value)| (key.clone(), patch(old.get(key).unwrap_or(&Value::Null), value))))
        .collect()
}

fn apply(state: &mut Value, patch: Value) {
    let Value::Object(changes) = patch else { return *state = patch };
    let mut fields = if let Value::Object(fields) = state.take() { fields } else { Map::new() };
    for (key, change) in changes {
        if change.is_null() {
            fields.shift_remove(&key);
        } else {
            apply(fields.entry(key).or_insert(Value::Null), change);
        }
    }
    *state = fields.into();
}
