//! The timeouts and pauses of agents.

use std::time::Duration;

#[derive(Debug, Clone)]
pub struct AgentSettings {
    /// The longest time for connecting and authenticating, and for the wait until a daemon is ready. Each answer to the
    /// first look at a daemon, and to commands that open files or devices, may take as long.
    pub timeout: Duration,
    /// The longest time until a host answers an attempt to connect. It is short, because the kernel waits longer and
    /// longer before it tries a silent host again: a new attempt finds a host sooner that has come back.
    pub reach_timeout: Duration,
    /// How often an aggregator is probed.
    pub probe_interval: Duration,
    /// How often a daemon that only samples is probed, unless there are very many.
    pub sampler_probe_interval: Duration,
    /// How long a daemon may be silent while any other answer is due, before it counts as lost. The status of 30 000
    /// producers takes a daemon some tenths of a second.
    pub probe_deadline: Duration,
    /// How often an aggregator is observed in full, whatever the probes say.
    pub resync_interval: Duration,
    /// The same for a daemon that only samples, unless there are many: nothing else shows whether its plugins sample.
    pub sampler_resync_interval: Duration,
    /// The same for the first looks: soon, it is known how a plugin samples. Where there are many samplers, they show it
    /// together.
    pub first_resync_interval: Duration,
    /// The most commands that are sent before their answers are awaited. An urgent order waits for no more commands
    /// than these.
    pub portion: usize,
}

impl Default for AgentSettings {
    fn default() -> AgentSettings {
        AgentSettings {
            timeout: Duration::from_secs(15),
            reach_timeout: Duration::from_secs(2),
            probe_interval: Duration::from_secs(1),
            sampler_probe_interval: Duration::from_secs(10),
            probe_deadline: Duration::from_secs(3),
            resync_interval: Duration::from_secs(60),
            sampler_resync_interval: Duration::from_secs(5),
            first_resync_interval: Duration::from_secs(2),
            portion: 250,
        }
    }
}

/// The most samplers that are probed in a second. Probes are most of maestro's work at rest, and there is no hurry: a
/// daemon that ends, or a host that is lost, closes the connection, and the aggregators tell of samples that stay away.
const PROBED_A_SECOND: u32 = 330;
/// The same for looks at all that they have, which cost some times as much.
const OBSERVED_A_SECOND: u32 = 100;

impl AgentSettings {
    /// The same for a cluster of so many daemons.
    pub fn among(&self, daemons: usize) -> AgentSettings {
        let round = Duration::from_secs(1) * u32::try_from(daemons).unwrap_or(u32::MAX);
        AgentSettings {
            sampler_probe_interval: self.sampler_probe_interval.max(round / PROBED_A_SECOND),
            sampler_resync_interval: self.sampler_resync_interval.max(round / OBSERVED_A_SECOND),
            first_resync_interval: self.first_resync_interval.max(round / OBSERVED_A_SECOND),
            ..self.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samplers_are_probed_less_often_where_there_are_very_many() {
        let interval = |daemons: usize| AgentSettings::default().among(daemons).sampler_probe_interval.as_secs();
        assert_eq!([64, 3_000, 9_900, 158_976].map(interval), [10, 10, 30, 481]);
    }
}
