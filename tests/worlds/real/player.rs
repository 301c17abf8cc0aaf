//! Plays one timeline.
//!
//! Each fault is injected into a [`World`] in which no maestro runs, and the real [`Site`] follows that world. The real
//! rows and commands go into the world's history. Faults therefore mean the same as in a simulation, and the same oracles
//! judge the losses.

use std::fs::File;
use std::io::Write;
use std::path::Path;

use maestro::config::model::Cluster;
use maestro::util::Name;
use serde::{Deserialize, Serialize};

use crate::alarms::{self, Poll};
use crate::clock::{Clock, Delay};
use crate::configuration::cluster_of;
use crate::harness::bystanders::{SECOND_TREE_WORKS_US, is_own_command};
use crate::harness::faults::{Fault, FaultKind, meddling_command};
use crate::harness::history::{FaultCategory, Sent};
use crate::harness::instances::faults::PeerFault;
use crate::harness::judgement::Rule;
use crate::harness::timeline::{Step, Timeline};
use crate::harness::world::{SECOND_US, World};
use crate::rows::Rows;
use crate::site::Site;
use crate::site::manager::Manager;
use crate::site::relay::Seen;
use crate::table::{self, Measurement};

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Outcome {
    pub(crate) failures: Vec<String>,
    /// The samples of all metric sets, whether or not a fault explains them.
    pub(crate) lost: u64,
    pub(crate) doubled: usize,
    pub(crate) delay: Delay,
    pub(crate) measurements: Vec<Measurement>,
}

pub(crate) struct Player {
    pub(crate) world: World,
    pub(crate) site: Site,
    pub(crate) polls: Vec<Poll>,
    pub(crate) clock: Clock,
    /// The processes that have exited without an injected fault.
    pub(crate) exited: Vec<String>,
    rows: Rows,
    trace: File,
}

pub(crate) fn play(timeline: &Timeline, programs: &Path) -> Outcome {
    let mut player = Player::start(timeline, cluster_of(timeline), programs, &Manager::Maestro);
    let delay = player.clock.watch_delay();
    player.play_faults(timeline);
    if player.recover() {
        player.fail_over(&timeline.afterwards);
    }
    for text in player.world.samples_missing(0).iter().chain(&player.world.samples_doubled(0)) {
        player.log(player.world.now_us(), text);
    }
    let world = &mut player.world;
    alarms::check(world, &player.polls);
    Outcome {
        failures: world.judge().lines(),
        lost: world.count_missing(0).0,
        doubled: world.samples_doubled(0).len(),
        delay: *delay.lock().unwrap(),
        measurements: table::measure(world),
    }
}

impl Player {
    pub(crate) fn start(timeline: &Timeline, cluster: Cluster, programs: &Path, manager: &Manager) -> Player {
        let mut world = timeline.world_of(cluster);
        world.history.reply_delays_us = world.slow.clone();
        let mut site = Site::build(&world, programs, manager, if timeline.three_instances { 3 } else { 1 });
        let edited_us = timeline.faults.iter().filter_map(|incident| match incident.fault {
            Fault::SampleEvery(seconds) => Some(seconds.unsigned_abs() * SECOND_US),
            _ => None,
        });
        let intervals_us = world.history.routes.iter().flat_map(|route| [route.step_us, route.sampled_us]);
        let clock = Clock::start(world.now_us(), intervals_us.chain(edited_us));
        site.restore_instances();
        let trace = File::create("trace").unwrap();
        let mut player =
            Player { world, site, polls: Vec::new(), clock, exited: Vec::new(), rows: Rows::default(), trace };
        player.record_management();
        player
    }

    fn play_faults(&mut self, timeline: &Timeline) {
        let start_us = self.world.now_us();
        for (at_us, step) in timeline.steps(start_us) {
            self.wait_until(at_us);
            match step {
                Step::Begin(incident) => self.inject(incident.fault, &incident.on),
                Step::End(incident) => self.revert(incident.fault, &incident.on),
                Step::Watch if at_us == start_us + SECOND_TREE_WORKS_US => {
                    timeline.bystanders.iter().for_each(|bystander| self.world.break_second_tree(*bystander));
                    self.site.follow(&self.world);
                }
                Step::Watch => self.observe(),
            }
        }
        self.wait_until(timeline.healed.wall_us());
    }

    fn wait_until(&mut self, at_us: u64) {
        self.clock.sleep_until(at_us);
        self.catch_up();
    }

    /// Gives the world the actual time, so that a fault that is injected late is also recorded late.
    fn catch_up(&mut self) {
        self.world.network.run_for(self.clock.now_us().saturating_sub(self.world.now_us()));
    }

    pub(crate) fn run_for(&mut self, us: u64) {
        self.wait_until(self.world.now_us() + us);
        self.observe();
    }

    /// Observes the site once a second.
    pub(crate) fn watch_until(&mut self, until_us: u64) {
        while self.world.now_us() < until_us {
            self.run_for(SECOND_US.min(until_us - self.world.now_us()));
        }
    }

    pub(crate) fn inject(&mut self, fault: Fault, on: &[Name]) {
        if FaultKind::FAILURES.map(Fault::from).contains(&fault) {
            on.iter().for_each(|daemon| self.record_sets_on(daemon));
        }
        self.catch_up();
        self.log(self.world.now_us(), &format!("*** {fault:?} begins on {on:?}"));
        match fault {
            Fault::MaestroDown => self.inject_peer_fault(PeerFault::Stop { instance: 1, resigns: false }),
            Fault::Peer(fault) => self.inject_peer_fault(fault),
            Fault::Meddling(which) => on.iter().for_each(|daemon| self.meddle(daemon, which)),
            Fault::BrokenBatch(position) => {
                for daemon in on {
                    self.site.daemons[daemon].relay.state.lock().unwrap().break_position = Some(position);
                }
            }
            _ => self.world.inject(fault, on),
        }
        self.site.follow(&self.world);
    }

    pub(crate) fn revert(&mut self, fault: Fault, on: &[Name]) {
        self.log(self.world.now_us(), &format!("*** {fault:?} ends on {on:?}"));
        match fault {
            Fault::MaestroDown => self.inject_peer_fault(PeerFault::Start(1)),
            Fault::Peer(fault) => self.inject_peer_fault(fault.end()),
            _ => self.world.revert(fault, on),
        }
        self.site.follow(&self.world);
    }

    pub(crate) fn end_faults(&mut self) {
        self.log(self.world.now_us(), "*** all faults are cleared");
        self.world.end_daemon_faults();
        self.site.daemons.values().for_each(|daemon| daemon.relay.state.lock().unwrap().break_position = None);
        if self.site.restore_instances() {
            self.record_management();
        }
        self.site.follow(&self.world);
    }

    fn inject_peer_fault(&mut self, fault: PeerFault) {
        self.site.inject_peer_fault(fault);
        self.record_management();
    }

    fn record_management(&mut self) {
        self.world.history.record_management(self.world.now_us(), self.site.is_managed());
    }

    fn meddle(&mut self, name: &Name, which: u64) {
        let daemon = &self.site.daemons[name];
        if let Some(command) = daemon.producers().and_then(|producers| meddling_command(&producers, which)) {
            self.world.meddle(name, &command);
            daemon.request(command);
        }
    }

    /// The failure of an aggregator excuses only the sets that it was fetching, which the rows do not show.
    fn record_sets_on(&mut self, daemon: &Name) {
        if self.world.group_of(daemon).is_none() {
            return;
        }
        for (set, wall_us) in self.site.daemons[daemon].sets() {
            let sampled_us = self.clock.world_us(wall_us).min(self.world.now_us());
            self.world.history.series.entry((self.world.host(daemon).to_owned(), set)).or_default().push(sampled_us);
        }
    }

    fn observe(&mut self) {
        self.rows.read(&mut self.world, self.clock);
        self.record_commands();
        self.record_crashes();
        for poll in self.site.statuses.try_iter().map(|status| Poll::of(status, self.clock)) {
            if self.polls.last().is_none_or(|last| last.sentence != poll.sentence) {
                self.log(poll.at_us, &format!("{}: {}", poll.verdict, poll.sentence));
            }
            self.polls.push(poll);
        }
    }

    fn record_commands(&mut self) {
        let mut all = Vec::new();
        for (name, daemon) in &self.site.daemons {
            let seen = std::mem::take(&mut daemon.relay.state.lock().unwrap().seen);
            all.extend(seen.into_iter().map(|(wall_us, seen)| (self.clock.world_us(wall_us), name.clone(), seen)));
        }
        all.sort_by_key(|(at_us, ..)| *at_us);
        for (at_us, daemon, seen) in all {
            match seen {
                Seen::Change { command, refused } => {
                    self.log(at_us, &format!("{daemon} <- {command}{}", if refused { " (refused)" } else { "" }));
                    if !is_own_command(&daemon, &command) {
                        self.world.history.commands.push(Sent { at_us, instance: 0, daemon, command, refused });
                    }
                }
                Seen::BrokenBatch => {
                    self.log(at_us, &format!("*** {daemon} loses its connection to maestro"));
                    self.world.history.record_momentary_fault(at_us, Some(&daemon), FaultCategory::OutOfReach);
                }
            }
        }
    }

    fn record_crashes(&mut self) {
        for name in self.site.take_crashed_instances() {
            self.world.violation(Rule::Panic, format!("{name} has exited"));
            self.log(self.world.now_us(), &format!("*** {name} has exited"));
            self.exited.push(name);
        }
        for (name, daemon) in &mut self.site.daemons {
            if daemon.has_crashed() {
                self.world.violation(Rule::DaemonCrashed, format!("{name} has died"));
                self.world.kill(name);
                self.exited.push(name.to_string());
            }
        }
        self.site.follow(&self.world);
    }

    fn log(&self, at_us: u64, text: &str) {
        writeln!(&self.trace, "{:8.3} {text}", World::seconds_at(at_us)).unwrap();
    }
}
