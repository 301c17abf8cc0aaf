//! A value of each type that is written as JSON, with every optional field set.
//!
//! The struct literals and the matches are exhaustive on purpose. If a new field or variant breaks the build, give it a
//! value that is not omitted from the JSON, then describe it in `src/guide/json.md`.

use std::collections::BTreeMap;

use maestro::config::model::Exemption;
use maestro::dry_run::{self, AggregatorForecast, Collected, Forecast, Move, State};
use maestro::placement::{Candidate, PlacementInput, Reach, Tolerance, Unit, Weight};
use maestro::report::StatusReason;
use maestro::report::catalog::daemons::SamplerDown;
use maestro::report::completeness::{Bar, Cause, Completeness, Incident, Timeline, TimelineRow, WorstNode};
use maestro::report::status::{
    AgeBucket, Aggregator, Arrivals, Assessment, CodeSummary, Configuration, DaemonCondition, DaemonDetail,
    DaemonState, DaemonSummary, DataPath, Down, Drained, Evidence, Exempted, Gaps, Group, Hold, Maestro, Newest, Node,
    NodeRun, Refusal, Restarts, Rollout, RunningVersion, Samplers, Sick, Status, StatusText, Subscribed,
    SubscriptionKind, Uncollected, UncollectedReason, VersionCaveat,
};
use maestro::report::{Condition, DerivedContainer, Gap, LoggedEvent, MemoryUse, Moving, Severity};
use maestro::util::NameSet;
use serde_json::{Value, json};

/// One value of each variant of an enum.
macro_rules! variants {
    ($type:ty: $($variant:ident $({ $field:ident: $value:expr })?),+) => {{
        type Enum = $type;
        let _is_exhaustive = |value: Enum| match value {
            $(Enum::$variant { .. } => ()),+
        };
        vec![$(Enum::$variant $({ $field: $value })?),+]
    }};
}

fn text() -> String {
    "text".to_owned()
}

fn reason() -> StatusReason {
    StatusReason { phrase: text(), may_be_running: true, is_silent: true, has_other_auth: true }
}

fn names() -> NameSet {
    ["node-1".into()].into_iter().collect()
}

fn terms() -> Exemption {
    Exemption { since_ms: Some(1), until_ms: Some(2), until_up: true, by: text(), reason: text() }
}

fn moving() -> Moving {
    Moving { from: "agg-1".into(), to: "agg-2".into(), producers: names() }
}

fn refusal() -> Refusal {
    Refusal {
        subject: text(),
        command: text(),
        answer: text().into(),
        is_withheld: true,
        needs_restart: true,
        since_ms: 1,
        daemons: names(),
        policies: names(),
    }
}

fn condition() -> Condition {
    Condition {
        code: SamplerDown::CODE,
        key: text(),
        severity: Severity::Warning,
        what: text(),
        since_ms: Some(1),
        advice: text(),
        names: names(),
        group: Some("agg-[1-2]".into()),
        aggregator: Some(text().into()),
        object: text(),
        resolution: text(),
        lost: Some(1),
        among: Some(1),
        policies: names(),
        is_misdated: true,
        is_harmless: true,
        needs_restart: true,
        cases: vec![(1, names())],
        address: None,
        phrase: None,
        details: Condition::default().details,
    }
}

fn assessment() -> Assessment {
    let summary =
        CodeSummary { code: SamplerDown::CODE, severity: Severity::Warning, count: 1, what: text(), names: names() };
    Assessment {
        missing: names(),
        severity: Severity::Well,
        sentence: text(),
        conditions: vec![condition()],
        by_code: vec![summary],
        uncollected: names(),
    }
}

fn states() -> Vec<DaemonState> {
    variants!(DaemonState: Unknown, Up, Returning { in_s: 1 }, Down { reason: reason() })
}

fn aggregator(state: DaemonState) -> Aggregator {
    let newest = Newest { producer: "node-1".into(), age_ms: 1 };
    Aggregator {
        name: "agg-1".into(),
        state,
        since_ms: Some(1),
        drained: Some(Drained {
            terms: terms(),
            is_configured: true,
            is_unable: true,
            is_too_slow: true,
            wrote_nothing: true,
            left: 1,
            waits_for: Some(Hold::Tick),
        }),
        weight_percent: 100,
        producers: names(),
        sets: 1,
        set_memory: Some(MemoryUse { used_bytes: 1, total_bytes: 2 }),
        load_bytes_per_s: Some(1.5),
        newest: Some(newest.clone()),
        stalest: Some(newest),
        subscriptions: subscriptions(),
        containers: vec![DerivedContainer {
            policy: "mem".into(),
            schema: text(),
            container: text(),
            packs_arrays: true,
            plugin: Some("procstat".into()),
            configured_plugin: Some("vmstat".into()),
            nodes: names(),
        }],
    }
}

fn subscriptions() -> Vec<Subscribed> {
    let arrivals = Arrivals { name: text(), count: 1, last_ms: 1 };
    vec![
        Subscribed { kind: SubscriptionKind::Stream, name: text(), received: None, unlisted: 0 },
        Subscribed { kind: SubscriptionKind::MessageTag, name: text(), received: Some(vec![arrivals]), unlisted: 1 },
    ]
}

fn group() -> Group {
    let uncollected = Uncollected {
        why: UncollectedReason::Stale,
        cause: text(),
        cause_key: text(),
        is_drained: true,
        is_first: true,
        aggregator: Some("agg-1".into()),
        since_ms: 1,
        producers: names(),
    };
    Group {
        name: "agg-[1-2]".into(),
        level: 1,
        is_placed: true,
        producers: 4,
        aggregators: states().into_iter().map(aggregator).collect(),
        uncollected: vec![uncollected],
        moving: vec![moving()],
        pinned: names(),
        unreached: names(),
        under_test: names(),
        disconnected: names(),
        lacking_policies: names(),
        awaited_pauses: names(),
        blocked_by: names(),
        unstopped: names(),
        slow_stores: names(),
        sick: Sick { samplers: names(), producers: names() },
        collected_twice: names(),
        ages: vec![AgeBucket { age_s: 1, producers: names() }],
        stores: names(),
        stores_unseen: true,
        sends_rows: true,
        advertised: [("node-1".into(), "node-1:411".into())].into(),
    }
}

pub(crate) fn status() -> Status {
    let exempted = Exempted { daemons: names(), terms: terms() };
    let down = Down { reason: reason(), since_ms: 1, is_older: true, daemons: names() };
    let maestro =
        Maestro { name: "mgmt-1".into(), is_alive: true, leads: true, suspended: Some(text()), silent: Some(text()) };
    Status {
        versions: vec![RunningVersion {
            version: "4.5.3".to_owned(),
            daemons: names(),
            caveat: Some(VersionCaveat::Newer),
        }],
        awaiting_restart: names(),
        restarts: vec![Restarts { count: 3, repeated_since_ms: Some(1), daemons: names() }],
        rollout: Rollout {
            revision: Some(1),
            pending: names(),
            evidence: Some(vec![Evidence { after_ms: 1, daemons: names() }]),
        },
        cluster: "small".to_owned(),
        at_ms: 1,
        maestros: vec![maestro],
        is_spare: false,
        maestro_version: "0.7.0".into(),
        configuration: Configuration {
            max_removed_percent: Some(25),
            since_ms: 1,
            revision: Some(1),
            daemons: 7,
            copy: Some(text()),
            problem: Some(text()),
            condition: Some(condition()),
            is_held_back: true,
        },
        groups: vec![group()],
        samplers: Samplers { up: names(), unknown: names(), down: vec![down] },
        drained: vec![exempted.clone()],
        paused: vec![exempted],
        ages: BTreeMap::new(),
        refusals: vec![refusal()],
        findings: vec![condition()],
        gaps: Gaps { incidents: 1, samples: 1, uncounted: 1, buffered_exits: 1, last_ms: 1 },
        assessment: assessment(),
        words: StatusText {
            verdict: text(),
            sentence: text(),
            aggregators: [("agg-1".into(), text())].into(),
            samplers: text(),
            service: vec![text()],
        },
    }
}

fn node() -> Node {
    Node {
        version: Some("4.5.3".to_owned()),
        awaits_restart: true,
        restarts: Some(3),
        default_component_id: Some(1),
        name: "node-1".into(),
        host: text(),
        state: DaemonState::Up,
        since_ms: Some(1),
        severity: Severity::Drained,
        drained: Some(terms()),
        paused: Some(terms()),
        aggregator: Some("agg-1".into()),
        why: text(),
        newest_age_s: Some(1),
        not_stored: vec![text()],
        has_no_plugin: true,
    }
}

fn daemon_detail() -> DaemonDetail {
    let data_path = |on| DataPath {
        is_unmanaged: true,
        is_obstructed: true,
        producer: "node-1".into(),
        group: "agg-[1-2]".into(),
        aggregator: Some("agg-1".into()),
        why: Some(UncollectedReason::Stale),
        stores: vec!["csv".into()],
        on,
        steps: vec![text()],
    };
    DaemonDetail {
        default_component_id: Some(1),
        daemon: "node-1".into(),
        host: text(),
        state: DaemonState::Up,
        since_ms: Some(1),
        drained: Some(terms()),
        paused: Some(terms()),
        newest_age_s: Some(1),
        not_stored: vec![text()],
        plugins: vec!["meminfo".into()],
        intervals: [("meminfo".into(), text())].into(),
        stored_intervals: [("meminfo".into(), [("top".into(), text())].into())].into(),
        subscriptions: subscriptions(),
        paths: vec![data_path(vec![data_path(Vec::new())])],
        refusals: vec![refusal()],
        conditions: vec![DaemonCondition {
            affects_result: true,
            code: SamplerDown::CODE,
            severity: Severity::Warning,
            what: text(),
            since_ms: Some(1),
            advice: text(),
        }],
        about: vec![text()],
    }
}

fn event() -> LoggedEvent {
    LoggedEvent {
        object: "meminfo".into(),
        deleted_until_ms: Some(1),
        at_ms: 1,
        code: SamplerDown::CODE,
        is_warning: true,
        is_critical: true,
        is_resolved: true,
        text: text(),
        daemons: names(),
        group: Some("agg-[1-2]".into()),
        moves: vec![moving()],
        uncollected: names(),
        gap: Some(Box::new(Gap { samples: 1, from_ms: 1, until_ms: 2, samplers: names(), ..Gap::default() })),
        is_loss_unknown: true,
        may_lose_buffers: true,
    }
}

pub(crate) fn placement_input() -> PlacementInput {
    let candidate = Candidate {
        name: "agg-1".into(),
        capacity_percent: 100,
        is_up: true,
        is_schedulable: true,
        is_drained: false,
        is_drained_by_command: false,
        is_paused: true,
        is_unresponsive: true,
        cannot_store: true,
        lacks_policies: true,
        is_disconnected: true,
        most_producers: Some(9),
        unstored: names(),
    };
    PlacementInput {
        candidates: vec![candidate],
        producers: vec!["node-1".into(), "node-2:411".into()],
        units: vec![Unit { weight: Weight::unit(), home: Some(0), owner: Some(0), standby: None }; 2],
        is_weighed: false,
        band: Tolerance::default(),
        advertised: [("node-2:411".into(), Reach::new([0].into(), [0].into()))].into(),
        advertisers: [("node-2".into(), "node-2:411".into())].into(),
        is_placed: true,
        pace: Some(maestro::config::model::Pace { interval_us: 1_000_000, has_downstream: true, buffered_samples: 0 }),
    }
}

fn forecast() -> Forecast {
    let load = Collected { producers: 1, weight: Weight::unit() };
    Forecast {
        producers: 1,
        is_weighed: false,
        aggregators: vec![AggregatorForecast { name: "agg-1".into(), state: State::Up, before: load, after: load }],
        moves: vec![Move { from: None, to: "agg-1".into(), why: dry_run::MoveReason::New, producers: names() }],
        dropped: names(),
        uncollected: names(),
        unstored: names(),
        losses: None,
        above_best_percent: 0,
    }
}

/// The samples, each with its type name in `json.md`.
pub(crate) fn all() -> Vec<(&'static str, Value)> {
    let holds = variants!(
        Hold: Paused, DownstreamPaused, Pinned, Avoided, NeighborMoves, Disconnection, NewOwner, Report, JustStarted,
        EarlierHandover, FirstFetch, Tick, Stop, BatchFull, Other
    );
    let causes = variants!(
        UncollectedReason: NotPlanned, Unknown, NoAggregator, AggregatorSilent, DaemonDown { reason: reason() }, NotConnected, NoSets,
        NotReady, Stale
    );
    vec![
        ("Status", json!(status())),
        ("Node", json!(node())),
        ("Node range", json!(NodeRun { severity: Severity::Well, nodes: names() })),
        ("Story", json!(daemon_detail())),
        ("Event", json!(event())),
        ("Cause of gaps", json!(Cause::default())),
        ("Worst node", json!(WorstNode::default())),
        ("Incident", json!(Incident { reason: text(), ..Incident::default() })),
        ("Report", json!(Completeness { record_from_ms: Some(1), ..Completeness::default() })),
        ("Timeline", json!(Timeline { record_from_ms: Some(1), ..Timeline::default() })),
        ("Timeline row", json!(TimelineRow { bars: vec![Bar::default()], ..TimelineRow::default() })),
        ("Summary of stories", json!(DaemonSummary { headline: text(), daemons: names(), worst: vec![] })),
        ("Placement", json!(placement_input())),
        ("Plan", json!(forecast())),
        ("array of Why", json!(causes)),
        ("array of Severity", json!(variants!(Severity: Critical, Warning, Moving, Drained, Well, Unknown))),
        ("array of Planned state", json!(variants!(State: Up, Returning, New, Drained, Paused, Down, Gone))),
        ("array of Hold", json!(holds)),
        ("array of Move reason", json!(variants!(dry_run::MoveReason: Down, Drained, Gone, Home, Balance, New))),
        // Empty values show which fields can be null or omitted.
        ("Status", json!(Status::default())),
        ("Group", json!(Group::default())),
        ("Aggregator", json!(Aggregator::new("agg-1".into(), DaemonState::Up))),
        ("Aggregator drain", json!(Drained::default())),
        ("Uncollected", json!(Uncollected::default())),
        ("Down samplers", json!(Down::default())),
        ("Rejected command", json!(Refusal::default())),
        ("Condition", json!(Condition::default())),
        ("Daemon condition", json!(DaemonCondition::from(&Condition::default()))),
        ("Node", json!(Node::default())),
        ("Event", json!(LoggedEvent::default())),
        ("Candidate", json!(Candidate::named(&"agg-1".into()))),
    ]
}
