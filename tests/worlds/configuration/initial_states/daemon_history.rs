//! Generates the history that determines a daemon's state before maestro starts.

use maestro::controller::CheckpointEntries;
use maestro::ldmsd::Command;
use maestro::report::catalog::storage::SpareStoreMismatch;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;
use proptest::prelude::*;
use proptest::sample::select;
use serde::{Deserialize, Serialize};

use super::variants::{AGGREGATOR, ConfigVariant, OTHER_AGGREGATOR, SAMPLER, variant};
use crate::harness::invariants::{LEFTOVERS, MISTAKES};
use crate::harness::replay::{Scenario, changed, without_each};
use crate::harness::timeline::VersionText;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

/// The duration of one [`Step::Pass`]. maestro deletes objects only between updater ticks, and not right after it
/// starts.
const PASS_US: u64 = 2 * SECOND_US;

/// The inputs, other than the configuration, that determine which producers an aggregator collects.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Placement {
    /// The aggregator that the operator has drained.
    drained: Option<&'static str>,
    /// Whether the next maestro that starts keeps standby producers.
    standby: bool,
}

/// One step in the history of the daemons.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Step {
    /// Another client sends a command line to the named daemon.
    Foreign(&'static str, String),
    /// maestro runs for [`PASS_US`]. Its connection to the `interrupted` daemon breaks after that number of
    /// commands of the next batch.
    Pass {
        interrupted: Option<(&'static str, u64)>,
    },
    /// The running maestro gets a new configuration.
    Reconfigure(Box<ConfigVariant>, Placement),
    /// maestro restarts and has lost its checkpoint.
    RestartWithoutCheckpoint,
    /// maestro restarts with its checkpoint, and optionally with a new configuration.
    RestartWithCheckpoint(Box<Option<ConfigVariant>>, Placement),
    /// A daemon restarts and loses its configuration.
    DaemonRestarts(&'static str),
    /// The other aggregator fails, and restarts after maestro has run for [`PASS_US`].
    OtherAggregatorFails,
    Wait {
        us: u64,
    },
}

/// A history of the daemons, and the final configuration to which they must converge.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "'de: 'static"))]
pub(crate) struct InitialState {
    #[serde(with = "VersionText")]
    version: LdmsVersion,
    latencies: u64,
    first: (ConfigVariant, Placement),
    steps: Vec<Step>,
    /// Without a configuration, the first one returns.
    last: (Option<ConfigVariant>, Placement),
    last_maestro: LastMaestro,
}

impl Scenario for InitialState {
    fn smaller(&self) -> Vec<InitialState> {
        let mut smaller = without_each(self, |state| &mut state.steps);
        smaller.extend(self.first.0.smaller().into_iter().map(|first| changed(self, |state| state.first.0 = first)));
        if let Some(last) = &self.last.0 {
            let others = [None].into_iter().chain(last.smaller().into_iter().map(Some));
            smaller.extend(others.map(|last| changed(self, |state| state.last.0 = last)));
        }
        smaller
    }
}

/// The maestro instance that applies the final configuration.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum LastMaestro {
    /// The instance that is already running.
    Same,
    /// A new instance without a checkpoint.
    NewWithoutCheckpoint,
    /// A new instance with the checkpoint of its predecessor.
    NewWithCheckpoint,
}

pub(crate) fn any_initial_state(version: LdmsVersion, latencies: u64) -> impl Strategy<Value = InitialState> {
    let step = prop_oneof![
        12 => (daemon(), foreign_command()).prop_map(|(daemon, command)| Step::Foreign(daemon, command)),
        3 => pass(),
        1 => (variant(), placement()).prop_map(|(variant, placement)| Step::Reconfigure(Box::new(variant), placement)),
        1 => Just(Step::RestartWithoutCheckpoint),
        1 => restart_with_checkpoint(),
        1 => daemon().prop_map(Step::DaemonRestarts),
        1 => Just(Step::OtherAggregatorFails),
        3 => select(vec![100, 20_000, 1_200_000]).prop_map(|us| Step::Wait { us }),
    ];
    let steps = proptest::collection::vec(step, 0..24);
    // In 60% of the cases, the final configuration equals the first.
    let last = (proptest::option::weighted(0.4, variant()), placement());
    let last_maestro =
        select(vec![LastMaestro::Same, LastMaestro::NewWithoutCheckpoint, LastMaestro::NewWithCheckpoint]);
    ((variant(), placement()), steps, last, last_maestro).prop_map(move |(first, steps, last, last_maestro)| {
        InitialState { version, latencies, first, steps, last, last_maestro }
    })
}

/// Generates histories in which only maestro configures the daemons and the checkpoint is never lost.
pub(crate) fn maestro_only_state(version: LdmsVersion, latencies: u64) -> impl Strategy<Value = InitialState> {
    let step = prop_oneof![
        4 => pass(),
        2 => (variant(), placement()).prop_map(|(variant, placement)| Step::Reconfigure(Box::new(variant), placement)),
        4 => restart_with_checkpoint(),
        1 => daemon().prop_map(Step::DaemonRestarts),
        1 => Just(Step::OtherAggregatorFails),
        2 => select(vec![100, 20_000, 1_200_000]).prop_map(|us| Step::Wait { us }),
    ];
    let last_maestro = select(vec![LastMaestro::Same, LastMaestro::NewWithCheckpoint]);
    (
        (variant(), placement()),
        proptest::collection::vec(step, 0..12),
        (variant().prop_map(Some), placement()),
        last_maestro,
    )
        .prop_map(move |(first, steps, last, last_maestro)| InitialState {
            version,
            latencies,
            first,
            steps,
            last,
            last_maestro,
        })
}

fn daemon() -> impl Strategy<Value = &'static str> {
    select(vec![AGGREGATOR, SAMPLER])
}

fn pass() -> impl Strategy<Value = Step> {
    proptest::option::of((daemon(), 0..1_000_u64)).prop_map(|interrupted| Step::Pass { interrupted })
}

fn restart_with_checkpoint() -> impl Strategy<Value = Step> {
    (proptest::option::of(variant()), placement())
        .prop_map(|(variant, placement)| Step::RestartWithCheckpoint(Box::new(variant), placement))
}

fn placement() -> impl Strategy<Value = Placement> {
    (select(vec![None, Some(AGGREGATOR), Some(OTHER_AGGREGATOR)]), any::<bool>())
        .prop_map(|(drained, standby)| Placement { drained, standby })
}

impl InitialState {
    /// Returns whether the daemons can have objects that no checkpoint of maestro knows.
    pub(crate) fn has_unknown_objects(&self) -> bool {
        matches!(self.last_maestro, LastMaestro::NewWithoutCheckpoint)
            || self.steps.iter().any(|step| matches!(step, Step::Foreign(..) | Step::RestartWithoutCheckpoint))
    }

    /// Replays the history in a new world, up to the moment when maestro gets the final configuration.
    pub(crate) fn replay(&self) -> World {
        // The states are drawn with and without advertisers, and with commands that name producers.
        let mut world = World::in_variant(self.latencies, self.version, Variant::Peers, self.first.0.cluster());
        // Random configurations have mistakes, which maestro rightly reports.
        world.history.expected_findings = [MISTAKES.as_slice(), &LEFTOVERS, &[SpareStoreMismatch::CODE]].concat();
        world.begin(&self.first);
        for step in &self.steps {
            match step {
                // The other client would crash the daemon by starting this producer.
                Step::Foreign(_, line) if self.version == LdmsVersion::V44 && line.contains("type=passive") => {}
                Step::Foreign(daemon, line) => {
                    world.meddle(&Name::from(*daemon), &Command::from_words(line.split(' ')).unwrap());
                }
                Step::Pass { interrupted } => {
                    interrupted
                        .iter()
                        .for_each(|(daemon, position)| world.break_next_batch(&Name::from(*daemon), *position));
                    world.run_for(PASS_US);
                }
                Step::Reconfigure(variant, placement) => world.edit(variant, *placement),
                Step::RestartWithCheckpoint(variant, placement) => {
                    world.stop_maestro();
                    variant.iter().for_each(|variant| world.configure(variant.cluster()));
                    world.start_with_placement(*placement);
                }
                Step::RestartWithoutCheckpoint => {
                    world.entries = CheckpointEntries::default();
                    world.start_maestro();
                }
                Step::DaemonRestarts(daemon) => {
                    world.kill(&Name::from(*daemon));
                    world.restart(&Name::from(*daemon));
                }
                Step::OtherAggregatorFails => {
                    world.kill(&Name::from(OTHER_AGGREGATOR));
                    world.run_for(PASS_US);
                    world.restart(&Name::from(OTHER_AGGREGATOR));
                }
                Step::Wait { us } => world.run_for(*us),
            }
        }
        let last = (self.last.0.as_ref().unwrap_or(&self.first.0).clone(), self.last.1);
        match self.last_maestro {
            LastMaestro::Same => world.edit(&last.0, last.1),
            LastMaestro::NewWithoutCheckpoint | LastMaestro::NewWithCheckpoint => {
                world.stop_maestro();
                if matches!(self.last_maestro, LastMaestro::NewWithoutCheckpoint) {
                    world.entries = CheckpointEntries::default();
                }
                world.begin(&last);
            }
        }
        world
    }
}

impl World {
    /// Loads another configuration and changes which aggregator is drained.
    fn edit(&mut self, variant: &ConfigVariant, placement: Placement) {
        self.place(placement);
        self.configure(variant.cluster());
    }

    /// Starts maestro with this configuration and placement.
    fn begin(&mut self, (variant, placement): &(ConfigVariant, Placement)) {
        self.configure(variant.cluster());
        self.start_with_placement(*placement);
    }

    fn start_with_placement(&mut self, placement: Placement) {
        self.settings.standby = placement.standby;
        self.place(placement);
        self.start_maestro();
    }

    fn place(&mut self, placement: Placement) {
        for aggregator in [AGGREGATOR, OTHER_AGGREGATOR] {
            let is_drained = placement.drained == Some(aggregator);
            let aggregator = Name::from(aggregator);
            if is_drained { self.drain(&aggregator) } else { self.undrain(&aggregator) }
        }
    }
}

/// Generates a command from an operator, the Python maestro, or an earlier maestro with another configuration.
fn foreign_command() -> impl Strategy<Value = String> {
    let producer = || select(vec!["node-1-ep", "node-2-ep", "node-3-ep", "op-prdcr", "adv"]);
    let names = || select(vec![".*", "^node-1-ep$", "^(node-1-ep|node-2-ep)$", "^op-", "node"]);
    let updater =
        || select(vec!["updtr_0", "updtr_0.1", "updtr_1", "updtr_0_aggregator-1", "boost-1", "boost-7", "op-updtr"]);
    let plugin = || select(vec!["mem", "net", "csv", "op-plugin", "meminfo", "vmstat"]);
    let policy = || select(vec!["policy", "op-policy"]);
    let listener = || select(vec!["listen", "op-listen"]);
    let advertiser = || select(vec!["adv", "adv-agg-1", "adv-agg-1-10101", "sampler-1", "op-adv"]);
    let library = || select(vec!["meminfo", "vmstat", "store_csv", "store_sos"]);
    let seconds = || select(vec!["500000", "1000000", "2000000"]);
    let producers = prop_oneof![
        (
            producer(),
            select(vec!["node-1", "node-2"]),
            select(vec![10_002, 10_003]),
            select(vec!["active", "passive"]),
            seconds()
        )
            .prop_map(|(name, host, port, kind, us)| {
                format!("prdcr_add name={name} host={host} port={port} xprt=sock type={kind} reconnect={us}")
            }),
        (select(vec!["prdcr_start", "prdcr_stop", "prdcr_del"]), producer())
            .prop_map(|(verb, name)| format!("{verb} name={name}")),
        (select(vec!["prdcr_start_regex", "prdcr_stop_regex"]), names())
            .prop_map(|(verb, regex)| format!("{verb} regex={regex}")),
        Just("prdcr_subscribe regex=.* stream=op".to_owned()),
    ];
    let updaters = prop_oneof![
        (updater(), seconds(), select(vec!["", " offset=100000", " auto_interval=true"]))
            .prop_map(|(name, us, more)| format!("updtr_add name={name} interval={us}{more}")),
        (select(vec!["updtr_start", "updtr_stop", "updtr_del"]), updater())
            .prop_map(|(verb, name)| format!("{verb} name={name}")),
        (updater(), seconds()).prop_map(|(name, us)| format!("updtr_start name={name} interval={us}")),
        (select(vec!["updtr_prdcr_add", "updtr_prdcr_del"]), updater(), names())
            .prop_map(|(verb, name, regex)| format!("{verb} name={name} regex={regex}")),
        (
            select(vec!["updtr_match_add", "updtr_match_del"]),
            updater(),
            select(vec!["meminfo", ".*"]),
            select(vec!["inst", "schema"])
        )
            .prop_map(|(verb, name, regex, field)| format!("{verb} name={name} regex={regex} match={field}")),
    ];
    let plugins = prop_oneof![
        (plugin(), library()).prop_map(|(name, library)| format!("load name={name} plugin={library}")),
        (plugin()).prop_map(|name| format!("config name={name} producer=op instance=op/{name}")),
        (plugin(), seconds(), select(vec!["0", "50000"]))
            .prop_map(|(name, us, offset)| format!("start name={name} interval={us} offset={offset}")),
        (select(vec!["stop", "term"]), plugin()).prop_map(|(verb, name)| format!("{verb} name={name}")),
    ];
    let policies = prop_oneof![
        (
            policy(),
            select(vec!["csv", "op-plugin", "store_csv"]),
            select(vec!["c1", "op"]),
            select(vec!["", " flush=5000000"])
        )
            .prop_map(|(name, plugin, container, flush)| {
                format!("strgp_add name={name} plugin={plugin} container={container} schema=meminfo{flush}")
            }),
        (select(vec!["strgp_start", "strgp_stop", "strgp_del"]), policy())
            .prop_map(|(verb, name)| format!("{verb} name={name}")),
        (select(vec!["strgp_prdcr_add", "strgp_prdcr_del"]), policy(), select(vec![".*", "^node"]))
            .prop_map(|(verb, name, regex)| format!("{verb} name={name} regex={regex}")),
    ];
    let listeners = prop_oneof![
        (listener(), select(vec!["", " regex=^x"]))
            .prop_map(|(name, more)| format!("prdcr_listen_add name={name}{more}")),
        (select(vec!["prdcr_listen_start", "prdcr_listen_stop", "prdcr_listen_del"]), listener())
            .prop_map(|(verb, name)| format!("{verb} name={name}")),
    ];
    let advertisers = prop_oneof![
        (advertiser(), seconds(), select(vec!["agg-1", "agg-2"])).prop_map(|(name, us, host)| {
            format!("advertiser_add name={name} host={host} xprt=sock port=10101 reconnect={us}")
        }),
        (select(vec!["advertiser_stop", "advertiser_del"]), advertiser())
            .prop_map(|(verb, name)| format!("{verb} name={name}")),
        advertiser()
            .prop_map(|name| format!("advertiser_start name={name} host=agg-1 xprt=sock port=10101 reconnect=1s")),
    ];
    let services =
        select(vec!["env A=9", "msg_enable", "msg_disable", "stream_enable", "stream_disable"]).prop_map(str::to_owned);
    prop_oneof![6 => producers, 6 => updaters, 5 => plugins, 4 => policies, 2 => listeners, 2 => advertisers, 1 => services]
}
