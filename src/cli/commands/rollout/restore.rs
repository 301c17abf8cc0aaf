//! `load --atomic`: restores the configuration that a failed load has replaced, and says what the attempt has cost.

use std::time::Duration;

use anyhow::anyhow;
use form_urlencoded::Serializer;
use itertools::Itertools;

use super::failure::Failure;
use super::judge::Judge;
use super::snapshot::Snapshot;
use super::wait::{Ending, Wait};
use crate::cli::commands::exemption_options::MAX_REASON_CHARACTERS;
use crate::cli::commands::saving::{Interruptions, origin, read_earlier, save};
use crate::cli::output::errln;
use crate::cli::selection::EtcdTarget;
use crate::config::model::{Cluster, Relations};
use crate::config_store::{EditionDraft, Origin, SaveOptions, layout};
use crate::dry_run::impact::summarize;
use crate::report::completeness::Completeness;
use crate::report::severity::age;
use crate::report::status::Status;
use crate::util::words::pluralize;
use crate::util::{NameSet, printable};

/// Replaces the configuration of `failed` by the one numbered `earlier`, unless another has come since, and waits for
/// it. `before` and `previous` are from before the failed load. Returns the error with which the command ends.
pub(super) async fn undo(
    failed: Wait<'_>,
    earlier: u32,
    failure: &Failure,
    (before, previous): (&Status, &Cluster),
    interruptions: &mut Interruptions,
) -> anyhow::Error {
    let (target, number) = (failed.target, failed.number);
    errln!("{}: restoring configuration {earlier}", target.prefix);
    let (wait, cluster) = match store(failed, earlier, failure, interruptions).await {
        Ok(stored) => stored,
        Err(error) => {
            return anyhow!(
                "configuration {number} has failed, and cannot be undone: {error:#}\nIf `maestro_ctrl history` shows it \
                 as active, run `maestro_ctrl rollback {earlier}`"
            );
        }
    };
    let judge = Judge::of_recovery(before, (&cluster, wait.revision), failure);
    let restored = format!("configuration {number} has failed. Configuration {earlier} is restored as {}", wait.number);
    let ending = wait.follow(judge, interruptions).await;
    let has_recovered = matches!(ending, Ending::Succeeded(_));
    let outcome = match ending {
        Ending::Succeeded(_) => format!("{restored}, and the cluster is as it was before the load"),
        Ending::Failed(remaining) => {
            format!("{restored}, but maestro has not seen the cluster recover:\n{}", remaining.causes())
        }
        Ending::Replaced(message) => return anyhow!("{restored}, but {message}"),
        Ending::Interrupted => return anyhow!("interrupted: {restored}, and maestro continues to apply it"),
    };
    let Ok(status) = target.maestro.query::<Status>("/status").await else {
        return anyhow!("{outcome}\nWhat the attempt has cost is unknown, because maestro does not respond");
    };
    let duration = age(before.at_ms, status.at_ms);
    let cost = cost(target, lacking_data(before, previous), duration)
        .await
        .unwrap_or_else(|error| format!("What the attempt has cost is unknown: {error:#}"));
    let mut restarts = left_to_restart(before, &status, &cluster);
    restarts.extend((restarts.is_empty() && has_recovered).then(|| "No ldmsd needs a restart".to_owned()));
    anyhow!([outcome, cost].into_iter().chain(restarts).join("\n"))
}

async fn store<'a>(
    failed: Wait<'a>,
    earlier: u32,
    failure: &Failure,
    interruptions: &mut Interruptions,
) -> anyhow::Result<(Wait<'a>, Cluster)> {
    let target = failed.target;
    let (yaml, cluster) = read_earlier(target, earlier).await?;
    let editions = target.store.editions(&target.prefix).await?;
    let file = editions.into_iter().find(|edition| edition.number == earlier).and_then(|edition| edition.origin.file);
    let reason = format!("configuration {} has failed: {}", failed.number, failure.summary());
    let reason = Some(reason.chars().take(MAX_REASON_CHARACTERS).collect());
    let origin = Origin { file, back_to: Some(earlier), reason, ..origin() };
    let draft = EditionDraft { origin, yaml: &yaml, cluster: &cluster, is_maestro_running: true, summarize };
    // The configuration has been in use, so no limit on removals may hold it back.
    let terms =
        SaveOptions { objection: None, replaces: Some(failed.number), max_removed: Some(100), draft: Some(&draft) };
    let saved = save(target, &layout::write(&cluster), terms, interruptions).await?;
    let number = saved.edition.map_or(failed.number, |edition| edition.number);
    Ok((Wait { number, revision: saved.revision, ..failed }, cluster))
}

/// Returns the samplers that lacked data in a status.
fn lacking_data(status: &Status, cluster: &Cluster) -> NameSet {
    let Snapshot { missing, down, .. } = Snapshot::of(status, cluster);
    let losing = status.assessment.conditions.iter().filter(|it| it.lost > Some(0)).flat_map(|it| &it.names);
    let relations = Relations::of(cluster);
    let all = missing.union(&down).chain(losing);
    all.filter(|name| cluster.daemons.contains_key(*name) && relations.group_of(name).is_none()).cloned().collect()
}

/// Describes the gaps of the last `duration` as `report` has them, without those of the `excused` nodes.
async fn cost(target: &EtcdTarget, excused: NameSet, duration: Duration) -> anyhow::Result<String> {
    let seconds = duration.as_secs() + 1;
    let totals = async |names: Option<String>| -> anyhow::Result<[u64; 3]> {
        let names = Serializer::new(String::new()).extend_pairs(names.map(|list| ("name", list))).finish();
        let report: Completeness =
            target.maestro.query(&format!("/report?since_s={seconds}&until_s=0&{names}")).await?;
        Ok([
            report.causes.iter().map(|cause| cause.no_data_ms).sum(),
            report.causes.iter().map(|cause| cause.partial_ms).sum(),
            report.hostlists.iter().map(|row| row.not_observed_ms).sum(),
        ])
    };
    let all = totals(None).await?;
    let of_excused = if excused.is_empty() { [0; 3] } else { totals(Some(excused.folded())).await? };
    let [no_data, partial, unobserved] = std::array::from_fn(|at| all[at].saturating_sub(of_excused[at]) / 1_000);
    let unobserved = if unobserved > 0 { format!(", and {unobserved} were not observed") } else { String::new() };
    let omitted = match excused.len() {
        0 => String::new(),
        count => format!(" That omits {} with earlier gaps.", pluralize(count, "node")),
    };
    Ok(format!(
        "In the {seconds} s of the attempt, about {no_data} node-seconds had no data, {partial} had partial data{unobserved}.{omitted} \
         `maestro_ctrl report` has the causes"
    ))
}

/// Names the daemons that the attempt has left down, or with a setting that maestro cannot take back.
fn left_to_restart(before: &Status, status: &Status, cluster: &Cluster) -> Vec<String> {
    let [was, is] = [before, status].map(|status| Snapshot::of(status, cluster));
    let down: NameSet = is.down.difference(&was.down).cloned().collect();
    let mut lines = Vec::from_iter(
        (!down.is_empty()).then(|| format!("Start the ldmsd of {}, unless a supervisor does", down.excerpt())),
    );
    for condition in status.assessment.conditions.iter().filter(|condition| condition.needs_restart) {
        if was.conditions.get(&condition.id()).is_none_or(|earlier| !condition.daemons().is_subset(earlier)) {
            let what = printable(&condition.what);
            lines.push(format!("Only a restart of {} ends this: {what}", condition.daemons().excerpt()));
        }
    }
    lines
}
