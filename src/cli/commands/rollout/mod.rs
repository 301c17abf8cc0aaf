//! `--wait` of `load` and `rollback`: follows a stored configuration until the daemons work with it.

mod progress;

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{anyhow, bail};
use clap::Args;
use itertools::Itertools;
use tokio::time::{Instant, sleep};

use super::drain::wait::{PATIENCE, POLL_INTERVAL, leader_status};
use crate::cli::output::errln;
use crate::cli::selection::EtcdTarget;
use crate::cli::time::parse_time_left;
use crate::config::model::Cluster;
use crate::dry_run::impact::predict_changes;
use crate::report::severity::GRACE_PERIOD;
use crate::report::status::Status;
use crate::report::{Condition, ConditionId};
use crate::util::{Interval, NameSet, printable};
use progress::{LoadedChange, Progress, Snapshot};

/// A problem that lasts this long is not just a step of the change. It exceeds the usual `reconnect` of 20 s.
const PROBLEM_TIME: Duration = Duration::from_secs(30);
/// The samples of longer intervals are not awaited.
const MAX_AWAITED_INTERVAL: Duration = Duration::from_mins(2);

#[derive(Debug, Clone, Copy, Args)]
pub(super) struct WaitOptions {
    /// Wait until the daemons have the configuration and their samples arrive. Exit with status 1 if the change brings
    /// a new problem
    #[arg(long)]
    wait: bool,

    /// With --wait, give up after this time
    #[arg(long, value_name = "TIME", default_value = "10m", requires = "wait", value_parser = parse_time_left)]
    timeout: Duration,
}

/// A wait that has recorded the status before the change.
pub(super) struct Wait<'a> {
    target: &'a EtcdTarget,
    cluster: &'a Cluster,
    timeout: Duration,
    /// The configuration that is replaced.
    previous: Cluster,
    /// `None` if no maestro is running.
    before: Option<Snapshot>,
}

impl WaitOptions {
    /// Must be called before `cluster` is stored. Returns `None` without `--wait`.
    pub(super) async fn begin<'a>(self, target: &'a EtcdTarget, cluster: &'a Cluster) -> Option<Wait<'a>> {
        if !self.wait {
            return None;
        }
        let previous = target.read().await.unwrap_or_default();
        let before = complete_status(target).await.map(|status| Snapshot::of(&status, &previous));
        Some(Wait { target, cluster, timeout: self.timeout, previous, before })
    }
}

/// Returns the status, or `None` if no maestro is running. While instances start or take over, the status lacks old
/// problems, which would later seem new. It is then read again, for a limited time.
async fn complete_status(target: &EtcdTarget) -> Option<Status> {
    let is_complete = |status: &Status| {
        let are_all_heard = status.maestros.iter().all(|instance| instance.silent.is_none());
        status.configuration.daemons == 0
            || (are_all_heard && status.samplers.unknown.is_empty() && status.is_settled())
    };
    let limit = Instant::now() + PATIENCE;
    let mut trusted_from = None;
    loop {
        let status = target.maestro.query::<Status>("/status").await.ok();
        if status.is_none() && !target.has_instances().await {
            return None;
        }
        let now = Instant::now();
        if !status.as_ref().is_some_and(is_complete) {
            if trusted_from.replace(now + GRACE_PERIOD).is_none() {
                errln!("waiting for a complete status before the change, for at most {} s", PATIENCE.as_secs());
            }
        } else if trusted_from <= Some(now) {
            return status;
        }
        if now >= limit {
            return Some(status.unwrap_or_default());
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the daemons to which maestro has anything to send for a change.
fn concerned_daemons(previous: Cluster, cluster: &Cluster) -> NameSet {
    let changes = predict_changes(previous, cluster.clone(), Some(&BTreeMap::new()));
    let groups = changes.iter().flat_map(|change| &change.groups).filter_map(|name| cluster.groups.get(name));
    let daemons = changes.iter().flat_map(|change| &change.daemons);
    daemons.chain(groups.flat_map(|group| &group.aggregators)).cloned().collect()
}

impl Wait<'_> {
    /// Follows the configuration that was stored at `revision`. Prints what is awaited whenever that changes.
    ///
    /// # Errors
    /// No maestro is running, a new problem lasts, or the time is over.
    pub(super) async fn finish(self, revision: i64) -> anyhow::Result<()> {
        let Wait { target: EtcdTarget { prefix, maestro, .. }, cluster, timeout, previous, before } = self;
        let Some(before) = before else {
            bail!(
                "no maestro is running for `{prefix}`. The configuration is stored, and takes effect when one starts"
            );
        };
        let concerned = LazyCell::new(|| concerned_daemons(previous, cluster));
        let change = LoadedChange { cluster, revision, before, concerns: &|daemon| concerned.contains(daemon) };
        let mut answered_at = Instant::now();
        let (started, watch_time) = (Instant::now(), watch_time(cluster));
        let mut problems = ProblemAges::default();
        let (mut configured_at, mut shown) = (None, String::new());
        loop {
            sleep(POLL_INTERVAL).await;
            let awaited = match leader_status(maestro).await {
                Ok(status) => {
                    answered_at = Instant::now();
                    let progress = Progress::of(&status, &change);
                    if problems.update(&progress.problems, Instant::now()) >= PROBLEM_TIME {
                        return Err(failure("the change has brought a new problem", &lines(&progress.problems)));
                    }
                    match progress.awaited {
                        _ if !progress.problems.is_empty() => {
                            let names = progress.problems.iter().map(|problem| &problem.what).join("; ");
                            format!("waiting to see whether this lasts: {names}")
                        }
                        Some(awaited) => awaited,
                        None if configured_at.get_or_insert_with(Instant::now).elapsed() < watch_time => {
                            format!("the daemons are configured. Watching their samples for {} s", watch_time.as_secs())
                        }
                        None => {
                            report_success(prefix, &progress.tolerated);
                            return Ok(());
                        }
                    }
                }
                Err(reason) if answered_at.elapsed() > PATIENCE => return Err(failure("maestro is gone", &reason)),
                Err(reason) => format!("waiting for maestro: {reason}"),
            };
            let awaited = awaited.lines().map(printable).join("\n");
            if started.elapsed() >= timeout {
                return Err(failure(&format!("gave up after {}", humantime::format_duration(timeout)), &awaited));
            }
            if awaited != shown {
                errln!("{awaited}");
            }
            shown = awaited;
        }
    }
}

/// Returns how long it takes to see that samples arrive: two intervals, and the time until maestro reports a fault.
fn watch_time(cluster: &Cluster) -> Duration {
    let sampled = cluster.plugins.values().filter_map(|plugin| plugin.interval.as_ref());
    let fetched = cluster.groups.values().flat_map(|group| &group.updaters).map(|updater| &updater.interval);
    let intervals = sampled.chain(fetched).filter_map(Interval::duration);
    GRACE_PERIOD + 2 * intervals.filter(|interval| *interval <= MAX_AWAITED_INTERVAL).max().unwrap_or_default()
}

/// Since when each problem has affected the same daemons. While they change, maestro is still at work.
#[derive(Default)]
struct ProblemAges(BTreeMap<(ConditionId, NameSet), Instant>);

impl ProblemAges {
    /// Returns the age of the oldest of the current problems.
    fn update(&mut self, problems: &[&Condition], now: Instant) -> Duration {
        let earlier = std::mem::take(&mut self.0);
        for problem in problems {
            let key = (problem.id(), problem.daemons());
            let since = earlier.get(&key).copied().unwrap_or(now);
            self.0.insert(key, since);
        }
        self.0.values().map(|since| now - *since).max().unwrap_or_default()
    }
}

fn lines(conditions: &[&Condition]) -> String {
    let line = |each: &&Condition| format!("{}{} [{}]", each.severity.prefix(), printable(&each.line()), each.code);
    conditions.iter().map(line).join("\n")
}

fn report_success(prefix: &str, tolerated: &[&Condition]) {
    errln!("{prefix}: the configuration is in effect");
    if !tolerated.is_empty() {
        errln!("{prefix}: these conditions do not fail the change:\n{}", lines(tolerated));
    }
}

fn failure(outcome: &str, cause: &str) -> anyhow::Error {
    anyhow!("{outcome}:\n{cause}\nThe configuration stays loaded. To undo it, run `maestro_ctrl rollback`")
}
