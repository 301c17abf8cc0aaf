//! Plays one outage of one aggregator under one manager, and counts the rows.

use std::fmt;
use std::path::Path;

use maestro::config::model::Cluster;
use maestro::ldmsd::LdmsVersion;
use maestro::util::{Interval, Name};
use serde::{Deserialize, Serialize};

use crate::clock::Delay;
use crate::configuration::{cluster_of, schema_of, stand_in};
use crate::harness::clusters::Layout;
use crate::harness::cuts::Direction;
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::timeline::{Timeline, VersionText};
use crate::harness::variants::Variant;
use crate::harness::world::{MS_US, SECOND_US, World};
use crate::player::Player;
use crate::site::manager::Manager;

const VICTIM: &str = "agg-1";
/// The duration of the outage, and of the count after it.
const OUTAGE_US: u64 = 60 * SECOND_US;
const LEVEL_GAP_US: i64 = 250 * MS_US as i64;

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Outage {
    /// A clean stop. Only maestro can drain the aggregator first.
    Service,
    Crash,
    Hang,
    Power,
    DataNetwork,
}

impl Outage {
    pub(super) const ALL: [Outage; 5] = [Self::Service, Self::Crash, Self::Hang, Self::Power, Self::DataNetwork];

    pub(super) fn name(self) -> &'static str {
        match self {
            Outage::Service => "service",
            Outage::Crash => "crash",
            Outage::Hang => "hang",
            Outage::Power => "power",
            Outage::DataNetwork => "data",
        }
    }

    pub(super) fn title(self) -> &'static str {
        match self {
            Outage::Service => "Planned service",
            Outage::Crash => "Crash",
            Outage::Hang => "Hang",
            Outage::Power => "Power loss",
            Outage::DataNetwork => "Loss of the data network",
        }
    }

    /// Returns the fault, and the daemons that it names.
    fn fault(self, victim: &Name, world: &World) -> (Fault, Vec<Name>) {
        let kind = match self {
            Outage::Service | Outage::Crash => FaultKind::Dead,
            Outage::Hang => FaultKind::Hanging,
            Outage::Power => FaultKind::WithoutPower,
            // A cut towards all hosts would include the Python maestro, which uses the same network.
            Outage::DataNetwork => {
                let others = world.cluster.daemons.keys().filter(|name| *name != victim);
                return (Fault::DataCut(Direction::Both), [victim].into_iter().chain(others).cloned().collect());
            }
        };
        (kind.into(), vec![victim.clone()])
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Trial {
    #[serde(with = "VersionText")]
    pub(super) version: LdmsVersion,
    pub(super) manager: Manager,
    pub(super) outage: Outage,
    pub(super) interval_s: u64,
    /// When the outage begins, as a share of the interval.
    pub(super) phase_percent: u64,
}

/// The samples of the whole cluster, from the start of the outage.
#[derive(Serialize, Deserialize)]
pub(crate) struct Count {
    pub(super) lost: u64,
    pub(super) doubled: usize,
    pub(super) is_still_losing: bool,
    /// The processes that have exited without an injected fault.
    pub(super) exited: Vec<String>,
    pub(super) delay: Delay,
}

impl Trial {
    /// Fails if rows are missing or doubled even before the outage.
    pub(crate) fn play(&self, programs: &Path) -> Result<Count, String> {
        let timeline = self.timeline();
        let mut player = Player::start(&timeline, without_defaults(cluster_of(&timeline)), programs, &self.manager);
        let count = self.count(&mut player);
        // The alternatives do not make the promises of a world. The count names each process that has crashed.
        player.world.history.violations.clear();
        player.world.skip_convergence_check();
        count
    }

    fn count(&self, player: &mut Player) -> Result<Count, String> {
        let interval_us = self.interval_s * SECOND_US;
        let delay = player.clock.watch_delay();
        let settled_us = (player.world.now_us() + 25 * SECOND_US + 4 * interval_us).next_multiple_of(interval_us);
        let recent_us = 10 * SECOND_US + 3 * interval_us;
        player.watch_until(settled_us);
        let world = &player.world;
        let before = [world.samples_missing(settled_us - recent_us), world.samples_doubled(settled_us - recent_us)];
        if let Some(text) = before.iter().flatten().next() {
            return Err(format!("before the outage, {text}"));
        }

        player.watch_until(settled_us + interval_us * self.phase_percent / 100);
        self.interrupt_victim(player);
        player.watch_until(player.world.now_us() + OUTAGE_US);
        let until_us = player.world.now_us();
        // The last samples are still on their way.
        player.watch_until(until_us + player.world.history.routes[0].transit_us());
        let since_us = settled_us - interval_us;
        Ok(Count {
            lost: player.world.count_missing(since_us).0,
            doubled: player.world.samples_doubled(since_us).len(),
            is_still_losing: player.world.count_missing(until_us - 10 * SECOND_US - MS_US).0 > 0,
            exited: player.exited.clone(),
            delay: *delay.lock().unwrap(),
        })
    }

    fn timeline(&self) -> Timeline {
        let shape = Shape { nodes: 8, aggregators: 4, interval_us: self.interval_s * SECOND_US, ..SHAPE };
        Timeline { variant: Variant::Peers, ..Timeline::new(0, self.version, Layout::Shape(shape)) }
    }

    /// Plays the outage from its start to its end.
    fn interrupt_victim(&self, player: &mut Player) {
        let victim = [Name::from(VICTIM)];
        let is_drained = self.outage == Outage::Service && self.manager == Manager::Maestro;
        if is_drained {
            player.inject(FaultKind::Drained.into(), &victim);
            player.site.wait_for_drain(&victim[0]);
        }
        if self.outage == Outage::Service {
            player.site.daemons.get_mut(&victim[0]).unwrap().terminate();
        }
        let (fault, on) = self.outage.fault(&victim[0], &player.world);
        player.inject(fault, &on);
        player.watch_until(player.world.now_us() + OUTAGE_US);
        player.revert(fault, &on);
        if is_drained {
            player.revert(FaultKind::Drained.into(), &victim);
        }
    }
}

/// Writes the settings for which the Python maestro has no working default: a sampler's `config`, and the offsets.
fn without_defaults(mut cluster: Cluster) -> Cluster {
    for plugin in cluster.plugins.values_mut().filter(|plugin| !plugin.stores()) {
        *plugin = stand_in(&plugin.plugin, schema_of(plugin), plugin);
    }
    for group in cluster.groups.values_mut() {
        let level = if group.stores.is_empty() { 1 } else { 2 };
        for updater in &mut group.updaters {
            updater.offset = Some(Interval::from_us(level * LEVEL_GAP_US));
        }
    }
    cluster
}

impl fmt::Display for Trial {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Trial { manager, outage, interval_s, phase_percent, .. } = self;
        write!(formatter, "{interval_s}s/{}/{}/{phase_percent}", outage.name(), manager.name())
    }
}

impl fmt::Display for Count {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} samples lost, {} doubled", self.lost, self.doubled)?;
        if self.is_still_losing {
            write!(formatter, ", still losing")?;
        }
        for process in &self.exited {
            write!(formatter, ", {process} has exited")?;
        }
        write!(formatter, "; {}", self.delay)
    }
}
