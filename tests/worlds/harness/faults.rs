//! Defines the faults that can be injected into a world.

use std::collections::BTreeMap;

use maestro::config::model::{Cluster, Producer};
use maestro::ldmsd::observation::ObservedProducer;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::simulation::daemon::{Conditions, NodeImage};
use maestro::util::{Interval, Name};
use serde::{Deserialize, Serialize};

use super::bystanders::is_bystander;
use super::cuts::{Cut, Direction};
use super::history::FaultCategory;
use super::world::{SECOND_US, World};
use crate::harness::instances::faults::PeerFault;

/// A lasting fault of a daemon. Faults inside an ldmsd are modeled by [`Conditions`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FaultKind {
    /// The process has exited. It is unconfigured when it restarts.
    Dead,
    Hanging,
    WithoutNetwork,
    /// The daemon reaches no other daemon, but still responds to maestro.
    WithoutDataNetwork,
    WithoutPower,
    /// The daemon is unreachable from maestro only. Connections are refused if `refuses` is set, and otherwise time
    /// out.
    OutOfReach {
        refuses: bool,
    },
    /// The daemon refuses all commands with this verb.
    Refusing(#[serde(with = "verb_word")] Verb),
    /// An operator has drained the daemon.
    Drained,
}

impl FaultKind {
    pub(crate) const FAILURES: [FaultKind; 4] = [Self::Dead, Self::Hanging, Self::WithoutNetwork, Self::WithoutPower];
}

mod verb_word {
    use maestro::ldmsd::Verb;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(verb: &Verb, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(verb.word())
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Verb, D::Error> {
        Verb::from_word(&String::deserialize(deserializer)?).ok_or_else(|| D::Error::custom("unknown verb"))
    }
}

/// A disturbance in a timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Fault {
    /// The connection breaks after this number of commands of the next batch.
    BrokenBatch(u64),
    /// Another client stops or starts the producer with this index on an aggregator.
    Meddling(u64),
    /// An operator has paused a daemon.
    Paused,
    /// A sampler is removed from the configuration, or added again.
    Toggled,
    /// Samplers reboot with this kernel. Each number gives their metric sets another list of metrics, and 0 the first.
    Kernel(u32),
    /// The interval of all sampler plugins changes to this number of seconds.
    SampleEvery(i64),
    /// The data network is cut between the first daemon and the other listed daemons, or all if none is listed.
    DataCut(Direction),
    /// The management network is cut between each daemon and maestro, or only one of three instances.
    ManagementCut { direction: Direction, instance: Option<usize> },
    /// The only maestro is killed.
    MaestroDown,
    /// A fault in a world with several maestro instances.
    Peer(PeerFault),
    #[serde(untagged)]
    Daemon(FaultKind),
}

impl From<FaultKind> for Fault {
    fn from(kind: FaultKind) -> Fault {
        Fault::Daemon(kind)
    }
}

impl World {
    pub(crate) fn begin_fault(&mut self, daemon: &Name, fault_kind: FaultKind) {
        match fault_kind {
            FaultKind::Dead => self.kill(daemon),
            FaultKind::Hanging => self.hang(daemon),
            FaultKind::WithoutNetwork => self.cut_off(daemon),
            FaultKind::WithoutDataNetwork => self.begin_cut(Cut::of_data(daemon, Direction::Both, &[])),
            FaultKind::WithoutPower => self.power_off(daemon),
            FaultKind::OutOfReach { refuses } => self.cut(daemon, refuses),
            FaultKind::Refusing(verb) => self.refuse(daemon, verb),
            FaultKind::Drained => self.drain(daemon),
        }
    }

    pub(crate) fn recovers(&mut self, daemon: &Name, from: FaultKind) {
        match from {
            FaultKind::Dead => self.restart(daemon),
            FaultKind::Hanging => self.resume(daemon),
            FaultKind::WithoutNetwork => self.rejoin(daemon),
            FaultKind::WithoutDataNetwork => self.end_cut(&Cut::of_data(daemon, Direction::Both, &[])),
            FaultKind::WithoutPower => self.power_on(daemon),
            FaultKind::OutOfReach { .. } => self.heal(daemon),
            FaultKind::Refusing(_) => self.accept(daemon),
            FaultKind::Drained => self.undrain(daemon),
        }
    }

    pub(crate) fn inject(&mut self, fault: Fault, on: &[Name]) {
        let daemons = on.iter();
        match fault {
            Fault::Daemon(kind) => daemons.for_each(|daemon| self.begin_fault(daemon, kind)),
            Fault::BrokenBatch(position) => daemons.for_each(|daemon| self.break_next_batch(daemon, position)),
            Fault::Meddling(which) => daemons.for_each(|daemon| self.meddle_with(daemon, which)),
            Fault::Paused => daemons.for_each(|daemon| self.pause_daemons(Some(daemon))),
            Fault::Toggled => daemons.for_each(|daemon| self.toggle_sampler(daemon)),
            Fault::Kernel(number) => daemons.for_each(|daemon| self.reboot_with(daemon, kernel(number))),
            Fault::SampleEvery(seconds) => self.sample_every(seconds),
            Fault::DataCut(direction) => self.begin_cut(Cut::of_data(&on[0], direction, &on[1..])),
            Fault::ManagementCut { direction, instance } => {
                daemons.for_each(|daemon| self.begin_cut(Cut::of_management(daemon, direction, instance)));
            }
            Fault::MaestroDown => {
                self.history.log(self.now_us(), || "*** maestro is killed".to_owned());
                self.stop_maestro();
            }
            Fault::Peer(fault) => self.inject_peer_fault(fault),
        }
    }

    /// Ends a lasting fault.
    pub(crate) fn revert(&mut self, fault: Fault, daemons: &[Name]) {
        match fault {
            Fault::Daemon(kind) => daemons.iter().for_each(|daemon| self.recovers(daemon, kind)),
            Fault::Paused => self.end_pauses(),
            Fault::DataCut(direction) => self.end_cut(&Cut::of_data(&daemons[0], direction, &daemons[1..])),
            Fault::ManagementCut { direction, instance } => {
                daemons.iter().for_each(|daemon| self.end_cut(&Cut::of_management(daemon, direction, instance)));
            }
            Fault::MaestroDown if self.is_maestro_up() => {}
            Fault::MaestroDown => self.start_maestro(),
            Fault::Peer(fault) => self.inject_peer_fault(fault.end()),
            Fault::BrokenBatch(_) | Fault::Meddling(_) | Fault::Toggled | Fault::Kernel(_) | Fault::SampleEvery(_) => {
                panic!("{fault:?} has no end")
            }
        }
    }

    pub(crate) fn reboot_with(&mut self, sampler: &Name, image: NodeImage) {
        self.kill(sampler);
        self.install(sampler, image);
        self.restart(sampler);
        // The first rows with a new list of metrics come later than the table of losses says.
        self.history.record_momentary_fault(self.network.now_us, Some(sampler), FaultCategory::Impaired);
    }

    /// Deletes the SOS containers on all hosts. Without that, every container counts as existing.
    pub(crate) fn empty_sos_paths(&mut self) {
        for host in self.hosts.values() {
            let sos_containers = Some(Default::default());
            self.network.set_conditions(host, Conditions { sos_containers, ..self.network.conditions(host) });
        }
    }

    /// Gives a sampler other metrics from its next start on. That is no fault, and excuses nothing.
    pub(crate) fn install(&mut self, sampler: &Name, image: NodeImage) {
        let host = self.host(sampler).to_owned();
        self.network.set_conditions(&host, Conditions { image, ..self.network.conditions(&host) });
    }

    fn meddle_with(&mut self, aggregator: &Name, which: u64) {
        if let Some(command) = meddling_command(&self.producers_on(aggregator), which) {
            self.meddle(aggregator, &command);
        }
    }

    pub(crate) fn toggle_sampler(&mut self, sampler: &Name) {
        let mut cluster = (*self.cluster).clone();
        let full = self.full_cluster.clone();
        let is_in = cluster.daemons.contains_key(sampler);
        if is_in {
            without(&mut cluster, sampler);
        } else {
            let gone: Vec<Name> =
                full.daemons.keys().filter(|name| !cluster.daemons.contains_key(*name)).cloned().collect();
            let plugins = cluster.plugins.clone();
            cluster = full;
            cluster.plugins = plugins;
            for name in gone.iter().filter(|name| *name != sampler) {
                without(&mut cluster, name);
            }
        }
        self.history.disturbed(self.network.now_us, sampler, if is_in { "leaves" } else { "comes back" });
        self.configure(cluster);
    }

    pub(crate) fn sample_every(&mut self, seconds: i64) {
        let mut cluster = (*self.cluster).clone();
        for plugin in
            cluster.plugins.values_mut().filter(|plugin| plugin.interval.is_some() && !is_bystander(&plugin.instance))
        {
            plugin.interval = Some(Interval::from_us(seconds * SECOND_US as i64));
        }
        self.configure(cluster);
    }
}

/// Returns the image of [`Fault::Kernel`]. Kernels 2 and 3 have equally many metrics, and so have 4 and 5.
pub(crate) fn kernel(number: u32) -> NodeImage {
    NodeImage { added_metrics: number.min(1) + number / 2, added_bytes: 0, revision: number / 2 * (number % 2) }
}

/// Returns the command of [`Fault::Meddling`] for an aggregator with these producers.
pub(crate) fn meddling_command(producers: &BTreeMap<Name, ObservedProducer>, which: u64) -> Option<Command> {
    let (name, found) = producers.iter().nth(which as usize % producers.len().max(1))?;
    // Start by regular expression, because a producer that was started by name can never be deleted.
    Some(if found.state.is_started() {
        Command::new(Verb::PrdcrStop).with(Attribute::Name, name)
    } else {
        Command::new(Verb::PrdcrStartRegex).with(Attribute::Regex, format!("^{name}$"))
    })
}

pub(crate) fn without(cluster: &mut Cluster, sampler: &Name) {
    cluster.daemons.remove(sampler);
    for group in cluster.samplers.values_mut() {
        group.daemons.retain(|daemon| daemon != sampler);
        group.advertisers.iter_mut().for_each(|advertiser| advertiser.daemons.retain(|daemon| daemon != sampler));
    }
    for group in cluster.groups.values_mut() {
        group.producers.retain(|_, producer: &mut Producer| producer.daemon != *sampler);
    }
}
