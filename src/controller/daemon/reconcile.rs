//! Decides what a daemon is sent and asked: the difference between what it should be and what it says of itself, at the
//! right time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tracing::debug;

use super::drift::stops_something;
use super::polling::scope_of;
use super::{Activity, PluginFault, ReconcileContext, ReconcileOutcome, Reconciler};
use crate::agent::{Order, Scope};
use crate::arrival::PluginStats;
use crate::notation::time::{MonoTime, Now, earlier};

use crate::controller::update_schedule::{
    DELETION_WINDOW, TICK_MARGIN, UpdateSchedule, until_current_tick_done, until_deletion_is_safe, until_next_tick,
};
use crate::controller::view::{ASSUMED_SETS_PER_PRODUCER, CollectionState, ProducerView};

use crate::desired::{
    Assignment, Change, DaemonConfig, Site, Subject, belongs_to, changes, doubt_messages, revival, samplers,
};
use crate::facts::Fact;
use crate::ldmsd::observation::ProducerState;
use crate::ldmsd::{Attribute, Verb};
use crate::notation::Name;

/// How long maestro waits before it asks whether a producer has stopped or connected again.
const SHORT_PAUSE: Duration = Duration::from_millis(100);
/// How often maestro asks for producers that have no connection or no ready set, and for how many at a time. No cheap
/// question shows that they are well again if others have fallen ill meanwhile.
const ILL_PAUSE: Duration = Duration::from_secs(1);
const ILL_AT_ONCE: usize = 50;
/// How long a producer may take to offer its first metric sets.
const SETS_MADE_WITHIN: Duration = Duration::from_secs(5);
/// A set becomes ready at a tick, and maestro asks for it so much later.
const AFTER_A_TICK: Duration = Duration::from_millis(60);
/// The shortest pause between two questions for a producer that is being handed over, and the longest, while a temporary
/// updater looks sets up and otherwise.
const SHORTEST_MOVE_PAUSE: Duration = Duration::from_millis(250);
const BOOSTED_MOVE_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_MOVE_PAUSE: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Due {
    changes: Vec<Change>,
    /// They undo what somebody else has done.
    is_undoing: bool,
    /// Others wait for long: they were refused, or somebody undoes them.
    is_postponed: bool,
    /// Others wait for a moment between two ticks.
    is_untimely: bool,
}

impl Reconciler {
    /// Says what to send to the daemon so that it becomes as it should be. If nothing has to be sent, says what to ask
    /// it.
    pub(in crate::controller) fn reconcile(&mut self, context: ReconcileContext<'_>) -> ReconcileOutcome {
        let ReconcileContext { site, schedule, plugin_stats, is_weighed, is_paused, now, .. } = context;
        self.note_deaf(context.disconnected_aggregators, now);
        self.moved.set_down(context.moved_and_down);
        let mut orders = ReconcileOutcome::default();
        let Some(assignment) = self.assignment.clone() else { return orders };
        // The changes in flight will be answered, or the daemon will be lost. In both cases it is looked at again.
        if !self.is_up() || self.in_flight.is_some() {
            return orders;
        }
        self.mind_meddlers(site, is_paused, &mut orders, now);
        self.follow_reconnections(&assignment);
        let config = self.should_be(site, &assignment, plugin_stats, &mut orders, now);
        let wanted = self.wanted(&config, plugin_stats, is_paused, now);
        let due = self.due(wanted, &config, self.until_sets_may_go(site, schedule, now), &mut orders, now);
        if !due.changes.is_empty() {
            self.order(due, &config, &mut orders);
        } else if due.is_untimely {
            // Nothing is asked meanwhile, and the checkpoint notes the daemon as not at rest.
            orders.checkpoint = Some(Activity::Busy);
        } else {
            let is_postponed = due.is_postponed || is_paused || self.withheld.is_undecided;
            self.settle(site, is_postponed, is_weighed, &mut orders);
            orders.findings = config.is_calm.then(|| self.findings(site, &config));
            self.ask(site, &assignment, &mut orders, now);
        }
        orders
    }

    /// A producer that has stopped in order to connect anew has forgotten its subscriptions.
    fn follow_reconnections(&mut self, assignment: &Assignment) {
        if self.reconnections.review(&self.observed, assignment, self.questions.last_round_at) {
            doubt_messages(&mut self.last_applied);
        }
    }

    /// All that differs from the configuration, and what revives the plugins that ldmsd has stopped.
    fn wanted(&mut self, config: &DaemonConfig, plugin_stats: &PluginStats, is_paused: bool, now: Now) -> Vec<Change> {
        self.sampling.note_wanted(samplers(config, self.numbering), now.mono);
        if is_paused {
            return Vec::new();
        }
        let mut wanted = changes(config, &self.observed, &self.last_applied, self.numbering);
        self.withhold_from_hung_plugins(&mut wanted, now);
        let start_is_safe = self.observed.start_is_safe();
        for PluginFault { plugin, fault: amiss, .. } in
            self.faults(plugin_stats).into_iter().filter(|one| one.fault.is_interruption())
        {
            let is_anew = self.sampling.cure(&plugin, amiss, start_is_safe, now.mono);
            if wanted.iter().all(|change| change.subject != Subject::Plugin(plugin.clone())) {
                wanted.extend(
                    is_anew.and_then(|is_anew| revival(config, &self.observed, &plugin, is_anew, self.numbering)),
                );
            }
        }
        wanted
    }

    /// Those of the wanted changes whose time it is. Those that delete metric sets wait for so long.
    fn due(
        &mut self,
        wanted: Vec<Change>,
        config: &DaemonConfig,
        calm_delay: Duration,
        orders: &mut ReconcileOutcome,
        now: Now,
    ) -> Due {
        self.retries.note_wanted(&wanted, now);
        let mut due = Due { is_undoing: self.view.in_sync && self.contest.is_undoing(now), ..Due::default() };
        for change in wanted {
            let wait = match &change.subject {
                // Its fetch hangs, so no sample of it is on its way to a store; and each moment costs samples.
                Subject::ProducerStopped(name)
                    if self.collecting(name) == (CollectionState::Stuck { is_confirmed: true }) =>
                {
                    Duration::ZERO
                }
                _ if deletes_sets(&change) => calm_delay,
                _ => removal_delay(&change, config, now),
            };
            if let Some(at) = self.retries.postponed_until(&change, now) {
                due.is_postponed = true;
                orders.requeue_by(at);
            } else if !wait.is_zero() {
                due.is_untimely = true;
                orders.requeue_by(now.mono + wait);
            } else {
                due.changes.push(change);
            }
        }
        if let Some(until) = self.contest.waits_until(&due.changes, now) {
            due.changes.retain(|change| !stops_something(change));
            due.is_postponed = true;
            orders.requeue_by(until);
        }
        due
    }

    fn order(&mut self, Due { changes, is_undoing, .. }: Due, config: &DaemonConfig, orders: &mut ReconcileOutcome) {
        self.tell_of_removals(&changes, orders);
        (self.view.in_sync, self.is_undoing) = (false, is_undoing);
        let scope = scope_of(&changes, config, &self.observed);
        let within = changes.iter().any(deletes_sets).then_some(DELETION_WINDOW);
        orders.order = Some(Order { session: self.session, changes: changes.into(), scope, within });
    }

    /// How many metric sets of the daemon go with these changes; rather too many where it has not told of them yet.
    pub(in crate::controller) fn sets_deleted_by(&self, changes: &[Change], now: Now) -> usize {
        let is_new = |name: &Name| {
            let is_untold = matches!(self.collecting(name), CollectionState::Connecting | CollectionState::NoSets);
            let since = self.view.producers.get(name).map_or(MonoTime::ORIGIN, |found| found.unready_since);
            is_untold && now.mono < since + SETS_MADE_WITHIN
        };
        let deleted = changes.iter().filter(|change| deletes_sets(change)).map(|change| match &change.subject {
            Subject::Plugin(plugin) => self.observed.plugins.get(plugin).map_or(0, |found| found.sets.len()),
            Subject::ProducerStopped(name) if is_new(name) => ASSUMED_SETS_PER_PRODUCER,
            Subject::ProducerStopped(name) | Subject::Producer(name) => {
                // A set that was never looked up is only a name.
                self.observed.producers.get(name).map_or(0, |found| found.ready_sets().count())
            }
            _ => 0,
        });
        deleted.sum()
    }

    /// If somebody else has changed the daemon, doubts what it was sent: now, or as soon as another doubt is allowed.
    fn mind_meddlers(&mut self, site: &Site, is_paused: bool, orders: &mut ReconcileOutcome, now: Now) {
        if !is_paused && self.doubts.take_due(now) {
            self.last_applied.doubt();
            let (cluster, name) = (&site.cluster, &self.target.daemon);
            let is_subscribed_to = site.relations.subscriptions(cluster, name).next().is_some();
            // A daemon also counts the subscriptions of its aggregators. The operator need not hear of these, and has
            // been told of a fight.
            if !is_subscribed_to && !self.contest.is_on() {
                let what = format!("somebody else has changed {name}: making sure that it is as configured");
                orders.facts.push(Fact::news(what));
            }
        }
        if self.contest.take_end(now) {
            orders.facts.push(Fact::news(format!("nobody undoes any more what maestro does to {}", self.name())));
        }
        orders.requeue_by(earlier(self.doubts.due_at().filter(|_| !is_paused), self.contest.ends_at()));
    }

    /// Tells of the updaters that go because they are called like maestro's, although no maestro is known to have made them.
    fn tell_of_removals(&self, changes: &[Change], orders: &mut ReconcileOutcome) {
        let updaters = changes.iter().filter(|change| matches!(change.subject, Subject::Updater(_)));
        for updater in updaters.filter(|_| !self.last_applied.has_updaters()).filter_map(removed_updater) {
            let what = format!("removing updater {updater} of {}", self.name());
            let why = "it is called like those of maestro, and the configuration has no such updater";
            orders.facts.push(Fact::news(what).because(why));
        }
    }

    fn collecting(&self, producer: &Name) -> CollectionState {
        self.view.producers.get(producer).map_or(CollectionState::Stopped, ProducerView::state)
    }

    fn until_sets_may_go(&self, site: &Site, schedule: &UpdateSchedule, now: Now) -> Duration {
        // If its process was stopped for a while, it first answers what others have asked meanwhile.
        let rest = self.up_since + TICK_MARGIN - now.mono;
        rest + until_deletion_is_safe(now.wall + rest, &schedule.ticks_affecting(&site.relations, self.name()))
    }

    /// Takes note that there is nothing to send now.
    fn settle(&mut self, site: &Site, is_postponed: bool, is_weighed: bool, orders: &mut ReconcileOutcome) {
        orders.source_changed = !std::mem::replace(&mut self.view.source.is_configured, true);
        if is_weighed {
            let weighed = Some(self.weigh_sets(site));
            orders.source_changed |= self.view.source.sets != weighed;
            self.view.source.sets = weighed;
        }
        self.contest.has_foreign_change &= is_postponed;
        if !is_postponed && !std::mem::replace(&mut self.view.in_sync, true) {
            orders.needs_replan = true;
            debug!("{} is as configured", self.name());
        }
    }

    /// Asks the daemon for what maestro waits for: the progress of producers, its sets, or its counter of commands.
    fn ask(&mut self, site: &Site, assignment: &Assignment, orders: &mut ReconcileOutcome, now: Now) {
        let stopping = self.observed.producers.iter().filter(|(_, found)| found.state == ProducerState::Stopping);
        let mut awaited: BTreeSet<Name> = stopping.map(|(producer, _)| producer.clone()).collect();
        awaited.extend(self.reconnections.producers().cloned());
        let is_urgent = !awaited.is_empty();
        awaited.extend(assignment.awaited.iter().cloned());
        let is_calm = awaited.is_empty();
        orders.checkpoint = Some(if is_calm { Activity::AtRest } else { Activity::Busy });
        let is_unready = |found: &ProducerView| {
            matches!(found.state(), CollectionState::Connecting | CollectionState::NoSets | CollectionState::NotReady)
        };
        let mut unready: Vec<_> = self.view.producers.iter().filter(|(_, found)| is_unready(found)).collect();
        if !self.awaits_sets && unready.len() > ILL_AT_ONCE {
            unready.select_nth_unstable_by_key(ILL_AT_ONCE, |(_, found)| found.seen_at);
            unready.truncate(ILL_AT_ONCE);
        }
        awaited.extend(unready.into_iter().map(|(producer, _)| producer.clone()));
        awaited.extend(self.unheard_advertisers(site).map(|(advertiser, _)| advertiser.clone()));
        let scope = if self.poll_sets_at.take_if(|at| *at <= now.mono).is_some() {
            self.polled_at = Some(now.mono);
            Some(Scope { plugins: true, ..Scope::default() })
        } else if self.read_counter_at.take_if(|at| *at <= now.mono).is_some() {
            Some(Scope::default())
        } else {
            let pause = if is_urgent {
                SHORT_PAUSE
            } else if is_calm && !self.awaits_sets {
                ILL_PAUSE
            } else {
                self.until_a_set_may_be_ready(site, now)
            };
            let question = self.questions.next(&awaited, &self.observed, pause, now);
            question.map_err(|at| orders.requeue_by(at)).ok()
        };
        orders.requeue_by(earlier(self.poll_sets_at, self.read_counter_at));
        if let Some(scope) = scope {
            orders.order = Some(Order { session: self.session, changes: Arc::default(), scope, within: None });
        }
    }

    /// How long until another set may be ready. Updaters look sets up at their ticks.
    fn until_a_set_may_be_ready(&self, site: &Site, now: Now) -> Duration {
        let updaters = site.group_of(self.name()).map(|group| group.updaters.as_slice()).unwrap_or_default();
        let until_tick = until_next_tick(updaters, now.wall);
        let is_boosted = self.boosts.next_deadline().is_some();
        let longest = if is_boosted { BOOSTED_MOVE_PAUSE } else { LONGEST_MOVE_PAUSE };
        (until_tick + AFTER_A_TICK).clamp(SHORTEST_MOVE_PAUSE, longest)
    }
}

impl ReconcileOutcome {
    /// Leaves out the changes that delete metric sets: they have to wait.
    pub(in crate::controller) fn remove_deletions(&mut self) {
        let Some(order) = &mut self.order else { return };
        order.changes = order.changes.iter().filter(|change| !deletes_sets(change)).cloned().collect();
        if order.changes.is_empty() {
            self.order = None;
            self.checkpoint = Some(Activity::Busy);
        }
    }
}

/// Whether a change deletes sets. That must not happen near a tick: it kills a storing aggregator of the development
/// line that is fetching them ([`crate::ldmsd::operations::deadly`]).
fn deletes_sets(change: &Change) -> bool {
    change.steps.iter().any(|step| matches!(step.command.verb, Verb::PrdcrStop | Verb::Term))
}

/// The updater that a change removes, if it removes one.
fn removed_updater(change: &Change) -> Option<Name> {
    let first = change.steps.first().filter(|step| step.command.verb == Verb::UpdtrStop)?;
    first.command.get(Attribute::Name).map(Name::from)
}

/// How long a change that removes an updater has to wait, because that updater still has to make the tick that its
/// successor misses; 0 for any other change.
fn removal_delay(change: &Change, config: &DaemonConfig, now: Now) -> Duration {
    let Some(on_daemon) = removed_updater(change) else { return Duration::ZERO };
    let successors = config.updaters.iter().filter(|wanted| belongs_to(&on_daemon, &wanted.name));
    successors.map(|successor| until_current_tick_done(successor, now.wall)).max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Updater, UpdaterMode};

    use crate::ldmsd::Command;
    use crate::notation::Interval;

    /// An updater that ticks 300 ms after the full second.
    fn updater() -> Updater {
        Updater {
            name: "updtr_0".into(),
            mode: UpdaterMode::Pull,
            interval: Interval::from_us(1_000_000),
            offset: Some(Interval::from_us(300_000)),
            perm: None,
            producers: vec![".*".into()],
            sets: Vec::new(),
        }
    }

    #[test]
    fn only_an_updater_that_has_a_successor_waits_for_its_tick() {
        let config = DaemonConfig { updaters: vec![updater().into()], ..DaemonConfig::default() };
        let now = Now::from_micros(0, 7_100_000);
        let command = |verb, name: &str| Command::new(verb).with(Attribute::Name, name).into();
        let removal = |name: &str| {
            Change::visible(
                Subject::Updater(name.into()),
                vec![command(Verb::UpdtrStop, name), command(Verb::UpdtrDel, name)],
            )
        };
        assert_eq!(removal_delay(&removal("updtr_0.1"), &config, now), Duration::from_millis(300));
        assert_eq!(removal_delay(&removal("updtr_1"), &config, now), Duration::ZERO, "nothing takes its place");
        assert_eq!(removal_delay(&removal("boost-1"), &config, now), Duration::ZERO);
        let start = Change::visible(Subject::Updater("updtr_0".into()), vec![command(Verb::UpdtrStart, "updtr_0")]);
        assert_eq!(removal_delay(&start, &config, now), Duration::ZERO);
    }
}
