//! The checks that end a world: all faults are cleared, the cluster converges, maestro restarts without changing
//! anything, and one more failover succeeds. Then the cost of the whole run is judged. No failure skips a later check.
//!
//! A test first asserts its own claim, with its own deadline. It then ends its world with [`World::assert_converges`],
//! [`World::end`] or [`World::skip_convergence_check`].

use std::collections::BTreeSet;

use maestro::ha::Role;
use maestro::ldmsd::{Attribute, Numbering, Verb};
use maestro::report::catalog::daemon_settings::CommandRejected;
use maestro::report::catalog::storage::ContainerBypassed;
use maestro::report::status::{DaemonState, Maestro, PeerStatus, Restarts, Status, Verdict};
use maestro::report::{Condition, Severity};
use maestro::util::Name;

use super::bystanders::{SLOW_PLUGIN, is_broken, is_bystander, is_own_condition, is_slow_updater};
use super::history::Sent;
use super::judgement::{Judgement, Rule};
use super::totals::Measure;
use super::world::{MS_US, SECOND_US, World};

/// The convergence deadline after repeated aggregator failures. It covers the longest delay before an aggregator is
/// trusted again, and the resulting moves.
pub(crate) const REST_US: u64 = 700 * SECOND_US;
/// The convergence deadline of all other worlds.
pub(super) const SOON_US: u64 = 100 * SECOND_US;
/// A world is idle after this long without a command or an event.
pub(crate) const CALM_US: u64 = 15 * SECOND_US;
/// How long a converged world is observed, both before and after maestro restarts.
const WATCH_US: u64 = 20 * SECOND_US;

/// Fails a test that forgets to end its world, or that leaves a violation unread.
impl Drop for World {
    fn drop(&mut self) {
        if std::thread::panicking() {
            return;
        }
        self.write_digest();
        assert!(self.history.violations.is_empty(), "invariants were violated: {:#?}", self.history.violations);
        assert!(
            self.has_ended,
            "end this world with `assert_converges()`, or with `skip_convergence_check()` if it cannot converge"
        );
    }
}

impl World {
    /// Clears all faults, and asserts that the world converges within [`SOON_US`] and passes the final checks.
    #[track_caller]
    pub(crate) fn assert_converges(mut self) {
        self.end_within(SOON_US).assert_passes();
    }

    /// Exempts the world from the final checks. Use this for a world that cannot converge, such as a misconfigured
    /// cluster, or that is only inspected. A violated invariant still fails the test.
    pub(crate) fn skip_convergence_check(&mut self) {
        self.has_ended = true;
    }

    /// Runs the checks of [`World::assert_converges`] and returns the failures. Allows [`REST_US`], which covers the
    /// longest backoff after repeated faults.
    #[must_use]
    pub(crate) fn end(&mut self) -> Vec<String> {
        self.end_within(REST_US).lines()
    }

    pub(crate) fn end_within(&mut self, rest_us: u64) -> Judgement {
        self.recover(rest_us);
        self.fail_over_in_each_group();
        self.judge()
    }

    /// Clears all faults. Checks that the world converges within `rest_us`, and stays as it is.
    pub(crate) fn recover(&mut self, rest_us: u64) {
        self.history.log(self.now_us(), || "*** all faults are cleared".to_owned());
        self.end_faults();
        let ended_us = self.now_us();
        self.converge(rest_us);
        self.stay_at_rest(WATCH_US);
        self.restart_all();
        self.check_advertised_producers();
        for text in self.lost_samples(ended_us + 1).into_iter().chain(self.samples_lost_at_rest()) {
            self.fail_at(ended_us, Rule::LostWithoutCause, text);
        }
        let (verdict, sentence) = self.verdict();
        // An ldmsd 4.4 refuses subscriptions to messages.
        let is_expected = |condition: &Condition| {
            let rejected = condition.details.get::<CommandRejected>().map(|rejected| &rejected.command);
            rejected.is_some_and(|command| command.contains("message_tag=") || command.starts_with("msg_"))
        };
        let conditions = self.conditions_beside_bystanders();
        let is_expected_on_4_4 =
            self.numbering() == Numbering::V44 && !conditions.is_empty() && conditions.iter().all(is_expected);
        let is_complete = self.samples_missing(self.now_us() - CALM_US).is_empty();
        if (verdict == Verdict::Ok || is_expected_on_4_4 || self.only_warns_of_a_bypass()) != is_complete {
            self.violation(Rule::StatusStaysWrong, format!("operators are told: {sentence}"));
        }
    }

    /// Returns whether the status would be OK without a warning about a container that is in fact bypassed.
    pub(crate) fn only_warns_of_a_bypass(&mut self) -> bool {
        self.verdict().0 == Verdict::Warning
            && self.conditions_beside_bystanders().iter().all(|condition| condition.code == ContainerBypassed::CODE)
            && self.has_bypassed_container()
    }

    /// Returns whether a policy has stored no row lately, while one that is derived from it has, in a container of its own.
    pub(crate) fn has_bypassed_container(&self) -> bool {
        let since_us = self.now_us() - CALM_US - 3 * self.slowest_us();
        let recent = self.network.rows.iter().filter(|row| row.sampled_us > since_us);
        let used: BTreeSet<(&str, &str)> = recent.map(|row| (row.container.as_str(), row.policy.as_str())).collect();
        used.iter().any(|(container, policy)| {
            let Some((configured, suffix)) = container.split_once('-') else { return false };
            policy.strip_suffix(&format!("-{suffix}")).is_some_and(|origin| !used.contains(&(configured, origin)))
        })
    }

    /// Judges the cost of the whole run, and returns it with all failures so far.
    pub(crate) fn judge(&mut self) -> Judgement {
        self.check_promised_cost();
        self.check_data_paths();
        self.check_gaps_and_duplicates();
        Judgement { loss_limits: self.count_loss_limits(), ..self.judgement(Measure::Lost) }
    }

    /// Returns the failures so far. Use it if the configuration may keep metric sets from the top level, so that a gap
    /// proves nothing.
    pub(crate) fn judge_without_routes(&mut self) -> Judgement {
        self.judgement(Measure::LostOrUnselected)
    }

    fn judgement(&mut self, missing: Measure) -> Judgement {
        self.has_ended = true;
        Judgement {
            failures: std::mem::take(&mut self.history.violations),
            totals: self.totals(missing),
            ldmsd_defects: std::mem::take(&mut self.history.ldmsd_defects),
            ..Judgement::default()
        }
    }

    /// Runs until the world converges, for at most `rest_us`. Records the deviations that remain.
    pub(crate) fn converge(&mut self, rest_us: u64) {
        while self.is_recovering_from_cut() {
            self.run_for(5 * SECOND_US);
        }
        let begin_us = self.now_us();
        loop {
            self.run_for(5 * SECOND_US);
            let now_us = self.now_us();
            // An instance that could reach no daemon takes its daemons back a few seconds after the fault ends.
            let healed_us = self.history.disturbed_us.values().copied().max().unwrap_or(0);
            let moved_us = self.history.last_act_us().max(if self.etcd.is_some() { begin_us } else { healed_us });
            let is_calm = self.all_connected()
                && now_us - moved_us >= self.calm_us()
                && !self.has_pending_moves()
                && !self.awaits_slow_tick()
                && !self.has_stopped_boosts();
            // A single duplicate stays in the flow for a whole period.
            let is_late = now_us - begin_us >= rest_us.max(2 * self.flow_period_us());
            if !is_calm && !is_late {
                continue;
            }
            let recently_us = now_us - CALM_US.max(self.flow_period_us());
            let (faults, missing) = (self.faults_of_state(), self.samples_missing(recently_us));
            let doubled = self.flow().doubled;
            let mut routes =
                self.history.routes.iter().filter(|route| route.until_us.is_none() && !is_bystander(&route.set));
            let has_first_rows = routes.all(|route| self.arrivals(route).next().is_some());
            if is_late || (has_first_rows && faults.is_empty() && missing.is_empty() && doubled.is_empty()) {
                self.violations(Rule::WrongState, faults);
                self.violations(Rule::RowsStayMissing, missing);
                self.violations(Rule::RowsStayDoubled, doubled.iter().map(|set| format!("{set} arrives twice")));
                if !is_calm {
                    let last: Vec<String> = self.sent_since(now_us - CALM_US).into_iter().take(5).collect();
                    self.violation(Rule::NoRest, format!("no rest after the faults; last commands: {last:?}"));
                }
                return;
            }
        }
    }

    /// Returns whether a slow updater may have been replaced between a multiple of its interval and its tick. The old one
    /// then runs until that tick.
    fn awaits_slow_tick(&mut self) -> bool {
        let groups = self.topology.groups.values().filter(|group| group.updaters.iter().any(is_slow_updater));
        let aggregators: Vec<Name> = groups.map(|group| group.aggregators[0].clone()).collect();
        let (now_us, acted_us) = (self.now_us(), self.history.last_act_us());
        aggregators.iter().flat_map(|aggregator| self.updaters_on(aggregator).into_values()).any(|updater| {
            let phase_us = now_us % updater.interval_us.unsigned_abs();
            now_us - phase_us < acted_us && phase_us < updater.offset_us.unwrap_or(0).unsigned_abs() + 5 * SECOND_US
        })
    }

    /// On a slow daemon, the deletion of a temporary updater can follow its stop by more than [`CALM_US`].
    fn has_stopped_boosts(&mut self) -> bool {
        let members = self.topology.groups.values().flat_map(|group| &group.aggregators);
        let working: Vec<Name> = members.filter(|member| !is_broken(member)).cloned().collect();
        let mut updaters = working.iter().flat_map(|aggregator| self.updaters_on(aggregator).into_values());
        updaters.any(|updater| !updater.running && updater.name.starts_with("boost-"))
    }

    /// Returns whether a handover is under way, or an aggregator is waiting out its return delay. The end of that delay
    /// can move producers, even if all of them are on their preferred aggregators.
    fn has_pending_moves(&self) -> bool {
        let controllers = self.topology.groups.keys().filter_map(|group| self.controller_of(group));
        controllers.flat_map(|controller| controller.status(self.now()).groups).any(|group| {
            (!group.moving.is_empty() && !is_broken(&group.name))
                || group.aggregators.iter().any(|each| matches!(each.state, DaemonState::Returning { .. }))
        })
    }

    /// Returns how long a world must be silent to count as idle.
    fn calm_us(&self) -> u64 {
        let is_unseen = |daemon: &Name| {
            daemon.ends_with("-off")
                && self.topology.daemons.get(daemon).is_some_and(|found| found.control_endpoint().is_none())
        };
        // GROUP_BALANCED waits 15 s for a node that is off, unless maestro can see that it is.
        let report_us = if self.hosts.keys().any(is_unseen) { 20 * SECOND_US } else { 0 };
        // An aggregator with only such nodes looks cut off, so maestro tries another one once.
        let (unseen, seen): (Vec<_>, Vec<_>) = self.owners().into_iter().partition(|((_, name), _)| is_unseen(name));
        let looks_cut_off = unseen.iter().any(|(_, owner)| seen.iter().all(|(_, other)| other != owner));
        let trial_us = if looks_cut_off { 60 * SECOND_US } else { 0 };
        // The last command of a move may wait for a tick.
        CALM_US.max(report_us).max(trial_us).max(self.slowest_us() + 2 * SECOND_US)
    }

    /// Checks that for `us` microseconds maestro sends only queries, reports nothing, and grows by at most 10%.
    fn stay_at_rest(&mut self, us: u64) {
        let begin_us = self.now_us();
        let size = self.controller_size();
        self.run_for(us);
        let sent = self.history.commands_since(begin_us).filter(|sent| !self.ends_slow_move(sent, begin_us));
        let mut acts: Vec<String> = sent.map(|sent| format!("{}: {}", sent.daemon, sent.command)).collect();
        let reported = self.history.events.iter().filter(|(at_us, _)| *at_us >= begin_us);
        acts.extend(reported.filter(|(_, event)| !self.is_about_inflated_rows(event)).map(|(_, event)| event.line()));
        self.violations(Rule::NoRest, acts);
        let grown = self.controller_size();
        if grown > size + size / 10 {
            self.violation(Rule::MemoryGrows, format!("the controller has grown from {size} to {grown}"));
        }
    }

    /// Returns whether a command belongs to a boost of the slow plugin that has waited for its tick since before `time_us`.
    fn ends_slow_move(&self, sent: &Sent, time_us: u64) -> bool {
        let name = sent.command.get(Attribute::Name);
        let requested_ms = name.and_then(|name| name.strip_prefix("boost-")?.split('-').next()?.parse::<u64>().ok());
        let own = self.history.commands_since(0).filter(|other| {
            other.daemon == sent.daemon
                && other.command.verb == Verb::UpdtrMatchAdd
                && other.command.get(Attribute::Name) == name
        });
        let mut sets =
            own.filter_map(|other| other.command.get(Attribute::Regex)).flat_map(|all| all.split('|')).peekable();
        requested_ms.is_some_and(|ms| ms * MS_US < time_us)
            && sets.peek().is_some()
            && sets.all(|set| set == "^_" || set.contains(SLOW_PLUGIN))
    }

    /// Restarts all instances. The placement must not change, and the instances may resend only settings that daemons
    /// do not report.
    fn restart_all(&mut self) {
        let (owners, begin_us) = (self.owners_beside_bystanders(), self.now_us());
        self.restart_maestro();
        self.run_for(WATCH_US);
        // Daemons do not report whether a sampler plugin is running, and starting a running plugin has no effect.
        let blind = [Verb::AuthAdd, Verb::Listen, Verb::Env, Verb::StreamEnable, Verb::MsgEnable, Verb::Start];
        let commands = self.history.commands_since(begin_us).filter(|sent| !blind.contains(&sent.command.verb));
        // A new maestro fetches the sets that have no sample yet, and a slow plugin may not have taken one.
        let has_slow_sets = self.history.routes.iter().any(|route| is_bystander(&route.set));
        // A new maestro must also assume that the first late responses of an aggregator mean a late tick.
        let has_late_responses =
            self.slow.iter().any(|(daemon, us)| self.group_of(daemon).is_some() && *us >= SECOND_US - 10 * MS_US);
        let is_boost = |sent: &Sent| sent.command.get(Attribute::Name).is_some_and(|name| name.starts_with("boost-"));
        let commands = commands.filter(|sent| !((has_slow_sets || has_late_responses) && is_boost(sent)));
        let mut failed: Vec<String> =
            commands.map(|sent| format!("a new maestro sends {}: {}", sent.daemon, sent.command)).collect();
        if self.owners_beside_bystanders() != owners {
            failed.push("a new maestro sees another placement".into());
        }
        self.violations(Rule::RestartChanges, failed);
    }

    /// Kills and starts the only instance, or all instances.
    pub(crate) fn restart_maestro(&mut self) {
        match self.etcd.as_ref().map(|etcd| etcd.names.len()) {
            None => self.start_maestro(),
            Some(count) => {
                (1..=count).for_each(|instance| self.stop_instance(instance, false));
                (1..=count).for_each(|instance| self.start_instance(instance));
            }
        }
    }

    /// Returns the status that operators see: from the only instance, or from the leader after it has queried the
    /// other instances.
    pub(crate) fn joined_status(&mut self) -> Status {
        let count = self.etcd.as_ref().map_or(0, |etcd| etcd.names.len());
        let running: Vec<usize> = (1..=count).filter(|instance| self.role_of(*instance).is_some()).collect();
        let leader = running.iter().copied().find(|instance| self.role_of(*instance) == Some(Role::Leader));
        let asked = leader.or(running.first().copied()).unwrap_or(self.instance);
        let others = running.into_iter().filter(|instance| *instance != asked).map(|instance| {
            self.switch_to(instance);
            PeerStatus { maestro: format!("maestro-{instance}").into(), status: Ok(self.status()) }
        });
        let others: Vec<PeerStatus> = others.collect();
        self.switch_to(asked);
        let me = Maestro { name: Name::from("m"), is_alive: true, leads: true, suspended: None, silent: None };
        Status { maestros: vec![me], ..self.status() }.join(others, &self.cluster)
    }

    /// Returns the conditions of [`World::joined_status`], without those that concern only broken bystanders.
    pub(crate) fn conditions_beside_bystanders(&mut self) -> Vec<Condition> {
        self.joined_status()
            .assessment
            .conditions
            .into_iter()
            .filter(|condition| !is_own_condition(condition))
            .collect()
    }

    /// Returns the verdict and the summary of [`World::joined_status`], as they would be without broken bystanders.
    /// The conditions about repeated restarts outlast their cause, so they are left out if the restarts have happened.
    pub(crate) fn verdict(&mut self) -> (Verdict, String) {
        let mut status = self.joined_status();
        let has_happened =
            |restarts: &Restarts| restarts.daemons.iter().all(|name| self.process(name) > restarts.count);
        if status.restarts.iter().any(|restarts| restarts.repeated_since_ms.is_some()) {
            status.restarts.retain(|restarts| !has_happened(restarts));
            for group in &mut status.groups {
                std::mem::take(&mut group.sick);
            }
            status = status.join(Vec::new(), &self.cluster);
        }
        verdict_beside_bystanders(&status)
    }

    /// Returns the commands that were sent to daemons since `begin_us`, excluding queries.
    pub(crate) fn sent_since(&self, begin_us: u64) -> Vec<String> {
        self.history.commands_since(begin_us).map(|sent| format!("{}: {}", sent.daemon, sent.command)).collect()
    }
}

pub(crate) fn verdict_beside_bystanders(status: &Status) -> (Verdict, String) {
    let (own, mut others): (Vec<_>, Vec<_>) =
        status.assessment.conditions.iter().partition(|each| is_own_condition(each));
    if own.is_empty() {
        return (status.verdict(0), status.assessment.sentence.clone());
    }
    others.retain(|condition| !condition.is_harmless);
    let verdict = if others.iter().any(|condition| condition.severity == Severity::Critical) {
        Verdict::Critical
    } else if others.is_empty() {
        Verdict::Ok
    } else {
        Verdict::Warning
    };
    (verdict, others.iter().map(|condition| condition.what.as_str()).collect::<Vec<_>>().join("; "))
}
