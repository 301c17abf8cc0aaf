//! The reason and the end of a drain or pause, and how they combine with a drain or pause that already exists.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;

use crate::cli;
use crate::cli::time::parse_time_left;
use crate::cluster::{Exemption, ExemptionMap};
use crate::facts::{in_ms, now_ms};
use crate::notation::Name;

const MAX_REASON_CHARACTERS: usize = 200;

#[derive(Debug, Clone, Args)]
pub(super) struct Terms {
    /// The reason, shown in the status (at most 200 characters)
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true, value_parser = parse_reason)]
    reason: String,

    /// End automatically after this time, such as 30m, 2h, 7d or 7-00:00:00
    #[arg(long = "for", value_name = "TIME", value_parser = parse_time_left)]
    lasts: Option<Duration>,
}

fn parse_reason(text: &str) -> Result<String, String> {
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if words.chars().count() > MAX_REASON_CHARACTERS {
        return Err(format!("write at most {MAX_REASON_CHARACTERS} characters"));
    }
    Ok(words)
}

impl Terms {
    /// The drain or pause as the command line describes it, starting now.
    pub(super) fn requested(&self) -> Exemption {
        let now_ms = now_ms();
        Exemption {
            since_ms: Some(now_ms),
            until_ms: self.lasts.map(|lasts| now_ms.saturating_add(in_ms(lasts))),
            until_up: false,
            by: cli::operator(),
            reason: self.reason.clone(),
        }
    }
}

/// The entries of `names` after a command has requested these terms for them.
///
/// If all names share one existing entry, the command is about that entry, and edits it. Otherwise the command covers
/// a wider set, such as a rack with one node in repair. Then it never shortens an existing entry or replaces its reason.
pub(super) fn combine(names: &BTreeSet<Name>, existing: &ExemptionMap, requested: &Exemption) -> ExemptionMap {
    let distinct: BTreeSet<Option<&Exemption>> = names.iter().map(|name| existing.get(name)).collect();
    let combined = |name: &Name| match existing.get(name) {
        None => requested.clone(),
        Some(entry) if distinct.len() == 1 => edited(entry, requested),
        Some(entry) => extended(entry, requested),
    };
    names.iter().map(|name| (name.clone(), combined(name))).collect()
}

/// Replaces the terms that the command gives, and keeps the others. `--for` replaces any previous end.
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

/// Makes the entry last at least as long as `--for` asks, and gives it a reason if it has none.
fn extended(entry: &Exemption, requested: &Exemption) -> Exemption {
    let mut entry = entry.clone();
    if entry.reason.is_empty() && !requested.reason.is_empty() {
        entry.reason.clone_from(&requested.reason);
        entry.by.clone_from(&requested.by);
    }
    if let Some(requested_ms) = requested.until_ms {
        entry.until_ms = entry.until_ms.map(|until_ms| until_ms.max(requested_ms));
        entry.until_up &= requested.until_up;
    }
    entry
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drain(reason: &str, until_ms: Option<u64>, until_up: bool) -> Exemption {
        Exemption { reason: reason.into(), until_ms, until_up, ..Exemption::default() }
    }

    /// The drain of `n2` after a command for `names`.
    fn after(existing: Exemption, names: &[&str], requested: Exemption) -> Exemption {
        let names = names.iter().copied().map(Name::from).collect();
        combine(&names, &[("n2".into(), existing)].into(), &requested)[&Name::from("n2")].clone()
    }

    #[test]
    fn a_command_for_a_rack_does_not_shorten_the_drain_of_a_node_in_it() {
        let repair = || drain("DIMM", Some(700), false);
        for requested in [drain("", None, true), drain("reboot", Some(10), false), drain("", None, false)] {
            assert_eq!(after(repair(), &["n1", "n2"], requested), repair());
        }
        let endless = || drain("retired", None, false);
        assert_eq!(after(endless(), &["n1", "n2"], drain("", Some(10), false)), endless());
    }

    #[test]
    fn a_command_for_a_rack_extends_a_drain_that_would_end_sooner() {
        let longer = drain("cooling", Some(900), false);
        assert_eq!(after(drain("DIMM", Some(700), true), &["n1", "n2"], longer), drain("DIMM", Some(900), false));
    }

    #[test]
    fn a_command_for_one_drain_replaces_only_the_terms_that_it_gives() {
        let edit = |requested| after(drain("DIMM", Some(700), false), &["n2"], requested);
        assert_eq!(edit(drain("CPU", None, false)), drain("CPU", Some(700), false));
        assert_eq!(edit(drain("", Some(10), false)), drain("DIMM", Some(10), false));
        assert_eq!(edit(drain("", None, true)), drain("DIMM", Some(700), true));
        assert_eq!(edit(drain("", None, false)), drain("DIMM", Some(700), false));
    }
}
