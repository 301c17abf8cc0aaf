//! Compares the steps of a daemon with a recorded transcript.

use std::collections::BTreeSet;

use serde_json::Value;

use super::facts;
use super::transcript::{Step, Transcript};

/// Returns each difference where it first appears, as `[SEQUENCE] LINE: PATH is RECORDED, LABEL VALUE`.
///
/// The comparison ends where only one side accepts a command or crashes, since the later differences follow from that one.
pub(super) fn differences(recorded: &Transcript, steps: impl Iterator<Item = Step>, label: &str) -> Vec<String> {
    let (mut found, mut previous) = (Vec::new(), BTreeSet::new());
    for (step, Step { reply, state, .. }) in recorded.steps.iter().zip(steps) {
        let is_down = [&step.state, &state].map(|state| *state == facts::down());
        let has_parted = is_down.contains(&true) || (step.reply["code"] == 0) != (reply["code"] == 0);
        let mut new = Vec::new();
        if is_down.contains(&true) {
            new.extend(of_values("is_down", &is_down[0].into(), &is_down[1].into(), label));
        } else if has_parted {
            new.push(format!("reply is {}, {label} {reply}", step.reply));
        } else {
            let current: BTreeSet<String> = of_values("state", &step.state, &state, label).into_iter().collect();
            new.extend(of_values("reply", &step.reply, &reply, label));
            new.extend(current.difference(&previous).cloned());
            previous = current;
        }
        found.extend(new.iter().map(|difference| format!("[{}] {}: {difference}", recorded.sequence, step.line)));
        if has_parted {
            break;
        }
    }
    found
}

fn of_values(path: &str, recorded: &Value, other: &Value, label: &str) -> Vec<String> {
    match (recorded, other) {
        _ if recorded == other => Vec::new(),
        (Value::Object(left), Value::Object(right)) => {
            let keys: BTreeSet<&String> = left.keys().chain(right.keys()).collect();
            let of_key = |key| of_values(&format!("{path}/{key}"), &recorded[key], &other[key], label);
            keys.into_iter().flat_map(of_key).collect()
        }
        _ => vec![format!("{path} is {recorded}, {label} {other}")],
    }
}
