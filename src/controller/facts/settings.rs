//! The operator's settings, and the limits that keep each step of the controller short.

use std::time::Duration;

use crate::agent::AgentSettings;
use crate::placement::Tolerance;

/// The load that is balanced over the aggregators of a group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Rebalance {
    /// The number of producers.
    #[default]
    Producers,
    /// The bytes per second of the metric sets, in groups that collect from samplers only. Other groups are balanced by
    /// the number of producers.
    Sets,
}

#[derive(Debug, Clone)]
pub struct Settings {
    /// The name of the cluster in etcd, or the path of its file.
    pub cluster: String,
    /// The timeouts and the polling intervals, before they are scaled for the size of the cluster.
    pub agents: AgentSettings,
    /// How long a recovered aggregator must stay up before it gets its producers back.
    pub return_delay: Duration,
    /// Whether each producer is kept connected on the aggregator that would take it over.
    pub standby: bool,
    pub rebalance: Rebalance,
    /// The imbalance that is tolerated before metric sets move only to even out the load.
    pub band: Tolerance,
    /// The maximum number of simultaneous handovers in one group.
    pub max_handovers: usize,
    /// The maximum number of daemons that one call of `handle` reconciles. The default takes a few milliseconds.
    pub max_daemons_per_step: usize,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            cluster: String::new(),
            agents: AgentSettings::default(),
            return_delay: Duration::from_secs(5),
            standby: false,
            rebalance: Rebalance::default(),
            band: Tolerance::default(),
            max_handovers: 500,
            max_daemons_per_step: 256,
        }
    }
}
