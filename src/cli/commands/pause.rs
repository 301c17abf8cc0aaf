//! `pause` and `resume`: stop maestro from configuring daemons while an operator changes them manually.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use clap::Args;

use super::Selection;
use super::exemption_options::{ExemptionOptions, combine};
use super::exemptions::{ExemptionUpdate, grouped};
use crate::cli::output::outln;
use crate::cli::selection::ExemptionTarget;
use crate::config::model::{EVERY_DAEMON, ExemptionMap};
use crate::config_store::StateKind;
use crate::report::now_ms;
use crate::report::status::exempted::terms;
use crate::util::time::millis;
use crate::util::{Name, NameSet};

/// How long a pause lasts without `--for`. A pause is easily forgotten, so it always has an end.
const DEFAULT_PAUSE_DURATION: Duration = Duration::from_hours(1);

/// The arguments of `maestro_ctrl pause`.
#[derive(Debug, Clone, Args)]
pub struct PauseArguments {
    /// Names of daemons, producers or hosts, such as agg-1 or n[06-12] [default: all daemons, which disables failover]
    #[arg(value_name = "NAME")]
    daemons: Vec<String>,

    #[command(flatten)]
    terms: ExemptionOptions,
}

/// The arguments of `maestro_ctrl resume`.
#[derive(Debug, Clone, Args)]
pub struct ResumeArguments {
    /// Names of daemons, producers or hosts, such as agg-1 or n[06-12] [default: all paused daemons]
    #[arg(value_name = "NAME")]
    daemons: Vec<String>,
}

/// Pauses daemons, so that maestro sends them nothing. If a paused aggregator fails, its group still takes over.
///
/// # Errors
/// A name matches no daemon, or the change cannot be stored.
pub async fn pause(selection: &Selection, arguments: &PauseArguments) -> anyhow::Result<ExitCode> {
    let target = ExemptionTarget::open(selection).await?;
    let all = Name::from(EVERY_DAEMON);
    let mut daemons = target.daemons(&arguments.daemons).await?;
    if daemons.contains(&all) {
        bail!("the daemon named `{all}` cannot be paused alone, because that name stands for all daemons. Rename it");
    }
    if arguments.daemons.is_empty() {
        daemons.insert(all);
    }
    let requested = arguments.terms.requested();
    let default_end_ms = now_ms() + millis(DEFAULT_PAUSE_DURATION);
    let mut pauses = ExemptionMap::new();
    let changed = target.change(StateKind::Paused, |paused| {
        pauses = combine(&daemons, paused, &requested);
        if requested.until_ms.is_none() {
            for pause in pauses.values_mut() {
                pause.until_ms = pause.until_ms.max(Some(default_end_ms));
            }
        }
        Ok(pauses.iter().map(|(name, pause)| (name.clone(), Some(pause.clone()))).collect())
    });
    let changed = changed.await?;
    for (pause, daemons) in grouped(pauses.iter().map(|(name, pause)| (pause, name))) {
        let terms = terms(pause, now_ms());
        if arguments.daemons.is_empty() {
            outln!(
                "paused: all daemons ({terms}). Failover is disabled. To end the pause, run {}",
                target.command("resume", [])
            );
        } else {
            outln!(
                "paused: {} ({terms}). To end the pause, run {}",
                daemons.folded(),
                target.command("resume", &daemons)
            );
        }
    }
    changed.replacements().iter().for_each(|line| outln!("{line}"));
    Ok(ExitCode::SUCCESS)
}

/// Ends pauses. maestro then restores the configured objects.
///
/// # Errors
/// A name matches no daemon, or the change cannot be stored.
pub async fn resume(selection: &Selection, arguments: &ResumeArguments) -> anyhow::Result<ExitCode> {
    let target = ExemptionTarget::open(selection).await?;
    let named = target.daemons_or_departed(&arguments.daemons, StateKind::Paused).await?;
    let is_selected = |name: &&Name| arguments.daemons.is_empty() || named.contains(*name);
    let changed = target.change(StateKind::Paused, |paused| {
        Ok(paused.keys().filter(is_selected).map(|name| (name.clone(), None)).collect())
    });
    let ExemptionUpdate { before: paused, changes } = changed.await?;
    let ended: NameSet = changes.into_keys().collect();
    let names = |names: &NameSet| names.folded().replace(EVERY_DAEMON, "all daemons").replace(',', ", ");
    let untouched: NameSet = named.into_iter().filter(|name| !ended.contains(name)).collect();
    if untouched.is_empty() && ended.is_empty() {
        outln!("no daemon is paused");
    }
    let is_all_paused = paused.contains_key(&Name::from(EVERY_DAEMON)) && !ended.contains(&Name::from(EVERY_DAEMON));
    if !untouched.is_empty() {
        outln!("not paused{}: {}", if is_all_paused { " individually" } else { "" }, names(&untouched));
    }
    if !ended.is_empty() {
        outln!("resumed: {}", names(&ended));
    }
    if is_all_paused {
        outln!("all daemons are still paused. To end that pause, run {}", target.command("resume", []));
    }
    Ok(ExitCode::SUCCESS)
}
