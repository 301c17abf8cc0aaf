//! Recognizes the conditions of releases without codes, which have only a key and a text.

use super::keys::{NOTIFIER_SUFFIX, PERIODIC_PREFIX, SOURCE, stable_part};
use crate::report::Condition;
use crate::report::catalog::instances::Unclassified;

/// Completes a condition that another instance has found.
pub(in crate::report) fn finding(mut reported: Condition) -> Condition {
    if reported.key.is_empty() {
        reported.key = format!("{PERIODIC_PREFIX}{}", reported.what);
    }
    Unclassified { reported: Box::new(reported) }.into()
}

/// Completes a condition of the configuration source.
pub(in crate::report) fn source_condition(reported: Condition) -> Condition {
    finding(Condition { key: SOURCE.to_owned(), ..reported })
}

/// Returns whether one of two conditions has no code of its own, and both are about the same problem.
pub(in crate::report) fn is_same(one: &Condition, other: &Condition) -> bool {
    [&one.code, &other.code].contains(&&Unclassified::CODE) && one.key == other.key
}

pub(in crate::report) fn is_notifier_failure(condition: &Condition) -> bool {
    condition.code == Unclassified::CODE && condition.key.ends_with(NOTIFIER_SUFFIX)
}

/// Returns whether the problem with this notification key is found by periodic checks.
pub(in crate::report) fn is_found_periodically(key: &str) -> bool {
    key.starts_with(PERIODIC_PREFIX)
}

/// Returns whether the stored summary of a problem belongs to a notification key.
pub(in crate::report) fn summary_has_key(what: &str, key: &str) -> bool {
    stable_part(&format!("{PERIODIC_PREFIX}{what}")).eq_ignore_ascii_case(key)
}
