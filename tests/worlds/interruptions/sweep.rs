//! Runs one change with each interruption, and compares the results.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use maestro::ldmsd::{Attribute, Verb};
use maestro::util::Name;
use regex::Regex;
use serde_json::Value;

use crate::harness::judgement::{Class, Judgement, Rule};
use crate::harness::replay::try_judging;
use crate::harness::seeds::{CASE, in_parallel};
use crate::harness::variants::is_exhaustive;
use crate::harness::world::{Interruption, MS_US, SECOND_US, World};

/// Every change of a sweep has sent its last command by then.
const CHANGE_US: u64 = 40 * SECOND_US;
/// How long a killed maestro stays down.
const DOWNTIME_US: u64 = 1_500 * MS_US;

/// A change, and the world in which it is made.
pub(super) trait Subject: Sync {
    fn name(&self) -> String;

    /// Returns the world before the change.
    fn prepare(&self) -> World;

    fn begin(&self, world: &mut World);

    /// Acts while maestro is down.
    fn during_downtime(&self, _world: &mut World) {}

    fn interruptions(&self) -> &[Interruption] {
        &[Interruption::Cut, Interruption::Kill]
    }

    /// Lets the world come to rest. Returns its state, which must not depend on the interruption.
    fn settle(&self, world: &mut World) -> BTreeSet<String>;

    fn judge(&self, world: &mut World) -> Judgement;
}

/// Sweeps all subjects. Outside the long run, only every `stride`th case runs.
pub(super) fn sweep(subjects: &[impl Subject], stride: usize) {
    let chosen = std::env::var(CASE).ok();
    let may_be_chosen = |name: String| chosen.as_ref().is_none_or(|text| name.contains(text) || text.contains(&name));
    let subjects: Vec<_> = subjects.iter().filter(|subject| may_be_chosen(subject.name())).collect();
    let mut references = in_parallel(&Vec::from_iter(0..subjects.len() as u64), |index| {
        let subject = subjects[index as usize];
        let mut world = subject.prepare();
        let earlier = world.history.commands.len();
        subject.begin(&mut world);
        world.run_for(CHANGE_US);
        let commands = world.history.commands.len() - earlier;
        let state = subject.settle(&mut world);
        (index, commands, state, serious_failures(&subject.name(), &subject.judge(&mut world)))
    });
    references.sort_by_key(|(index, ..)| *index);

    let mut cases = Vec::new();
    for (subject, (_, commands, state, _)) in subjects.iter().zip(&references) {
        for (count, interruption) in
            (0..=*commands).flat_map(|count| subject.interruptions().iter().map(move |each| (count, *each)))
        {
            cases.push((
                format!("{}, {interruption:?} after {count}.", subject.name()),
                subject,
                count,
                interruption,
                state,
            ));
        }
    }
    cases.retain(|(name, ..)| chosen.as_ref().is_none_or(|text| name.contains(text)));
    let stride = if is_exhaustive() || chosen.is_some() { 1 } else { stride };
    let numbers: Vec<u64> = (0..cases.len() as u64).step_by(stride).collect();
    let results = in_parallel(&numbers, |number| {
        let (name, subject, count, interruption, expected) = &cases[number as usize];
        serious_failures(name, &try_judging(&(), |()| interrupted(**subject, *count, *interruption, expected)))
    });
    println!("{} cases of {} changes", numbers.len(), subjects.len());
    let mut failures: Vec<String> =
        references.into_iter().map(|(.., failures)| failures).chain(results).flatten().collect();
    failures.sort();
    assert!(failures.is_empty(), "{} worlds fail:\n{}", failures.len(), failures.join("\n"));
}

fn interrupted(
    subject: &impl Subject,
    count: usize,
    interruption: Interruption,
    expected: &BTreeSet<String>,
) -> Judgement {
    let mut world = subject.prepare();
    world.interrupt_after(count, interruption);
    subject.begin(&mut world);
    let end_us = world.now_us() + CHANGE_US;
    while world.is_maestro_up() && world.now_us() < end_us {
        world.run_for(100 * MS_US);
    }
    world.cancel_interruption();
    if !world.is_maestro_up() {
        world.run_for(DOWNTIME_US);
        subject.during_downtime(&mut world);
        world.start_maestro();
        world.run_for(CHANGE_US);
    }
    let state = subject.settle(&mut world);
    let (extra, missing): (Vec<_>, Vec<_>) =
        (state.difference(expected).collect(), expected.difference(&state).collect());
    if state != *expected {
        let text = format!("the interruption leaves {extra:?} instead of {missing:?}");
        world.violation(Rule::WrongState, text);
    }
    subject.judge(&mut world)
}

/// Describes the worst failure of the classes safety and recovery.
fn serious_failures(name: &str, judgement: &Judgement) -> Option<String> {
    let worst = judgement.failures.iter().min_by_key(|failure| failure.rule)?;
    (worst.rule.class() <= Class::Recovery).then(|| format!("{name} {worst}"))
}

/// Describes the plugins and storage policies of all daemons, with the options that each plugin has accepted.
pub(super) fn plugins_and_policies(world: &mut World) -> BTreeSet<String> {
    let mut state = BTreeSet::new();
    for daemon in world.cluster.daemons.keys().cloned().collect::<Vec<_>>() {
        for plugin in listed(world, &daemon, Verb::PlugnStatus) {
            // LDMS 4.4 lists some plugins under another name than that of its commands.
            let library = plugin["libpath"].as_str().unwrap().rsplit("/lib").next().unwrap().trim_end_matches(".so");
            let name = if plugin.get("plugin").is_some() { plugin["name"].as_str().unwrap() } else { library };
            state.insert(format!("{daemon} has {name} of {library} with {:?}", accepted_options(world, &daemon, name)));
        }
        for policy in listed(world, &daemon, Verb::StrgpStatus) {
            state.insert(format!("{daemon} has the policy {} {}", policy["name"], policy["state"]));
        }
    }
    state
}

fn listed(world: &mut World, daemon: &Name, verb: Verb) -> Vec<Value> {
    world.query(daemon, verb).map_or_default(|text| serde_json::from_str(&text).unwrap())
}

/// Returns the options that a plugin has accepted since it was loaded.
fn accepted_options(world: &World, daemon: &Name, plugin: &str) -> Vec<String> {
    let executed = world.executed.get(daemon).into_iter().flatten();
    let own: Vec<_> = executed.filter(|command| command.get(Attribute::Name) == Some(plugin)).collect();
    let since_load = own.rsplit(|command| command.verb == Verb::Load).next().unwrap_or_default();
    let configs = since_load.iter().filter(|command| command.verb == Verb::Config);
    // The write meter's set is named after the second in which it was configured.
    static METER_TIME: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"/\d+/maestro_dstat").unwrap());
    let timeless = |options: &str| METER_TIME.replace(options, "/TIME/maestro_dstat").into_owned();
    let mut options: Vec<String> = configs.map(|command| timeless(command.get(Attribute::String).unwrap())).collect();
    if plugin.starts_with("store") && !options.iter().any(|each| each.contains("container=")) {
        // A store that accepts a further `config` replaces its options.
        options.drain(..options.len().saturating_sub(1));
    } else if plugin.starts_with("store")
        || plugin.starts_with("blob_")
        || ["darshan_stream_store", "kokkos_store", "kokkos_appmon_store"].contains(&plugin)
        || since_load.iter().any(|command| command.verb == Verb::Start)
    {
        // Only a plugin that subscribes in each `config` would do its work twice. A blob writer reopens its files
        // instead, and ldmsd refuses the same subscription of a stream store.
        options.sort();
        options.dedup();
    }
    options
}
