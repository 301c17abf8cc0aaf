//! `drain` and `undrain`: take daemons out of service and return them. A drained aggregator hands over its producers
//! without losing samples, and a drained sampler raises no alerts.
//!
//! The commands only store which daemons are drained. Every maestro instance watches that state, so a drain survives
//! restarts and configuration changes. [`takeover`] and [`costs`] check that a drain is safe, and
//! [`wait`] implements `--wait`.

mod costs;
mod takeover;
pub mod wait;

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use serde::Serialize;

use self::takeover::{cut_off_aggregators, find_group_without_takeover, is_bypassed, readiness_by_name};
use self::wait::{pending_handover, pending_return, poll_until_done, query, status_with_leader, unreached_warning};
use super::Selection;
use super::exemption_options::{ExemptionOptions, combine, protected};
use super::exemptions::{ExemptionUpdate, NoLeader};
use super::plan::describe_unstored;
use super::printing::{json, print};
use crate::cli::output::{errln, outln};
use crate::cli::selection::ExemptionTarget;
use crate::config::model::{Cluster, Exemption, Exemptions};
use crate::config_store::StateKind;
use crate::dry_run::Scenario;
use crate::placement::PlacementInput;
use crate::report::now_ms;
use crate::report::status::Status;
use crate::report::utc;
use crate::util::{Name, NameSet, hostlist, serde_hostlist};

/// The arguments of `maestro_ctrl drain`.
#[derive(Debug, Clone, Args)]
pub struct DrainArguments {
    /// Names of daemons, producers or hosts, such as agg-1 or n[06-12]
    #[arg(value_name = "NAME", required = true)]
    daemons: Vec<String>,

    #[command(flatten)]
    terms: ExemptionOptions,

    /// End the drain of each sampler when its ldmsd has restarted, but after 24 hours at the latest unless you give
    /// --for. Not for aggregators
    #[arg(long)]
    until_up: bool,

    /// Wait until the aggregators have handed over all their producers and can be stopped
    #[arg(long)]
    wait: bool,

    /// Drain an aggregator even if no other member of its group can take over
    #[arg(long)]
    force: bool,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// The arguments of `maestro_ctrl undrain`.
#[derive(Debug, Clone, Args)]
pub struct UndrainArguments {
    /// Names of daemons, producers or hosts, such as agg-1 or n[06-12]
    #[arg(value_name = "NAME", required = true)]
    daemons: Vec<String>,

    /// Wait until the aggregators have their producers back
    #[arg(long)]
    wait: bool,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// The result of `drain` or `undrain`, which `--json` prints.
#[derive(Debug, Serialize)]
struct DrainResult {
    /// The daemons whose state the command has changed.
    #[serde(with = "serde_hostlist")]
    changed: NameSet,
    /// The daemons that were already in the requested state.
    #[serde(with = "serde_hostlist")]
    unchanged: NameSet,
    /// When the drains of `changed` end at the latest.
    #[serde(skip_serializing_if = "Option::is_none")]
    until_ms: Option<u64>,
}

impl DrainResult {
    fn of(names: &BTreeSet<Name>, is_drained: bool, drained: &BTreeMap<Name, Exemption>) -> DrainResult {
        let (unchanged, changed): (Vec<&Name>, Vec<&Name>) =
            names.iter().partition(|name| drained.contains_key(*name) == is_drained);
        let all = |names: Vec<&Name>| names.into_iter().cloned().collect();
        DrainResult { changed: all(changed), unchanged: all(unchanged), until_ms: None }
    }
}

/// Drains daemons. An aggregator hands its producers over to the rest of its group until it is undrained. A sampler
/// raises no alerts, but is still configured and collected while it is up.
///
/// # Errors
/// A name matches no daemon, a group would have no usable aggregator left, or the drain cannot be stored.
pub async fn drain(selection: &Selection, arguments: &DrainArguments) -> anyhow::Result<ExitCode> {
    let target = ExemptionTarget::open(selection).await?;
    let names = target.daemons(&arguments.daemons).await?;
    let aggregators = aggregators_of(&target.cluster, &names);
    if arguments.until_up && !aggregators.is_empty() {
        bail!("--until-up applies only to samplers. To drain {}, use --for TIME instead", hostlist::fold(&aggregators));
    }
    if let Some(unmanaged) = names.iter().find(|name| arguments.until_up && !target.cluster.is_managed(name)) {
        bail!("{unmanaged} is not managed by maestro, so --until-up cannot detect its restart. Use --for TIME instead");
    }
    if arguments.wait && !aggregators.is_empty() {
        let pauses = Exemptions { paused: target.entries(StateKind::Paused).await?, ..Exemptions::default() };
        if let Some(paused) = aggregators.iter().find(|name| pauses.pause_of(name).is_some()) {
            bail!("{paused} is paused and cannot hand over its producers. Run {} first", target.command("resume", []));
        }
    }
    let is_guarded = !arguments.force && !aggregators.is_empty();
    // If maestro does not respond, all aggregators count as up.
    let status = if is_guarded { target.maestro.query("/status").await.ok() } else { None };
    if let Some(risk) =
        status.as_ref().and_then(|status| costs::set_group_at_risk(&target.cluster, &aggregators, status))
    {
        bail!("{}. {} Nothing was drained. To drain anyway, add --force", risk.what, risk.advice);
    }
    let mut readiness = status.as_ref().map_or_default(readiness_by_name);
    if is_guarded {
        for paused in target.entries(StateKind::Paused).await?.into_keys() {
            readiness.entry(paused).or_default().is_paused = true;
        }
    }
    let cut_off = status.as_ref().map_or_default(cut_off_aggregators);
    let unstored = unstored_after_drain(&target, &aggregators).await;
    let requested = Exemption { until_up: arguments.until_up, ..arguments.terms.requested() };
    // The guard runs inside the update, so that two commands cannot each leave the other's aggregator as the last one.
    let changed = target.store_change(StateKind::Drained, |drained| {
        if is_guarded
            && let Some(reason) =
                find_group_without_takeover(&aggregators, &target.cluster, drained, &readiness, &cut_off)
        {
            bail!("{reason}");
        }
        Ok(combine(&names, drained, &requested).into_iter().map(|(name, drain)| (name, Some(drain))).collect())
    });
    let changed = changed.await?;
    confirm(&target, &changed, arguments.wait && !aggregators.is_empty()).await?;
    let mut result = DrainResult::of(&names, true, &changed.before);
    // All new drains have the same terms.
    result.until_ms = result.changed.first().and_then(|name| changed.changes.get(name)?.as_ref()?.until_ms);
    if arguments.json {
        print(&json(&result)?)?;
        changed.replacements().iter().for_each(|line| errln!("{line}"));
    } else {
        if !result.unchanged.is_empty() {
            outln!("already drained: {}", hostlist::fold(&result.unchanged));
        }
        if !result.changed.is_empty() {
            let names = hostlist::fold(&result.changed);
            outln!("drained: {names}. To end the drain, run {}", target.command("undrain", &result.changed));
            match result.until_ms.map(utc) {
                Some(end) if arguments.until_up => {
                    outln!("the drain ends when ldmsd has restarted, or at {end} at the latest");
                }
                Some(end) => outln!("the drain ends at {end}"),
                None => {}
            }
        }
        for line in changed.replacements().into_iter().chain(changed.describe_unchanged_expiries(&result.unchanged)) {
            outln!("{line}");
        }
        let protected = protected(&names, &changed.before, &requested);
        let sets_end = requested.until_up || requested.until_ms.is_some();
        if !protected.is_empty() && (sets_end || !requested.reason.is_empty()) {
            outln!(
                "the existing drain of {} keeps its reason and is not shortened. To replace it, undrain first",
                hostlist::fold(protected)
            );
        }
        let indefinite = changed.still_indefinite(&result.unchanged);
        if !indefinite.is_empty() && sets_end {
            outln!(
                "the existing drain of {} has no end, and lasts until you run {}",
                indefinite.folded(),
                target.command("undrain", &indefinite)
            );
        }
    }
    if let Some(cost) = costs::of_buffered_samples(&target.cluster, &aggregators) {
        errln!("warning: {cost}");
    }
    if !unstored.is_empty() {
        errln!("warning: {}", describe_unstored(&unstored));
    }
    if arguments.wait && !aggregators.is_empty() {
        errln!("waiting for the handover. If you interrupt this command, the drain stays active");
        let mut noticed = BTreeSet::new();
        poll_until_done("drain", async || {
            Ok(status_with_leader(&target.maestro)
                .await
                .map_or_else(Some, |status| pending_handover(&status, &aggregators, &mut noticed)))
        })
        .await?;
        if !arguments.json {
            let have = if aggregators.len() == 1 { "has" } else { "have" };
            outln!("{} {have} no producers left and can be stopped", hostlist::fold(&aggregators));
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Ends drains. Aggregators get their producers back, and samplers raise alerts again. maestro also tries an
/// aggregator at once that it keeps without work on suspicion.
///
/// # Errors
/// A name matches no daemon, the YAML file drains the daemon, or the change cannot be stored. With `--wait`, also if an
/// aggregator cannot collect its producers.
pub async fn undrain(selection: &Selection, arguments: &UndrainArguments) -> anyhow::Result<ExitCode> {
    let target = ExemptionTarget::open(selection).await?;
    let names = target.daemons_or_departed(&arguments.daemons, StateKind::Drained).await?;
    let aggregators = aggregators_of(&target.cluster, &names);
    let status: Option<Status> = if aggregators.is_empty() { None } else { target.maestro.query("/status").await.ok() };
    let request = Exemption::trial_request(now_ms());
    let changed = target.store_change(StateKind::Drained, |drained| {
        // The end of a drain is a request in itself, and a starting maestro tries every aggregator.
        let needs_request = |name: &Name| status.is_some() && aggregators.contains(name) && !drained.contains_key(name);
        Ok(names.iter().map(|name| (name.clone(), needs_request(name).then(|| request.clone()))).collect())
    });
    let changed = changed.await?;
    confirm(&target, &changed, arguments.wait && !aggregators.is_empty()).await?;
    let result = DrainResult::of(&names, false, &changed.before);
    if arguments.json {
        print(&json(&result)?)?;
    } else {
        if !result.unchanged.is_empty() {
            outln!("not drained with maestro_ctrl: {}", hostlist::fold(&result.unchanged));
        }
        if !result.changed.is_empty() {
            outln!("undrained: {}", hostlist::fold(&result.changed));
        }
        if let Some(status) = &status {
            print_trials(status, &aggregators);
        }
    }
    let configured: BTreeSet<&Name> = names.iter().filter(|name| target.cluster.is_drained(name)).collect();
    if !configured.is_empty() {
        bail!(
            "the YAML file still drains {}. Remove `drained` from the `daemons` entry, and apply the file again",
            hostlist::fold(configured)
        );
    }
    let names = aggregators;
    if let Some(cost) = costs::of_buffered_samples(&target.cluster, &names) {
        errln!("warning: {cost}");
    }
    if !names.is_empty()
        && let Ok(status) = target.maestro.query::<Status>("/status").await
    {
        for name in status.groups.iter().flat_map(|group| &group.lacking_policies).filter(|name| names.contains(*name))
        {
            errln!("warning: {name} gets no producers until all its storage policies work");
        }
    }
    if arguments.wait && !names.is_empty() {
        let mut warning = None;
        poll_until_done("undrain", async || {
            let status = status_with_leader(&target.maestro).await;
            match (status, query(&target.maestro, "/placement").await) {
                (Ok(status), Ok(placement)) => {
                    warning = unreached_warning(&status, &placement, &names);
                    pending_return(&status, &placement, &names)
                }
                (Err(awaited), _) | (_, Err(awaited)) => Ok(Some(awaited)),
            }
        })
        .await?;
        if let Some(warning) = warning {
            errln!("warning: {warning}");
        }
        if !arguments.json {
            let have = if names.len() == 1 { "has its" } else { "have their" };
            outln!("{} {have} producers back", hostlist::fold(&names));
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Names the undrained aggregators that maestro had suspected.
fn print_trials(before: &Status, aggregators: &BTreeSet<Name>) {
    let blocked: NameSet = aggregators.iter().filter(|name| is_bypassed(before, name)).cloned().collect();
    if !blocked.is_empty() {
        outln!("maestro is trying the blocked data path of {} again", blocked.folded());
    }
    for store in before.aggregators().filter(|each| aggregators.contains(&each.name)) {
        if let Some(cause) = store.drained.as_ref().and_then(|drain| drain.rest_cause()) {
            outln!("maestro is trying {} again, which {cause}", store.name);
        }
    }
}

/// Waits until maestro shows a change. If the command `keeps_waiting` afterwards, a missing leader is no error yet.
async fn confirm(target: &ExemptionTarget, changed: &ExemptionUpdate, keeps_waiting: bool) -> anyhow::Result<()> {
    match target.wait_until_shown(StateKind::Drained, &changed.changes).await {
        Err(error) if keeps_waiting && error.is::<NoLeader>() => Ok(()),
        outcome => outcome,
    }
}

/// Returns the producers whose rows end if these aggregators are drained; none if maestro does not respond.
async fn unstored_after_drain(target: &ExemptionTarget, aggregators: &BTreeSet<Name>) -> NameSet {
    let mut unstored = NameSet::default();
    if aggregators.is_empty() {
        return unstored;
    }
    let groups: BTreeMap<Name, PlacementInput> = target.maestro.query("/placement").await.unwrap_or_default();
    for mut scenario in groups.into_values().map(Scenario::from) {
        aggregators.iter().for_each(|aggregator| scenario.drain(aggregator));
        unstored.extend(scenario.forecast().unstored.iter().cloned());
    }
    unstored
}

fn aggregators_of(cluster: &Cluster, names: &BTreeSet<Name>) -> BTreeSet<Name> {
    let all = cluster.groups.values().flat_map(|group| &group.aggregators);
    all.filter(|name| names.contains(*name)).cloned().collect()
}
