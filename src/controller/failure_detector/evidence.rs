//! Reads from the downstream aggregators whether an unresponsive aggregator still delivers samples.

use std::time::Duration;

use crate::config::model::UpdaterMode;
use crate::controller::cluster::downstream::collectors;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::contact::ProofOfLife;
use crate::controller::facts::update_schedule::{MAX_FAST_INTERVAL, interval_of};
use crate::controller::facts::view::{CollectionState, SetTiming};
use crate::desired::IndexedCluster;
use crate::util::{MonoTime, Name};

/// The longest time from when a sample is due until the routine probe, which runs every second, sees it downstream.
const MAX_SAMPLE_DETECTION_DELAY: Duration = Duration::from_secs(2);

/// The state of an unresponsive aggregator, as its downstream aggregators see it.
pub(super) enum Evidence {
    Alive {
        fetched_after: MonoTime,
        /// The longest time until the next sample.
        next_within: Duration,
    },
    /// A fetch from the suspect hangs.
    Stuck,
    Disconnected,
}

/// Returns the newest sample that has arrived downstream from a suspect, if the next one is not overdue yet because the
/// intervals are long. The missing evidence then says nothing about the suspect.
pub(super) fn unexpired_sample(
    site: &IndexedCluster,
    views: &dyn DaemonViews,
    suspect: &Name,
    now: MonoTime,
) -> Option<ProofOfLife> {
    let proofs = collectors(site, suspect).filter_map(|(downstream, producer)| {
        let view = views.running(downstream, producer).filter(|view| view.state() == CollectionState::Fresh)?;
        if site.group_of(downstream)?.updaters.iter().all(|updater| updater.mode == UpdaterMode::OnChange) {
            return None;
        }
        let interval = view.flow.timing.or_else(|| assumed_timing(site, downstream))?.interval;
        let expires_at = view.flow.since + interval + MAX_SAMPLE_DETECTION_DELAY;
        let fetched_after = view.flow.fetched_after.unwrap_or_default();
        (interval > MAX_FAST_INTERVAL && now < expires_at).then_some(ProofOfLife { fetched_after, expires_at })
    });
    proofs.min_by_key(|proof| proof.expires_at)
}

/// Returns what the downstream aggregators have shown about a suspect since it became unresponsive. A downstream
/// aggregator that is down, or has not fetched since, gives no evidence.
pub(super) fn evidence(
    site: &IndexedCluster,
    views: &dyn DaemonViews,
    suspect: &Name,
    since: MonoTime,
) -> Option<Evidence> {
    let mut evidence = None;
    for (downstream, producer) in collectors(site, suspect) {
        let Some(producer) = views.running(downstream, producer) else { continue };
        let has_disconnected = !producer.is_connected && producer.connection_since.is_some_and(|at| at > since);
        if has_disconnected {
            return Some(Evidence::Disconnected);
        }
        if matches!(producer.state(), CollectionState::Stuck { .. }) {
            return Some(Evidence::Stuck);
        }
        if let Some(fetched_after) = producer.flow.fetched_after
            && fetched_after >= since
        {
            let timing = producer.flow.timing.or_else(|| assumed_timing(site, downstream));
            evidence =
                Some(Evidence::Alive { fetched_after, next_within: timing.map_or_default(|timing| timing.at_most) });
        }
    }
    evidence
}

/// Returns the timing with which every sampler reaches an aggregator. It stands in for that of an unknown set.
fn assumed_timing(site: &IndexedCluster, aggregator: &Name) -> Option<SetTiming> {
    let (cluster, group) = (&site.cluster, site.relations.group_of(aggregator)?);
    let sampled =
        cluster.samplers.values().filter_map(|samplers| site.first_sample_after(samplers.daemons.first()?)).max();
    let groups = site
        .relations
        .all_upstream_groups(group)
        .into_iter()
        .chain([group])
        .filter_map(|name| cluster.groups.get(name));
    let interval = groups.flat_map(|group| &group.updaters).filter_map(interval_of).chain(sampled).max()?;
    Some(SetTiming { interval, at_most: interval.saturating_mul(site.relations.level_of(group) + 1) })
}
