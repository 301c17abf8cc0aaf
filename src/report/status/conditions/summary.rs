//! Folds the conditions with the same code into one line, so that a large cluster stays readable.

use serde::{Deserialize, Serialize};

use crate::report::{Code, Condition, Severity};
use crate::util::words::pluralize;
use crate::util::{NameSet, serde_hostlist};

/// All current conditions with one code.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct CodeSummary {
    pub code: Code,
    /// The highest severity.
    #[serde(rename = "tone")]
    pub severity: Severity,
    /// The number of conditions.
    pub count: usize,
    /// One line for all of them, without a final period.
    pub what: String,
    /// All affected daemons.
    #[serde(with = "serde_hostlist")]
    pub names: NameSet,
}

/// Returns one summary for each code, in the order in which the codes first appear.
pub(crate) fn summarize(conditions: &[Condition]) -> Vec<CodeSummary> {
    let mut by_code: Vec<Vec<&Condition>> = Vec::new();
    for condition in conditions {
        match by_code.iter_mut().find(|same| same[0].code == condition.code) {
            Some(same) => same.push(condition),
            None => by_code.push(vec![condition]),
        }
    }
    by_code.iter().map(|same| summary(same[0], &same[1..])).collect()
}

fn summary(first: &Condition, others: &[&Condition]) -> CodeSummary {
    let mut names = first.daemons();
    let mut severity = first.severity;
    for other in others {
        names.append(&mut other.daemons());
        severity = severity.min(other.severity);
    }
    let is_alike = |other: &&Condition| {
        other.phrase.as_ref().zip(first.phrase.as_ref()).is_some_and(|(one, other)| one.begun == other.begun)
    };
    let what = match &first.phrase {
        _ if others.is_empty() => first.what.clone(),
        Some(phrase) if others.iter().all(is_alike) => phrase.describe_start_without_group(names.len()),
        _ => format!("{}, and {}", first.what, pluralize(others.len(), "similar condition")),
    };
    CodeSummary { code: first.code.clone(), severity, count: others.len() + 1, what, names }
}
