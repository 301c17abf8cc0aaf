//! The metrics that are derived from the status of this maestro instance at each scrape.

use std::collections::BTreeMap;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;
use serde::Serialize;
use serde_json::Value;

use super::{Gauges, Labels, PREFIX};
use crate::http::Overview;
use crate::report::catalog::condition_codes;
use crate::report::status::{Aggregator, DaemonState, Group, Status, Uncollected, UncollectedReason, rejection};
use crate::report::{Code, Condition, Severity};

/// Builds the registry for one scrape. `cluster` is the merged status of all instances.
pub(super) fn registry(overview: &Overview, cluster: &Status) -> Registry {
    let mut all = GaugeRegistry(Registry::with_prefix(PREFIX));
    let version = vec![("version", env!("CARGO_PKG_VERSION"))];
    all.0.register("build", "Always 1. The label gives the version of maestro", Info::new(version));
    all.add_one(
        "result",
        "Overall result of the whole cluster, as the exit status of `maestro_ctrl status`: 0 is OK, 1 is WARNING and 2 \
         is CRITICAL",
        (!cluster.is_spare).then(|| f64::from(cluster.verdict(0) as u8)),
    );
    add_condition_gauges(&mut all, if overview.status.is_spare { &[] } else { &cluster.assessment.conditions });
    add_instance_gauges(&mut all, overview);
    add_configuration_gauges(&mut all, &overview.status);
    add_loss_gauges(&mut all, &overview.status);
    add_daemon_gauges(&mut all, &overview.status);
    add_group_gauges(&mut all, &overview.status.groups);
    all.0.register(
        "received_messages",
        "Messages of a subscribed stream or message tag that the aggregator has received since its ldmsd started",
        received_messages(&overview.status.groups),
    );
    all.0
}

/// A subscription without messages has a series under its own name, so that an alert can tell it from an unknown one.
fn received_messages(groups: &[Group]) -> Family<Labels, Counter> {
    let mut counts: BTreeMap<Labels, u64> = BTreeMap::new();
    for (group, aggregator) in groups.iter().flat_map(|group| group.aggregators.iter().map(move |one| (group, one))) {
        for subscribed in &aggregator.subscriptions {
            let Some(received) = &subscribed.received else { continue };
            let labels = |name: &str| {
                vec![
                    ("group", group.name.to_string()),
                    ("aggregator", aggregator.name.to_string()),
                    ("kind", subscribed.kind.key().to_owned()),
                    ("name", name.to_owned()),
                ]
            };
            // Two expressions can match the same tag.
            counts.extend(received.iter().map(|arrivals| (labels(&arrivals.name), arrivals.count)));
            if received.is_empty() {
                counts.insert(labels(&subscribed.name), 0);
            }
        }
    }
    let counters = Family::<Labels, Counter>::default();
    for (labels, count) in counts {
        counters.get_or_create(&labels).inc_by(count);
    }
    counters
}

struct GaugeRegistry(Registry);

impl GaugeRegistry {
    /// Adds a gauge without labels. It has no series if the value is `None`.
    fn add_one(&mut self, name: &str, help: &str, value: impl Into<Option<f64>>) {
        self.add(name, help, value.into().map(|value| (Vec::new(), value)));
    }

    fn add(&mut self, name: &str, help: &str, values: impl IntoIterator<Item = (Labels, f64)>) {
        let gauges = Gauges::default();
        for (labels, value) in values {
            gauges.get_or_create(&labels).set(value);
        }
        self.0.register(name, help, gauges);
    }
}

/// Every code has a series for every severity, so that a series drops to 0 instead of disappearing.
fn add_condition_gauges(all: &mut GaugeRegistry, current: &[Condition]) {
    let mut counts: BTreeMap<(Code, &str), usize> = BTreeMap::new();
    for code in condition_codes() {
        for severity in [Severity::Critical, Severity::Warning, Severity::Well] {
            counts.insert((code.clone(), severity_label(severity)), 0);
        }
    }
    for condition in current {
        *counts.entry((condition.code.clone(), severity_label(condition.severity))).or_default() += 1;
    }
    all.add(
        "conditions",
        "Current conditions of the whole cluster, as listed by `maestro_ctrl status`",
        counts.into_iter().map(|((code, severity), count)| {
            (vec![("code", code.to_string()), ("severity", severity.to_owned())], count as f64)
        }),
    );
}

fn severity_label(severity: Severity) -> &'static str {
    match severity {
        Severity::Critical => "critical",
        Severity::Warning => "warning",
        Severity::Moving | Severity::Drained | Severity::Well | Severity::Unknown => "info",
    }
}

fn add_instance_gauges(all: &mut GaugeRegistry, Overview { me, status, unready, .. }: &Overview) {
    // The working instance does not know of a spare, so both count one.
    let expected = || status.maestros.iter().filter(|maestro| !status.is_spare || maestro.name == *me);
    let alive = expected().filter(|maestro| maestro.is_alive).count();
    let leads = status.maestros.iter().any(|maestro| maestro.name == *me && maestro.leads);
    all.add_one("ready", "1 if this instance is ready, as reported by /readyz", f64::from(unready.is_none()));
    all.add_one("leader", "1 if this instance is the leader. The sum over all instances should be 1", f64::from(leads));
    all.add_one("instances", "Expected number of maestro instances", expected().count() as f64);
    all.add_one("instances_alive", "Number of running maestro instances, as seen by this instance", alive as f64);
}

fn add_configuration_gauges(all: &mut GaugeRegistry, Status { configuration, .. }: &Status) {
    let revision = configuration.revision.map(|revision| revision as f64);
    all.add_one("configuration_revision", "etcd revision of the active configuration", revision);
    all.add_one(
        "configuration_held_back",
        "1 if a newer configuration is not being applied, because it has an error or removes more than `--max-removed` allows",
        f64::from(configuration.is_held_back),
    );
    let since_ms = configuration.since_ms;
    let since = (since_ms > 0).then_some(since_ms as f64 / 1000.0);
    all.add_one(
        "configuration_timestamp_seconds",
        "Unix time at which this instance applied the active configuration",
        since,
    );
}

fn add_loss_gauges(all: &mut GaugeRegistry, status: &Status) {
    let missing: usize = status.findings.iter().filter_map(|fact| fact.lost).sum();
    all.add_one(
        "missing_metric_sets",
        "Metric sets that are not reaching an aggregator or store that should receive them",
        missing as f64,
    );
    let status = &*status.with_exemptions_applied();
    let found = status.findings.iter().filter(|fact| fact.severity == Severity::Critical).count();
    let refused =
        status.refusals.iter().filter(|refusal| rejection(refusal, status).severity == Severity::Critical).count();
    all.add_one(
        "loss_causes",
        "Number of critical problems that cause sample loss while the producers are still being collected. \
         Examples are a full disk and a rejected storage policy",
        (found + refused) as f64,
    );
}

fn add_daemon_gauges(all: &mut GaugeRegistry, status: &Status) {
    let mut daemons: BTreeMap<(&str, String), usize> = BTreeMap::new();
    for aggregator in status.aggregators() {
        *daemons.entry(("aggregator", json_tag(&aggregator.state))).or_default() += 1;
    }
    let drained = status.drained.iter().map(|one| one.daemons.len()).sum::<usize>();
    all.add_one(
        "samplers_out_of_service",
        "Samplers that an operator has drained, whether they are up or down",
        drained as f64,
    );
    all.add_one(
        "paused",
        "1 if an operator has paused all daemons, which disables failover",
        f64::from(status.is_paused()),
    );
    all.add(
        "ldms_daemons",
        "Daemons of this instance that are up, by the LDMS version that they run",
        status.versions.iter().map(|one| (vec![("version", label_text(&one.version))], one.daemons.len() as f64)),
    );
    all.add_one(
        "daemons_awaiting_restart",
        "Daemons of this instance on which a change takes effect only when they restart",
        status.daemons_awaiting_restart().len() as f64,
    );
    let samplers = &status.samplers;
    let down = samplers.down.iter().map(|down| down.daemons.len()).sum();
    for (state, count) in [("up", samplers.up.len()), ("down", down), ("unknown", samplers.unknown.len())] {
        daemons.insert(("sampler", state.to_owned()), count);
        daemons.entry(("aggregator", state.to_owned())).or_default();
    }
    all.add(
        "daemons",
        "Daemons that this instance manages",
        daemons
            .into_iter()
            .map(|((kind, state), count)| (vec![("kind", kind.to_owned()), ("state", state)], count as f64)),
    );
}

/// Removes the characters that would end a label value from a text that a daemon has sent.
fn label_text(text: &str) -> String {
    text.replace(|character: char| character.is_control() || "\"\\".contains(character), "")
}

/// Returns the tag of a state or reason in the JSON API, for use as a label value.
fn json_tag(state: &impl Serialize) -> String {
    let json = serde_json::to_value(state).unwrap_or_default();
    json.get("is").and_then(Value::as_str).unwrap_or_default().to_owned()
}

fn add_group_gauges(all: &mut GaugeRegistry, groups: &[Group]) {
    let of_group = |group: &Group| vec![("group", group.name.to_string())];
    all.add(
        "group_producers",
        "Producers that the group should collect",
        groups.iter().map(|group| (of_group(group), group.producers as f64)),
    );
    all.add(
        "moving_producers",
        "Producers that are being moved between aggregators of the group",
        groups.iter().map(|group| {
            let moving: usize = group.moving.iter().map(|moving| moving.producers.len()).sum();
            (of_group(group), moving as f64)
        }),
    );
    all.add(
        "uncollected_producers",
        "Producers of the group that are not being collected, including drained samplers",
        groups.iter().flat_map(|group| {
            uncollected_counts_by_reason(group, |_| true)
                .into_iter()
                .map(move |(reason, count)| (vec![("group", group.name.to_string()), ("reason", reason)], count as f64))
        }),
    );
    all.add(
        "missed_producers",
        "Producers of the group that are not being collected, excluding drained samplers. Use this metric for alerts",
        groups.iter().flat_map(|group| {
            uncollected_counts_by_reason(group, |these| !these.is_drained)
                .into_iter()
                .map(move |(reason, count)| (vec![("group", group.name.to_string()), ("reason", reason)], count as f64))
        }),
    );
    let aggregators = groups.iter().flat_map(|group| group.aggregators.iter().map(move |one| (group, one)));
    let mut each = |name: &str, help: &str, value: &dyn Fn(&Group, &Aggregator) -> Option<f64>| {
        let values = aggregators.clone().filter_map(|(group, aggregator)| {
            let labels = vec![("group", group.name.to_string()), ("aggregator", aggregator.name.to_string())];
            Some((labels, value(group, aggregator)?))
        });
        all.add(name, help, values);
    };
    each(
        "aggregator_up",
        "1 if the aggregator is up, 0 if it is down or its state is not known yet",
        &|_, aggregator| Some(f64::from(matches!(aggregator.state, DaemonState::Up | DaemonState::Returning { .. }))),
    );
    each(
        "aggregator_drained",
        "1 if the aggregator is drained, either by an operator or because it cannot store data",
        &|_, aggregator| Some(f64::from(aggregator.drained.is_some())),
    );
    each("aggregator_producers", "Producers that are assigned to the aggregator", &|_, aggregator| {
        Some(aggregator.producers.len() as f64)
    });
    each(
        "aggregator_fair_producers",
        "Producers that the aggregator would have if its group were perfectly balanced, taking weights into account",
        &|group, aggregator| Some(group.producers as f64 * target_load_fraction(group, aggregator)),
    );
    each("aggregator_sets", "Metric sets that the aggregator is collecting from its producers", &|_, aggregator| {
        Some(aggregator.sets as f64)
    });
    each("aggregator_set_memory_bytes", "Memory that the aggregator has for metric sets", &|_, aggregator| {
        Some(aggregator.set_memory?.total_bytes as f64)
    });
    each("aggregator_set_memory_used_bytes", "Memory that the metric sets of the aggregator use", &|_, aggregator| {
        Some(aggregator.set_memory?.used_bytes as f64)
    });
    each(
        "aggregator_load_bytes_per_second",
        "Data rate of the metric sets that are assigned to the aggregator",
        &|_, aggregator| aggregator.load_bytes_per_s,
    );
    each(
        "aggregator_fair_load_bytes_per_second",
        "Data rate that the aggregator would have if its group were perfectly balanced, taking weights into account",
        &|group, aggregator| {
            aggregator.load_bytes_per_s?;
            let loads = group.aggregators.iter().filter_map(|aggregator| aggregator.load_bytes_per_s);
            Some(loads.sum::<f64>() * target_load_fraction(group, aggregator))
        },
    );
    each(
        "newest_sample_age_seconds",
        "Age of the newest sample from the aggregator's most delayed producer",
        &|_, aggregator| aggregator.stalest.as_ref().map(|stalest| stalest.age_ms as f64 / 1000.0),
    );
}

/// Returns the fraction of its group's load that an aggregator should currently have.
fn target_load_fraction(group: &Group, aggregator: &Aggregator) -> f64 {
    let weight = |aggregator: &Aggregator| match aggregator.state {
        DaemonState::Up if aggregator.drained.is_none() => f64::from(aggregator.weight_percent),
        _ => 0.0,
    };
    let total: f64 = group.aggregators.iter().map(weight).sum();
    if total > 0.0 { weight(aggregator) / total } else { 0.0 }
}

/// Counts the uncollected producers of a group by reason. Every known reason is included, even with a count of 0.
fn uncollected_counts_by_reason(group: &Group, include: impl Fn(&Uncollected) -> bool) -> BTreeMap<String, usize> {
    let known = [
        UncollectedReason::NotPlanned,
        UncollectedReason::NoAggregator,
        UncollectedReason::AggregatorSilent,
        UncollectedReason::DaemonDown { reason: Default::default() },
        UncollectedReason::NotConnected,
        UncollectedReason::NoSets,
        UncollectedReason::NotReady,
        UncollectedReason::Stale,
    ];
    let mut reasons: BTreeMap<String, usize> = known.iter().map(|why| (json_tag(why), 0)).collect();
    for uncollected in group.uncollected.iter().filter(|these| include(these)) {
        *reasons.entry(json_tag(&uncollected.why)).or_default() += uncollected.producers.len();
    }
    reasons
}
