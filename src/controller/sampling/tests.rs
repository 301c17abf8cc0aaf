//! Tests of the sampling tracker.

use super::*;

const SECOND_US: u64 = 1_000_000;

fn at(second: u64) -> MonoTime {
    MonoTime::from_micros(second * SECOND_US)
}

fn plugin() -> Name {
    Name::from("meminfo")
}

fn every_second() -> SamplerPlugin {
    let ticks = Ticks { offset_us: 0, interval_us: SECOND_US };
    SamplerPlugin { name: plugin(), ticks, has_exclusive_thread: false, library: PluginLibrary::named("site_sampler") }
}

/// Returns a tracker whose only plugin should sample every second from `now` on.
fn tracker_at(now: MonoTime) -> SamplingTracker {
    let mut tracker = SamplingTracker::default();
    tracker.set_plugins([every_second()].into_iter(), now);
    tracker
}

fn finished_sample(time_us: u64) -> LiteMap<Name, NewestSample> {
    [(plugin(), NewestSample { set_id: 0, time_us, is_unfinished: false, duration_us: 0 })].into_iter().collect()
}

fn unfinished_sample(time_us: u64) -> LiteMap<Name, NewestSample> {
    [(plugin(), NewestSample { set_id: 0, time_us, is_unfinished: true, duration_us: 0 })].into_iter().collect()
}

/// Polls two daemons every two seconds, and returns their faults at the end. `timestamps_at` takes the elapsed
/// seconds, and returns the newest timestamp of each daemon in microseconds, or 0 for none.
fn faults_after(seconds: u64, timestamps_at: impl Fn(u64) -> [u64; 2]) -> [Option<SamplingFault>; 2] {
    let mut stats = PluginStats::default();
    stats.set_plugins_with_sets([(plugin(), false)]);
    let mut trackers = [SamplingTracker::default(), SamplingTracker::default()];
    for second in (0..seconds).step_by(2) {
        let now = at(1 + second);
        for (tracker, time_us) in trackers.iter_mut().zip(timestamps_at(second)) {
            tracker.set_plugins([every_second()].into_iter(), now);
            for NewSample { plugin: name, is_on_schedule } in tracker.record_poll(&finished_sample(time_us), now) {
                stats.record_sample(name, is_on_schedule);
            }
        }
    }
    trackers.map(|tracker| tracker.faults(&stats, &BTreeSet::new()).next().map(|overdue| overdue.fault))
}

#[test]
fn periodic_plugin_is_reported_where_it_stopped_or_never_sampled() {
    let on_time = |second: u64| (1_000 + second) * SECOND_US + 700;
    assert_eq!(
        faults_after(30, |second| [on_time(second), on_time(second.min(10))]),
        [None, Some(SamplingFault::Stopped)]
    );
    assert_eq!(faults_after(30, |second| [on_time(second), 0]), [None, Some(SamplingFault::Absent)]);
    assert_eq!(faults_after(30, |second| [on_time(second.min(10)); 2]), [Some(SamplingFault::Stopped); 2]);
    assert_eq!(faults_after(30, |_| [0, 0]), [Some(SamplingFault::Unproven); 2]);
}

#[test]
fn event_driven_plugin_is_not_reported_when_it_goes_idle() {
    let irregular = |second: u64| (1_000 + second) * SECOND_US + second * 331_417 % SECOND_US;
    assert_eq!(faults_after(60, |second| [irregular(second.min(30)), 0]), [None, None]);
}

#[test]
fn slow_plugin_is_not_hung_if_each_poll_finds_it_in_a_new_sample() {
    let mut tracker = tracker_at(at(0));
    for second in (5..60).step_by(5) {
        tracker.record_poll(&unfinished_sample((1_000 + second) * SECOND_US), at(second));
        assert_eq!(tracker.faults(&PluginStats::default(), &BTreeSet::new()).count(), 0);
    }
    assert_eq!(tracker.unfinished_sample_age(&plugin()), None, "its configuration can be changed");
}

/// The plugin stops between two polls. maestro restarts it without success, and later an operator starts it.
#[test]
fn interruption_lasts_from_the_last_sample_to_the_next() {
    let mut stats = PluginStats::default();
    for _ in 0..MIN_SAMPLES_TO_CLASSIFY {
        stats.record_sample(plugin(), true);
    }
    let mut tracker = tracker_at(at(0));
    for (second, newest) in [(5, 1_005), (10, 1_010), (15, 1_011), (20, 1_011), (25, 1_011), (30, 1_011)] {
        tracker.record_poll(&finished_sample(newest * SECOND_US), at(second));
        if second == 20 {
            assert_eq!(
                tracker.decide_restart(&plugin(), SamplingFault::Stopped, false, at(second)),
                Some(Restart::Start)
            );
            tracker.record_start(&plugin(), Restart::Start, false, at(second));
        }
    }
    let fault = tracker.faults(&stats, &BTreeSet::new()).next().map(|overdue| (overdue.fault, overdue.last_sample_at));
    assert_eq!(fault, Some((SamplingFault::Stopped, at(11))));

    tracker.record_poll(&finished_sample(1_033 * SECOND_US), at(35));
    assert_eq!(tracker.resumed_at(&plugin(), at(11)), None, "one sample may have failed");
    tracker.record_poll(&finished_sample(1_036 * SECOND_US), at(36));
    assert_eq!(tracker.resumed_at(&plugin(), at(11)), Some(MonoTime::from_micros(32_500_000)));
}

#[test]
fn stopped_plugin_is_restarted_with_backoff_and_reloaded_once_an_hour() {
    let mut tracker = tracker_at(at(0));
    let mut starts = 0;
    let mut reloads = 0;
    for second in 0..7_200 {
        tracker.record_poll(&finished_sample(SECOND_US), at(second));
        if let Some(restart) = tracker.decide_restart(&plugin(), SamplingFault::Stopped, false, at(second)) {
            tracker.record_start(&plugin(), restart, false, at(second));
            starts += 1;
            reloads += usize::from(restart == Restart::Reload);
        }
    }
    assert!((12..24).contains(&starts), "{starts} starts");
    assert_eq!(reloads, 2);
}
