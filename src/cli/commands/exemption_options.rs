//! The reason and the end of a drain or pause, and how they combine with a drain or pause that already exists.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use itertools::Itertools;

use crate::cli;
use crate::cli::time::parse_time_left;
use crate::config::model::{Exemption, ExemptionMap, UNTIL_UP_LIMIT};
use crate::report::now_ms;
use crate::util::Name;
use crate::util::time::millis;

pub(super) const MAX_REASON_CHARACTERS: usize = 200;

#[derive(Debug, Clone, Args)]
pub(super) struct ExemptionOptions {
    /// The reason, shown in the status (at most 200 characters)
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true, value_parser = parse_reason)]
    reason: String,

    /// End automatically after this time, such as 30m, 2h, 7d or 7-00:00:00
    #[arg(long = "for", value_name = "TIME", value_parser = parse_time_left)]
    lasts: Option<Duration>,

    // Without this, the error would suggest `--until-up`.
    #[arg(long = "until", value_name = "TIME", hide = true, num_args = 0..=1, default_missing_value = "")]
    #[arg(value_parser = |_: &str| Err::<(), _>("to give an end, use --for, as in --for '2026-12-24 08:30' or --for 2h"))]
    _until: Option<()>,
}

pub(super) fn parse_reason(text: &str) -> Result<String, String> {
    let words = text.split_whitespace().join(" ");
    if words.chars().count() > MAX_REASON_CHARACTERS {
        return Err(format!("the reason must not be longer than {MAX_REASON_CHARACTERS} characters"));
    }
    Ok(words)
}

impl ExemptionOptions {
    /// Returns the drain or pause that the command line describes, starting now.
    pub(super) fn requested(&self) -> Exemption {
        let now_ms = now_ms();
        Exemption {
            since_ms: Some(now_ms),
            until_ms: self.lasts.map(|lasts| now_ms.saturating_add(millis(lasts))),
            until_up: false,
            by: cli::operator(),
            reason: self.reason.clone(),
        }
    }
}

/// Returns the drains or pauses of `names` after applying the `requested` reason and end to the `existing` entries.
///
/// An `--until-up` drain that has no end gets the end [`UNTIL_UP_LIMIT`]. That limit never replaces an existing end.
pub(super) fn combine(names: &BTreeSet<Name>, existing: &ExemptionMap, requested: &Exemption) -> ExemptionMap {
    let now_ms = requested.since_ms.unwrap_or_else(now_ms);
    let protected = protected(names, existing, requested);
    let combined = |name: &Name| {
        // Earlier releases stored `--until-up` without an end. `extended` may clear the flag, so the limit comes first.
        let entry = match existing.get(name).map(|entry| with_until_up_limit(entry.clone(), now_ms)) {
            None => requested.clone(),
            Some(entry) if protected.contains(name) => extended(&entry, requested),
            Some(entry) => edited(&entry, requested),
        };
        with_until_up_limit(entry, now_ms)
    };
    names.iter().map(|name| (name.clone(), combined(name))).collect()
}

/// Returns the daemons whose drain or pause serves another purpose than the command, as that of a node in repair does
/// when its rack is rebooted. Such an entry also keeps its reason, or a repeated command would take it for its own.
pub(super) fn protected<'n>(
    names: &'n BTreeSet<Name>,
    existing: &ExemptionMap,
    requested: &Exemption,
) -> BTreeSet<&'n Name> {
    let entries: BTreeSet<Option<&Exemption>> = names.iter().map(|name| existing.get(name)).collect();
    let names_one_entry = entries.len() == 1;
    let is_protected = |entry: &Exemption| {
        if names_one_entry { has_other_purpose(entry, requested) } else { !has_same_purpose(entry, requested) }
    };
    names.iter().filter(|name| existing.get(*name).is_some_and(is_protected)).collect()
}

/// Two `--until-up` drains wait for the same restart.
fn has_same_purpose(entry: &Exemption, requested: &Exemption) -> bool {
    (entry.until_up && requested.until_up) || (!entry.reason.is_empty() && entry.reason == requested.reason)
}

/// Returns whether a command describes a drain or pause of its own, instead of editing the one that it names.
fn has_other_purpose(entry: &Exemption, requested: &Exemption) -> bool {
    let has_own_terms = if requested.until_up {
        !entry.until_up
    } else {
        requested.until_ms.is_some() && !requested.reason.is_empty() && !entry.reason.is_empty()
    };
    has_own_terms && entry.reason != requested.reason
}

/// Gives an `--until-up` drain an end if it has none.
fn with_until_up_limit(mut entry: Exemption, now_ms: u64) -> Exemption {
    if entry.until_up && entry.until_ms.is_none() {
        entry.until_ms = Some(now_ms.saturating_add(millis(UNTIL_UP_LIMIT)));
    }
    entry
}

/// Replaces the fields of a drain or pause that the command gives, and keeps the others. `--for` replaces any end.
fn edited(entry: &Exemption, requested: &Exemption) -> Exemption {
    let mut entry = entry.clone();
    if !requested.reason.is_empty() {
        entry.reason.clone_from(&requested.reason);
        entry.by.clone_from(&requested.by);
    }
    if requested.until_ms.is_some() {
        entry.until_ms = requested.until_ms;
        entry.until_up = false;
    }
    if requested.until_up {
        entry.until_up = true;
        // The start decides whether a sampler was down before the drain, and so which return ends the drain.
        entry.since_ms = requested.since_ms;
    }
    entry
}

/// Extends a drain or pause to the end that `--for` specifies. With `--until-up`, that is only a limit, and extends nothing.
fn extended(entry: &Exemption, requested: &Exemption) -> Exemption {
    if !requested.until_up && entry.until_ms.is_some() && entry.until_ms < requested.until_ms {
        Exemption { until_ms: requested.until_ms, until_up: false, ..entry.clone() }
    } else {
        entry.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 5;
    const LIMIT_MS: u64 = NOW_MS + 24 * 3_600_000;

    fn drain(reason: &str, until_ms: Option<u64>, until_up: bool) -> Exemption {
        Exemption { since_ms: Some(NOW_MS), reason: reason.into(), until_ms, until_up, ..Exemption::default() }
    }

    /// Returns the drain of `n2` after a command for `names`.
    fn after(existing: Exemption, names: &[&str], requested: Exemption) -> Exemption {
        let names = names.iter().copied().map(Name::from).collect();
        combine(&names, &[("n2".into(), existing)].into(), &requested)[&Name::from("n2")].clone()
    }

    #[test]
    fn rack_drain_does_not_shorten_the_drain_of_a_node_in_it() {
        let repair = || drain("DIMM", Some(700), false);
        for requested in [drain("", None, true), drain("reboot", Some(10), false), drain("", None, false)] {
            assert_eq!(after(repair(), &["n1", "n2"], requested), repair());
        }
        let endless = || drain("retired", None, false);
        assert_eq!(after(endless(), &["n1", "n2"], drain("reboot", Some(10), false)), endless());
    }

    #[test]
    fn repeated_rack_drain_shortens_only_a_drain_with_its_purpose() {
        let mut all = Vec::new();
        for reason in ["", "DIMM", "reboot"] {
            for until_ms in [None, Some(10), Some(700)] {
                all.extend([false, true].map(|until_up| drain(reason, until_ms, until_up)));
            }
        }
        for existing in &all {
            for requested in &all {
                let once = after(existing.clone(), &["n1", "n2"], requested.clone());
                let twice = after(once, &["n1", "n2"], requested.clone());
                let end_ms =
                    |drain: &Exemption| drain.until_ms.unwrap_or(if drain.until_up { LIMIT_MS } else { u64::MAX });
                let is_shortened = end_ms(&twice) < end_ms(existing) || (twice.until_up && !existing.until_up);
                let shares_reason = existing.reason == requested.reason && !requested.reason.is_empty();
                let may_shorten = shares_reason || (existing.until_up && requested.until_up);
                assert!(may_shorten || !is_shortened, "{existing:?}, then {requested:?}");
            }
        }
    }

    #[test]
    fn rack_drain_is_shortened_by_its_reason_or_by_naming_only_its_nodes() {
        let (rack, shortened) = (drain("cooling", Some(700), false), drain("cooling", Some(10), false));
        assert_eq!(after(rack.clone(), &["n1", "n2"], shortened.clone()), shortened);
        let existing: ExemptionMap = ["n1", "n2"].map(|name| (name.into(), rack.clone())).into();
        let drains = combine(&existing.keys().cloned().collect(), &existing, &drain("", Some(10), false));
        assert_eq!(Vec::from_iter(drains.values()), [&shortened; 2]);
    }

    #[test]
    fn power_saving_replaces_its_own_drains_and_no_others() {
        let (suspend, resume) = (drain("power saving", Some(9_000), true), drain("powering up", Some(15), true));
        assert_eq!(after(suspend.clone(), &["n1", "n2"], resume.clone()), resume);
        for requested in [suspend, resume] {
            assert_eq!(after(drain("DIMM", Some(700), false), &["n2"], requested), drain("DIMM", Some(700), false));
        }
    }

    #[test]
    fn rack_drain_extends_a_drain_that_would_end_sooner() {
        let longer = drain("cooling", Some(900), false);
        assert_eq!(after(drain("DIMM", Some(700), true), &["n1", "n2"], longer), drain("DIMM", Some(900), false));
    }

    #[test]
    fn editing_one_drain_replaces_only_the_specified_terms() {
        let edit = |requested| after(drain("DIMM", Some(700), false), &["n2"], requested);
        assert_eq!(edit(drain("CPU", None, false)), drain("CPU", Some(700), false));
        assert_eq!(edit(drain("", Some(10), false)), drain("DIMM", Some(10), false));
        assert_eq!(edit(drain("DIMM", None, true)), drain("DIMM", Some(700), true));
        assert_eq!(edit(drain("", None, false)), drain("DIMM", Some(700), false));
    }

    #[test]
    fn until_up_without_an_end_is_limited_to_24_hours() {
        let new =
            |requested| combine(&["n1".into()].into(), &ExemptionMap::new(), &requested)[&Name::from("n1")].clone();
        assert_eq!(new(drain("", None, true)), drain("", Some(LIMIT_MS), true));
        assert_eq!(
            after(drain("DIMM", None, false), &["n2"], drain("DIMM", None, true)),
            drain("DIMM", Some(LIMIT_MS), true)
        );
        for other in [drain("", Some(10), true), drain("", Some(2 * LIMIT_MS), true), drain("", None, false)] {
            assert_eq!(new(other.clone()), other);
        }
    }

    #[test]
    fn until_up_limit_does_not_move_an_existing_end() {
        for end_ms in [700, 2 * LIMIT_MS] {
            for names in [&["n2"][..], &["n1", "n2"]] {
                let drain = after(drain("DIMM", Some(end_ms), false), names, drain("", None, true));
                assert_eq!(drain.until_ms, Some(end_ms), "{names:?}");
            }
        }
    }

    #[test]
    fn no_later_command_leaves_an_until_up_drain_without_an_end() {
        for existing in [drain("", Some(LIMIT_MS), true), drain("", None, true)] {
            for names in [&["n2"][..], &["n1", "n2"]] {
                for (until_ms, until_up) in [(None, false), (None, true), (Some(10), false), (Some(10), true)] {
                    let drain = after(existing.clone(), names, drain("reboot", until_ms, until_up));
                    assert!(drain.until_ms.is_some_and(|end_ms| end_ms <= LIMIT_MS), "{names:?}: {drain:?}");
                }
            }
        }
    }
}
