//! Stores a configuration and, with `--wait` or `--atomic`, follows it until the daemons work with it.
//!
//! [`Judge`] decides from a series of statuses, without I/O. `wait` feeds it, and `restore` undoes a failed load.

mod casualties;
mod concern;
mod failure;
mod judge;
mod problems;
mod restore;
mod snapshot;
mod verdicts;
mod wait;

use std::time::Duration;

use anyhow::{bail, ensure};
use clap::{ArgGroup, Args};

use self::concern::Concern;
pub use self::failure::Failure;
use self::judge::watch_time;
pub use self::judge::{Judge, Ruling};
pub use self::verdicts::{Precedent, Verdicts};
use self::wait::{Ending, Wait, complete_status};
use super::saving::{Interruptions, save};
use crate::cli::output::{errln, outln};
use crate::cli::selection::EtcdTarget;
use crate::cli::time::parse_time_left;
use crate::config::model::Cluster;
use crate::config_store::{EditionDraft, SaveOptions, digest, layout};
use crate::report::status::Status;
use crate::util::NameSet;

/// The line that scripts for the Python maestro expect.
const SAVED: &str = "LDMS cluster configuration saved to etcd cluster.";

#[derive(Debug, Clone, Copy, Args)]
#[command(group(ArgGroup::new("waiting").multiple(true)))]
pub(super) struct WaitOptions {
    /// Wait until the daemons have the configuration and their samples arrive. Exit with status 1 if the change brings
    /// a new problem
    #[arg(long, group = "waiting")]
    wait: bool,

    /// Give up waiting after this time
    #[arg(long, value_name = "TIME", default_value = "10m", requires = "waiting", value_parser = parse_time_left)]
    timeout: Duration,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Mode {
    timeout: Duration,
    is_atomic: bool,
}

impl WaitOptions {
    /// Returns `None` if the command does not wait.
    pub(super) fn mode(self, is_atomic: bool) -> Option<Mode> {
        (self.wait || is_atomic).then_some(Mode { timeout: self.timeout, is_atomic })
    }
}

/// Stores the configuration of `draft`, and follows it as `mode` says.
///
/// # Errors
/// The configuration is refused or cannot be stored, or the wait does not succeed.
pub(super) async fn apply(
    target: &EtcdTarget,
    draft: &EditionDraft<'_>,
    terms: SaveOptions<'_>,
    mode: Option<Mode>,
) -> anyhow::Result<()> {
    let (prefix, cluster) = (&target.prefix, draft.cluster);
    let (tree, terms) = (layout::write(cluster), SaveOptions { draft: Some(draft), ..terms });
    let Some(Mode { timeout, is_atomic }) = mode else {
        save(target, &tree, terms, &mut Interruptions::catch()?).await?;
        outln!("{SAVED}");
        return Ok(());
    };

    let before = complete_status(target).await;
    let previous = target.read().await.unwrap_or_default();
    if is_atomic && let Err(obstacle) = check_atomic(prefix, before.as_ref(), &previous, cluster, timeout) {
        bail!("the configuration of `{prefix}` was not changed: {obstacle}");
    }
    let mut verdicts = Verdicts::read(target).await?;
    let mut interruptions = Interruptions::catch()?;
    let saved = save(target, &tree, terms, &mut interruptions).await?;
    outln!("{SAVED}");
    let before = match judgeable(prefix, before.as_ref()) {
        Ok(before) => before,
        Err(obstacle) => bail!("{obstacle}. The configuration is stored, but nothing shows that it works"),
    };

    let (digest, is_changed) = (digest(&tree), saved.edition.is_some());
    let number = saved.edition.map(|edition| edition.number).or(saved.found).unwrap_or_default();
    let replaced = saved.found.filter(|_| is_changed);
    let previous_if_changed = is_changed.then_some(&previous);
    let judge =
        Judge::new(previous_if_changed, before, (cluster, saved.revision), verdicts.about(&digest, saved.found));
    let wait = Wait { target, number, revision: saved.revision, timeout };
    let advice = || advice(number, replaced, is_changed, draft.origin.back_to.is_some());
    match wait.follow(judge, &mut interruptions).await {
        Ending::Succeeded(remarks) => {
            verdicts.add(digest, number, None);
            verdicts.write(target).await;
            errln!("{prefix}: the configuration is in effect");
            remarks.iter().for_each(|remark| errln!("{prefix}: {remark}"));
            Ok(())
        }
        Ending::Replaced(message) => bail!(message),
        Ending::Interrupted => bail!("interrupted, so it is unknown whether the configuration works. {}", advice()),
        Ending::Failed(failure) => {
            verdicts.add(digest, number, Some(&failure));
            verdicts.write(target).await;
            let Some(replaced) = replaced.filter(|_| is_atomic) else { bail!("{failure}\n{}", advice()) };
            errln!("{prefix}: configuration {number} has failed: {failure}");
            Err(restore::undo(wait, replaced, &failure, (before, &previous), &mut interruptions).await)
        }
    }
}

/// Returns the status from before a change, or why no wait can judge that change.
fn judgeable<'s>(prefix: &str, before: Option<&'s Status>) -> anyhow::Result<&'s Status> {
    let Some(status) = before else { bail!("no maestro is running for `{prefix}`") };
    ensure!(
        status.configuration.daemons == 0 || status.rollout.evidence.is_some(),
        "a maestro instance reports no evidence of samples. Upgrade all instances to the release of this command"
    );
    Ok(status)
}

/// Fails if the change could not be judged, or would be undone only because of a pause or a short timeout.
fn check_atomic(
    prefix: &str,
    before: Option<&Status>,
    previous: &Cluster,
    cluster: &Cluster,
    timeout: Duration,
) -> anyhow::Result<()> {
    let watch = watch_time(cluster);
    ensure!(timeout > watch, "the samples are watched for at least {} s. Give a longer --timeout", watch.as_secs());
    ensure!(
        before.is_some() || !previous.daemons.is_empty(),
        "no maestro is running for `{prefix}`, or it waits for its first configuration. In that case, give --address"
    );
    let status = judgeable(prefix, before)?;
    ensure!(!status.maestros.is_empty(), "maestro does not respond. Check it with `maestro_ctrl status`");
    if !status.paused.is_empty() {
        let concerned = Concern::of_change(previous, cluster).changed;
        let paused: NameSet = concerned.iter().filter(|name| status.pause_of(name).is_some()).cloned().collect();
        ensure!(paused.is_empty(), "the change concerns the paused {}. Run `maestro_ctrl resume`", paused.excerpt());
    }
    Ok(())
}

/// Says what an unsuccessful command leaves behind. A rollback gets no advice to roll back, which would restore the
/// configuration that it was meant to remove.
fn advice(number: u32, replaced: Option<u32>, is_changed: bool, is_rollback: bool) -> String {
    let next = match replaced {
        _ if !is_changed => {
            "This command has changed nothing. `maestro_ctrl history` lists the earlier ones".to_owned()
        }
        None => "It is the first one, so there is nothing to restore".to_owned(),
        Some(_) if is_rollback => "`maestro_ctrl history` lists the earlier ones".to_owned(),
        Some(replaced) => format!("To undo it, run `maestro_ctrl rollback {replaced}`"),
    };
    format!("Configuration {number} stays loaded. {next}")
}
