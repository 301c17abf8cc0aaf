//! Draws timelines and their faults from a seed.

use maestro::config::model::Cluster;
use maestro::ldmsd::Verb;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use super::clusters::Layout;
use super::faults::{Fault, FaultKind};
use super::instances::faults::PeerFault;
use super::seeds::Dice;
use super::timeline::{Incident, LoneFailure, Time, Timeline};
use super::world::{MS_US, SECOND_US};

/// The length of the period in which faults begin.
const FAULTS_US: u64 = 90 * SECOND_US;
/// The operator drains aggregators in one out of this many worlds.
pub(crate) const DRAINS_IN_ONE_OF: u64 = 5;
pub(crate) const VERSIONS: [LdmsVersion; 3] = [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44];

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

/// A timeline that is being drawn.
pub(crate) struct Draft {
    pub(crate) timeline: Timeline,
    pub(crate) dice: Dice,
    pub(crate) cluster: Cluster,
    /// When the period of the faults begins.
    first_us: u64,
}

impl Draft {
    pub(crate) fn new(seed: u64, version: LdmsVersion, layout: Layout) -> Draft {
        let cluster = layout.cluster();
        Draft { timeline: Timeline::new(seed, version, layout), dice: Dice::new(seed), cluster, first_us: 0 }
    }

    /// Draws one of the usual clusters, with its settings and slow daemons.
    pub(crate) fn usual(seed: u64) -> Draft {
        let layout = match seed / 3 % 16 {
            0..4 => Layout::Fixture("basic-current".into()),
            4 => Layout::Generated(24, 24, 2),
            5..9 => Layout::Fixture("three-levels-current".into()),
            9..14 => Layout::Fixture("two-groups-current".into()),
            14 => Layout::Generated(12, 4, 2),
            _ => Layout::Generated(24, 5, 2),
        };
        let mut draft = Draft::new(seed, VERSIONS[seed as usize % 3], layout);
        draft.draw_intervals();
        // Batched work must give the same result for any batch size.
        draft.timeline.max_daemons_per_step = (seed / 2 % 2 == 1).then_some(3);
        draft.timeline.max_handovers = (seed / 4 % 2 == 1).then_some(2);
        if (seed / 5).is_multiple_of(3) {
            for _ in 0..3 {
                let (daemon, us) = (draft.dice.pick(&draft.daemons()), draft.dice.roll(50 * MS_US..1_500 * MS_US));
                draft.timeline.slow.insert(daemon, Time { us });
            }
        }
        draft
    }

    /// Draws a cluster that is balanced by sets.
    pub(crate) fn by_sets(seed: u64) -> Draft {
        let layout = if (seed / 2).is_multiple_of(3) { Layout::Fixture("sets-current".into()) } else { Layout::Uneven };
        // On 4.4 a plugin has one instance, and these clusters need several.
        let mut draft = Draft::new(seed, VERSIONS[seed as usize % 2], layout);
        draft.draw_intervals();
        draft.timeline.by_sets = true;
        draft.timeline.standby = seed % 5 == 3;
        draft
    }

    /// Stretches the intervals of half of the clusters from 1 s to those that sites use.
    pub(crate) fn draw_intervals(&mut self) {
        self.timeline.stretch = self.dice.pick(&[None, None, None, None, Some(10), Some(10), Some(20), Some(60)]);
    }

    pub(crate) fn daemons(&self) -> Vec<Name> {
        self.cluster.daemons.keys().cloned().collect()
    }

    pub(crate) fn aggregators(&self) -> Vec<Name> {
        self.cluster.groups.values().flat_map(|group| group.aggregators.clone()).collect()
    }

    pub(crate) fn samplers(&self) -> Vec<Name> {
        self.cluster.samplers.values().flat_map(|group| group.daemons.clone()).collect()
    }

    /// Lets the period of the faults begin with maestro, or `seconds` after the first samples.
    pub(crate) fn begin_after(&mut self, seconds: u64) {
        let start_s = self.timeline.stretch.filter(|_| seconds > 0).map_or(0, |factor| 2 * factor.unsigned_abs());
        self.first_us = (start_s + seconds) * SECOND_US;
        self.timeline.healed = Time { us: self.first_us + FAULTS_US + 5 * SECOND_US };
    }

    /// Lets the faults begin with maestro, or once the cluster has converged.
    pub(crate) fn begin_early_or_late(&mut self) {
        let seconds = self.dice.pick(&[0, 15]);
        self.begin_after(seconds);
    }

    fn moment_us(&mut self) -> u64 {
        self.first_us + self.dice.roll(0..FAULTS_US)
    }

    /// Draws the start and the end of a fault. A third of the faults are brief.
    fn period_us(&mut self, longest_us: u64) -> (u64, u64) {
        let at_us = self.moment_us();
        let longest_us = if self.dice.one_in(3) { 3 * SECOND_US } else { longest_us };
        (at_us, at_us + self.dice.roll(MS_US..longest_us))
    }

    /// Draws faults of daemons, edits, and outages of a single maestro.
    pub(crate) fn draw_faults(&mut self) {
        let (aggregators, samplers) = (self.aggregators(), self.samplers());
        for _ in 0..self.dice.roll(1..9) {
            let (at_us, until_us) = self.period_us(40 * SECOND_US);
            let (dice, stretch) = (&mut self.dice, self.timeline.stretch.unwrap_or(1));
            let from = if dice.one_in(3) { &samplers } else { &aggregators };
            let daemon = dice.pick(from);
            let lasting = |kind: FaultKind| Incident::lasting(at_us, until_us, kind, vec![daemon]);
            self.timeline.faults.push(match dice.roll(0..13) {
                0..3 => lasting(FaultKind::Dead),
                3..5 => lasting(FaultKind::Hanging),
                5..7 => lasting(FaultKind::OutOfReach { refuses: dice.one_in(2) }),
                7 => lasting(FaultKind::Refusing(dice.pick(&REFUSED))),
                8 => Incident::once(at_us, Fault::BrokenBatch(dice.roll(0..1_000)), vec![dice.pick(&aggregators)]),
                9 => Incident::once(at_us, Fault::Meddling(dice.roll(0..1_000)), vec![dice.pick(&aggregators)]),
                10 => Incident::once(at_us, Fault::Toggled, vec![dice.pick(&samplers)]),
                11 => Incident::once(at_us, Fault::SampleEvery(dice.pick(&[1, 2]) * stretch), Vec::new()),
                _ if self.timeline.three_instances => continue,
                _ => Incident::lasting(at_us, until_us, Fault::MaestroDown, Vec::new()),
            });
        }
    }

    /// Draws outages. Either one host stops responding, or maestro alone loses contact with all daemons or with half of
    /// a group.
    pub(crate) fn draw_silences(&mut self) {
        let groups: Vec<Vec<Name>> = self.cluster.groups.values().map(|group| group.aggregators.clone()).collect();
        for _ in 0..self.dice.roll(1..5) {
            let at_us = self.moment_us();
            let until_us = at_us + self.dice.roll(SECOND_US..60 * SECOND_US);
            let group = self.dice.pick(&groups);
            let from = if self.dice.one_in(4) { self.samplers() } else { group.clone() };
            let daemon = self.dice.pick(&from);
            let (kind, affected) = match self.dice.roll(0..9) {
                0..3 => (FaultKind::WithoutNetwork, vec![daemon]),
                3..6 => (FaultKind::WithoutPower, vec![daemon]),
                6 => (FaultKind::Hanging, vec![daemon]),
                7 => (FaultKind::OutOfReach { refuses: false }, self.daemons()),
                _ => (FaultKind::OutOfReach { refuses: false }, group[..group.len().div_ceil(2)].to_vec()),
            };
            // With several instances, one of them may be running on the host that loses power.
            if kind == FaultKind::WithoutPower && self.timeline.three_instances && self.dice.one_in(2) {
                let dies = PeerFault::Stop { instance: self.dice.pick(&[1, 2, 3]), resigns: false };
                self.timeline.faults.push(Incident::lasting(at_us, until_us, Fault::Peer(dies), Vec::new()));
            }
            self.timeline.faults.push(Incident::lasting(at_us, until_us, kind, affected));
        }
    }

    /// Draws drains. Some last until all faults are cleared.
    pub(crate) fn draw_drains(&mut self) {
        for _ in 0..self.dice.roll(1..5) {
            let (aggregator, at_us) = (self.dice.pick(&self.aggregators()), self.moment_us());
            let until_us = at_us + self.dice.roll(MS_US..FAULTS_US);
            self.timeline.faults.push(Incident::lasting(at_us, until_us, FaultKind::Drained, vec![aggregator]));
        }
    }

    /// Draws faults of the three instances and of etcd.
    pub(crate) fn draw_peer_faults(&mut self) {
        for _ in 0..self.dice.roll(1..7) {
            let (at_us, until_us) = self.period_us(30 * SECOND_US);
            let instance = self.dice.pick(&[1, 2, 3]);
            let fault = match self.dice.roll(0..9) {
                0..2 => PeerFault::Stop { instance, resigns: false },
                2 => PeerFault::Stop { instance, resigns: true },
                3..5 => PeerFault::Pause(instance),
                5..7 => PeerFault::CutFromEtcd(instance),
                7 => PeerFault::EtcdDown,
                _ => PeerFault::Blind(instance),
            };
            self.timeline.faults.push(Incident::lasting(at_us, until_us, Fault::Peer(fault), Vec::new()));
        }
    }

    /// Draws the usual mix of faults and drains, and finishes the timeline.
    pub(crate) fn with_usual_faults(mut self) -> Timeline {
        self.begin_early_or_late();
        self.draw_faults();
        if self.dice.one_in(DRAINS_IN_ONE_OF) {
            self.draw_drains();
        }
        self.finish()
    }

    /// Draws up to two failovers of each recovered group, which show whether the faults have left the cluster able to
    /// keep the loss limits.
    pub(crate) fn finish(mut self) -> Timeline {
        // At long intervals, a failure would otherwise overlap the one before it.
        let rest_us = 3 * self.timeline.stretch.unwrap_or(0).unsigned_abs() * SECOND_US;
        for group in self.cluster.groups.values() {
            let mut working = group.aggregators.clone();
            for _ in 1..working.len().min(3) {
                let on = working.remove(self.dice.roll(0..working.len() as u64) as usize);
                let (fault, after) =
                    (self.dice.pick(&FaultKind::FAILURES), Time { us: rest_us + self.dice.roll(0..SECOND_US) });
                self.timeline.afterwards.push(LoneFailure { after, fault, on });
            }
        }
        self.timeline.faults.sort_by_key(|incident| incident.at);
        self.timeline.among_bystanders()
    }
}
