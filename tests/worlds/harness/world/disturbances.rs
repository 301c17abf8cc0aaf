//! Injects faults and operator actions into the daemons of a world, and reverts them.

use maestro::config::model::{EVERY_DAEMON, Exemption};
use maestro::controller::Event;
use maestro::ldmsd::{Command, Verb};
use maestro::simulation::daemon::Conditions;
use maestro::util::Name;

use super::super::cuts::Direction;
use super::super::history::FaultCategory;
use super::World;
use crate::harness::bystanders::is_broken;

impl World {
    /// Returns whether all agents of all instances are connected.
    pub(crate) fn all_connected(&self) -> bool {
        let others = self.other_instances.values().flat_map(|instance| &instance.agents);
        others.chain(&self.agents).all(|(daemon, agent)| agent.is_up() || is_broken(daemon))
    }

    pub(crate) fn is_up(&self, daemon: &Name) -> bool {
        self.network.daemon(self.host(daemon)).is_some()
    }

    pub(crate) fn is_hung(&self, daemon: &Name) -> bool {
        self.network.is_hung(self.host(daemon))
    }

    /// Returns whether the current instance cannot reach `daemon`.
    pub(crate) fn is_unreachable(&self, daemon: &Name) -> bool {
        self.drops_management(daemon, Direction::Inbound) || self.drops_management(daemon, Direction::Outbound)
    }

    /// Returns whether `daemon` is cut off from maestro or from the whole network.
    pub(crate) fn is_cut(&self, daemon: &Name) -> bool {
        self.has_cut(daemon, FaultCategory::OutOfReach) || self.network.is_silent(self.host(daemon))
    }

    /// Kills a daemon, which loses all its state.
    pub(crate) fn kill(&mut self, daemon: &Name) {
        if self.is_up(daemon) {
            self.network.kill(&self.hosts[daemon]);
            self.record_exit(daemon, "is killed");
        }
    }

    /// Records that the process of a daemon has ended, which closes its connections.
    pub(crate) fn record_exit(&mut self, daemon: &Name, what: &str) {
        self.fails(daemon, FaultCategory::Crashes, what);
        self.held.remove(daemon);
        self.executed.remove(daemon);
        if !self.is_cut(daemon) {
            self.break_connections(daemon);
        }
    }

    /// Starts a daemon that is down. The new process is unconfigured, unless it has a file of its own.
    pub(crate) fn restart(&mut self, daemon: &Name) {
        if self.is_up(daemon) || self.network.is_powered_off(self.host(daemon)) {
            return;
        }
        self.disturb(daemon, "is started");
        *self.processes.entry(daemon.clone()).or_default() += 1;
        self.network.start(&self.hosts[daemon]);
        self.run_own_file(daemon);
        self.record_if_recovered(daemon);
    }

    /// Starts an unconfigured daemon on `host` and points the configuration's entry for `daemon` at it. The previous
    /// daemon keeps running, and both may have the same process ID.
    pub(crate) fn configure_at(&mut self, daemon: &Name, host: &str) {
        self.disturb(daemon, "is another one");
        self.network.start(host);
        self.executed.remove(daemon);
        self.hosts.insert(daemon.clone(), host.to_owned());
        let mut cluster = (*self.cluster).clone();
        let previous = std::mem::replace(&mut cluster.daemons.get_mut(daemon).unwrap().host, host.to_owned());
        let advertisers = cluster.samplers.values_mut().flat_map(|entry| &mut entry.advertisers);
        for target in
            advertisers.flat_map(|advertiser| &mut advertiser.targets).filter(|target| target.host == previous)
        {
            host.clone_into(&mut target.host);
        }
        self.configure(cluster);
    }

    /// Replaces a daemon with an unconfigured one that has the same host name but a new IP address.
    pub(crate) fn readdress(&mut self, daemon: &Name) {
        self.kill(daemon);
        self.network.readdress(&self.hosts[daemon]);
        self.restart(daemon);
    }

    pub(crate) fn hang(&mut self, daemon: &Name) {
        if self.is_up(daemon) && !self.is_hung(daemon) {
            self.expect_replacement(daemon);
            self.fails(daemon, FaultCategory::Hangs, "hangs");
            self.network.hang(&self.hosts[daemon]);
        }
    }

    /// Resumes a hung daemon, which then executes the commands that it received in the meantime.
    pub(crate) fn resume(&mut self, daemon: &Name) {
        if !self.is_hung(daemon) {
            return;
        }
        self.disturb(daemon, "goes on");
        self.network.resume(&self.hosts[daemon]);
        self.judge_crashes();
        for exchange in self.held.remove(daemon).unwrap_or_default() {
            self.arrive(exchange);
            self.judge_crashes();
        }
        self.record_if_recovered(daemon);
    }

    /// Disconnects a daemon's host from the network without closing any connection.
    pub(crate) fn cut_off(&mut self, daemon: &Name) {
        if !self.network.is_silent(self.host(daemon)) {
            self.expect_replacement(daemon);
            self.fails(daemon, FaultCategory::Silent, "is cut off from everybody");
            self.network.cut_off(&self.hosts[daemon]);
        }
    }

    /// Reconnects a daemon's host to the network.
    pub(crate) fn rejoin(&mut self, daemon: &Name) {
        let host = self.host(daemon);
        if self.network.is_silent(host) && !self.network.is_powered_off(host) {
            self.disturb(daemon, "has its network again");
            self.network.rejoin(&self.hosts[daemon]);
            self.record_if_recovered(daemon);
        }
    }

    /// Powers a host off. Its daemon loses all state, and its peers are not notified.
    pub(crate) fn power_off(&mut self, daemon: &Name) {
        if !self.network.is_powered_off(self.host(daemon)) {
            self.expect_replacement(daemon);
            self.fails(daemon, FaultCategory::Silent, "has no power");
            self.network.power_off(&self.hosts[daemon]);
            self.held.remove(daemon);
            self.executed.remove(daemon);
        }
    }

    /// Powers a host on, which starts its daemon as [`World::restart`] does.
    pub(crate) fn power_on(&mut self, daemon: &Name) {
        if self.network.is_powered_off(self.host(daemon)) {
            self.disturb(daemon, "has power again");
            *self.processes.entry(daemon.clone()).or_default() += 1;
            self.network.power_on(&self.hosts[daemon]);
            self.run_own_file(daemon);
            self.record_if_recovered(daemon);
        }
    }

    /// Sets a daemon's persistent conditions. Any non-default conditions are recorded as a fault.
    pub(crate) fn set_conditions(&mut self, daemon: &Name, conditions: Conditions) {
        self.disturb(daemon, "is under other conditions");
        self.history.record_fault_end(self.network.now_us, Some(daemon), FaultCategory::Impaired);
        if conditions != Conditions::default() {
            self.history.record_fault_start(self.network.now_us, Some(daemon), FaultCategory::Impaired);
        }
        self.network.set_conditions(&self.hosts[daemon], conditions);
    }

    /// Makes a daemon unreachable from maestro only. The daemon and its peers are unaffected.
    pub(crate) fn cut(&mut self, daemon: &Name, refuses: bool) {
        if self.out_of_reach.contains_key(daemon) {
            return;
        }
        self.disturb(daemon, if refuses { "is cut from maestro, which notices" } else { "is cut from maestro" });
        self.out_of_reach.insert(daemon.clone(), refuses);
        self.history.record_fault_start(self.network.now_us, Some(daemon), FaultCategory::OutOfReach);
        if refuses {
            self.break_connections(daemon);
        }
    }

    pub(crate) fn heal(&mut self, daemon: &Name) {
        if self.out_of_reach.remove(daemon).is_some() {
            self.disturb(daemon, "can be reached again");
            self.record_if_uncut(daemon, FaultCategory::OutOfReach);
        }
    }

    /// Makes a daemon refuse every command with `verb` until [`World::accept`] is called.
    pub(crate) fn refuse(&mut self, daemon: &Name, verb: Verb) {
        self.accept(daemon);
        self.disturb(daemon, &format!("refuses {verb}"));
        self.refusing.insert(daemon.clone(), verb);
        self.history.record_fault_start(self.network.now_us, Some(daemon), FaultCategory::Refuses(verb));
    }

    pub(crate) fn accept(&mut self, daemon: &Name) {
        if let Some(verb) = self.refusing.remove(daemon) {
            self.disturb(daemon, "refuses no more");
            self.history.record_fault_end(self.network.now_us, Some(daemon), FaultCategory::Refuses(verb));
        }
    }

    /// Breaks the connection during the next batch that contains a change, after `position` of its commands. The
    /// position wraps around.
    pub(crate) fn break_next_batch(&mut self, daemon: &Name, position: u64) {
        self.disturb(daemon, "will lose its next batch");
        self.breaking.insert(daemon.clone(), position);
    }

    /// Delays each reply of a daemon.
    pub(crate) fn slow_down(&mut self, daemon: &Name, delay_us: u64) {
        self.history.log(self.network.now_us, || format!("*** {daemon} is slow by {:.3} s", delay_us as f64 / 1e6));
        self.slow.insert(daemon.clone(), delay_us);
    }

    /// Reports to the controller that an aggregator's storage disks are full.
    pub(crate) fn fill_disk(&mut self, aggregator: &Name) {
        self.disturb(aggregator, "has a full disk");
        self.history.record_fault_start(self.network.now_us, Some(aggregator), FaultCategory::Drained);
        self.handle(Event::FullDisks([aggregator.clone()].into_iter().collect()));
    }

    /// Sends a command to a daemon as a client other than maestro.
    pub(crate) fn meddle(&mut self, daemon: &Name, command: &Command) {
        if self.is_up(daemon) && !self.is_hung(daemon) {
            self.disturb(daemon, &format!("is given `{command}` by somebody"));
            self.history.record_momentary_fault(self.network.now_us, Some(daemon), FaultCategory::Impaired);
            if let Some(reply) = self.network.request_from_other_client(&self.hosts[daemon], command) {
                self.record_executed(daemon, command, &reply);
            }
        }
    }

    /// Drains a daemon, as an operator would.
    pub(crate) fn drain(&mut self, daemon: &Name) {
        self.drain_as(daemon, Exemption::default());
    }

    pub(crate) fn drain_as(&mut self, daemon: &Name, exemption: Exemption) {
        self.disturb(daemon, "is drained");
        if self.exemptions.drained.insert(daemon.clone(), exemption).is_none() {
            self.history.record_fault_start(self.network.now_us, Some(daemon), FaultCategory::Drained);
        }
        self.broadcast_exemptions();
    }

    pub(crate) fn is_drained(&self, daemon: &Name) -> bool {
        self.exemptions.drained.contains_key(daemon)
    }

    pub(crate) fn undrain(&mut self, aggregator: &Name) {
        if self.exemptions.drained.remove(aggregator).is_some() {
            self.disturb(aggregator, "is drained no more");
            self.history.record_fault_end(self.network.now_us, Some(aggregator), FaultCategory::Drained);
            self.broadcast_exemptions();
        }
    }

    /// Does what `undrain` does for a blocked aggregator that is not drained.
    pub(crate) fn request_trial(&mut self, aggregator: &Name) {
        self.exemptions.trial_requests.insert(aggregator.clone(), Exemption::trial_request(self.now_us() / 1_000));
        self.broadcast_exemptions();
    }

    /// Pauses `daemon`, or all daemons if it is `None`.
    pub(crate) fn pause_daemons(&mut self, daemon: Option<&Name>) {
        let paused = daemon.cloned().unwrap_or_else(|| EVERY_DAEMON.into());
        self.disturb(&paused, "is paused");
        self.history.record_fault_start(self.network.now_us, daemon, FaultCategory::Paused);
        self.exemptions.paused.insert(paused, Exemption::default());
        self.broadcast_exemptions();
    }

    pub(crate) fn end_pauses(&mut self) {
        for daemon in self.exemptions.paused.keys().map(Some).chain([None]) {
            self.history.record_fault_end(self.network.now_us, daemon, FaultCategory::Paused);
        }
        if !std::mem::take(&mut self.exemptions.paused).is_empty() {
            self.broadcast_exemptions();
        }
    }

    /// Clears all faults.
    pub(crate) fn end_faults(&mut self) {
        self.end_daemon_faults();
        self.handle(Event::FullDisks(Default::default()));
        if self.etcd.is_some() {
            self.end_peer_faults();
        } else if self.controller.is_none() {
            self.start_maestro();
        }
    }

    /// Clears all faults of the configured daemons.
    pub(crate) fn end_daemon_faults(&mut self) {
        let daemons: Vec<Name> = self.cluster.daemons.keys().filter(|name| !is_broken(name)).cloned().collect();
        self.breaking.clear();
        self.network.deaf.clear();
        self.network.cached_hosts.clear();
        self.network.name_servers_down = false;
        self.network.taken_ports.clear();
        for cut in self.cuts.clone() {
            self.end_cut(&cut);
        }
        for daemon in &daemons {
            if self.network.conditions(&self.hosts[daemon]) != Conditions::default() {
                self.set_conditions(daemon, Conditions::default());
            }
            self.resume(daemon);
            self.rejoin(daemon);
            self.power_on(daemon);
            self.restart(daemon);
            self.heal(daemon);
            self.accept(daemon);
            self.undrain(daemon);
            self.history.record_fault_end(self.network.now_us, Some(daemon), FaultCategory::Drained);
        }
        self.end_pauses();
    }

    /// Records the start of a daemon's failure.
    fn fails(&mut self, daemon: &Name, category: FaultCategory, what: &str) {
        self.disturb(daemon, what);
        self.history.record_fault_start(self.network.now_us, Some(daemon), category);
    }

    /// Records the end of a daemon's failure if the daemon is running, responsive and on the network.
    fn record_if_recovered(&mut self, daemon: &Name) {
        if self.is_up(daemon) && !self.is_hung(daemon) && !self.network.is_silent(self.host(daemon)) {
            for category in FaultCategory::FAILURES {
                self.history.record_fault_end(self.network.now_us, Some(daemon), category);
            }
        }
    }

    pub(crate) fn disturb(&mut self, daemon: &Name, what: &str) {
        self.history.disturbed(self.network.now_us, daemon, what);
    }
}
