//! `drain` and `undrain`: takes daemons out of service, and back: aggregators without losing a sample, and samplers
//! without an alarm.
//!
//! The command only writes who is drained. Every maestro follows that, so a drain outlives restarts, and a new
//! configuration. Then the command waits until the running maestro has moved what has to move.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use clap::Args;
use serde::Serialize;
use tokio::time::sleep;

use super::Selection;
use super::exempting::pasted;
use super::printing::{json, print};
use super::target::ExemptionTarget;
use super::terms::{Terms, combine};
use crate::cli::output::{errln, outln};
use crate::cluster::{Cluster, Exemption, Exemptions};
use crate::facts::utc;
use crate::notation::words::{are, many};
use crate::notation::{Name, NameSet, counted, hostlist};
use crate::placement::{Readiness, Situation};
use crate::status::{Aggregator, DaemonState, Group, Status};
use crate::store::StateKind;

/// The arguments of `maestro_ctrl drain`.
#[derive(Debug, Clone, Args)]
pub struct DrainArguments {
    /// Names of daemons, producers or hosts, such as agg-1 or n[06-12]
    #[arg(value_name = "NAME", required = true)]
    daemons: Vec<String>,

    #[command(flatten)]
    terms: Terms,

    /// End the drain of each sampler when its ldmsd has restarted, but after 24 hours at the latest unless you give
    /// --for. Not for aggregators
    #[arg(long)]
    until_up: bool,

    /// Wait until the aggregators have handed over all their producers and can be stopped
    #[arg(long)]
    wait: bool,

    /// Drain an aggregator even if no other member of its group can take over
    #[arg(long)]
    force: bool,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// The arguments of `maestro_ctrl undrain`.
#[derive(Debug, Clone, Args)]
pub struct UndrainArguments {
    /// Names of daemons, producers or hosts, such as agg-1 or n[06-12]
    #[arg(value_name = "NAME", required = true)]
    daemons: Vec<String>,

    /// Wait until the aggregators have their producers back
    #[arg(long)]
    wait: bool,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// The result of `drain` or `undrain`, which `--json` prints.
#[derive(Debug, Serialize)]
struct Done {
    /// The daemons that are drained now and were not before, or the other way round.
    #[serde(with = "counted")]
    changed: NameSet,
    /// The daemons that were so already.
    #[serde(with = "counted")]
    unchanged: NameSet,
    /// When the drains of `changed` end at the latest.
    #[serde(skip_serializing_if = "Option::is_none")]
    until_ms: Option<u64>,
}

impl Done {
    fn of(names: &BTreeSet<Name>, is_drained: bool, drained: &BTreeMap<Name, Exemption>) -> Done {
        let (unchanged, changed): (Vec<&Name>, Vec<&Name>) =
            names.iter().partition(|name| drained.contains_key(*name) == is_drained);
        let all = |names: Vec<&Name>| names.into_iter().cloned().collect();
        Done { changed: all(changed), unchanged: all(unchanged), until_ms: None }
    }
}

/// Takes daemons out of service. The others of its group take over from an aggregator, which gets no work until it is
/// undrained. Nobody misses a sampler, which is configured and collected whenever it is up.
///
/// # Errors
/// A name is of no daemon, a group would have nobody left, or the drain cannot be stored.
pub async fn drain(selection: &Selection, arguments: &DrainArguments) -> anyhow::Result<ExitCode> {
    let target = ExemptionTarget::open(selection).await?;
    let names = target.daemons(&arguments.daemons).await?;
    let aggregators = aggregators_of(&target.cluster, &names);
    if arguments.until_up && !aggregators.is_empty() {
        bail!("--until-up applies only to samplers. To drain {}, use --for TIME instead", hostlist::fold(&aggregators));
    }
    if let Some(silent) = names.iter().find(|name| arguments.until_up && !target.cluster.is_managed(name)) {
        bail!("{silent} is not managed by maestro, so --until-up cannot detect its restart. Use --for TIME instead");
    }
    if arguments.wait && !aggregators.is_empty() {
        let pauses = Exemptions { paused: target.entries(StateKind::Paused).await?, ..Exemptions::default() };
        if let Some(paused) = aggregators.iter().find(|name| pauses.pause_of(name).is_some()) {
            bail!("{paused} is paused and cannot hand over its producers. Run `maestro_ctrl resume` first");
        }
    }
    let is_guarded = !arguments.force && !aggregators.is_empty();
    // Without an answer, all aggregators count as up.
    let status = if is_guarded { target.maestro.ask("/status").await.ok() } else { None };
    let mut readiness = status.as_ref().map(readiness_by_name).unwrap_or_default();
    if is_guarded {
        for paused in target.entries(StateKind::Paused).await?.into_keys() {
            readiness.entry(paused).or_default().is_paused = true;
        }
    }
    let requested = Exemption { until_up: arguments.until_up, ..arguments.terms.requested() };
    // The guard runs inside the update, so that two commands cannot each leave the other's aggregator as the last one.
    let changed = target.change(StateKind::Drained, |drained| {
        if is_guarded && let Some(reason) = objection(&aggregators, &target.cluster, drained, &readiness) {
            bail!("{reason}");
        }
        Ok(combine(&names, drained, &requested).into_iter().map(|(name, drain)| (name, Some(drain))).collect())
    });
    let changed = changed.await?;
    let mut done = Done::of(&names, true, &changed.before);
    // All new drains have the same terms.
    done.until_ms = done.changed.first().and_then(|name| changed.changes.get(name)?.as_ref()?.until_ms);
    if arguments.json {
        print(&json(&done)?)?;
        changed.replacements().iter().for_each(|line| errln!("{line}"));
    } else {
        if !done.unchanged.is_empty() {
            outln!("already drained: {}", hostlist::fold(&done.unchanged));
        }
        if !done.changed.is_empty() {
            let (names, pasted) = (hostlist::fold(&done.changed), pasted(&done.changed));
            outln!("drained: {names}. To end the drain, run `maestro_ctrl undrain {pasted}`");
            match done.until_ms.map(utc) {
                Some(end) if arguments.until_up => {
                    outln!("the drain ends when ldmsd has restarted, or at {end} at the latest");
                }
                Some(end) => outln!("the drain ends at {end}"),
                None => {}
            }
        }
        for line in changed.replacements().into_iter().chain(changed.remaining_ends(&done.unchanged)) {
            outln!("{line}");
        }
        let endless = changed.still_endless(&done.unchanged);
        if !endless.is_empty() && (requested.until_up || requested.until_ms.is_some()) {
            outln!(
                "the existing drain of {} has no end, and lasts until you run `maestro_ctrl undrain`",
                endless.folded()
            );
        }
    }
    if arguments.wait && !aggregators.is_empty() {
        errln!("waiting for the handover. If you interrupt this command, the drain stays active");
        let mut noticed = BTreeSet::new();
        until_nothing(async || Ok(left_on(&target.maestro.ask("/status").await?, &aggregators, &mut noticed))).await?;
        if !arguments.json {
            let have = if aggregators.len() == 1 { "has" } else { "have" };
            outln!("{} {have} no producers left and can be stopped", hostlist::fold(&aggregators));
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Ends drains: the producers of aggregators come back, and samplers are missed again.
///
/// # Errors
/// A name is of no daemon, the configuration drains it, it cannot collect what it should get back, or the change cannot be
/// stored.
pub async fn undrain(selection: &Selection, arguments: &UndrainArguments) -> anyhow::Result<ExitCode> {
    let target = ExemptionTarget::open(selection).await?;
    let names = target.daemons_or_departed(&arguments.daemons, StateKind::Drained).await?;
    let changed =
        target.change(StateKind::Drained, |_| Ok(names.iter().map(|name| (name.clone(), None)).collect())).await?;
    let done = Done::of(&names, false, &changed.before);
    if arguments.json {
        print(&json(&done)?)?;
    } else {
        if !done.unchanged.is_empty() {
            outln!("not drained with maestro_ctrl: {}", hostlist::fold(&done.unchanged));
        }
        if !done.changed.is_empty() {
            outln!("undrained: {}", hostlist::fold(&done.changed));
        }
    }
    let configured: BTreeSet<&Name> = names.iter().filter(|name| target.cluster.is_drained(name)).collect();
    if !configured.is_empty() {
        bail!(
            "the YAML file still drains {}. Remove `drained` from the `daemons` entry, and apply the file again",
            hostlist::fold(configured)
        );
    }
    let names = aggregators_of(&target.cluster, &names);
    if arguments.wait && !names.is_empty() {
        until_nothing(async || {
            let placement = target.maestro.ask("/placement").await?;
            missing_on(&target.maestro.ask("/status").await?, &placement, &names)
        })
        .await?;
        if !arguments.json {
            let have = if names.len() == 1 { "has its" } else { "have their" };
            outln!("{} {have} producers back", hostlist::fold(&names));
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn aggregators_of(cluster: &Cluster, names: &BTreeSet<Name>) -> BTreeSet<Name> {
    let all = cluster.groups.values().flat_map(|group| &group.aggregators);
    all.filter(|name| names.contains(*name)).cloned().collect()
}

/// Returns the readiness of each aggregator.
fn readiness_by_name(status: &Status) -> BTreeMap<Name, Readiness> {
    let aggregators = status.groups.iter().flat_map(|group| group.aggregators.iter().map(move |each| (group, each)));
    aggregators.map(|(group, aggregator)| (aggregator.name.clone(), status.readiness(group, aggregator))).collect()
}

/// A drain would leave a group without an aggregator that can take over. The sets list the members that an operator
/// has not drained, by their obstacle.
#[derive(Debug, Default, PartialEq, Eq)]
struct NoTakeover {
    group: Name,
    down: NameSet,
    paused: NameSet,
    unable_to_store: NameSet,
}

impl fmt::Display for NoTakeover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let NoTakeover { group, down, paused, unable_to_store } = self;
        write!(f, "group {group} would have no aggregator left to take over")?;
        let mut conjunction = ", because";
        for (names, state) in [(down, "down"), (paused, "paused"), (unable_to_store, "unable to store data")] {
            if !names.is_empty() {
                write!(f, "{conjunction} {} {} {state}", names.folded(), are(names.len()))?;
                conjunction = " and";
            }
        }
        f.write_str(
            ". Nothing was drained. To drain anyway, add --force. A drained aggregator then keeps collecting until \
             another aggregator can take over",
        )
    }
}

/// Why aggregators should not be drained: no other of their group could take over.
fn objection(
    names: &BTreeSet<Name>,
    cluster: &Cluster,
    drained: &BTreeMap<Name, Exemption>,
    readiness: &BTreeMap<Name, Readiness>,
) -> Option<NoTakeover> {
    let is_drained = |name: &Name| names.contains(name) || drained.contains_key(name) || cluster.is_drained(name);
    // The stored drains are newer than those in the status.
    let readiness_of =
        |name: &Name| Readiness { is_drained: is_drained(name), ..readiness.get(name).copied().unwrap_or_default() };
    let (name, group) = cluster.groups.iter().find(|(_, group)| {
        let is_concerned = group.aggregators.iter().any(|aggregator| names.contains(aggregator));
        is_concerned && !group.aggregators.iter().any(|aggregator| readiness_of(aggregator).is_spare())
    })?;
    let mut objection = NoTakeover { group: name.clone(), ..NoTakeover::default() };
    for aggregator in group.aggregators.iter().filter(|aggregator| !is_drained(aggregator)) {
        let list = match readiness_of(aggregator) {
            Readiness { is_down: true, .. } => &mut objection.down,
            Readiness { is_paused: true, .. } => &mut objection.paused,
            _ => &mut objection.unable_to_store,
        };
        list.insert(aggregator.clone());
    }
    Some(objection)
}

/// What `--wait` is waiting for.
#[derive(Debug, PartialEq, Eq)]
enum Awaited {
    /// maestro does not show the change for these aggregators yet.
    Change(NameSet),
    /// A description of the producers that each drained aggregator still has.
    Handover(Vec<String>),
    /// An undrained aggregator is down, or has only just come back.
    Aggregator(Name),
    /// A downstream aggregator is not connected to this undrained aggregator.
    Downstream(Name),
    /// The handover waits for these paused downstream aggregators.
    Resume(NameSet),
    Producers {
        aggregator: Name,
        count: usize,
    },
}

impl fmt::Display for Awaited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Awaited::Change(names) => write!(f, "waiting for maestro to apply the change to {}", names.folded()),
            Awaited::Handover(left) => f.write_str(&left.join("; ")),
            Awaited::Aggregator(name) => write!(f, "waiting for {name} to come up, so that its producers can return"),
            Awaited::Downstream(name) => write!(f, "waiting for the downstream aggregator to connect to {name}"),
            Awaited::Resume(paused) => write!(
                f,
                "the handover is waiting because {} {} paused. Run `maestro_ctrl resume {}` to continue",
                paused.folded(),
                are(paused.len()),
                pasted(paused)
            ),
            Awaited::Producers { aggregator, count } => {
                write!(f, "waiting for {} to return to {aggregator}", many(*count, "producer"))
            }
        }
    }
}

/// The pause between two questions.
const PAUSE: Duration = Duration::from_secs(1);

/// Asks again and again what is waited for, until that is nothing. Tells the operator whenever it has changed.
///
/// # Errors
/// No maestro answers.
async fn until_nothing(mut awaited: impl AsyncFnMut() -> anyhow::Result<Option<Awaited>>) -> anyhow::Result<()> {
    let mut told = None;
    loop {
        // maestro first has to take notice of what the command has just written.
        sleep(PAUSE).await;
        let now = awaited().await?;
        let Some(text) = &now else { return Ok(()) };
        if told != now {
            errln!("{text}");
        }
        told = now;
    }
}

/// The producers that drained aggregators have yet to hand over. `None` if none are left.
/// `noticed` are the aggregators that maestro has shown as drained before.
fn left_on(status: &Status, names: &BTreeSet<Name>, noticed: &mut BTreeSet<Name>) -> Option<Awaited> {
    let mut left = Vec::new();
    for name in names {
        let found = find(status, name);
        // An aggregator that leaves the configuration stays in the status until it has handed over everything.
        if found.is_none() && noticed.contains(name) && status.configuration.daemons > 0 {
            continue;
        }
        let drained = found.and_then(|(group, found)| Some((group, found.drained.as_ref()?)));
        let Some((group, drained)) = drained.filter(|(group, _)| !group.awaits_plan()) else {
            return Some(not_noticed(names));
        };
        noticed.insert(name.clone());
        let can_take_over = |other: &Aggregator| status.readiness(group, other).is_spare();
        let still = format!("{name} still has {}", many(drained.left, "producer"));
        match drained.left {
            0 => {}
            _ if !group.awaited_pauses.is_empty() => return Some(Awaited::Resume(group.awaited_pauses.clone())),
            _ if group.aggregators.iter().any(can_take_over) => left.push(still),
            _ => left.push(format!("{still}, and no other aggregator of group {} can take over", group.name)),
        }
    }
    (!left.is_empty()).then_some(Awaited::Handover(left))
}

/// The producers that aggregators have yet to get back after their drain. `None` if all
/// are back. Many producers come in several hand-overs with pauses between them, so it counts where the producers
/// belong by `placement`.
///
/// # Errors
/// All are back but for some that stay elsewhere, because their aggregator cannot collect them.
fn missing_on(
    status: &Status,
    placement: &BTreeMap<Name, Situation>,
    names: &BTreeSet<Name>,
) -> anyhow::Result<Option<Awaited>> {
    let mut pinned = Vec::new();
    for name in names {
        let Some((group, aggregator)) = find(status, name) else { continue };
        let situation = placement.get(&group.name).filter(|_| aggregator.drained.is_none() && !group.awaits_plan());
        let Some(situation) = situation else { return Ok(Some(not_noticed(names))) };
        if is_away(aggregator) {
            return Ok(Some(Awaited::Aggregator(name.clone())));
        }
        if aggregator.producers.is_empty() && group.disconnected.contains(name) {
            return Ok(Some(Awaited::Downstream(name.clone())));
        }
        let placed = situation.producers.iter().zip(&situation.units);
        let belonging =
            placed.filter(|(_, unit)| situation.name_of(unit.home) == Some(name)).map(|(producer, _)| producer);
        let elsewhere = belonging.filter(|producer| !aggregator.producers.contains(*producer));
        let (staying, awaited): (Vec<&Name>, Vec<&Name>) =
            elsewhere.partition(|producer| group.pinned.contains(*producer));
        let coming = group.moving.iter().filter(|moving| moving.to == *name).map(|moving| moving.producers.len());
        let missing = awaited.len() + coming.sum::<usize>();
        if missing > 0 && !group.awaited_pauses.is_empty() {
            return Ok(Some(Awaited::Resume(group.awaited_pauses.clone())));
        }
        if missing > 0 {
            return Ok(Some(Awaited::Producers { aggregator: name.clone(), count: missing }));
        }
        if !staying.is_empty() {
            pinned.push(format!("{name} cannot collect {}", hostlist::fold(staying)));
        }
    }
    if !pinned.is_empty() {
        bail!(
            "{}. The rest of the group keeps these producers, and maestro retries every few minutes",
            pinned.join(", ")
        );
    }
    Ok(None)
}

fn not_noticed(names: &BTreeSet<Name>) -> Awaited {
    Awaited::Change(names.iter().cloned().collect())
}

fn find<'s>(status: &'s Status, name: &Name) -> Option<(&'s Group, &'s Aggregator)> {
    let aggregators = status.groups.iter().flat_map(|group| group.aggregators.iter().map(move |each| (group, each)));
    aggregators.into_iter().find(|(_, aggregator)| aggregator.name == *name)
}

/// Whether it gets no work, because it is down or has just come back.
fn is_away(aggregator: &Aggregator) -> bool {
    matches!(aggregator.state, DaemonState::Down { .. } | DaemonState::Returning { .. })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::Moving;
    use crate::placement::{Candidate, Unit};
    use crate::spec;
    use crate::status::{Configuration, Drained};

    fn cluster() -> Cluster {
        let yaml = "
daemons:
  - { names: 's-[1-4]', hosts: 'n-[1-4]', endpoints: [ { names: 's-[1-4]-ep', ports: 1, maestro_comm: true } ] }
  - { names: 'a-[1-3]', hosts: 'h-[1-3]', drained: a-3, endpoints: [ { names: 'a-[1-3]-ep', ports: 1, maestro_comm: true } ] }
  - { names: top, hosts: top, endpoints: [ { names: top-ep, ports: 1, maestro_comm: true } ] }
aggregators:
  - { daemons: 'a-[1-3]', peers: [ { endpoints: 's-[1-4]-ep', reconnect: 1s, updaters: [ { interval: 1s } ] } ] }
  - { daemons: top, peers: [ { endpoints: 'a-[1-3]-ep', reconnect: 1s, updaters: [ { interval: 1s } ] } ] }
";
        spec::sound(yaml)
    }

    fn objection_to(names: &[&str], drained: &[&str], down: &[&str]) -> Option<NoTakeover> {
        let names = names.iter().map(|name| Name::from(*name)).collect();
        let drained = drained.iter().map(|name| (Name::from(*name), Exemption::default())).collect();
        let down = down.iter().map(|name| (Name::from(*name), Readiness { is_down: true, ..Readiness::default() }));
        objection(&names, &cluster(), &drained, &down.collect())
    }

    fn objection_with_partner(partner: Readiness) -> Option<NoTakeover> {
        objection(&["a-1".into()].into(), &cluster(), &BTreeMap::new(), &[("a-2".into(), partner)].into())
    }

    #[test]
    fn partner_must_be_able_to_take_over_without_an_operator() {
        let ready = Readiness::default();
        let partner = NameSet::from_iter(["a-2".into()]);
        assert_eq!(objection_with_partner(Readiness { is_returning: true, is_disconnected: true, ..ready }), None);
        assert_eq!(objection_with_partner(Readiness { is_paused: true, ..ready }).unwrap().paused, partner);
        let objection = objection_with_partner(Readiness { cannot_store: true, ..ready });
        assert_eq!(objection.unwrap().unable_to_store, partner);
    }

    #[test]
    fn a_group_keeps_an_aggregator_that_is_up_and_not_drained() {
        assert_eq!(objection_to(&["a-1"], &[], &[]), None);
        assert_eq!(objection_to(&["a-3"], &[], &["top"]), None, "another group does not matter");
        for (names, drained, down, group) in [
            (&["a-1", "a-2"][..], &[][..], &[][..], "a-[1-3]"),
            (&["a-1"], &["a-2"], &[], "a-[1-3]"),
            (&["a-1"], &[], &["a-2"], "a-[1-3]"),
            (&["top"], &[], &[], "top"),
        ] {
            let down_names = down.iter().copied().map(Name::from).collect();
            let expected = NoTakeover { group: group.into(), down: down_names, ..NoTakeover::default() };
            assert!(expected.to_string().contains("--force"), "{expected}");
            assert_eq!(objection_to(names, drained, down), Some(expected));
        }
    }

    #[test]
    fn an_aggregator_has_its_work_back_only_when_no_further_hand_over_is_to_come() {
        let producers = ["node-1", "node-2", "node-3"].map(Name::from);
        let candidate = Candidate { is_up: true, is_schedulable: true, ..Candidate::named(&"a".into()) };
        let situation = Situation {
            candidates: vec![candidate],
            producers: producers.to_vec(),
            units: vec![Unit { home: Some(0), ..Unit::default() }; 3],
            ..Situation::default()
        };
        let placement = BTreeMap::from([("g".into(), situation)]);
        let missing = |collected: &[Name], moving: &[Name], pinned: &[Name]| {
            let moving = Moving { from: "b".into(), to: "a".into(), producers: moving.iter().cloned().collect() };
            let aggregator = Aggregator { producers: collected.iter().cloned().collect(), ..up("a") };
            let pinned = pinned.iter().cloned().collect();
            let group = Group { moving: vec![moving], pinned, ..placed(vec![aggregator]) };
            missing_on(&status(group), &placement, &["a".into()].into()).map_err(|error| error.to_string())
        };
        let on_their_way = |count| Ok(Some(Awaited::Producers { aggregator: "a".into(), count }));
        assert_eq!(missing(&producers[..2], &producers[..1], &[]), on_their_way(2));
        assert_eq!(missing(&producers[..2], &[], &[]), on_their_way(1), "the next hand-over has not begun");
        assert_eq!(missing(&producers, &producers[2..], &[]), on_their_way(1));
        assert_eq!(missing(&producers, &[], &[]), Ok(None));
        assert_eq!(missing(&producers[..1], &[], &producers[2..]), on_their_way(1));
        let told = missing(&producers[..1], &[], &producers[1..]).unwrap_err();
        assert!(told.starts_with("a ") && told.contains("node-[2-3]"), "{told}");
    }

    #[test]
    fn an_aggregator_is_empty_only_when_maestro_knows_what_it_collects() {
        let drained = || vec![Aggregator { drained: Some(Drained::default()), ..up("a") }];
        let (mut noticed, names) = (BTreeSet::new(), ["a".into()].into());
        let mut left = |status: &Status| left_on(status, &names, &mut noticed);
        let waits = Some(Awaited::Change(NameSet::from_iter(["a".into()])));
        let (just_started, removed) = (status(Group { is_placed: false, ..placed(drained()) }), status(placed(vec![])));
        assert_eq!(left(&just_started), waits);
        assert_eq!(left(&removed), waits, "maestro may have yet to take the configuration that has it");
        assert_eq!(left(&status(placed(drained()))), None);
        assert_eq!(left(&removed), None, "it has left the configuration");
        assert_eq!(left(&Status::default()), waits, "maestro has just been restarted");
    }

    fn up(name: &str) -> Aggregator {
        Aggregator::new(name.into(), DaemonState::Up)
    }

    fn placed(aggregators: Vec<Aggregator>) -> Group {
        Group { is_placed: true, ..Group::new("g".into(), 1, aggregators) }
    }

    fn status(group: Group) -> Status {
        let configuration = Configuration { daemons: 3, ..Configuration::default() };
        Status { configuration, groups: vec![group], ..Status::default() }
    }
}
