//! `pause` and `resume`: keeps maestro from sending anything to daemons while somebody works on them by hand.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;

use super::Meant;
use super::word::{Terms, Word, pasted};
use crate::cli::output::outln;
use crate::cluster::EVERY_DAEMON;
use crate::facts::now_ms;
use crate::notation::{Name, NameSet};
use crate::status::exempted::terms;
use crate::store::StateKind;

/// The time of a pause of which nothing is said. It is forgotten easily.
const USUAL: Duration = Duration::from_hours(1);

/// The arguments of `maestro_ctrl pause`.
#[derive(Debug, Clone, Args)]
pub struct PauseArguments {
    /// The daemons, producers or hosts, such as agg-1 or n[06-12] [default: all, and then nobody replaces an aggregator
    /// that fails]
    #[arg(value_name = "NAME")]
    daemons: Vec<String>,

    #[command(flatten)]
    terms: Terms,
}

/// The arguments of `maestro_ctrl resume`.
#[derive(Debug, Clone, Args)]
pub struct ResumeArguments {
    /// The daemons, producers or hosts, such as agg-1 or n[06-12] [default: all that are paused]
    #[arg(value_name = "NAME")]
    daemons: Vec<String>,
}

/// Pauses daemons: nothing is sent to them, and others take over from an aggregator that fails.
///
/// # Errors
/// A name is of no daemon, or the word cannot be written.
pub async fn pause(meant: &Meant, arguments: &PauseArguments) -> anyhow::Result<ExitCode> {
    let word = Word::begin(meant).await?;
    let daemons: NameSet = match arguments.daemons.as_slice() {
        [] => [Name::from(EVERY_DAEMON)].into_iter().collect(),
        names => word.daemons(names).await?.into_iter().collect(),
    };
    let lasts = Some(arguments.terms.lasts.unwrap_or(USUAL));
    let said = Terms { lasts, ..arguments.terms.clone() }.exemption();
    word.say(StateKind::Paused, &daemons, Some(&said)).await?;
    let (names, terms) = (daemons.folded(), terms(&said, now_ms()));
    match arguments.daemons.is_empty() {
        true => outln!(
            "paused: all daemons, {terms}; nobody replaces an aggregator that fails. `maestro_ctrl resume` ends it"
        ),
        false => outln!("paused: {names}, {terms}; `maestro_ctrl resume {}` ends it", pasted(&daemons)),
    }
    Ok(ExitCode::SUCCESS)
}

/// Ends pauses. What somebody has changed meanwhile is put right.
///
/// # Errors
/// A name is of no daemon, or the word cannot be written.
pub async fn resume(meant: &Meant, arguments: &ResumeArguments) -> anyhow::Result<ExitCode> {
    let word = Word::begin(meant).await?;
    let paused = &word.exemptions.paused;
    let asked = word.daemons(&arguments.daemons).await?;
    let is_meant = |name: &&Name| arguments.daemons.is_empty() || asked.contains(*name);
    let ended: NameSet = paused.keys().filter(is_meant).cloned().collect();
    word.say(StateKind::Paused, &ended, None).await?;
    let names = |names: &NameSet| names.folded().replace(EVERY_DAEMON, "all daemons").replace(',', ", ");
    let untouched: NameSet = asked.into_iter().filter(|name| !ended.contains(name)).collect();
    if !untouched.is_empty() || ended.is_empty() {
        let of_all =
            if paused.contains_key(&Name::from(EVERY_DAEMON)) { "; all are: `maestro_ctrl resume`" } else { "" };
        outln!("not paused: {}{of_all}", if untouched.is_empty() { "nobody".to_owned() } else { names(&untouched) });
    }
    if !ended.is_empty() {
        outln!("no longer paused: {}", names(&ended));
    }
    Ok(ExitCode::SUCCESS)
}
