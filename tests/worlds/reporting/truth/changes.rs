//! The events and faults of a cluster that runs jobs. Whether a change stops rows is measured, not stated here.

use maestro::ldmsd::Verb;
use maestro::simulation::daemon::{Conditions, NodeImage};
use serde::{Deserialize, Serialize};

use super::site::{Site, YAML, nodes};
use crate::harness::scenarios::name;

#[derive(Serialize, Deserialize)]
#[serde(remote = "NodeImage")]
struct NodeImageText {
    added_metrics: u32,
    #[serde(skip)]
    added_bytes: u32,
    revision: u32,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) enum Change {
    Nothing,
    AllJobsEnd,
    IdleNodeReboots,
    /// The first text is replaced by the second in the YAML file.
    Edit(&'static str, &'static str),
    /// This number of nodes reboot into another image.
    Image(usize, #[serde(with = "NodeImageText")] NodeImage),
    /// A plugin fails at each sample on one node.
    PluginFails(&'static str),
    /// All nodes reject the new configuration of a plugin.
    PluginRejected,
    StoreRejected,
    /// The storing aggregator restarts, and rejects its policies.
    StoreRejectedAtStart,
    /// Three nodes reboot without the libraries of their plugins.
    LibrariesMissing,
    /// A metric is misspelt in the decomposition file that is in use.
    FileMistyped {
        /// Whether the storing aggregator then restarts, and so loads the file.
        is_loaded: bool,
    },
    /// These aggregators, separated by commas, are down for half a minute or more.
    Outage(&'static str),
}

const MORE_METRICS: NodeImage = NodeImage { added_metrics: 1, added_bytes: 0, revision: 0 };
const RENAMED_METRIC: NodeImage = NodeImage { added_metrics: 0, added_bytes: 0, revision: 1 };

/// Their number has no factor in common with the numbers of versions and variants, which the seed also selects.
pub(super) const CHANGES: [Change; 29] = [
    Change::Nothing,
    Change::AllJobsEnd,
    Change::IdleNodeReboots,
    Change::Edit("{ schema: memory }", "{ schema: memory2 }"),
    Change::Edit("{ schema: memory,", "{ schema: memroy,"),
    Change::Edit("{ schema: memory,", "{ schema: memory, producers: [ { regex: gag } ],"),
    Change::Edit("[ metric_4 ]", "[ metric_4, metric_44 ]"),
    Change::Edit("/paging.json", "/mistyped.json"),
    Change::Edit("200ms", "200ms, sets: [ { regex: 'load|paging|tasks|jobs|progress', field: schema } ]"),
    Change::Edit("400ms", "400ms, sets: [ { regex: 'load|paging|tasks|jobs|progress', field: schema } ]"),
    Change::Edit("200ms", "200ms, producers: [ { regex: '-[13-6]' } ]"),
    Change::Edit("{ schema: load }", "{ schema: load, metrics: 'a,b,c' }"),
    Change::Edit("container: all", "container: other"),
    Change::Image(3, MORE_METRICS),
    Change::Image(6, MORE_METRICS),
    Change::Image(6, RENAMED_METRIC),
    Change::PluginFails("meminfo"),
    Change::PluginFails("linux_proc_sampler"),
    Change::PluginRejected,
    Change::StoreRejected,
    Change::Outage("agg-2"),
    Change::Outage("agg-1,agg-2,agg-3"),
    Change::Outage("top"),
    Change::Outage("agg-1,top"),
    Change::StoreRejectedAtStart,
    Change::LibrariesMissing,
    Change::FileMistyped { is_loaded: true },
    Change::FileMistyped { is_loaded: false },
    Change::Edit("endpoints: \"node-[1-6]-ep\"", "endpoints: \"node-[1-2,4-6]-ep\""),
];

impl Site {
    pub(super) fn apply(&mut self, change: Change) {
        let node = name("node-2");
        match change {
            Change::Nothing => {}
            Change::AllJobsEnd => {
                self.is_scheduling = false;
                nodes().for_each(|node| self.end_job(&node));
            }
            Change::IdleNodeReboots => {
                self.is_scheduling = false;
                self.reboot(&node);
            }
            Change::Edit(old, new) => self.configure(YAML.replace(old, new)),
            Change::Image(count, image) => {
                for node in nodes().take(count) {
                    if self.world.is_up(&node) {
                        self.world.set_conditions(&node, Conditions { image, ..Conditions::default() });
                        self.reboot(&node);
                    }
                }
            }
            Change::PluginFails(plugin) => {
                self.is_scheduling = false;
                self.start_job(&node, 2);
                self.run(1 + 2 * self.interval_s);
                self.world.set_conditions(
                    &node,
                    Conditions { failing_plugins: [plugin.to_owned()].into(), ..Conditions::default() },
                );
            }
            Change::PluginRejected => {
                for node in nodes() {
                    self.world.set_conditions(
                        &node,
                        Conditions { refusing_plugins: ["meminfo".to_owned()].into(), ..Conditions::default() },
                    );
                }
                self.apply(Change::Edit("{ schema: memory }", "{ schema: memory, colour: red }"));
            }
            Change::StoreRejected => {
                self.world.refuse(&name("top"), Verb::StrgpAdd);
                self.apply(Change::Edit("container: all", "container: other"));
            }
            Change::StoreRejectedAtStart => {
                self.world.refuse(&name("top"), Verb::StrgpAdd);
                self.reboot(&name("top"));
            }
            Change::LibrariesMissing => {
                for node in nodes().take(3) {
                    self.world.refuse(&node, Verb::Load);
                    self.reboot(&node);
                }
            }
            Change::FileMistyped { is_loaded } => {
                self.world.write_decompositions(&[("/paging.json", "metric_444")]);
                if is_loaded {
                    self.reboot(&name("top"));
                }
            }
            Change::Outage(aggregators) => {
                // maestro cannot see a job that ends while nobody collects it.
                self.is_scheduling = false;
                self.run(9 + 3 * self.interval_s);
                aggregators.split(',').for_each(|aggregator| self.world.kill(&name(aggregator)));
                self.run(26 + 2 * self.interval_s);
                aggregators.split(',').for_each(|aggregator| self.world.restart(&name(aggregator)));
            }
        }
    }
}
