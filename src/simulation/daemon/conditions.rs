//! The conditions under which a simulated daemon runs: its options, its memory and injected faults.

use std::collections::{BTreeMap, BTreeSet};

use super::sets::MetricSet;
use super::{AuthPlugin, Daemon, LdmsVersion};

/// The options and injected faults of a daemon. The default is a healthy daemon.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Conditions {
    /// The receive quota, in bytes, of a producer that is added without one (`default_quota`); `None` is unlimited.
    pub default_quota_bytes: Option<i64>,
    /// The memory for metric sets, in bytes. `None` is unlimited.
    pub set_memory_bytes: Option<u64>,
    /// Applies to the plugins that are configured from now on.
    pub image: NodeImage,
    /// Plugins that reject every configuration, for example because their host lacks the data source.
    pub refusing_plugins: BTreeSet<String>,
    /// Plugins that fail at each sample.
    pub failing_plugins: BTreeSet<String>,
    /// Plugins that skip each sample without an error.
    pub skipping_plugins: BTreeSet<String>,
    /// Plugins whose next sample does not return while this condition lasts.
    pub hanging_plugins: BTreeMap<String, Hang>,
    /// Plugins that fail at each sample and leave their metric set inconsistent.
    pub plugins_failing_in_transaction: BTreeSet<String>,
    /// Running plugins that fail now, and then at each sample until they are reloaded. A failed sample is consistent
    /// and has a new timestamp.
    pub plugins_failing_until_reload: BTreeSet<String>,
    /// How long a sample takes, by plugin library name. Other plugins take no time.
    pub sample_durations_us: BTreeMap<String, u64>,
    /// The name of a set group that the daemon publishes. Its members are the sets whose names have the same first part.
    pub set_group: Option<String>,
    /// The daemon runs as a different user than its producers, so it sees only their world-readable metric sets.
    pub is_other_user: bool,
    /// Files that the daemon cannot open: the `path` of a store plugin, a decomposition or a secret.
    pub missing_files: BTreeSet<String>,
    /// The metrics that each `static` decomposition needs, by path. Other decompositions store every set.
    pub static_decompositions: BTreeMap<String, Vec<String>>,
    /// Storage policies that crash the daemon at the second sample of a metric set.
    pub fatal_policies: BTreeSet<String>,
    /// The only containers that `store_csv` may write to, if it may not create others. It aborts at the first row for one.
    pub writable_containers: Option<BTreeSet<String>>,
    /// The SOS containers on the host's disk, unless all exist. The first schema of a new one crashes the daemon if it has
    /// 192 to 205 metrics.
    pub sos_containers: Option<BTreeSet<String>>,
    /// The disk of the CSV stores is full. They count their rows as stored, but abort at a row of a decomposition.
    pub has_full_disk: bool,
    /// Transports that are not installed, such as `rdma`.
    pub missing_transports: BTreeSet<String>,
    /// Host names that the daemon cannot resolve. It accepts the command that starts an advertised producer of such a
    /// name, and leaves the producer in STANDBY.
    pub unknown_hosts: BTreeSet<String>,
    /// No Kafka broker is reachable.
    pub lacks_broker: bool,
    /// The daemon accepts `prdcr_start_regex` but starts no producer.
    pub ignores_producer_starts: bool,
    /// munged is down on the daemon's host: existing connections work, but no producer can make a new one.
    pub lacks_munged: bool,
    /// The network drops the daemon's large responses, as with a wrong MTU. Connections and notices of new sets pass.
    pub loses_large_responses: bool,
    /// On 4.5, each lookup for the leftover entry of a deleted set comes before the producer has the set's metadata. On
    /// real daemons, about a third do.
    pub looks_leftovers_up_early: bool,
    /// How long the timer thread is preempted after it has picked the timer of an updater. A stop in that time does not
    /// wait for the timer, and a deletion then frees it.
    pub timer_delay_us: u64,
    /// The timer thread hangs: the daemon responds, but no updater ticks and no producer connects.
    pub has_hung_timers: bool,
    /// The daemon is still reading its `-c` file, or runs its own failover. It responds to most commands with "Daemon
    /// busy", including `cfg_cntr`. On 4.4 and 4.5, `failover_start` and `failover_stop` change this field.
    pub is_busy: bool,
}

/// How the kernel of a host changes the metrics of all its sets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NodeImage {
    pub added_metrics: u32,
    /// The bytes by which longer arrays enlarge each set, as on a node with more CPUs. No digest shows them.
    pub added_bytes: u32,
    /// As in [`MetricSet::revision`].
    pub revision: u32,
}

impl Conditions {
    /// Returns whether the daemon has the transport, the authentication plugin and the secret for an endpoint.
    pub(super) fn can_open_endpoint(&self, xprt: &str, auth: Option<&AuthPlugin>) -> bool {
        let is_usable = |auth: &AuthPlugin| {
            let mut secrets = auth.options.split_whitespace().filter_map(|word| word.strip_prefix("conf="));
            ["none", "naive", "ovis", "munge"].contains(&auth.plugin.as_str())
                && !secrets.any(|path| self.missing_files.contains(path))
        };
        !self.missing_transports.contains(xprt) && auth.is_none_or(is_usable)
    }
}

/// Where a plugin hangs in its sample function.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hang {
    /// The metric set is inconsistent and has the time at which the sample began.
    InTransaction,
    /// The metric set still holds the previous sample.
    BeforeTransaction,
}

impl Daemon {
    pub fn under(imitation: LdmsVersion, conditions: Conditions) -> Daemon {
        Daemon { conditions, ..Daemon::new(imitation) }
    }

    pub fn set_conditions(&mut self, conditions: Conditions, now_us: u64) {
        self.conditions = conditions;
        self.stop_failing_plugins(now_us);
        self.block_hanging_plugins(now_us);
    }

    /// Returns the memory that the daemon's own sets and its copies use, in bytes.
    pub(super) fn set_memory_used_bytes(&self) -> u64 {
        let own = self.plugins.values().flat_map(|plugin| plugin.sets());
        let copies = self.looked_up.iter().filter_map(|(set, of)| Some(&self.producers.get(of)?.sets.get(set)?.copy));
        own.chain(copies).map(size_bytes).sum()
    }

    pub(super) fn has_room_for(&self, set: &MetricSet) -> bool {
        let total = self.conditions.set_memory_bytes;
        total.is_none_or(|total| self.set_memory_used_bytes() + size_bytes(set) <= total)
    }
}

fn size_bytes(set: &MetricSet) -> u64 {
    u64::from(set.data_size_bytes) + u64::from(set.meta_size_bytes)
}
