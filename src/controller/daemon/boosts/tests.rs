use std::sync::Arc;

use super::*;
use crate::config::model::{MatchField, SetMatch, UpdaterMode};
use crate::ldmsd::observation::ObservedUpdater;
use crate::ldmsd::status::SetState;
use crate::util::Interval;

const SECOND_US: u64 = 1_000_000;

fn at(us: u64) -> Now {
    Now::from_micros(us, us)
}

fn updater(producers: &str, interval_us: u64, schemas: &[&str]) -> Updater {
    let by_schema = |schema: &&str| SetMatch { regex: format!("^{schema}$"), field: MatchField::Schema };
    Updater {
        name: "updtr_0".into(),
        mode: UpdaterMode::Pull,
        interval: Interval::from_us(interval_us.try_into().unwrap()),
        offset: None,
        has_default_offset: false,
        displaced_offset: None,
        perm: None,
        producers: vec![producers.into()],
        sets: schemas.iter().map(by_schema).collect(),
    }
}

fn request(producers: BTreeSet<Name>, sets: &[(&str, &str)], kind: BoostKind) -> BoostRequest {
    BoostRequest {
        aggregator: "top".into(),
        producers,
        sets: Arc::new(sets.iter().map(|(set, schema)| ((*set).to_owned(), (*schema).to_owned())).collect()),
        kind,
        served_until: None,
    }
}

/// Returns the boosts that the daemon should run, if each producer has `sets` metric sets.
fn wanted_with(boosts: &mut Boosts, sets: usize, observed: &Observation, now: Now) -> Vec<BoostConfig> {
    let sets = boosts.producers().into_iter().map(|producer| (producer.clone(), sets)).collect();
    boosts.poll(observed, &BoostSources { sets, ..BoostSources::default() }, now);
    boosts.due(now.mono)
}

fn wanted(boosts: &mut Boosts, observed: &Observation, now: Now) -> Vec<BoostConfig> {
    wanted_with(boosts, 1, observed, now)
}

/// Returns the producers and the sets of each boost, for three producers.
fn boosted(updaters: &[Updater], sets: &[(&str, &str)]) -> Vec<String> {
    let mut boosts = Boosts::default();
    boosts.add(
        updaters,
        &ExactTiming::NONE,
        &request(["gateway", "s-1", "s-2"].map(Name::from).into(), sets, BoostKind::Move),
        at(SECOND_US),
    );
    let text = |boost: BoostConfig| {
        let sets: Vec<&str> = boost.sets.iter().map(|set| set.regex.as_str()).collect();
        format!("{}: {}", boost.producers.iter().map(Name::as_str).collect::<Vec<_>>().join(" "), sets.join(" "))
    };
    wanted(&mut boosts, &Observation::default(), at(SECOND_US)).into_iter().map(text).collect()
}

#[test]
fn boost_covers_only_what_the_regular_updaters_fetch() {
    let mem = updater("^s-", 10 * SECOND_US, &["mem"]);
    assert_eq!(boosted(std::slice::from_ref(&mem), &[]), ["s-1 s-2: ^mem$"]);
    let sets = [("s-1/a", "mem"), ("s-1/b", "net")];
    assert_eq!(boosted(std::slice::from_ref(&mem), &sets), ["s-1 s-2: ^s-1/a$"]);
    assert_eq!(boosted(std::slice::from_ref(&mem), &sets[1..]), [""; 0]);
    let all = [mem, updater("way$", 10 * SECOND_US, &[])];
    assert_eq!(boosted(&all, &[]), ["s-1 s-2: ^mem$", "gateway: "]);
}

/// Returns the interval of the boost for a number of producers, if they get one.
fn interval_us(producers: usize, sets: usize, kind: BoostKind, regular_interval_us: u64) -> Option<i64> {
    let mut boosts = Boosts::default();
    let updaters = [updater(".*", regular_interval_us, &[])];
    let producers = (0..producers).map(|number| Name::from(format!("s-{number}"))).collect();
    boosts.add(&updaters, &ExactTiming::NONE, &request(producers, &[], kind), at(SECOND_US));
    wanted_with(&mut boosts, sets, &Observation::default(), at(SECOND_US)).first().map(|boost| boost.interval_us)
}

#[test]
fn boost_is_skipped_if_it_would_hardly_be_faster() {
    assert_eq!(interval_us(1, 10, BoostKind::Move, SECOND_US), Some(105_000));
    assert_eq!(interval_us(1, 9_000, BoostKind::Move, 20 * SECOND_US), Some(2_100_000));
    assert_eq!(interval_us(1, 50_000, BoostKind::Move, SECOND_US), None);
    assert_eq!(interval_us(1, 10, BoostKind::Move, SECOND_US / 10), None);
}

#[test]
fn many_new_producers_are_fetched_twice_a_second() {
    assert_eq!(interval_us(99, 2, BoostKind::Start, 10 * SECOND_US), Some(105_000));
    assert_eq!(interval_us(100, 2, BoostKind::Start, 10 * SECOND_US), Some(525_000));
    assert_eq!(interval_us(100, 2, BoostKind::Move, 10 * SECOND_US), Some(105_000), "a lost aggregator had them");
}

/// Adds a boost for a producer with this many sets, at a second of an interval of 20 s. Returns all boosts.
fn add_at(boosts: &mut Boosts, producer: &str, sets: usize, second: u64) -> Vec<BoostConfig> {
    let request = request([producer.into()].into(), &[], BoostKind::Move);
    boosts.add(&[updater(".*", 20 * SECOND_US, &[])], &ExactTiming::NONE, &request, at(second * SECOND_US));
    wanted_with(boosts, sets, &Observation::default(), at(second * SECOND_US))
}

#[test]
fn second_boost_slows_the_first_one_down_under_a_new_name() {
    for (sets, second, alone_us, together_us) in [(20_000, 17, 525_000, 1_050_000), (300, 0, 105_000, 2_100_000)] {
        let mut boosts = Boosts::default();
        let [alone, together] = ["agg-1", "agg-2"].map(|producer| add_at(&mut boosts, producer, sets, second));
        assert_eq!(alone[0].interval_us, alone_us);
        assert_eq!([together[0].interval_us, together[1].interval_us], [together_us; 2]);
        assert_ne!(alone[0].name, together[0].name);
    }
}

#[test]
fn boost_of_many_sets_hurries_only_while_that_saves_a_sample() {
    let intervals = [5, 13, 16, 19].map(|second| add_at(&mut Boosts::default(), "agg", 1_000, second)[0].interval_us);
    assert_eq!(intervals, [2_100_000, 1_050_000, 525_000, 2_100_000]);
    let mut boosts = Boosts::default();
    add_at(&mut boosts, "agg", 1_000, 16);
    assert_eq!(wanted(&mut boosts, &Observation::default(), at(20 * SECOND_US))[0].interval_us, 2_100_000);
}

#[test]
fn each_silence_slows_a_boost_down_to_a_limit() {
    let mut boosts = Boosts::default();
    add_at(&mut boosts, "agg", 10, 0);
    let intervals = [1, 2, 3, 4, 5].map(|second| {
        boosts.slow_down(at(second * SECOND_US).mono);
        wanted(&mut boosts, &Observation::default(), at(second * SECOND_US))[0].interval_us
    });
    assert_eq!(intervals, [2_100_000, 3_150_000, 5_250_000, 6_300_000, 6_300_000]);
}

#[test]
fn fast_sets_decide_the_pace_of_a_move_but_not_of_a_start() {
    let updaters = [updater(".*", 2 * SECOND_US, &["fast"]), updater(".*", 300 * SECOND_US, &["slow"])];
    for (kind, interval_us) in
        [(BoostKind::Start, 2_100_000), (BoostKind::Overlap { doubles_messages: false }, 210_000)]
    {
        let mut boosts = Boosts::default();
        boosts.add(&updaters, &ExactTiming::NONE, &request(["agg".into()].into(), &[], kind), at(0));
        let wanted = wanted_with(&mut boosts, 1_000, &Observation::default(), at(0));
        assert_eq!(Vec::from_iter(wanted.iter().map(|boost| boost.interval_us)), [interval_us]);
    }
}

/// Returns a boost for all sets of `s-1` that was requested at 0, and an observation in which it runs.
fn requested_boost() -> (Boosts, Observation) {
    let mut boosts = Boosts::default();
    boosts.add(
        &[updater(".*", SECOND_US, &[])],
        &ExactTiming::NONE,
        &request(["s-1".into()].into(), &[], BoostKind::Move),
        at(0),
    );
    let wanted = wanted(&mut boosts, &Observation::default(), at(0));
    let updater = ObservedUpdater {
        name: "u".into(),
        interval_us: 0,
        offset_us: None,
        mode: UpdaterMode::Pull,
        running: true,
        producers: BTreeSet::new(),
        matches: Vec::new(),
    };
    let updaters = wanted.iter().map(|boost| (boost.name.clone(), updater.clone())).collect();
    (boosts, Observation { updaters, ..Observation::default() })
}

/// Returns the second in which a boost for ten sets ends, if `sampled` tells how many have a sample in each second.
fn ends_at_second(sampled: impl Fn(u64) -> u64) -> Option<u64> {
    let (mut boosts, running) = requested_boost();
    (0..60).find(|second| {
        let now = at(second * SECOND_US);
        let set = |number: u64| CollectedSet {
            instance: format!("s-1/{number}"),
            schema: "mem".into(),
            state: SetState::Ready,
            producer: "s-1".into(),
            timestamp_s: Some(u64::from(number < sampled(*second))),
            timestamp_us: None,
        };
        wanted(&mut boosts, &running, now);
        if boosts.take_query(&running, now.mono).is_some() {
            boosts.record_samples(&(0..10).map(set).collect::<Vec<_>>(), now);
        }
        wanted(&mut boosts, &running, now).is_empty()
    })
}

#[test]
fn boost_ends_when_its_sets_have_a_sample_or_make_no_progress() {
    assert_eq!(ends_at_second(|_| 10), Some(2));
    assert_eq!(ends_at_second(|second| second / 2), Some(20), "a busy daemon takes long");
    assert_eq!(ends_at_second(|second| second.min(9)), Some(14), "one set is never sampled");
}

#[test]
fn boost_that_never_starts_times_out() {
    let (mut boosts, _) = requested_boost();
    assert_eq!(wanted(&mut boosts, &Observation::default(), at(10 * SECOND_US)).len(), 1);
    assert_eq!(wanted(&mut boosts, &Observation::default(), at(20 * SECOND_US)), []);
}

#[test]
fn boost_of_a_few_sets_queries_only_those() {
    let mut boosts = Boosts::default();
    let request = request(["s-1".into()].into(), &[("s-1/a", "mem")], BoostKind::Move);
    boosts.add(&[updater(".*", 10 * SECOND_US, &[])], &ExactTiming::NONE, &request, at(0));
    assert_eq!(boosts.active[0].set_names(&Observation::default(), 1), Some(["s-1/a".to_owned()].into()));
}

#[test]
fn boosts_of_shares_are_paced_by_all_their_entries() {
    // Only the fastest pace would save the sample.
    let late = at(18 * SECOND_US);
    let intervals_with = |entries: usize| -> BTreeSet<i64> {
        let mut boosts = Boosts::default();
        for number in 1..=60 {
            let names: Vec<String> = (0..50).map(|set| format!("s-1/{number}/{set}")).collect();
            let sets: Vec<(&str, &str)> = names.iter().map(|set| (set.as_str(), "mem")).collect();
            let request = request([format!("s-1~{number}").into()].into(), &sets, BoostKind::Move);
            boosts.add(&[updater(".*", 20 * SECOND_US, &[])], &ExactTiming::NONE, &request, late);
        }
        let wanted = wanted_with(&mut boosts, entries, &Observation::default(), late);
        wanted.into_iter().map(|boost| boost.interval_us).collect()
    };
    assert_eq!(intervals_with(50), [105_000].into());
    assert_eq!(intervals_with(5_000), [1_050_000].into());
}
