//! The metrics of this maestro instance, in the Prometheus text format.
//!
//! Each instance reports only the daemons that it manages. An instance that is cut off from etcd keeps reporting its
//! groups while another instance manages them, so queries must take the maximum per group before they sum. Labels name
//! groups, aggregators, commands and codes, but never samplers, so the number of series stays small in a large cluster.
//!
//! `maestro_result` and `maestro_conditions` are the exceptions: each instance reports them for the whole cluster. One
//! instance's status would be wrong, because another instance may know that an unconnected producer's sampler is down.
//!
//! The help texts are also the descriptions in `src/guide/metrics.md`: `GOLDEN=write cargo test --test guide reference`.

mod state;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use prometheus_client::encoding::prometheus_text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Metric, Registry};

use super::Overview;
use crate::ldmsd::Verb;
use crate::report::status::Status;
use crate::report::{ClusterEvent, MetricUpdate};

/// The values of the `reason` label for moved producers.
const MOVE_REASON_LABELS: [&str; 4] = ["loss", "return", "balance", "drain"];

/// The prefix of all metric names.
const PREFIX: &str = "maestro";

type Labels = Vec<(&'static str, String)>;

/// A family of gauges, one per label set. An empty family exports no series.
type Gauges = Family<Labels, Gauge<f64, AtomicU64>>;

/// The metrics that maestro updates while it runs. Cheap to clone: all clones share the same values.
#[derive(Debug, Clone)]
pub struct Metrics {
    registry: Arc<Registry>,
    moves: Family<Labels, Counter>,
    lost: Counter,
    refusals: Family<Labels, Counter>,
    last_takeover: Gauges,
    probes: Histogram,
    etcd_up: Gauges,
    etcd_is_full: Gauges,
    etcd_size: Gauges,
}

/// Creates a metric and registers it.
fn register<M: Metric + Clone + Default>(registry: &mut Registry, name: &str, help: &str) -> M {
    let metric = M::default();
    registry.register(name, help, metric.clone());
    metric
}

/// Sets the gauge that has no labels.
fn set_unlabeled_gauge(gauges: &Gauges, value: f64) {
    gauges.get_or_create(&Vec::new()).set(value);
}

impl Default for Metrics {
    fn default() -> Metrics {
        let mut registry = Registry::with_prefix(PREFIX);
        // From half a millisecond to 8 s.
        let probes = Histogram::new(exponential_buckets(0.0005, 2.0, 15));
        let metrics = Metrics {
            moves: register(&mut registry, "moved_producers", "Producers that were moved to another aggregator"),
            refusals: register(
                &mut registry,
                "refusals",
                "Commands that a daemon rejected. Retries that fail in the same way are not counted again",
            ),
            lost: register(
                &mut registry,
                "lost_samples",
                "Estimated number of lost samples. A gap is counted when samples start to arrive again",
            ),
            last_takeover: register(
                &mut registry,
                "last_takeover_seconds",
                "Duration of the last failover, from when maestro detected the failure until all affected producers were collected again",
            ),
            probes: {
                registry.register("probe_seconds", "Response time of daemons to health probes", probes.clone());
                probes
            },
            etcd_up: register(&mut registry, "etcd_up", "1 if this instance can reach etcd"),
            etcd_is_full: register(
                &mut registry,
                "etcd_out_of_space",
                "1 if etcd is rejecting all writes because its database is full",
            ),
            etcd_size: register(
                &mut registry,
                "etcd_size_bytes",
                "Size of the etcd database. etcd rejects all writes when the size reaches its quota, 2 GiB by default",
            ),
            registry: Arc::new(registry),
        };
        // Initialize the counters to 0, because Prometheus does not see the first value of a series as an increase.
        for reason in MOVE_REASON_LABELS {
            metrics.record_moves(reason, 0);
        }
        for verb in Verb::ALL.iter().filter(|verb| !verb.is_query()) {
            metrics.record_refusals(verb.word(), 0);
        }
        metrics
    }
}

impl Metrics {
    /// Updates the metrics from an event.
    pub fn record_event(&self, fact: &ClusterEvent) {
        self.lost.inc_by(fact.gap.as_ref().map_or(0, |gap| gap.samples));
        match fact.measured {
            Some(MetricUpdate::Moves(reason)) => {
                self.record_moves(reason, fact.moves.iter().map(|moving| moving.producers.len()).sum());
            }
            Some(MetricUpdate::Refusal(command)) => self.record_refusals(command, 1),
            Some(MetricUpdate::Takeover(after)) => {
                set_unlabeled_gauge(&self.last_takeover, after.as_secs_f64());
            }
            None => {}
        }
    }

    fn record_refusals(&self, command: &str, count: u64) {
        self.refusals.get_or_create(&vec![("command", command.to_owned())]).inc_by(count);
    }

    fn record_moves(&self, reason: &'static str, producers: usize) {
        self.moves.get_or_create(&vec![("reason", reason.to_owned())]).inc_by(producers as u64);
    }

    /// Returns the histogram in which the agents record the response times of probes, in seconds.
    pub(crate) fn probes(&self) -> Histogram {
        self.probes.clone()
    }

    /// Records whether etcd is reachable, its database size, and whether it is full. Unknown values are not exported.
    pub fn set_etcd_state(&self, is_up: bool, size_bytes: Option<u64>, is_full: Option<bool>) {
        set_unlabeled_gauge(&self.etcd_up, f64::from(is_up));
        for (gauges, value) in
            [(&self.etcd_size, size_bytes.map(|bytes| bytes as f64)), (&self.etcd_is_full, is_full.map(f64::from))]
        {
            match value {
                Some(value) => set_unlabeled_gauge(gauges, value),
                None => gauges.clear(),
            }
        }
    }

    /// Returns all metrics in the Prometheus text format. `conditions` are those of the whole cluster.
    pub(super) fn render(&self, overview: &Overview, cluster: &Status) -> String {
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = encode(&mut text, &state::registry(overview, cluster));
        let _ = encode(&mut text, &self.registry);
        text
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::process::{Command, Stdio};
    use std::time::Duration;

    use super::*;
    use crate::report::catalog::instances::NoLeader;
    use crate::report::status::{
        Aggregator, Arrivals, Assessment, Configuration, DaemonState, Gaps, Group, Maestro, Newest, Subscribed,
        SubscriptionKind, Uncollected, UncollectedReason,
    };

    fn aggregator(name: &str, state: DaemonState, weight_percent: u32) -> Aggregator {
        let subscribed = |kind, name: &str, received| Subscribed { kind, name: name.into(), received, unlisted: 0 };
        let arrivals = Some(vec![Arrivals { name: r#"app"} 1\"#.into(), count: 12, last_ms: 1 }]);
        Aggregator {
            subscriptions: vec![
                subscribed(SubscriptionKind::Stream, "io", Some(Vec::new())),
                subscribed(SubscriptionKind::MessageTag, "ap", arrivals.clone()),
                subscribed(SubscriptionKind::MessageTag, "app", arrivals),
            ],
            weight_percent,
            sets: 2,
            load_bytes_per_s: Some(1000.0),
            stalest: Some(Newest { producer: "node-1".into(), age_ms: 1500 }),
            ..Aggregator::new(name.into(), state)
        }
    }

    fn overview() -> Overview {
        let down = DaemonState::Down { reason: "test".into() };
        let uncollected = Uncollected {
            why: UncollectedReason::Stale,
            producers: ["node-1".into()].into_iter().collect(),
            ..Uncollected::default()
        };
        let aggregators = vec![
            aggregator("agg-1", DaemonState::Up, 100),
            aggregator("agg-2", DaemonState::Up, 50),
            aggregator("agg-3", down, 100),
        ];
        let group =
            Group { producers: 9, uncollected: vec![uncollected], ..Group::new("agg-[1-3]".into(), 1, aggregators) };
        let me = Maestro { name: "vm".into(), is_alive: true, leads: true, suspended: None, silent: None };
        let configuration = Configuration { since_ms: 1, revision: Some(7), ..Configuration::default() };
        let status = Status { maestros: vec![me], configuration, groups: vec![group], ..Status::default() };
        Overview {
            me: "vm".into(),
            status,
            cluster: Arc::default(),
            unready: None,
            is_starting: false,
            others: Vec::new(),
            working_address: None,
            gaps_of_absent: Gaps::default(),
        }
    }

    #[test]
    fn rejections_start_at_zero_so_that_the_first_one_is_an_increase() {
        let text = Metrics::default().render(&overview(), &Status::default());
        assert!(text.contains("maestro_refusals_total{command=\"config\"} 0\n"), "{text}");
    }

    /// Returns metrics of every kind, and their text.
    fn rendered() -> (Metrics, String) {
        let metrics = Metrics::default();
        metrics.record_moves("loss", 3);
        let measuring = |measured| ClusterEvent { measured: Some(measured), ..ClusterEvent::default() };
        metrics.record_event(&measuring(MetricUpdate::Refusal("prdcr_add")));
        metrics.record_event(&measuring(MetricUpdate::Takeover(Duration::from_millis(900))));
        metrics.probes().observe(0.002);
        metrics.set_etcd_state(true, Some(20_480), Some(false));
        let text = metrics.render(
            &overview(),
            &Status {
                assessment: Assessment { conditions: vec![NoLeader {}.into()], ..Assessment::default() },
                ..Status::default()
            },
        );
        (metrics, text)
    }

    #[test]
    fn metrics_show_the_state_and_the_events() {
        let (metrics, text) = rendered();
        for expected in [
            "maestro_build_info{version=\"",
            "maestro_uncollected_producers{group=\"agg-[1-3]\",reason=\"stale\"} 1.0\n",
            "maestro_aggregator_fair_producers{group=\"agg-[1-3]\",aggregator=\"agg-2\"} 3.0\n",
            "maestro_aggregator_fair_producers{group=\"agg-[1-3]\",aggregator=\"agg-3\"} 0.0\n",
            "maestro_newest_sample_age_seconds{group=\"agg-[1-3]\",aggregator=\"agg-1\"} 1.5\n",
            "maestro_conditions{code=\"NO_LEADER\",severity=\"warning\"} 1.0\n",
            "maestro_conditions{code=\"SAMPLER_DOWN\",severity=\"critical\"} 0.0\n",
            "maestro_etcd_size_bytes 20480.0\n",
            "maestro_received_messages_total{group=\"agg-[1-3]\",aggregator=\"agg-1\",kind=\"stream\",name=\"io\"} 0\n",
            r#"aggregator="agg-1",kind="message_tag",name="app\"} 1\\"} 12"#,
            "maestro_refusals_total{command=\"prdcr_add\"} 1\n",
            "maestro_moved_producers_total{reason=\"drain\"} 0\n",
        ] {
            assert!(text.contains(expected), "{expected:?} is not in:\n{text}");
        }
        metrics.set_etcd_state(true, None, None);
        assert!(
            !metrics.render(&overview(), &Status::default()).contains("\nmaestro_etcd_size_bytes "),
            "it is not known any more"
        );
    }

    #[test]
    #[ignore = "needs Prometheus; `tests/run.sh --all` runs it"]
    fn metrics_pass_promtool_check() {
        let (_, text) = rendered();
        let mut promtool = Command::new("promtool");
        promtool.args(["check", "metrics"]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut promtool = promtool.spawn().expect("install promtool (Debian: apt-get install prometheus)");
        promtool.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
        let output = promtool.wait_with_output().unwrap();
        let complaints = String::from_utf8_lossy_owned([output.stdout, output.stderr].concat());
        assert_eq!((output.status.success(), complaints), (true, String::new()), "{text}");
    }
}
