//! A written `offset` or `reconnect` that would lose samples is replaced, and any other stays.

use std::sync::Arc;

use maestro::config::model::Cluster;
use maestro::config_store::layout;
use maestro::desired::startup::StartupFiles;
use maestro::dry_run::impact::{ChangeKind, predict_changes};
use maestro::util::{Interval, Name};

use crate::{read, users_example};

/// Returns a cluster of ten samplers with `plugins`, and one aggregator for each list of updaters in `levels`.
fn chain(plugins: &[&str], levels: &[&str]) -> Cluster {
    let mut yaml = "daemons: [ { names: 'n[0-9],a[0-2]', hosts: 'n[0-9],a[0-2]', endpoints: [ { ports: 1, maestro_comm: true } ] } ]
aggregators:\n"
        .to_owned();
    for (level, (updaters, source)) in levels.iter().zip(["n[0-9]", "a0", "a1"]).enumerate() {
        yaml +=
            &format!("  - {{ daemons: a{level}, peers: [ {{ daemons: '{source}', updaters: [ {updaters} ] }} ] }}\n");
    }
    if !plugins.is_empty() {
        yaml += &format!("samplers: [ {{ daemons: 'n[0-9]', plugins: [ {} ] }} ]", plugins.join(", "));
    }
    read("chain.yaml", &yaml)
}

fn file(cluster: &Cluster, daemon: &str) -> String {
    StartupFiles::of(&Arc::new(cluster.clone())).file(&Name::from(daemon)).unwrap()
}

/// Returns an attribute of each `verb` command in a generated file, in milliseconds.
fn sent_ms(cluster: &Cluster, daemon: &str, verb: &str, attribute: &str) -> Vec<i64> {
    let value = |line: &str| {
        let text = line.split(' ').find_map(|word| word.strip_prefix(attribute)?.strip_prefix('='));
        text.map_or(0, |text| Interval::parse(text).unwrap().us().unwrap() / 1_000)
    };
    file(cluster, daemon).lines().filter(|line| line.split(' ').next() == Some(verb)).map(value).collect()
}

fn offsets_ms(plugins: &[&str], levels: &[&str]) -> Vec<i64> {
    let cluster = chain(plugins, levels);
    (0..levels.len()).flat_map(|level| sent_ms(&cluster, &format!("a{level}"), "updtr_add", "offset")).collect()
}

fn at(interval_s: u32, offset_ms: i64) -> String {
    format!("{{ interval: {interval_s}s, offset: {offset_ms}ms }}")
}

fn plugin(name: &str, interval_s: u32, offset_ms: i64) -> String {
    format!("{{ name: {name}, interval: {interval_s}s, offset: {offset_ms}ms }}")
}

#[test]
fn offset_that_collides_with_its_source_moves_and_takes_the_next_level_along() {
    let meminfo = &plugin("meminfo", 1, 0);
    for (written, used) in [
        ([0, 0], [150, 300]),
        ([49, 500], [150, 500]),
        ([-49, 500], [150, 500]),
        ([100, 100], [100, 250]),
        ([0, 200], [150, 300]),
        ([0, 250], [150, 250]),
    ] {
        assert_eq!(offsets_ms(&[meminfo], &[&at(1, written[0]), &at(1, written[1])]), used, "{written:?}");
    }
    assert_eq!(offsets_ms(&[&plugin("meminfo", 2, 0)], &[&at(1, 0), &at(2, 0)]), [150, 350]);
    assert_eq!(offsets_ms(&[&plugin("procnet", 1, 0)], &["{ interval: 1s, offset: 0, mode: auto }"]), [100]);
}

#[test]
fn zero_above_undescribed_sources_moves_unless_a_level_delays_their_samples() {
    assert_eq!(offsets_ms(&[], &[&at(1, 0)]), [150]);
    assert_eq!(offsets_ms(&[], &["{ interval: 1s, mode: onchange }", &at(1, 0)]), [0, 150]);
    assert_eq!(offsets_ms(&[], &["{ interval: 1s, mode: auto }", &at(1, 0)])[1], 0);
    assert_eq!(offsets_ms(&[], &[&at(1, 200)]), [200]);
}

#[test]
fn offsets_that_lose_nothing_stay() {
    for interval_s in [1, 2, 10, 60] {
        for [sampler, first, second] in [[0, 100, 200], [0, 200, 400], [1, 100, 200], [400, 0, 150], [0, 50, 500]] {
            let levels = [&*at(interval_s, first), &at(interval_s, second)];
            assert_eq!(offsets_ms(&[&plugin("meminfo", interval_s, sampler)], &levels), [first, second]);
        }
    }
    let plugins = [&*plugin("meminfo", 1, 0), &plugin("vmstat", 10, 200)];
    assert_eq!(offsets_ms(&plugins, &[&[at(1, 200), at(10, 400)].join(", ")]), [200, 400]);
    assert_eq!(offsets_ms(&[&plugin("meminfo", 1, 0)], &["{ interval: 1s, offset: 0, mode: auto }"]), [0]);
}

#[test]
fn users_example_keeps_its_written_times_in_etcd_and_its_plugins_keep_their_offsets() {
    let cluster = Arc::unwrap_or_clone(
        layout::IncrementalReader::default().read(&layout::write(&users_example()), None).unwrap(),
    );
    assert_eq!(cluster, users_example());
    assert_eq!(sent_ms(&cluster, "sampler-1", "start", "offset"), [0; 3]);
    for (daemon, offset_ms) in [("l1-aggs-11", 150), ("l2-agg", 300)] {
        assert_eq!(sent_ms(&cluster, daemon, "updtr_add", "offset"), [offset_ms]);
        let names_both = |line: &str| line.contains(&format!(" {offset_ms}ms")) && line.contains("written 0");
        assert!(file(&cluster, daemon).lines().any(|line| line.starts_with('#') && names_both(line)));
    }
}

#[test]
fn diff_names_both_offsets_once() {
    let replaced = |before: &str, after: &str| {
        let [before, after] = [before, after].map(|updater| chain(&[&plugin("meminfo", 1, 0)], &[updater]));
        let changes = predict_changes(before, after, None).into_iter();
        Vec::from_iter(changes.filter(|change| change.kind == ChangeKind::OffsetReplaced).map(|change| change.text))
    };
    for before in ["{ interval: 1s }", &at(1, 200)] {
        let texts = replaced(before, &at(1, 0));
        assert!(texts.len() == 1 && texts[0].contains(" 150ms") && texts[0].contains(" 0ms "), "{texts:?}");
    }
    assert_eq!(replaced(&at(1, 0), "{ interval: 1s, offset: 0, sets: [ x ] }"), [""; 0]);
    assert_eq!(replaced(&at(1, 0), &at(1, 200)), [""; 0]);
}

#[test]
fn reconnect_of_producers_is_shortened_only_among_many_timers() {
    let sent = |nodes: usize, reconnect: &str| {
        let yaml = format!(
            "daemons: [ {{ names: 'a,n[1-{nodes}]', hosts: 'a,n[1-{nodes}]', endpoints: [ {{ ports: 1 }} ] }} ]
aggregators: [ {{ daemons: a, peers: [ {{ daemons: 'n[1-{nodes}]', reconnect: {reconnect}, updaters: [ {{ interval: 1s }} ] }} ] }} ]"
        );
        sent_ms(&read("site.yaml", &yaml), "a", "prdcr_add", "reconnect")[0]
    };
    assert_eq!([sent(5, "20s"), sent(5, "1001ms"), sent(301, "20s")], [500, 500, 2_000]);
    assert_eq!([sent(4, "20s"), sent(5, "1s"), sent(5, "200ms"), sent(301, "1500ms")], [20_000, 1_000, 200, 1_500]);
}

#[test]
fn reconnect_of_advertisers_is_shortened_only_among_many_timers() {
    let sent = |aggregators: usize, reconnect: &str| {
        let yaml = format!(
            "daemons: [ {{ names: n, hosts: n, endpoints: [ {{ ports: 1 }} ] }} ]
samplers:
  - {{ daemons: n, plugins: [ {{ name: meminfo, interval: 2s }}, {{ name: vmstat, interval: 10s }} ] }}
  - {{ daemons: n, advertise: [ {{ hosts: 'a[1-{aggregators}]', port: 1, reconnect: {reconnect} }} ] }}"
        );
        sent_ms(&read("site.yaml", &yaml), "n", "advertiser_add", "reconnect")[0]
    };
    assert_eq!([sent(4, "20s"), sent(3, "20s"), sent(4, "600ms")], [1_000, 20_000, 600]);
}
