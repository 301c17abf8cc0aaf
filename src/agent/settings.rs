//! The timeouts and polling intervals of agents.

use std::time::Duration;

use crate::util::time::times;

/// The limit for probes of samplers, over all agents.
///
/// Probes are most of maestro's work when idle, and they are not urgent: a daemon that exits or a host that is lost
/// closes the connection, and the aggregators report missing samples.
const MAX_PROBES_PER_SECOND: u32 = 330;

/// The limit for resyncs (periodic full queries) of samplers, over all agents. A resync costs several times as much as
/// a probe.
const MAX_RESYNCS_PER_SECOND: u32 = 100;

/// The limit for the metric sets that resyncs of samplers list, over all agents.
const MAX_LISTED_SETS_PER_SECOND: u32 = 2_000;

/// The number of a sampler's metric sets never stretches the time between its resyncs beyond this.
const MAX_RESYNC_INTERVAL_FOR_SETS: Duration = Duration::from_mins(1);

#[derive(Debug, Clone)]
pub struct AgentSettings {
    /// The timeout for connecting and authenticating, and for the daemon to become ready. It also applies to each
    /// response of the first status query, and to commands that open files or devices or that list all objects.
    pub timeout: Duration,
    /// The timeout for the host to accept a TCP connection. It is short because the kernel backs off while a host is
    /// silent, so a new attempt notices sooner that the host is back.
    pub reach_timeout: Duration,
    /// How often an aggregator is probed.
    pub probe_interval: Duration,
    /// How often a daemon that only samples is probed.
    pub sampler_probe_interval: Duration,
    /// The timeout for each response that `timeout` does not apply to. For comparison, a daemon needs a few tenths of a
    /// second for the status of 30,000 producers.
    pub probe_deadline: Duration,
    /// How often an aggregator is queried in full, regardless of what the probes show.
    pub resync_interval: Duration,
    /// How often a daemon that only samples is queried in full. Nothing else shows whether its plugins take samples.
    pub sampler_resync_interval: Duration,
    /// Replaces `sampler_resync_interval` for the first few resyncs, to learn quickly how a plugin samples. In a large
    /// cluster, the interval is stretched, because the many samplers together reveal how the plugin samples.
    pub first_resync_interval: Duration,
    /// The least time between two resyncs of a sampler, for each of its metric sets.
    pub resync_interval_per_set: Duration,
    /// The maximum number of commands that are sent before their responses are awaited. The lease is checked
    /// before each batch.
    pub max_batch_size: usize,
}

impl Default for AgentSettings {
    fn default() -> AgentSettings {
        AgentSettings {
            timeout: Duration::from_secs(15),
            reach_timeout: Duration::from_secs(2),
            probe_interval: Duration::from_secs(1),
            sampler_probe_interval: Duration::from_secs(10),
            probe_deadline: Duration::from_secs(3),
            resync_interval: Duration::from_mins(1),
            sampler_resync_interval: Duration::from_secs(5),
            first_resync_interval: Duration::from_secs(2),
            resync_interval_per_set: Duration::from_millis(5),
            max_batch_size: 250,
        }
    }
}

impl AgentSettings {
    /// Returns the default settings with another `probe_interval`. The routine queries of samplers follow it.
    pub fn with_probe_interval(probe_interval: Duration) -> AgentSettings {
        let default = AgentSettings::default();
        AgentSettings {
            probe_interval,
            sampler_probe_interval: probe_interval * 10,
            sampler_resync_interval: default.sampler_resync_interval.max(probe_interval * 5),
            first_resync_interval: default.first_resync_interval.max(probe_interval * 2),
            ..default
        }
    }

    /// Returns the least time between two resyncs of a sampler with this number of metric sets.
    pub(crate) fn resync_interval_for(&self, sets: usize) -> Duration {
        times(self.resync_interval_per_set, sets).min(MAX_RESYNC_INTERVAL_FOR_SETS)
    }

    /// Returns these settings with the sampler intervals stretched as needed to keep a cluster of `daemons` daemons
    /// within the overall rate limits.
    pub fn scaled_for(&self, daemons: usize) -> AgentSettings {
        let one_second_each = Duration::from_secs(1) * u32::try_from(daemons).unwrap_or(u32::MAX);
        let min_probe_interval = one_second_each / MAX_PROBES_PER_SECOND;
        let min_resync_interval = one_second_each / MAX_RESYNCS_PER_SECOND;
        AgentSettings {
            sampler_probe_interval: self.sampler_probe_interval.max(min_probe_interval),
            sampler_resync_interval: self.sampler_resync_interval.max(min_resync_interval),
            first_resync_interval: self.first_resync_interval.max(min_resync_interval),
            resync_interval_per_set: self.resync_interval_per_set.max(one_second_each / MAX_LISTED_SETS_PER_SECOND),
            ..self.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resyncs_of_samplers_follow_the_probe_interval_and_the_number_of_sets() {
        let rare = AgentSettings::with_probe_interval(Duration::from_mins(1));
        assert_eq!([rare.first_resync_interval, rare.sampler_resync_interval].map(|time| time.as_secs()), [120, 300]);
        let interval =
            |(daemons, sets)| AgentSettings::default().scaled_for(daemons).resync_interval_for(sets).as_secs();
        assert_eq!([(3, 5_000), (500, 100), (100, 1_000), (3, 100_000)].map(interval), [25, 25, 50, 60]);
    }

    #[test]
    fn sampler_probe_interval_grows_in_very_large_clusters() {
        let interval = |daemons: usize| AgentSettings::default().scaled_for(daemons).sampler_probe_interval.as_secs();
        assert_eq!([64, 3_000, 9_900, 158_976].map(interval), [10, 10, 30, 481]);
    }
}
