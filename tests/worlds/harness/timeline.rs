//! A scenario in which faults begin and end at fixed times.

use std::collections::BTreeMap;

use maestro::config::model::Cluster;
use maestro::controller::{Rebalance, Settings};
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::{Interval, Name};
use serde::{Deserialize, Serialize};

use super::bystanders::{self, Bystander, with_bystanders};
use super::clusters::Layout;
use super::costs::Costs;
use super::faults::{Fault, FaultKind};
use super::final_checks::REST_US;
use super::judgement::Judgement;
use super::replay::{Scenario, changed, without_each};
use super::scenario_text::is_default;
use super::seeds::{Dice, FIRST_NEW_SEED};
use super::variants::Variant;
use super::world::{BEGIN_US, MS_US, SECOND_US, Samplers, World};

/// A duration, or a time on the clock of traces and messages. Its text is in seconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "f64", into = "f64")]
pub(crate) struct Time {
    pub(crate) us: u64,
}

impl Time {
    /// Returns the time in the form of [`World::now_us`].
    pub(crate) fn wall_us(self) -> u64 {
        BEGIN_US + self.us
    }
}

impl From<f64> for Time {
    fn from(seconds: f64) -> Time {
        Time { us: (seconds * 1e6).round() as u64 }
    }
}

impl From<Time> for f64 {
    fn from(time: Time) -> f64 {
        time.us as f64 / 1e6
    }
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "LdmsVersion")]
pub(crate) enum VersionText {
    Main,
    V45,
    V44,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Timeline {
    pub(crate) cluster: Layout,
    /// Multiplies all intervals and offsets of `cluster`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) stretch: Option<i64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) bystanders: Vec<Bystander>,
    #[serde(with = "VersionText")]
    pub(crate) version: LdmsVersion,
    pub(crate) variant: Variant,
    /// Samplers that maestro does not configure exist only in [`Variant::Peers`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) samplers: Samplers,
    /// The seed of the latencies.
    pub(crate) latencies: u64,
    /// How long a report waits for further ones, before the controller takes them together.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) batch: Time,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) three_instances: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) standby: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) by_sets: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) max_daemons_per_step: Option<usize>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) max_handovers: Option<usize>,
    /// The delay of each overloaded daemon's replies.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) slow: BTreeMap<Name, Time>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) costs: Costs,
    pub(crate) faults: Vec<Incident>,
    /// When all remaining faults are cleared.
    pub(crate) healed: Time,
    /// The failovers of the recovered cluster. Without any, the busiest aggregator of each group crashes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) afterwards: Vec<LoneFailure>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Incident {
    pub(crate) at: Time,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) until: Option<Time>,
    pub(crate) fault: Fault,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) on: Vec<Name>,
}

impl Incident {
    pub(crate) fn lasting(at_us: u64, until_us: u64, fault: impl Into<Fault>, on: Vec<Name>) -> Incident {
        Incident { at: Time { us: at_us }, until: Some(Time { us: until_us }), fault: fault.into(), on }
    }

    pub(crate) fn once(at_us: u64, fault: impl Into<Fault>, on: Vec<Name>) -> Incident {
        Incident { at: Time { us: at_us }, until: None, fault: fault.into(), on }
    }
}

/// The failure of an aggregator that does not return.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LoneFailure {
    /// The wait before the failure, which varies its distance from the ticks.
    pub(crate) after: Time,
    pub(crate) fault: FaultKind,
    pub(crate) on: Name,
}

pub(crate) enum Step<'t> {
    Begin(&'t Incident),
    End(&'t Incident),
    /// Another second has passed.
    Watch,
}

impl Timeline {
    /// Returns a timeline without faults, in the variant that the current test and the seed choose.
    pub(crate) fn new(seed: u64, version: LdmsVersion, cluster: Layout) -> Timeline {
        Timeline {
            cluster,
            stretch: None,
            bystanders: Vec::new(),
            version,
            variant: Variant::choose(seed),
            samplers: Samplers::default(),
            latencies: seed,
            batch: draw_batch(seed),
            three_instances: false,
            standby: false,
            by_sets: false,
            max_daemons_per_step: None,
            max_handovers: None,
            slow: BTreeMap::new(),
            costs: Costs::new(),
            faults: Vec::new(),
            healed: Time::default(),
            afterwards: Vec::new(),
        }
    }

    /// Adds the bystanders of the timeline's seed, if it has any.
    pub(crate) fn among_bystanders(self) -> Timeline {
        Timeline { bystanders: bystanders::draw(self.latencies, &self.stretched_cluster()), ..self }
    }

    fn stretched_cluster(&self) -> Cluster {
        let mut cluster = self.cluster.cluster();
        let Some(factor) = self.stretch else { return cluster };
        let of_plugins =
            cluster.plugins.values_mut().flat_map(|plugin| [plugin.interval.as_mut(), plugin.offset.as_mut()]);
        let updaters = cluster.groups.values_mut().flat_map(|group| &mut group.updaters);
        let of_updaters = updaters.flat_map(|updater| [Some(&mut updater.interval), updater.offset.as_mut()]);
        for time in of_plugins.chain(of_updaters).flatten() {
            *time = Interval::from_us(time.us().unwrap() * factor);
        }
        cluster
    }

    /// Returns the cluster with its intervals and its bystanders.
    pub(crate) fn whole_cluster(&self) -> Cluster {
        with_bystanders(self.stretched_cluster(), &self.bystanders)
    }

    /// Creates the world, and starts maestro.
    pub(crate) fn start(&self) -> World {
        let mut world = self.world_of(self.whole_cluster());
        if self.three_instances {
            world.start_instances(3);
        } else {
            world.start_maestro();
        }
        world
    }

    /// Creates a world with the settings of this timeline, in which maestro is not running.
    pub(crate) fn world_of(&self, cluster: Cluster) -> World {
        let variant = Variant::forced().filter(|_| self.samplers == Samplers::Managed).unwrap_or(self.variant);
        let mut world = World::in_variant(self.latencies, self.version, variant, self.samplers.rewrite(cluster));
        world.begin_bystanders(&self.bystanders);
        world.begin_samplers(self.samplers);
        world.batch_reports(self.batch.us);
        let usual = world.settings.clone();
        world.settings = Settings {
            standby: self.standby,
            rebalance: if self.by_sets { Rebalance::Sets } else { usual.rebalance },
            max_daemons_per_step: self.max_daemons_per_step.unwrap_or(usual.max_daemons_per_step),
            max_handovers: self.max_handovers.unwrap_or(usual.max_handovers),
            ..usual
        };
        world.set_costs(&self.costs);
        for (daemon, delay) in &self.slow {
            world.slow_down(daemon, delay.us);
        }
        world
    }

    /// Returns the steps up to [`Timeline::healed`], ordered by their times.
    pub(crate) fn steps(&self, start_us: u64) -> Vec<(u64, Step<'_>)> {
        let healed_us = self.healed.wall_us();
        let seconds = (start_us + SECOND_US..=healed_us).step_by(SECOND_US as usize);
        let mut steps: Vec<_> = seconds.map(|at_us| (at_us, Step::Watch)).collect();
        for incident in &self.faults {
            steps.push((incident.at.wall_us(), Step::Begin(incident)));
            steps.extend(incident.until.map(|until| (until.wall_us(), Step::End(incident))));
        }
        steps.retain(|(at_us, _)| *at_us <= healed_us);
        steps.sort_by_key(|(at_us, _)| *at_us);
        steps
    }

    /// Runs a new world until its faults are due to be cleared, and calls `watch` once a second.
    pub(crate) fn play(&self, mut watch: impl FnMut(&mut World)) -> World {
        let mut world = self.start();
        let (start_us, healed_us) = (world.now_us(), self.healed.wall_us());
        for (at_us, step) in self.steps(start_us) {
            world.run_until(at_us.max(start_us));
            match step {
                Step::Begin(incident) => world.inject(incident.fault, &incident.on),
                Step::End(incident) => world.revert(incident.fault, &incident.on),
                Step::Watch => watch(&mut world),
            }
        }
        world.run_until(healed_us);
        world
    }

    /// Clears the faults of a world that has played this timeline, and judges it.
    pub(crate) fn finish(&self, mut world: World) -> Judgement {
        world.recover(REST_US);
        self.fail_over(&mut world);
        world.judge()
    }

    /// Lets the aggregators of [`Timeline::afterwards`] fail, one at a time.
    pub(crate) fn fail_over(&self, world: &mut World) {
        if self.afterwards.is_empty() {
            world.fail_over_in_each_group();
        }
        for failure in &self.afterwards {
            world.run_for(failure.after.us);
            world.fail_over(&failure.on, failure.fault);
        }
    }
}

/// Makes the controller busy in a third of the long run's new timelines, and in none of the fixed ones.
fn draw_batch(seed: u64) -> Time {
    // A generator of its own leaves the other draws of a seed as they are.
    let mut dice = Dice::new(seed.rotate_left(16));
    let is_busy = seed >= FIRST_NEW_SEED && dice.one_in(3);
    Time { us: if is_busy { dice.roll(MS_US..30 * MS_US) } else { 0 } }
}

impl Scenario for Timeline {
    fn smaller(&self) -> Vec<Timeline> {
        let mut smaller = without_each(self, |timeline| &mut timeline.faults);
        smaller.extend(without_each(self, |timeline| &mut timeline.afterwards));
        smaller.extend(without_each(self, |timeline| &mut timeline.bystanders));
        for index in (0..self.faults.len()).filter(|index| self.faults[*index].on.len() > 1) {
            smaller.extend(without_each(self, |timeline| &mut timeline.faults[index].on));
        }
        for daemon in self.slow.keys() {
            smaller.push(changed(self, |timeline| timeline.slow.retain(|other, _| other != daemon)));
        }
        for daemon in self.costs.keys() {
            smaller.push(changed(self, |timeline| timeline.costs.retain(|other, _| other != daemon)));
        }
        if self.max_daemons_per_step.is_some() || self.max_handovers.is_some() {
            smaller.push(Timeline { max_daemons_per_step: None, max_handovers: None, ..self.clone() });
        }
        if self.batch.us > 0 {
            smaller.push(Timeline { batch: Time::default(), ..self.clone() });
        }
        if self.three_instances && !self.faults.iter().any(|incident| matches!(incident.fault, Fault::Peer(_))) {
            smaller.push(Timeline { three_instances: false, ..self.clone() });
        }
        smaller
    }
}

/// Judges a timeline by the rules of every world.
pub(crate) fn judge_timeline(timeline: &Timeline) -> Judgement {
    timeline.finish(timeline.play(|_| {}))
}
