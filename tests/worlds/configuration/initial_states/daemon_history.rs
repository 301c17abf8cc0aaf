//! Generates the history that determines a daemon's state before maestro starts.

use maestro::controller::CheckpointEntries;
use maestro::ldmsd::Command;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;
use proptest::prelude::*;
use proptest::sample::select;

use super::variants::{AGGREGATOR, Edition, OTHER_AGGREGATOR, SAMPLER, edition};
use crate::harness::world::{SECOND_US, World};

/// How long maestro works in one go: it may delete when no updater ticks, and not right after it has come.
const PASS_US: u64 = 2 * SECOND_US;

/// What decides, besides the configuration, which producers a daemon collects.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Placement {
    /// The aggregator that the operator has drained.
    drained: Option<&'static str>,
    /// Whether the next maestro that is started keeps standbys.
    standby: bool,
}

/// Something that happens to the daemons.
#[derive(Debug, Clone)]
pub(crate) enum Deed {
    /// Somebody else sends a command.
    Foreign(&'static str, String),
    /// The maestro of that time works for a while. Its connection to a daemon may break in the middle of a change.
    Pass {
        losing: Option<&'static str>,
    },
    /// It is given another configuration.
    Reconfigure(Box<Edition>, Placement),
    /// It is started anew, and knows nothing of what it did.
    MaestroRestarts,
    /// It is started anew with its notes, and perhaps another configuration.
    MaestroReturns(Box<Option<Edition>>, Placement),
    /// A daemon is started anew, empty.
    DaemonRestarts(&'static str),
    /// The other aggregator fails, maestro works for a while, and the aggregator is started anew.
    OtherFails,
    Wait {
        us: u64,
    },
}

/// A past, and what the daemon is to be in the end.
#[derive(Debug, Clone)]
pub(crate) struct InitialState {
    first: (Edition, Placement),
    deeds: Vec<Deed>,
    last: (Edition, Placement),
    last_maestro: LastMaestro,
}

/// The maestro that makes the daemon right in the end.
#[derive(Debug, Clone, Copy)]
enum LastMaestro {
    /// That of the past.
    Same,
    /// Another one.
    Other,
    /// Another one with the notes of that of the past.
    OtherWithNotes,
}

pub(crate) fn past() -> impl Strategy<Value = InitialState> {
    let deed = prop_oneof![
        12 => (daemon(), foreign_command()).prop_map(|(daemon, command)| Deed::Foreign(daemon, command)),
        3 => proptest::option::of(daemon()).prop_map(|losing| Deed::Pass { losing }),
        1 => (edition(), placement()).prop_map(|(edition, placement)| Deed::Reconfigure(Box::new(edition), placement)),
        1 => Just(Deed::MaestroRestarts),
        1 => return_of_maestro(),
        1 => daemon().prop_map(Deed::DaemonRestarts),
        1 => Just(Deed::OtherFails),
        3 => select(vec![100, 20_000, 1_200_000]).prop_map(|us| Deed::Wait { us }),
    ];
    let deeds = proptest::collection::vec(deed, 0..24);
    // More often than not nobody has edited anything in the end.
    let last = (proptest::option::weighted(0.4, edition()), placement());
    let last_maestro = select(vec![LastMaestro::Same, LastMaestro::Other, LastMaestro::OtherWithNotes]);
    ((edition(), placement()), deeds, last, last_maestro).prop_map(
        |(first, deeds, (edited, placement), last_maestro)| {
            let last = (edited.unwrap_or_else(|| first.0.clone()), placement);
            InitialState { first, deeds, last, last_maestro }
        },
    )
}

/// Nobody but maestro has configured the daemon, and each knew what the one before had noted.
pub(crate) fn known_past() -> impl Strategy<Value = InitialState> {
    let deed = prop_oneof![
        4 => proptest::option::of(daemon()).prop_map(|losing| Deed::Pass { losing }),
        2 => (edition(), placement()).prop_map(|(edition, placement)| Deed::Reconfigure(Box::new(edition), placement)),
        4 => return_of_maestro(),
        1 => daemon().prop_map(Deed::DaemonRestarts),
        1 => Just(Deed::OtherFails),
        2 => select(vec![100, 20_000, 1_200_000]).prop_map(|us| Deed::Wait { us }),
    ];
    let last_maestro = select(vec![LastMaestro::Same, LastMaestro::OtherWithNotes]);
    ((edition(), placement()), proptest::collection::vec(deed, 0..12), (edition(), placement()), last_maestro)
        .prop_map(|(first, deeds, last, last_maestro)| InitialState { first, deeds, last, last_maestro })
}

fn daemon() -> impl Strategy<Value = &'static str> {
    select(vec![AGGREGATOR, SAMPLER])
}

fn return_of_maestro() -> impl Strategy<Value = Deed> {
    (proptest::option::of(edition()), placement())
        .prop_map(|(edition, placement)| Deed::MaestroReturns(Box::new(edition), placement))
}

fn placement() -> impl Strategy<Value = Placement> {
    (select(vec![None, Some(AGGREGATOR), Some(OTHER_AGGREGATOR)]), any::<bool>())
        .prop_map(|(drained, standby)| Placement { drained, standby })
}

impl InitialState {
    /// A world that has lived through it, up to the moment at which maestro has its last configuration.
    pub(crate) fn live(&self, imitation: LdmsVersion) -> World {
        let mut world = World::new(1, imitation, self.first.0.cluster());
        world.begin(&self.first);
        for deed in &self.deeds {
            match deed {
                Deed::Foreign(daemon, line) => {
                    world.meddle(&Name::from(*daemon), &Command::from_words(line.split(' ')).unwrap());
                }
                Deed::Pass { losing } => {
                    losing.iter().for_each(|daemon| world.break_next_batch(&Name::from(*daemon)));
                    world.run_for(PASS_US);
                }
                Deed::Reconfigure(edition, placement) => world.edit(edition, *placement),
                Deed::MaestroReturns(edition, placement) => {
                    world.stop_maestro();
                    edition.iter().for_each(|edition| world.configure(edition.cluster()));
                    world.return_with(*placement);
                }
                Deed::MaestroRestarts => {
                    world.entries = CheckpointEntries::default();
                    world.start_maestro();
                }
                Deed::DaemonRestarts(daemon) => {
                    world.kill(&Name::from(*daemon));
                    world.restart(&Name::from(*daemon));
                }
                Deed::OtherFails => {
                    world.kill(&Name::from(OTHER_AGGREGATOR));
                    world.run_for(PASS_US);
                    world.restart(&Name::from(OTHER_AGGREGATOR));
                }
                Deed::Wait { us } => world.run_for(*us),
            }
        }
        match self.last_maestro {
            LastMaestro::Same => world.edit(&self.last.0, self.last.1),
            LastMaestro::Other | LastMaestro::OtherWithNotes => {
                world.stop_maestro();
                if matches!(self.last_maestro, LastMaestro::Other) {
                    world.entries = CheckpointEntries::default();
                }
                world.begin(&self.last);
            }
        }
        world
    }
}

impl World {
    /// The operator loads another configuration, and drains other aggregators.
    fn edit(&mut self, edition: &Edition, placement: Placement) {
        self.place(placement);
        self.configure(edition.cluster());
    }

    /// A maestro starts with this configuration.
    fn begin(&mut self, (edition, placement): &(Edition, Placement)) {
        self.configure(edition.cluster());
        self.return_with(*placement);
    }

    fn return_with(&mut self, placement: Placement) {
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

/// A command of an operator, of the Python maestro, or of an earlier maestro with another configuration.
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
