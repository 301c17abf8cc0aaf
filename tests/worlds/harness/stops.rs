//! Checks that maestro stops a producer only for a reason that the simulated daemons show. The check applies at rest
//! and to one event on prompt daemons. All other stops only count towards the totals.

use std::time::Duration;

use maestro::config::model::{AggregatorGroup, Producer};
use maestro::desired::{Change, Subject};
use maestro::ldmsd::Verb;
use maestro::ldmsd::observation::{ObservedProducer, ProducerState};
use maestro::util::Name;

use super::agents::PROBE_DEADLINE_US;
use super::bystanders::is_broken;
use super::history::FaultCategory;
use super::judgement::Rule;
use super::ldmsd_defects::LdmsdDefect;
use super::recovery::takes_producer;
use super::world::{SECOND_US, World};

/// For this long after a host returns, maestro may make its peers reconnect.
const DEAD_CONNECTIONS_END_US: u64 = 15 * SECOND_US;
/// For this long after its return, an aggregator may have looked up the same sets on two daemons.
const LOOKED_UP_TWICE_US: u64 = 30 * SECOND_US;
/// The longest wait between two attempts of TCP to connect.
const TCP_BACKOFF_US: u64 = 64 * SECOND_US;
/// The longest time that a recovered aggregator may have to wait before it is trusted again.
const LONGEST_TRUST_DELAY_US: u64 = 310 * SECOND_US;

impl World {
    /// Checks that a producer is stopped only if it delivers nothing or another aggregator already collects it. On its
    /// preferred aggregator, if that stayed up, a producer may be stopped only to be re-created.
    pub(crate) fn check_stops(&mut self, aggregator: &Name, changes: &[Change]) {
        let stops: Vec<&Name> = changes
            .iter()
            .filter_map(|change| match &change.subject {
                Subject::ProducerStopped(producer) => Some(producer),
                _ => None,
            })
            .collect();
        if stops.is_empty() || is_broken(aggregator) {
            return;
        }
        let Some((_, group)) = self.group_of(aggregator) else { return };
        let daemon = self.network.daemon(self.host(aggregator));
        if daemon.is_some_and(|daemon| stops.iter().any(|producer| daemon.has_hung_copy(producer))) {
            // Restarting the producer loses samples of its other sets, so it counts as a failure.
            self.accept_defect(aggregator, LdmsdDefect::HungCopy);
            self.history.record_momentary_fault(self.network.now_us, Some(aggregator), FaultCategory::Hangs);
        }
        if stops.iter().any(|producer| self.needs_binding(aggregator, producer, &group)) {
            // Only a new lookup lets a policy bind to another list of metrics, which can cost the other sets samples.
            return self.history.record_momentary_fault(self.network.now_us, Some(aggregator), FaultCategory::Hangs);
        }
        let has_slow_aggregator = self.history.reply_delays_us.keys().any(|daemon| self.group_of(daemon).is_some());
        if has_slow_aggregator || self.longest_tick_us() >= self.slowest_us() {
            return;
        }
        let is_storing = self.query(aggregator, Verb::StrgpStatus).is_some_and(|policies| policies.contains("RUNNING"));
        if is_storing && !self.refusing.contains_key(aggregator) {
            self.check_stops_during_boosts(aggregator, &group, &stops);
        }
        if self.is_balanced_by_sets(&group) {
            // Moves that result from a split or a weight change are checked through their samples.
            return;
        }
        // A subscription takes effect when its producer connects. The producer may have connected too early if the
        // subscription is new or another instance manages the sampler.
        let started_us = if self.etcd.is_some() { self.history.maestro_started_us } else { 0 };
        let began_us = self.history.configured_us.max(started_us);
        if !group.subscriptions.is_empty() && self.now_us() < began_us + DEAD_CONNECTIONS_END_US {
            return;
        }
        let homes = self.homes(&group);
        // A producer may just have been removed by a configuration that this instance has not received yet.
        for producer in stops.into_iter().filter_map(|name| group.producers.get(name)) {
            let Some(home) = homes.get(&producer.name) else { continue };
            if let Some(harm) = self.harm_of_stop(aggregator, home, producer, &group)
                && !self.delivers_nothing(aggregator, producer)
                && !self.needs_new_connection(aggregator, producer, &group)
            {
                self.violation(Rule::NeedlessStop, format!("{} is stopped on {aggregator}, {harm}", producer.name));
            }
        }
    }

    /// Returns whether the nodes have had several lists of metrics, and one of them has no policy on an aggregator.
    fn needs_binding(&self, aggregator: &Name, producer: &Name, group: &AggregatorGroup) -> bool {
        let Some(daemon) = self.network.daemon(self.host(aggregator)) else { return false };
        let mut schemas = group.stores.values().filter_map(|policy| policy.schema.as_deref());
        self.history.has_several_lists() && schemas.any(|schema| daemon.has_unbound_set(producer, schema))
    }

    /// Returns why a stop needs a reason, unless it is the end of a move.
    fn harm_of_stop(
        &mut self,
        aggregator: &Name,
        home: &Name,
        producer: &Producer,
        group: &AggregatorGroup,
    ) -> Option<&'static str> {
        let now_us = self.now_us();
        if home == aggregator
            && !self.cluster.daemons[home].drained
            && self.history.undisturbed_since(home, now_us.saturating_sub(LONGEST_TRUST_DELAY_US))
        {
            return Some("its preferred aggregator, which stayed up");
        }
        // A move need not preserve what only the updater of another client fetches.
        let own_group = self.resolved.groups.values().find(|group| group.aggregators.contains(aggregator))?;
        let is_selected = own_group.updaters.iter().any(|updater| takes_producer(updater, &producer.name));
        if !is_selected || !self.is_up(&producer.daemon) || !self.collects(aggregator, &producer.name) {
            return None;
        }
        let just_lost_us = now_us - PROBE_DEADLINE_US - 2 * SECOND_US;
        let is_covered = group.aggregators.iter().filter(|other| *other != aggregator).any(|other| {
            self.collects(other, &producer.name)
                || self.will_fetch_next_sample(other, &producer.name, group)
                || !self.history.undisturbed_since(other, just_lost_us)
        });
        // An aggregator that has just returned may have looked up the same sets on two daemons. Its connections must be
        // closed before either daemon deletes those sets.
        let may_lose_sets = self.was_out_within(aggregator, LOOKED_UP_TWICE_US);
        (!is_covered && !may_lose_sets).then_some("and no other aggregator collects it")
    }

    /// Returns whether a daemon has failed, or was beyond maestro's control, within the last `us` microseconds.
    fn was_out_within(&self, daemon: &Name, us: u64) -> bool {
        let is_out = |category: FaultCategory| {
            category.is_failure()
                || matches!(category, FaultCategory::OutOfReach | FaultCategory::Impaired | FaultCategory::DataCut)
        };
        self.history.faults_since(daemon, self.now_us() - us).any(is_out)
    }

    /// Returns whether no samples come through a producer, so that its stop loses none.
    fn delivers_nothing(&mut self, aggregator: &Name, producer: &Producer) -> bool {
        let (name, source) = (&producer.name, &producer.daemon);
        let is_disconnected =
            self.producers_on(aggregator).get(name).is_some_and(|found| found.state == ProducerState::Disconnected);
        let only_stands_by = self.settings.standby && !self.collected_on(aggregator).contains(name);
        let is_empty_aggregator = self.group_of(source).is_some() && self.sets_on(source).is_empty();
        is_disconnected
            || only_stands_by
            || is_empty_aggregator
            || (!self.cuts.is_empty() && !self.network.has_data_path(self.host(aggregator), self.host(source)))
            || self.network.is_connect_blocked(self.host(aggregator), name, self.host(source))
            || self.network.conditions(self.host(aggregator)).loses_large_responses
            || self.network.conditions(self.host(aggregator)).has_full_disk
            || self.stuck_on(aggregator).contains(name)
    }

    /// Returns whether maestro has a reason to close the connection of a working producer.
    fn needs_new_connection(&mut self, aggregator: &Name, producer: &Producer, group: &AggregatorGroup) -> bool {
        let (name, source) = (&producer.name, &producer.daemon);
        // Any setting that a daemon does not report may have changed.
        let has_changed =
            self.routes_changed_within(5 * SECOND_US).any(|route| route.has_new_connection && route.sampler == *source);
        // A connection to a host that is silent, or has just come back, may be dead.
        let may_be_dead = self.was_out_within(source, DEAD_CONNECTIONS_END_US);
        // After an outage, TCP can delay the advertisement to one aggregator, and another one stands in meanwhile.
        let stands_in = producer.is_advertised()
            && self
                .history
                .faults_since(source, self.now_us() - TCP_BACKOFF_US)
                .any(|category| category == FaultCategory::Silent);
        // If the two lookups have raced, which ldmsd does not show, only a disconnection saves the set.
        let may_have_raced =
            self.network.daemon(self.host(aggregator)).is_some_and(|daemon| daemon.has_contested_set(name));
        has_changed
            || may_be_dead
            || stands_in
            || may_have_raced
            || self.has_other_attributes(aggregator, name, group)
            || self.may_look_up_twice(aggregator, source)
            || self.has_unexplained_rival(aggregator, name)
    }

    /// Returns whether an aggregator has looked up a producer's sets, and its next tick is late enough to fetch them.
    fn will_fetch_next_sample(&mut self, aggregator: &Name, producer: &Name, group: &AggregatorGroup) -> bool {
        group.updaters.iter().all(|updater| updater.interval.duration() >= Some(Duration::from_secs(2)))
            && self.collected_on(aggregator).contains(producer)
            && self.producers_on(aggregator).get(producer).is_some_and(|found| found.ready_sets().next().is_some())
    }

    /// Checks that a storing aggregator stops no working producer while it runs a temporary updater.
    fn check_stops_during_boosts(&mut self, aggregator: &Name, group: &AggregatorGroup, stops: &[&Name]) {
        let stuck = self.stuck_on(aggregator);
        let producers = self.producers_on(aggregator);
        let calm_since_us = self.now_us().saturating_sub(DEAD_CONNECTIONS_END_US);
        let is_working = |source: &Name| {
            !self.is_hung(source)
                && !self.network.is_silent(self.host(source))
                && self.history.undisturbed_since(source, calm_since_us)
        };
        let is_delivering = |producer: &&Name| {
            producers.get(*producer).is_some_and(ObservedProducer::is_ready)
                && !stuck.contains(*producer)
                && group.producers.get(*producer).is_some_and(|configured| is_working(&configured.daemon))
        };
        let ready: Vec<&Name> = stops.iter().copied().filter(is_delivering).collect();
        if ready.is_empty() {
            return;
        }
        let updaters = self.updaters_on(aggregator);
        // A producer keeps its ready sets after it has left its last updater, but nothing fetches them.
        let is_fetched = |producer: &&Name| updaters.values().any(|found| found.producers.contains(*producer));
        let Some(producer) = ready.into_iter().find(is_fetched) else { return };
        if updaters.values().any(|found| found.running && found.name.starts_with("boost-")) {
            self.violation(
                Rule::NeedlessStop,
                format!("{producer} is stopped on {aggregator} while a temporary updater is running"),
            );
        }
    }

    /// Returns whether `upstream`, or the level before it, is giving up producers so soon after a start of one that
    /// `downstream` may have looked their sets up on both owners. maestro then disconnects the two for the handover.
    fn may_look_up_twice(&mut self, downstream: &Name, upstream: &Name) -> bool {
        let sources =
            self.group_of(upstream).into_iter().flat_map(|(_, group)| group.producers.into_inner().into_values());
        let path: Vec<Name> = sources.map(|producer| producer.daemon).chain([upstream.clone()]).collect();
        let since_us = self.now_us() - self.slowest_us() - DEAD_CONNECTIONS_END_US;
        let has_started = self.history.commands_since(since_us).any(|sent| {
            sent.command.verb == Verb::PrdcrStartRegex && (sent.daemon == *downstream || path.contains(&sent.daemon))
        });
        has_started && path.iter().any(|aggregator| self.shares_sets_with_its_group(aggregator))
    }

    /// Returns whether another aggregator of its group has one of an aggregator's metric sets, as in a handover.
    fn shares_sets_with_its_group(&mut self, aggregator: &Name) -> bool {
        let Some((_, group)) = self.group_of(aggregator) else { return false };
        let own = self.sets_on(aggregator);
        group.aggregators.iter().any(|other| other != aggregator && !self.sets_on(other).is_disjoint(&own))
    }

    /// Returns whether a new instance finds that another producer holds the name of one of this producer's sets.
    /// ldmsd does not show whether the two lookups have raced, so the instance must assume that.
    fn has_unexplained_rival(&mut self, aggregator: &Name, producer: &Name) -> bool {
        let held = self.sets_on(aggregator);
        let sets = self.producers_on(aggregator).remove(producer).map_or_default(|found| found.sets);
        self.now_us() < self.history.maestro_started_us + DEAD_CONNECTIONS_END_US
            && sets.iter().any(|set| !set.state.is_ready() && held.contains(&set.instance))
    }

    /// Returns whether samples of `producer` have recently reached `aggregator`.
    fn collects(&mut self, aggregator: &Name, producer: &Name) -> bool {
        let found = self.producers_on(aggregator).remove(producer);
        if self.is_hung(aggregator) || found.is_none_or(|found| found.ready_sets().next().is_none()) {
            return false;
        }
        let now_us = self.now_us();
        let host = self.host(aggregator);
        let last_us = self.history.collected_us.get(&(host.to_owned(), producer.to_string()));
        last_us.is_some_and(|last_us| now_us - last_us < 5 * SECOND_US / 2 + self.slowest_us())
    }
}
