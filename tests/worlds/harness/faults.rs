//! Defines the faults that can be injected into a world, and generates random fault schedules from its seed.

use maestro::config::model::{Cluster, Producer};
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::util::{Interval, Name};

use super::world::{SECOND_US, SimEvent, World};
use crate::harness::instances::faults::PeerFault;

/// A lasting fault of a daemon. Faults inside an ldmsd are modeled by [`Conditions`].
///
/// [`Conditions`]: maestro::simulation::daemon::Conditions
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultKind {
    /// The process has exited. It is unconfigured when it restarts.
    Dead,
    Hanging,
    WithoutNetwork,
    WithoutPower,
    /// The daemon is unreachable from maestro only. Connections are refused if `refuses` is set, and otherwise time
    /// out.
    OutOfReach {
        refuses: bool,
    },
    /// The daemon refuses all commands with this verb.
    Refusing(Verb),
    /// An operator has drained the daemon.
    Drained,
}

/// A disturbance that can be scheduled in a world.
#[derive(Debug, Clone)]
pub(crate) enum Fault {
    Begins(Name, FaultKind),
    Ends(Name, FaultKind),
    /// The connection breaks in the middle of the next batch.
    BreakNextBatch(Name),
    /// Another client stops or starts a producer on an aggregator.
    Meddle(Name, u64),
    StopMaestro,
    StartMaestro,
    /// A sampler is removed from the configuration, or added again.
    ToggleSampler(Name),
    /// The interval of all sampler plugins changes to this number of seconds.
    SampleEvery(i64),
    /// A fault in a world with several maestro instances.
    Peer(PeerFault),
}

/// The verbs for which refusals are injected.
const REFUSED: [Verb; 9] = [
    Verb::PrdcrAdd,
    Verb::PrdcrStartRegex,
    Verb::PrdcrStop,
    Verb::UpdtrAdd,
    Verb::UpdtrStart,
    Verb::UpdtrDel,
    Verb::StrgpAdd,
    Verb::Start,
    Verb::Load,
];

impl World {
    /// Schedules random faults that start within `during_us` from now, and the ends of those that last.
    pub(crate) fn draw_faults(&mut self, during_us: u64) {
        let aggregators: Vec<Name> = self.cluster.groups.values().flat_map(|group| group.aggregators.clone()).collect();
        let samplers: Vec<Name> = self.cluster.samplers.values().flat_map(|group| group.daemons.clone()).collect();
        for _ in 0..self.random(1..9) {
            let at_us = self.now_us() + self.random(0..during_us);
            let lasts_us = if self.random(0..3) == 0 { 3 * SECOND_US } else { 40 * SECOND_US };
            let end_us = at_us + self.random(1_000..lasts_us);
            let from = if self.random(0..3) == 0 { &samplers } else { &aggregators };
            let daemon = from[self.random(0..from.len() as u64) as usize].clone();
            let aggregator = aggregators[self.random(0..aggregators.len() as u64) as usize].clone();
            let sampler = samplers[self.random(0..samplers.len() as u64) as usize].clone();
            let verb = REFUSED[self.random(0..REFUSED.len() as u64) as usize];
            let silent = self.random(0..2) == 0;
            let lasts =
                |fault_kind| (Fault::Begins(daemon.clone(), fault_kind), Some(Fault::Ends(daemon.clone(), fault_kind)));
            let (fault, end) = match self.random(0..13) {
                0..3 => lasts(FaultKind::Dead),
                3..5 => lasts(FaultKind::Hanging),
                5..7 => lasts(FaultKind::OutOfReach { refuses: !silent }),
                7 => lasts(FaultKind::Refusing(verb)),
                8 => (Fault::BreakNextBatch(aggregator), None),
                9 => (Fault::Meddle(aggregator, self.random(0..1_000)), None),
                10 => (Fault::ToggleSampler(sampler), None),
                11 => (Fault::SampleEvery(self.random(1..3) as i64), None),
                _ if self.etcd.is_some() => continue,
                _ => (Fault::StopMaestro, Some(Fault::StartMaestro)),
            };
            self.at(at_us, SimEvent::Fault(fault));
            if let Some(end) = end {
                self.at(end_us, SimEvent::Fault(end));
            }
        }
    }

    /// Schedules random outages that start within `during_us` from now. Either one host stops responding, or maestro
    /// alone loses contact with all daemons or with half of a group.
    pub(crate) fn draw_silences(&mut self, during_us: u64) {
        let groups: Vec<Vec<Name>> = self.cluster.groups.values().map(|group| group.aggregators.clone()).collect();
        let samplers: Vec<Name> = self.cluster.samplers.values().flat_map(|group| group.daemons.clone()).collect();
        for _ in 0..self.random(1..5) {
            let at_us = self.now_us() + self.random(0..during_us);
            let end_us = at_us + self.random(SECOND_US..60 * SECOND_US);
            let group = groups[self.random(0..groups.len() as u64) as usize].clone();
            let from = if self.random(0..4) == 0 { &samplers } else { &group };
            let daemon = from[self.random(0..from.len() as u64) as usize].clone();
            let (fault_kind, affected) = match self.random(0..9) {
                0..3 => (FaultKind::WithoutNetwork, vec![daemon]),
                3..6 => (FaultKind::WithoutPower, vec![daemon]),
                6 => (FaultKind::Hanging, vec![daemon]),
                7 => (FaultKind::OutOfReach { refuses: false }, self.cluster.daemons.keys().cloned().collect()),
                _ => (FaultKind::OutOfReach { refuses: false }, group[..group.len().div_ceil(2)].to_vec()),
            };
            // With several instances, one of them may be running on the host that loses power.
            let instances = self.etcd.as_ref().map_or(0, |etcd| etcd.names.len() as u64);
            if fault_kind == FaultKind::WithoutPower && instances > 0 && self.random(0..2) == 0 {
                let instance = self.random(1..instances + 1) as usize;
                let dies = PeerFault::Stop { instance, resigns: false };
                self.at(at_us, SimEvent::Fault(Fault::Peer(dies)));
                self.at(end_us, SimEvent::Fault(Fault::Peer(PeerFault::Start(instance))));
            }
            for daemon in affected {
                self.at(at_us, SimEvent::Fault(Fault::Begins(daemon.clone(), fault_kind)));
                self.at(end_us, SimEvent::Fault(Fault::Ends(daemon, fault_kind)));
            }
        }
    }

    /// Schedules random drains that start within `during_us` from now. Some last until all faults are cleared.
    pub(crate) fn draw_drains(&mut self, during_us: u64) {
        let aggregators: Vec<Name> = self.cluster.groups.values().flat_map(|group| group.aggregators.clone()).collect();
        for _ in 0..self.random(1..5) {
            let aggregator = aggregators[self.random(0..aggregators.len() as u64) as usize].clone();
            let at_us = self.now_us() + self.random(0..during_us);
            let end_us = at_us + self.random(1_000..during_us);
            self.at(at_us, SimEvent::Fault(Fault::Begins(aggregator.clone(), FaultKind::Drained)));
            self.at(end_us, SimEvent::Fault(Fault::Ends(aggregator, FaultKind::Drained)));
        }
    }

    pub(crate) fn begin_fault(&mut self, daemon: &Name, fault_kind: FaultKind) {
        match fault_kind {
            FaultKind::Dead => self.kill(daemon),
            FaultKind::Hanging => self.hang(daemon),
            FaultKind::WithoutNetwork => self.cut_off(daemon),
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
            FaultKind::WithoutPower => self.power_on(daemon),
            FaultKind::OutOfReach { .. } => self.heal(daemon),
            FaultKind::Refusing(_) => self.accept(daemon),
            FaultKind::Drained => self.undrain(daemon),
        }
    }

    pub(crate) fn inject(&mut self, fault: Fault) {
        match fault {
            Fault::Begins(daemon, fault_kind) => self.begin_fault(&daemon, fault_kind),
            Fault::Ends(daemon, fault_kind) => self.recovers(&daemon, fault_kind),
            Fault::BreakNextBatch(daemon) => self.break_next_batch(&daemon),
            Fault::Meddle(aggregator, which) => self.meddle_with(&aggregator, which),
            Fault::StopMaestro => self.stop_maestro(),
            Fault::StartMaestro if !self.is_maestro_up() => self.start_maestro(),
            Fault::StartMaestro => {}
            Fault::ToggleSampler(sampler) => self.toggle_sampler(&sampler),
            Fault::SampleEvery(seconds) => self.sample_every(seconds),
            Fault::Peer(fault) => self.inject_peer_fault(fault),
        }
    }

    fn meddle_with(&mut self, aggregator: &Name, which: u64) {
        let producers = self.producers_on(aggregator);
        let Some((name, found)) = producers.iter().nth(which as usize % producers.len().max(1)) else { return };
        // Start by regular expression, because a producer that was started by name can never be deleted.
        let command = if found.state.is_started() {
            Command::new(Verb::PrdcrStop).with(Attribute::Name, name)
        } else {
            Command::new(Verb::PrdcrStartRegex).with(Attribute::Regex, format!("^{name}$"))
        };
        self.meddle(aggregator, &command);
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
        for plugin in cluster.plugins.values_mut().filter(|plugin| plugin.interval.is_some()) {
            plugin.interval = Some(Interval::from_us(seconds * SECOND_US as i64));
        }
        self.configure(cluster);
    }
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
