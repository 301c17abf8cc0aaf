//! Operators learn the same from one instance, from three, and from a leader that has taken over at any point.

use std::collections::BTreeSet;
use std::time::Duration;

use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::collection::ProducersNotCollected;
use maestro::report::catalog::daemons::{AggregatorDown, SamplerDown};
use maestro::report::catalog::events::failover::FailoverComplete;
use maestro::report::catalog::metric_sets::SetsNotPermitted;
use maestro::report::catalog::plugins::{PluginHung, PluginIdle, PluginStopped, PluginTooSlow};
use maestro::report::catalog::storage::{SchemaMismatch, StoragePolicyMatchesNothing, StoreColumnsChanged};
use maestro::report::status::notifications::{NotificationState, Snapshot, Transition};
use maestro::report::status::{Status, Verdict};
use maestro::report::{Code, Condition};
use maestro::simulation::daemon::{Conditions, Hang, LdmsVersion};

use crate::harness::clusters::{TREE, read};
use crate::harness::faults::FaultKind;
use crate::harness::instances::succession::Successor;
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, in_each, is_exhaustive, not_in, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

/// With three instances, each of them manages one of these samplers.
const ONE_OF_EACH_INSTANCE: [&str; 3] = ["node-1", "node-3", "node-5"];
const AGGREGATORS: [&str; 3] = ["agg-1", "agg-2", "agg-3"];
const NOTIFY_AFTER: Duration = Duration::from_secs(20);
/// A loss count may be wrong by a fifth, and by this number of samples.
const LOSS_TOLERANCE: u64 = 8;

/// When the leader is replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Moment {
    Never,
    BeforeFault,
    /// No instance leads when the fault begins.
    AtFault,
    /// The leader has seen the fault begin, and has not finished handling it.
    JustAfterFault,
    WhileFaultLasts,
    AfterRepair,
}

struct Case {
    yaml: String,
    fault: Box<dyn Fn(&mut World)>,
    repair: Box<dyn Fn(&mut World)>,
    /// The condition that the fault causes.
    code: Code,
    /// Whether the samples that do not reach the top are counted. Those of a sampler that is down are not.
    is_loss_counted: bool,
}

/// The statuses and notifications of one run.
#[derive(Debug, Default, PartialEq)]
struct Told {
    /// The result and the conditions, once the fault has lasted and once it has been repaired.
    statuses: Vec<(Verdict, BTreeSet<Summary>)>,
    /// The codes of the problems whose start was notified.
    notified: BTreeSet<Code>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Summary {
    code: Code,
    daemons: String,
    lost_sets: Option<usize>,
}

struct Run {
    world: World,
    notifications: NotificationState,
    /// The keys of the problems whose start was notified.
    begun: BTreeSet<String>,
    told: Told,
}

impl Run {
    /// Runs the world, and delivers the notifications.
    fn watch(&mut self, seconds: u64) {
        for _ in 0..seconds / 2 {
            self.world.run_for(2 * SECOND_US);
            let status = self.world.joined_status();
            for pending in self.notifications.poll(&Snapshot::of(&status), NOTIFY_AFTER) {
                if pending.notification.event == Transition::Begins {
                    let key = &pending.notification.key;
                    assert!(self.begun.insert(key.clone()), "`{key}` is notified twice");
                    self.told.notified.insert(pending.notification.code.clone());
                }
                self.notifications.record_delivery(pending, status.at_ms);
            }
        }
    }

    fn look(&mut self) {
        let status: Status = self.world.joined_status();
        let summarize = |each: &Condition| Summary {
            code: each.code.clone(),
            daemons: each.daemons().folded(),
            lost_sets: each.lost,
        };
        let conditions: BTreeSet<Summary> = status.assessment.conditions.iter().map(summarize).collect();
        assert_eq!(conditions.len(), status.assessment.conditions.len(), "a condition is listed twice");
        self.told.statuses.push((status.verdict(0), conditions));
    }
}

impl Case {
    fn new(code: Code, fault: impl Fn(&mut World) + 'static, repair: impl Fn(&mut World) + 'static) -> Case {
        Case { yaml: TREE.to_owned(), fault: Box::new(fault), repair: Box::new(repair), code, is_loss_counted: true }
    }

    fn of_daemons(code: Code, daemons: &'static [&'static str], kind: FaultKind) -> Case {
        Case::new(
            code,
            move |world| daemons.iter().for_each(|daemon| world.begin_fault(&name(daemon), kind)),
            move |world| daemons.iter().for_each(|daemon| world.recovers(&name(daemon), kind)),
        )
    }

    fn of_conditions(code: Code, daemons: &'static [&'static str], conditions: Conditions) -> Case {
        Case::new(
            code,
            move |world| daemons.iter().for_each(|daemon| world.set_conditions(&name(daemon), conditions.clone())),
            move |world| daemons.iter().for_each(|daemon| world.set_conditions(&name(daemon), Conditions::default())),
        )
    }

    fn of_change(code: Code, good: String, bad: String) -> Case {
        let yaml = good.clone();
        let case = Case::new(code, move |world| world.configure(read(&bad)), move |world| world.configure(read(&good)));
        Case { yaml, is_loss_counted: false, ..case }
    }

    /// Compares one instance with three, and with a change of leader at each moment.
    fn compare(&self) {
        let reference = self.run(Successor::Restart, Moment::Never);
        let (_, during) = &reference.statuses[0];
        assert!(during.iter().any(|condition| condition.code == self.code), "{during:?}");
        let mut setups = vec![(Successor::Follower, Moment::Never)];
        let moments = [
            Moment::BeforeFault,
            Moment::AtFault,
            Moment::JustAfterFault,
            Moment::WhileFaultLasts,
            Moment::AfterRepair,
        ];
        for (moment, turn) in moments.into_iter().zip(self.code.as_str().len()..) {
            let successors = if is_exhaustive() { &Successor::ALL[..] } else { &Successor::ALL[turn % 3..][..1] };
            setups.extend(successors.iter().map(|successor| (*successor, moment)));
        }
        for (successor, moment) in setups {
            assert_eq!(self.run(successor, moment), reference, "{successor:?}, {moment:?}");
        }
    }

    fn run(&self, successor: Successor, moment: Moment) -> Told {
        let mut world = World::new(1, LdmsVersion::V45, read(&self.yaml));
        world.history.expected_findings.push(self.code.clone());
        world.skip_convergence_check();
        world.start_with(successor);
        world.run_for(20 * SECOND_US);
        let mut run =
            Run { world, notifications: NotificationState::default(), begun: BTreeSet::new(), told: Told::default() };
        let replace_at = |run: &mut Run, now: Moment| {
            if moment == now {
                run.world.replace_leader(successor, |_| {});
            }
        };
        if moment == Moment::BeforeFault {
            let replaced_us = run.world.now_us();
            replace_at(&mut run, Moment::BeforeFault);
            // The fault must be as far from the ticks as in the run with which this one is compared.
            run.world.run_until(replaced_us + (run.world.now_us() - replaced_us).next_multiple_of(SECOND_US));
            run.watch(20);
        }
        let begin_us = run.world.now_us();
        if moment == Moment::AtFault {
            run.world.replace_leader(successor, &self.fault);
        } else {
            (self.fault)(&mut run.world);
        }
        run.world.run_for(300 * MS_US);
        replace_at(&mut run, Moment::JustAfterFault);
        run.watch(30);
        replace_at(&mut run, Moment::WhileFaultLasts);
        run.watch(44);
        run.look();
        (self.repair)(&mut run.world);
        run.watch(70);
        if moment == Moment::AfterRepair {
            replace_at(&mut run, Moment::AfterRepair);
            run.watch(20);
        }
        run.look();
        if self.is_loss_counted {
            let may_be_unknown = !matches!(moment, Moment::Never | Moment::BeforeFault | Moment::AfterRepair);
            assert_loss_reported(&run.world, begin_us, may_be_unknown, &format!("{successor:?}, {moment:?}"));
        }
        run.told
    }
}

fn assert_loss_reported(world: &World, begin_us: u64, may_be_unknown: bool, setup: &str) {
    let events = || world.history.events.iter().filter(|(at_us, _)| *at_us >= begin_us).map(|(_, event)| event);
    let counted: u64 = events().filter_map(|event| event.gap.as_ref()).map(|gap| gap.samples).sum();
    let (lost, _) = world.count_missing(begin_us - 2 * SECOND_US);
    let tolerance = LOSS_TOLERANCE + lost / 5;
    if events().any(|event| event.is_loss_unknown) {
        assert!(may_be_unknown && counted <= lost + tolerance, "{setup}: {counted} or more of {lost}");
    } else {
        assert!(counted.abs_diff(lost) <= tolerance && (counted > 0) == (lost > 0), "{setup}: {counted} of {lost}");
    }
}

/// Returns a cluster in which a sampler of the second instance has a plugin of its own.
fn with_own_plugin(plugin: &str) -> String {
    let samplers = r#"[ { daemons: node-4, plugins: [ own, loadavg ] }, { daemons: "node-[1-3,5-6]","#;
    let yaml = TREE.replace(r#"[ { daemons: "node-[1-6]","#, samplers);
    yaml.replace("plugins:\n", &format!("plugins:\n  own: {{ interval: 1s, {plugin} }}\n"))
}

#[test]
fn crashed_aggregator() {
    use_variants(&[Variant::Peers]);
    Case::of_daemons(AggregatorDown::CODE, &["agg-2"], FaultKind::Dead).compare();
}

#[test]
fn hung_aggregator() {
    use_variants(&[Variant::Peers]);
    Case::of_daemons(AggregatorDown::CODE, &["agg-2"], FaultKind::Hanging).compare();
}

#[test]
fn crashed_storing_aggregator() {
    use_variants(&[Variant::Advertise]);
    Case::of_daemons(AggregatorDown::CODE, &["top"], FaultKind::Dead).compare();
}

#[test]
fn crashed_samplers() {
    use_variants(&[Variant::Peers]);
    let case = Case::of_daemons(SamplerDown::CODE, &ONE_OF_EACH_INSTANCE, FaultKind::Dead);
    Case { is_loss_counted: false, ..case }.compare();
}

#[test]
fn hung_samplers() {
    use_variants(&[Variant::Peers]);
    let case = Case::of_daemons(SamplerDown::CODE, &ONE_OF_EACH_INSTANCE, FaultKind::Hanging);
    Case { is_loss_counted: false, ..case }.compare();
}

#[test]
fn failing_plugin() {
    use_variants(&[Variant::Peers]);
    let conditions = Conditions { failing_plugins: ["loadavg".to_owned()].into(), ..Conditions::default() };
    Case::of_conditions(PluginStopped::CODE, &ONE_OF_EACH_INSTANCE, conditions).compare();
}

#[test]
fn hung_plugin() {
    use_variants(&[Variant::Peers]);
    let hanging_plugins = [("loadavg".to_owned(), Hang::InTransaction)].into();
    let conditions = Conditions { hanging_plugins, ..Conditions::default() };
    Case::of_conditions(PluginHung::CODE, &ONE_OF_EACH_INSTANCE, conditions).compare();
}

#[test]
fn slow_plugin() {
    use_variants(&[Variant::Sets]);
    let restart_under = |conditions: Conditions| {
        move |world: &mut World| {
            for node in ONE_OF_EACH_INSTANCE.map(name) {
                world.set_conditions(&node, conditions.clone());
                world.kill(&node);
                world.restart(&node);
            }
        }
    };
    let sample_durations_us = [("meminfo".to_owned(), 300 * MS_US)].into();
    let slow = Conditions { sample_durations_us, ..Conditions::default() };
    let case = Case::new(PluginTooSlow::CODE, restart_under(slow), restart_under(Conditions::default()));
    Case { is_loss_counted: false, ..case }.compare();
}

#[test]
fn plugin_that_has_nothing_to_sample_on_the_samplers_of_one_instance() {
    use_variants(&[Variant::Aliased]);
    let good = TREE.replace("[ meminfo, loadavg ]", "[ meminfo ]");
    let mut case = Case::of_change(PluginIdle::CODE, good, TREE.to_owned());
    case.fault = Box::new(|world| {
        let conditions = Conditions { refusing_plugins: ["loadavg".to_owned()].into(), ..Conditions::default() };
        ["node-5", "node-6"].iter().for_each(|node| world.set_conditions(&name(node), conditions.clone()));
        world.configure(read(TREE));
    });
    case.compare();
}

#[test]
fn stopped_updaters() {
    use_variants(&[Variant::Aliased]);
    let stop_updaters = |world: &mut World| {
        for aggregator in AGGREGATORS.map(name) {
            world.pause_daemons(Some(&aggregator));
            for updater in world.updaters_on(&aggregator).into_keys() {
                world.meddle(&aggregator, &Command::new(Verb::UpdtrStop).with(Attribute::Name, updater.as_str()));
            }
        }
    };
    Case::new(ProducersNotCollected::CODE, stop_updaters, World::end_pauses).compare();
}

#[test]
fn schema_mismatch() {
    use_variants(&[Variant::Aliased]);
    let with_metrics = |metrics| {
        let yaml = with_own_plugin(&format!("name: meminfo, config: [ {{ schema: meminfo{metrics} }} ]"));
        yaml.replace("store_csv", "store_flatfile")
    };
    Case::of_change(SchemaMismatch::CODE, with_metrics(""), with_metrics(", metrics: MemFree")).compare();
}

#[test]
fn changed_columns() {
    use_variants(&[Variant::Aliased]);
    let good = TREE.replace("store_csv", "store_sos");
    let bad = good.replace("container: all", "container: all, metrics: [ MemFree ]");
    Case::of_change(StoreColumnsChanged::CODE, good, bad).compare();
}

#[test]
fn unreadable_sets() {
    not_in(&[Variant::Sets], "a share whose only set is hidden is at first an uncollected producer");
    use_variants(&[Variant::Advertise]);
    let bad = TREE.replace("[ { schema: meminfo }", "[ { schema: meminfo, perm: '0444' }");
    let good = bad.replace("[ { schema: loadavg }", "[ { schema: loadavg, perm: '0444' }");
    let mut case = Case::of_change(SetsNotPermitted::CODE, good, bad.clone());
    case.fault = Box::new(move |world| {
        let conditions = Conditions { is_other_user: true, ..Conditions::default() };
        AGGREGATORS.iter().for_each(|aggregator| world.set_conditions(&name(aggregator), conditions.clone()));
        world.configure(read(&bad));
    });
    case.compare();
}

#[test]
fn misspelled_schema_that_only_one_sampler_has() {
    use_variants(&[Variant::Aliased]);
    let good = with_own_plugin("name: vmstat").replace("all, schema: meminfo", "all, schema: vmstat");
    let bad = good.replace("schema: vmstat", "schema: vm_stat");
    Case::of_change(StoragePolicyMatchesNothing::CODE, good, bad).compare();
}

#[test]
fn failover_by_a_new_leader_loses_no_later_sample_and_is_logged_once() {
    use_variants(&[Variant::Aliased]);
    for successor in Successor::ALL {
        for kind in [FaultKind::Dead, FaultKind::Hanging] {
            let mut world = World::new(1, LdmsVersion::V45, read(&TREE.replace("interval: 1s", "interval: 20s")));
            world.start_with(successor);
            world.run_until((world.now_us() / (20 * SECOND_US) + 4) * 20 * SECOND_US + 2 * SECOND_US);
            let begin_us = world.now_us();
            world.replace_leader(successor, |world| world.begin_fault(&name("agg-2"), kind));
            // An aggregator that accepts the connection is awaited for as long as that costs no sample.
            for _ in 0..if kind == FaultKind::Hanging { 36 } else { 16 } {
                world.run_for(500 * MS_US);
                let (verdict, sentence) = world.verdict();
                assert!(verdict != Verdict::Critical && !sentence.contains("6 of 6"), "{successor:?}: {sentence}");
            }
            assert!(world.verdict().1.contains("1 aggregator is down"), "{successor:?}: {:?}", world.verdict());
            world.run_for(50 * SECOND_US);
            assert_eq!(world.samples_missing(begin_us - 3 * SECOND_US), [""; 0], "{successor:?}, {kind:?}");
            if successor != Successor::Follower {
                world.replace_leader(successor, |_| {});
                world.run_for(30 * SECOND_US);
            }
            assert_eq!(world.history.count::<FailoverComplete>(), 1, "{successor:?}, {kind:?}");
            world.skip_convergence_check();
        }
    }
}

#[test]
fn failover_before_the_downstream_group_has_a_plan_loses_no_later_sample() {
    in_each(&Variant::ALL, || {
        let mut world = World::new(1, LdmsVersion::V45, read(&TREE.replace("interval: 1s", "interval: 20s")));
        world.start_maestro();
        world.run_until((world.now_us() / (20 * SECOND_US) + 4) * 20 * SECOND_US + 2 * SECOND_US);
        let begin_us = world.now_us();
        world.replace_leader(Successor::Restart, |world| {
            world.begin_fault(&name("agg-2"), FaultKind::Dead);
            world.begin_fault(&name("top"), FaultKind::Hanging);
        });
        world.run_for(200 * MS_US);
        world.recovers(&name("top"), FaultKind::Hanging);
        world.run_for(60 * SECOND_US);
        assert_eq!(world.samples_missing(begin_us - 3 * SECOND_US), [""; 0]);
        world.skip_convergence_check();
    });
}

#[test]
fn instances_identify_a_sampler_by_its_own_set_names() {
    in_each(&[Variant::Aliased], || {
        let mut world = World::new(
            1,
            LdmsVersion::V45,
            read(&with_own_plugin("name: meminfo, config: [ { instance: mem } ]").replace("own, loadavg", "own")),
        );
        world.start_instances(3);
        world.run_for(40 * SECOND_US);
        let status = world.joined_status();
        assert_eq!(status.groups[0].advertised[&name("node-4")], world.producer_of("node-4"));
        world.skip_convergence_check();
    });
}
