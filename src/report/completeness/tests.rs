use std::ops::Range;

use super::record::{HOUR_MS, expired};
use super::*;
use crate::config::model::{Cluster, Exemption, Relations};
use crate::config::parse::parse_valid;
use crate::report::status::Exempted;
use crate::report::{ClusterEvent, Code, Extent, Gap, Lack, SamplerGap};
use crate::simulation::testbed::golden;
use crate::util::{Name, NameSet, hostlist};

const START_MS: u64 = 500_000 * HOUR_MS;
const DAY_S: u64 = 86_400;

fn cluster() -> Cluster {
    parse_valid(
        "daemons: [ { names: 'n[1-4],agg', hosts: 'h[1-5]', endpoints: [ { ports: 411, maestro_comm: true } ] } ]
samplers: [ { daemons: 'n[1-3]', plugins: [ meminfo, loadavg ] } ]
plugins: { meminfo: { interval: 1s }, loadavg: { interval: 1s } }
aggregators: [ { daemons: agg, peers: [ { daemons: 'n[1-4]', updaters: [ { interval: 1s } ] } ] } ]",
    )
}

fn names(list: &str) -> NameSet {
    hostlist::expand(list).unwrap().into_iter().map(Name::from).collect()
}

fn ms(second: u64) -> u64 {
    START_MS + second * 1_000
}

/// Looks every 10 s, from the first to the last of `seconds`. `down` has the nodes without data.
fn watch(journal: &mut Journal, seconds: Range<u64>, listed: &str, down: &[&str]) {
    let lack = Lack { extent: Extent::NoData, code: Code::from("SAMPLER_DOWN".to_owned()) };
    for second in (seconds.start..=seconds.end).step_by(10) {
        let lacks = down.iter().map(|node| (Name::from(*node), lack.clone())).collect();
        journal.look(Look { at_ms: ms(second), every_ms: 10_000, samplers: names(listed), lacks });
    }
}

fn report(pages: &Pages, hostlists: &[&str], seconds: Range<u64>) -> Completeness {
    let hostlists: Vec<String> = hostlists.iter().map(ToString::to_string).collect();
    Completeness::of(pages, &cluster(), &hostlists, ms(seconds.start)..ms(seconds.end)).unwrap()
}

/// Returns the seconds without a known gap, without data, with partial data, and not observed.
fn seconds(pages: &Pages, hostlist: &str, period: Range<u64>) -> [u64; 4] {
    let row = &report(pages, &[hostlist], period).hostlists[0];
    [row.no_known_gap_ms, row.no_data_ms, row.partial_ms, row.not_observed_ms].map(|ms| ms / 1_000)
}

fn lose(journal: &mut Journal, node: &str, sets: usize, period: Range<u64>) {
    let (from_ms, until_ms) = (ms(period.start), ms(period.end));
    let each = [(Name::from(node), SamplerGap { from_ms, until_ms, sets })].into();
    let gap = Gap { samples: 9, from_ms, until_ms, samplers: names(node), each };
    let event = ClusterEvent { code: Code::from("FAILOVER_COMPLETE".to_owned()), ..ClusterEvent::default() };
    journal.add_loss(until_ms, &event.with(Some(gap)), &cluster(), &Relations::of(&cluster()));
}

#[test]
fn gap_lasts_from_midway_between_two_looks_across_pages() {
    let mut journal = Journal::new(1);
    watch(&mut journal, 0..100, "n[1-4]", &[]);
    watch(&mut journal, 110..8_000, "n[1-4]", &["n1"]);
    watch(&mut journal, 8_010..9_000, "n[1-4]", &[]);
    assert_eq!(seconds(&journal.pages(), "n1", 0..9_000), [1_100, 7_900, 0, 0]);
    assert_eq!(seconds(&journal.pages(), "h[1-2]", 100..200), [105, 95, 0, 0]);
}

#[test]
fn time_before_the_record_and_between_two_leaders_is_not_observed() {
    let (mut first, mut second) = (Journal::new(1), Journal::new(2));
    watch(&mut first, 100..200, "n[1-4]", &["n1"]);
    watch(&mut second, 240..300, "n[1-4]", &["n1"]);
    let pages = first.pages().into_iter().chain(second.pages()).collect();
    assert_eq!(seconds(&pages, "n1", 0..400), [0, 160, 0, 240]);
    assert_eq!(seconds(&pages, "n2", 0..400), [160, 0, 0, 240]);
    assert_eq!(seconds(&pages, "n2", 240..309), [60, 0, 0, 0], "the next look is not due");
    assert_eq!(seconds(&Pages::new(), "n2", 0..400), [0, 0, 0, 400]);
}

#[test]
fn steps_of_the_clock_count_no_time_twice_and_no_skipped_time_as_good() {
    let mut journal = Journal::new(1);
    for period in [0..100, 50..150, 300..400] {
        watch(&mut journal, period, "n[1-4]", &["n1"]);
    }
    assert_eq!(seconds(&journal.pages(), "n[1-2]", 0..400), [250, 250, 0, 300]);
}

#[test]
fn node_counts_only_while_it_is_listed() {
    let mut journal = Journal::new(1);
    watch(&mut journal, 0..100, "n[1-3],old", &["old"]);
    watch(&mut journal, 110..200, "n[1-4]", &[]);
    assert_eq!(seconds(&journal.pages(), "old", 0..200), [0, 105, 0, 0]);
    assert_eq!(seconds(&journal.pages(), "n4", 0..200), [95, 0, 0, 0]);
    assert!(Completeness::of(&journal.pages(), &cluster(), &["older".into()], ms(0)..ms(200)).is_err());
}

#[test]
fn overlapping_losses_count_once_and_the_nodes_own_cause_wins() {
    let (mut leader, mut follower) = (Journal::new(1), Journal::new(2));
    watch(&mut leader, 0..1_000, "n[1-4]", &["n1"]);
    watch(&mut leader, 1_010..3_000, "n[1-4]", &[]);
    lose(&mut follower, "n1", 2, 905..1_105);
    lose(&mut follower, "n2", 1, 100..400);
    let pages = leader.pages().into_iter().chain(follower.pages()).collect();
    assert_eq!(seconds(&pages, "n1", 0..3_000), [1_895, 1_105, 0, 0]);
    assert_eq!(seconds(&pages, "n2", 0..3_000), [2_700, 0, 300, 0]);
}

#[test]
fn stored_pages_are_not_written_again_but_one_that_has_grown_is() {
    let mut journal = Journal::new(1);
    watch(&mut journal, 0..3_500, "n[1-4]", &[]);
    let mut stored = journal.pages();
    watch(&mut journal, 3_510..3_700, "n[1-4]", &[]);
    journal.mark_stored(&stored);
    assert_eq!(journal.pages().len(), 2);
    stored.extend(journal.pages());
    journal.mark_stored(&stored);
    assert_eq!((journal.pages().len(), journal.has_news()), (1, false));
    assert_eq!(seconds(&stored, "n1", 0..3_700), [3_700, 0, 0, 0]);
}

#[test]
fn record_keeps_35_days_within_32_mib_and_the_last_list() {
    let (mut journal, mut stored) = (Journal::new(1), Pages::new());
    for hour in 0..37 * 24 {
        watch(&mut journal, hour * 3_600..hour * 3_600 + 100, if hour == 0 { "n[1-2]" } else { "n[1-3]" }, &[]);
        stored.extend(journal.pages());
        journal.mark_stored(&stored);
    }
    for name in expired(&stored, ms(37 * DAY_S)) {
        stored.remove(&name);
    }
    assert_eq!(stored.len(), 35 * 24 + 2);
    assert_eq!(seconds(&stored, "n3", 0..37 * DAY_S)[0], (35 * 24 + 1) * 100);
    assert_eq!(expired(&stored, ms(400 * DAY_S)), [""; 0], "the clock is a year ahead");
    watch(&mut journal, 400 * DAY_S..400 * DAY_S + 100, "n[1-3]", &[]);
    stored.extend(journal.pages());
    assert_eq!(expired(&stored, ms(400 * DAY_S)).len(), 1, "its first hour replaces the oldest");

    let large: Pages = (0..40).map(|hour| (format!("{:013}-1-1-0", ms(hour * 3_600)), "x".repeat(1 << 20))).collect();
    assert_eq!(
        expired(&large, ms(2 * DAY_S)).iter().rev().collect::<Vec<_>>(),
        large.keys().take(8).collect::<Vec<_>>()
    );
}

#[test]
fn names_that_do_not_fold_fit_into_values_of_etcd() {
    let samplers: NameSet = (0..30_000_u64).map(|node| Name::from(format!("{:060x}x", node * 2_654_435_761))).collect();
    let lack = Lack { extent: Extent::NoData, code: Code::default() };
    let lacks = samplers.iter().map(|node| (node.clone(), lack.clone())).collect();
    let look = Look { at_ms: ms(0), every_ms: 90_000, samplers, lacks };
    let mut journal = Journal::new(1);
    journal.look(look.clone());
    journal.look(Look { at_ms: ms(90), ..look.clone() });
    assert!(journal.pages().values().all(|text| text.len() < 1 << 20));
    assert_eq!(seconds(&journal.pages(), look.samplers.last().unwrap(), 0..90), [0, 90, 0, 0]);
}

/// Three hours with a late start, an outage of `n[1-2]`, a restart, a drain, and a time without a leader.
fn eventful_record() -> Pages {
    let mut journal = Journal::new(1);
    watch(&mut journal, 1_000..2_000, "n[1-4]", &[]);
    watch(&mut journal, 2_010..2_020, "n[1-4]", &["n1"]);
    watch(&mut journal, 2_030..4_000, "n[1-4]", &["n1", "n2"]);
    watch(&mut journal, 4_010..4_100, "n[1-4]", &["n2"]);
    watch(&mut journal, 4_110..5_000, "n[1-4]", &[]);
    lose(&mut journal, "n3", 1, 2_000..2_300);
    let terms = Exemption { reason: "DIMM".to_owned(), ..Exemption::default() };
    journal.set_drains(&[Exempted { daemons: names("n[3-4]"), terms }]);
    watch(&mut journal, 5_010..6_000, "n[1-4]", &["n4"]);
    journal.set_drains(&[]);
    lose(&mut journal, "n3", 2, 5_990..6_000);
    journal.set_drains(&[]);
    watch(&mut journal, 6_010..7_000, "n[1-4]", &[]);
    watch(&mut journal, 7_600..10_800, "n[1-4]", &[]);
    journal.pages()
}

#[test]
fn incidents_have_their_period_nodes_and_cause_and_drains_stand_apart() {
    let report = report(&eventful_record(), &[], 0..10_800);
    let describe = |it: &Incident| {
        let [from, until] = [it.from_ms, it.until_ms].map(|ms| (ms - START_MS) / 1_000);
        format!("{:?} {from}-{until} {} {} {}", it.kind, it.nodes.folded(), it.node_ms / 1_000, it.reason)
    };
    assert_eq!(
        Vec::from_iter(report.incidents.iter().map(describe)),
        [
            "NoData 2005-4105 n[1-2] 4080 ",
            "Partial 2000-2300 n3 300 ",
            "Drained 5005-6005 n4 1000 DIMM",
            "Drained 5990-6000 n3 10 DIMM",
            "NotObserved 7000-7600  2400 ",
        ]
    );
    golden::compare("ctrl/report.txt", &report.to_string());
}

#[test]
fn percentages_count_from_the_start_of_the_record_but_the_earlier_keys_do_not() {
    let pages = eventful_record();
    let whole = report(&pages, &["n4"], 0..10_800);
    assert_eq!((whole.from_ms, whole.record_from_ms), (ms(0), Some(ms(1_000))));
    assert_eq!(seconds(&pages, "n4", 0..10_800), [8_200, 1_000, 0, 1_600]);
    let recorded =
        Times { no_known_gap_ms: 8_200_000, drained_ms: 1_000_000, not_observed_ms: 600_000, ..Times::default() };
    assert_eq!(whole.hostlists[0].recorded, Some(recorded));

    let within = report(&pages, &["n4"], 7_200..8_000);
    assert_eq!((within.record_from_ms, within.hostlists[0].recorded.unwrap().not_observed_ms), (None, 400_000));
}

#[test]
fn bars_add_up_to_the_report_and_name_the_incidents_of_their_time() {
    let index = Index::of(&eventful_record(), &cluster(), ms(7)..ms(10_800));
    let (report, timeline) = (index.report(&cluster(), &[]).unwrap(), index.timeline(&cluster(), &[]).unwrap());
    assert_eq!(timeline.rows.len(), 2);
    for (row, drawn) in report.hostlists.iter().zip(&timeline.rows) {
        let sum = |field: fn(&Times) -> u64| drawn.bars.iter().map(|bar| field(&bar.times)).sum();
        let times = Times {
            no_known_gap_ms: sum(|it| it.no_known_gap_ms),
            no_data_ms: sum(|it| it.no_data_ms),
            partial_ms: sum(|it| it.partial_ms),
            drained_ms: sum(|it| it.drained_ms),
            not_observed_ms: sum(|it| it.not_observed_ms),
        };
        assert_eq!(Some(times), row.recorded);
    }
    let kinds_at = |second: u64| {
        let row = &timeline.rows[0];
        let bar = row.bars.iter().find(|bar| (bar.from_ms..bar.until_ms).contains(&ms(second))).unwrap();
        Vec::from_iter(bar.incidents.iter().map(|position| row.incidents[*position].kind))
    };
    assert_eq!(kinds_at(1_500), []);
    assert_eq!(kinds_at(2_200), [IncidentKind::NoData, IncidentKind::Partial]);
    assert_eq!(kinds_at(7_300), [IncidentKind::NotObserved]);
}

#[test]
fn drain_excuses_only_the_part_of_a_loss_after_its_start() {
    let mut journal = Journal::new(1);
    watch(&mut journal, 0..1_000, "n[1-4]", &[]);
    let terms = Exemption { since_ms: Some(ms(400)), ..Exemption::default() };
    journal.set_drains(&[Exempted { daemons: names("n[1-3]"), terms }]);
    for (node, loss, expected) in [("n1", 100..500, (300, 100)), ("n2", 450..500, (0, 50)), ("n3", 0..50, (50, 0))] {
        lose(&mut journal, node, 2, loss);
        let times = report(&journal.pages(), &[node], 0..1_000).hostlists[0].recorded.unwrap();
        assert_eq!((times.no_data_ms / 1_000, times.drained_ms / 1_000), expected, "{node}");
    }
}

#[test]
fn drain_that_the_previous_release_has_recorded_stands_apart() {
    let (from_ms, until_ms) = (ms(0), ms(100));
    let gap = format!(r#""from_ms":{from_ms},"until_ms":{until_ms},"extent":"no_data","code":"SAMPLER_DRAINED""#);
    let pages = Pages::from([(format!("{from_ms}-1-1-0"), format!(r#"{{"gap":{{{gap},"nodes":"n1"}}}}"#))]);
    assert_eq!(report(&pages, &["n1"], 0..100).hostlists[0].recorded.unwrap().drained_ms, 100_000);
}
