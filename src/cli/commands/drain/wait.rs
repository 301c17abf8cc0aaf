//! `--wait`: polls the status of maestro until the producers of drained or undrained aggregators have moved.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use anyhow::{anyhow, bail};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep};

use super::takeover::{is_bypassed, is_cut_off};
use crate::cli::commands::exemptions::shell_argument;
use crate::cli::output::errln;
use crate::cli::selection::finder::Finder;
use crate::placement::PlacementInput;
use crate::report::status::{Aggregator, DaemonState, Group, Hold, Status};
use crate::util::words::{are, pluralize};
use crate::util::{Name, NameSet, hostlist};

/// What `--wait` is waiting for.
#[derive(Debug, PartialEq, Eq)]
pub enum Awaited {
    /// No maestro instance responds or leads, for this reason.
    Maestro(String),
    /// maestro does not show the drain or undrain of these aggregators yet.
    Change(NameSet),
    /// A description of the producers that each drained aggregator still has.
    Handover(Vec<String>),
    /// An undrained aggregator is down, or has only just come back.
    Aggregator(Name),
    /// A downstream aggregator is not connected to this undrained aggregator.
    Downstream(Name),
    /// Scouts are finding out whether this undrained aggregator is cut off.
    Scouts(Name),
    /// This aggregator lacks a storage policy that another member of its group runs.
    Policies(Name),
    /// maestro still keeps this store drained, because it was too slow or wrote almost nothing.
    Trial(Name),
    /// The handover waits for these paused downstream aggregators.
    Resume(NameSet),
    /// The handover waits for these aggregators, without a time limit.
    Blockers(NameSet),
    Producers {
        aggregator: Name,
        count: usize,
    },
}

impl fmt::Display for Awaited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Awaited::Maestro(reason) => {
                write!(f, "waiting for maestro, for at most {} s: {reason}", PATIENCE.as_secs())
            }
            Awaited::Change(names) => write!(f, "waiting for maestro to apply the change to {}", names.folded()),
            Awaited::Handover(left) => f.write_str(&left.join("; ")),
            Awaited::Aggregator(name) => write!(f, "waiting for {name} to come up, so that its producers can return"),
            Awaited::Policies(name) => write!(f, "waiting for all storage policies of {name} to work"),
            Awaited::Trial(name) => write!(f, "waiting for maestro to try {name} again"),
            Awaited::Downstream(name) => write!(f, "waiting for the downstream aggregator to connect to {name}"),
            Awaited::Scouts(name) => write!(
                f,
                "waiting to learn whether {name} is cut off, or its nodes are down. That can take a few minutes"
            ),
            Awaited::Resume(paused) => write!(
                f,
                "the handover is waiting because {} {} paused. Run `maestro_ctrl resume {}` to continue",
                paused.folded(),
                are(paused.len()),
                shell_argument(paused)
            ),
            Awaited::Blockers(names) => {
                write!(f, "the handover is waiting for {}. Run `maestro_ctrl status` to see why", names.folded())
            }
            Awaited::Producers { aggregator, count } => {
                write!(f, "waiting for {} to return to {aggregator}", pluralize(*count, "producer"))
            }
        }
    }
}

/// The time between two queries of `--wait`.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How long `--wait` continues without a leader. That covers a restart of maestro and an election.
pub(crate) const PATIENCE: Duration = Duration::from_mins(1);
/// maestro moves the producers of an aggregator that is cut off within this time.
const BYPASS_TIME: Duration = Duration::from_secs(40);
/// A store that has not begun to work in this time needs an operator.
const STORE_PATIENCE: Duration = Duration::from_mins(1);

/// Returns the status if an instance leads, and otherwise the reason.
pub(crate) async fn leader_status(maestro: &Finder) -> Result<Status, String> {
    let status: Status = maestro.query("/status").await.map_err(|error| format!("{error:#}"))?;
    status.why_no_leader().map_or(Ok(status), Err)
}

/// Returns the status if an instance leads, and otherwise what to wait for.
pub(super) async fn status_with_leader(maestro: &Finder) -> Result<Status, Awaited> {
    let status = leader_status(maestro).await.map_err(Awaited::Maestro)?;
    // The aggregators would look as if they had left the configuration, which ends the wait.
    if status.groups.is_empty() {
        return Err(Awaited::Maestro("it has not applied its configuration yet".to_owned()));
    }
    Ok(status)
}

pub(super) async fn query<T: DeserializeOwned>(maestro: &Finder, path: &str) -> Result<T, Awaited> {
    maestro.query(path).await.map_err(|error| Awaited::Maestro(format!("{error:#}")))
}

/// Polls `awaited` until it returns `None`. Prints what is awaited whenever that changes. `change` is the word for
/// what the command has stored.
///
/// # Errors
/// `awaited` fails, there is no leader for [`PATIENCE`], or a store keeps failing.
pub(super) async fn poll_until_done(
    change: &str,
    mut awaited: impl AsyncFnMut() -> anyhow::Result<Option<Awaited>>,
) -> anyhow::Result<()> {
    let mut previous = None;
    let mut last_answer = Instant::now();
    let mut last_change = Instant::now();
    loop {
        // Sleep first, because maestro needs time to see the change that the command has just written.
        sleep(POLL_INTERVAL).await;
        let current = awaited().await?;
        let Some(text) = &current else { return Ok(()) };
        match text {
            Awaited::Maestro(reason) if last_answer.elapsed() > PATIENCE => bail!(
                "gave up waiting after {} s: {reason}\nThe {change} is stored, and continues when a maestro instance \
                 leads again",
                PATIENCE.as_secs()
            ),
            Awaited::Maestro(_) => {}
            Awaited::Policies(name) | Awaited::Trial(name)
                if previous == current && last_change.elapsed() > STORE_PATIENCE =>
            {
                return Err(cannot_store(name));
            }
            _ => last_answer = Instant::now(),
        }
        if previous != current {
            errln!("{text}");
            last_change = Instant::now();
        }
        previous = current;
    }
}

/// Returns what the drain of `names` is still waiting for, or `None` once all producers are handed over. `noticed`
/// collects, across calls, the aggregators that maestro has shown as drained.
pub fn pending_handover(status: &Status, names: &BTreeSet<Name>, noticed: &mut BTreeSet<Name>) -> Option<Awaited> {
    let mut left = Vec::new();
    for name in names {
        let found = find_aggregator(status, name);
        // An aggregator that leaves the configuration stays in the status until it has handed over everything.
        if found.is_none() && noticed.contains(name) && status.configuration.daemons > 0 {
            continue;
        }
        let drained = found.and_then(|(group, found)| Some((group, found, found.drained.as_ref()?)));
        let Some((group, aggregator, drained)) = drained.filter(|(group, ..)| !group.awaits_plan()) else {
            return Some(change_not_applied(names));
        };
        noticed.insert(name.clone());
        let can_take_over =
            |other: &Aggregator| status.readiness(group, other).is_spare() && !is_cut_off(status, group, other);
        let still = format!("{name} still has {}", pluralize(drained.left, "producer"));
        match drained.left {
            0 => {}
            _ if !group.awaited_pauses.is_empty() => return Some(Awaited::Resume(group.awaited_pauses.clone())),
            _ if !group.blocked_by.is_empty() => {
                left.push(format!("{still}, waiting for {}", group.blocked_by.folded()));
            }
            _ if !group.aggregators.iter().any(can_take_over) => {
                left.push(format!("{still}, and no other aggregator of group {} can take over", group.name));
            }
            _ => left.push(still + &describe_delay(status, group, aggregator, drained.waits_for)),
        }
    }
    (!left.is_empty()).then_some(Awaited::Handover(left))
}

/// Returns why a drained aggregator still has producers, or else which, as the end of a sentence.
fn describe_delay(status: &Status, group: &Group, drained: &Aggregator, hold: Option<Hold>) -> String {
    let leaving = group.moving.iter().filter(|moving| moving.from == drained.name);
    let mut left = leaving.flat_map(|moving| &moving.producers).chain(&drained.producers).peekable();
    let partners = group.aggregators.iter().map(|each| &each.name).filter(|name| **name != drained.name);
    let bypassed: NameSet = partners.filter(|name| is_bypassed(status, name)).cloned().collect();
    if !bypassed.is_empty() && left.peek().is_some() && left.all(|producer| group.pinned.contains(producer)) {
        format!(", waiting for the blocked data path of {}. Run `maestro_ctrl status` for details", bypassed.folded())
    } else if let Some(hold) = hold {
        format!(", waiting for {}", hold.describe())
    } else if drained.producers.is_empty() {
        // The last ones are being stopped.
        String::new()
    } else {
        format!(": {}", drained.producers.excerpt())
    }
}

/// Returns what the undrain of `names` is still waiting for, or `None` once all producers that deliver are back. Many
/// producers move in several batches with pauses in between, so this compares with the preferred aggregators in
/// `placement`.
///
/// # Errors
/// The only missing producers are pinned to other aggregators, because their preferred aggregator cannot collect them.
pub fn pending_return(
    status: &Status,
    placement: &BTreeMap<Name, PlacementInput>,
    names: &BTreeSet<Name>,
) -> anyhow::Result<Option<Awaited>> {
    let mut pinned = Vec::new();
    for name in names {
        let Some((group, aggregator)) = find_aggregator(status, name) else { continue };
        if let Some(drain) = aggregator.drained.as_ref().filter(|drain| drain.is_unable) {
            return if drain.rest_cause().is_some() {
                Ok(Some(Awaited::Trial(name.clone())))
            } else {
                Err(cannot_store(name))
            };
        }
        let is_applied = aggregator.drained.is_none() && !group.awaits_plan();
        let situation = if is_applied { placement.get(&group.name) } else { None };
        let Some(situation) = situation else { return Ok(Some(change_not_applied(names))) };
        if is_unavailable(aggregator) {
            return Ok(Some(Awaited::Aggregator(name.clone())));
        }
        if group.lacking_policies.contains(name) {
            return Ok(Some(Awaited::Policies(name.clone())));
        }
        let delivers_nothing = aggregator.producers.is_subset(&group.unreached);
        if delivers_nothing && group.disconnected.contains(name) && group.blocked_by.is_empty() {
            return Ok(Some(Awaited::Downstream(name.clone())));
        }
        let (unreached, reached): (Vec<&Name>, Vec<&Name>) =
            belonging_to(situation, name).partition(|producer| group.unreached.contains(*producer));
        let elsewhere = reached.into_iter().filter(|producer| !aggregator.producers.contains(*producer));
        let (mut staying, mut awaited): (Vec<&Name>, Vec<&Name>) =
            elsewhere.partition(|producer| group.pinned.contains(*producer));
        let is_under_test = delivers_nothing && group.under_test.contains(name) && !unreached.is_empty();
        if is_under_test {
            awaited.extend(unreached);
        } else if delivers_nothing && is_bypassed(status, name) {
            if is_on_trial(status, group, aggregator) {
                awaited.extend(unreached);
            } else {
                staying.extend(unreached);
            }
        } else if delivers_nothing && (group.level > 1 || is_loss_recent(status, group, name)) {
            // Its sources may not be merely off, so the aggregator itself may be cut off.
            awaited.extend(unreached);
        }
        let coming = group.moving.iter().filter(|moving| moving.to == *name).map(|moving| moving.producers.len());
        let missing = awaited.len() + coming.sum::<usize>();
        if missing > 0 && !group.awaited_pauses.is_empty() {
            return Ok(Some(Awaited::Resume(group.awaited_pauses.clone())));
        }
        if missing > 0 && !group.blocked_by.is_empty() {
            return Ok(Some(Awaited::Blockers(group.blocked_by.clone())));
        }
        if is_under_test {
            return Ok(Some(Awaited::Scouts(name.clone())));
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

/// Returns whether a bypassed aggregator has producers that maestro soon takes away again, unless they deliver.
fn is_on_trial(status: &Status, group: &Group, aggregator: &Aggregator) -> bool {
    let can_take_over = |other: &Aggregator| {
        status.readiness(group, other).is_spare()
            && !group.disconnected.contains(&other.name)
            && !is_bypassed(status, &other.name)
    };
    !aggregator.producers.is_empty() && group.aggregators.iter().any(can_take_over)
}

/// Returns whether an aggregator has lost producers so recently that maestro may yet bypass it.
fn is_loss_recent(status: &Status, group: &Group, aggregator: &Name) -> bool {
    let mut own = group.uncollected.iter().filter(|each| each.aggregator.as_ref() == Some(aggregator));
    own.any(|each| Duration::from_millis(status.at_ms.saturating_sub(each.since_ms)) < BYPASS_TIME)
}

/// Returns the warning about the producers of `names` that [`pending_return`] does not wait for.
pub fn unreached_warning(
    status: &Status,
    placement: &BTreeMap<Name, PlacementInput>,
    names: &BTreeSet<Name>,
) -> Option<String> {
    let mut unreached = NameSet::default();
    for group in &status.groups {
        let Some(situation) = placement.get(&group.name) else { continue };
        let own = names.iter().flat_map(|name| belonging_to(situation, name));
        unreached.extend(own.filter(|producer| group.unreached.contains(*producer)).cloned());
    }
    (!unreached.is_empty()).then(|| {
        format!(
            "not waiting for {}, from which no aggregator gets samples. For the cause, run `maestro_ctrl status`",
            unreached.folded()
        )
    })
}

/// Returns the producers whose preferred aggregator this is.
fn belonging_to<'p>(situation: &'p PlacementInput, aggregator: &'p Name) -> impl Iterator<Item = &'p Name> {
    let placed = situation.producers.iter().zip(&situation.units);
    placed.filter(move |(_, unit)| situation.name_of(unit.home) == Some(aggregator)).map(|(producer, _)| producer)
}

fn cannot_store(name: &Name) -> anyhow::Error {
    anyhow!("{name} gets no producers, because it cannot store data. For the cause, run `maestro_ctrl status`")
}

fn change_not_applied(names: &BTreeSet<Name>) -> Awaited {
    Awaited::Change(names.iter().cloned().collect())
}

fn find_aggregator<'s>(status: &'s Status, name: &Name) -> Option<(&'s Group, &'s Aggregator)> {
    let aggregators = status.groups.iter().flat_map(|group| group.aggregators.iter().map(move |each| (group, each)));
    aggregators.into_iter().find(|(_, aggregator)| aggregator.name == *name)
}

/// Returns whether an aggregator cannot be assigned producers, because it is down or has only just recovered.
fn is_unavailable(aggregator: &Aggregator) -> bool {
    matches!(aggregator.state, DaemonState::Down { .. } | DaemonState::Returning { .. })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::{Candidate, Unit};
    use crate::report::Moving;
    use crate::report::status::{Configuration, Drained};

    #[test]
    fn undrain_completes_only_after_the_last_handover() {
        let producers = ["node-1", "node-2", "node-3"].map(Name::from);
        let candidate = Candidate { is_up: true, is_schedulable: true, ..Candidate::named(&"a".into()) };
        let situation = PlacementInput {
            candidates: vec![candidate],
            producers: producers.to_vec(),
            units: vec![Unit { home: Some(0), ..Unit::default() }; 3],
            ..PlacementInput::default()
        };
        let placement = BTreeMap::from([("g".into(), situation)]);
        let missing = |collected: &[Name], moving: &[Name], pinned: &[Name]| {
            let moving = Moving { from: "b".into(), to: "a".into(), producers: moving.iter().cloned().collect() };
            let aggregator = Aggregator { producers: collected.iter().cloned().collect(), ..up("a") };
            let pinned = pinned.iter().cloned().collect();
            let group = Group { moving: vec![moving], pinned, ..placed(vec![aggregator]) };
            pending_return(&status(group), &placement, &["a".into()].into()).map_err(|error| error.to_string())
        };
        let on_their_way = |count| Ok(Some(Awaited::Producers { aggregator: "a".into(), count }));
        assert_eq!(missing(&producers[..2], &producers[..1], &[]), on_their_way(2));
        assert_eq!(missing(&producers[..2], &[], &[]), on_their_way(1), "the next hand-over has not begun");
        assert_eq!(missing(&producers, &producers[2..], &[]), on_their_way(1));
        assert_eq!(missing(&producers, &[], &[]), Ok(None));
        assert_eq!(missing(&producers[..1], &[], &producers[2..]), on_their_way(1));
        let error = missing(&producers[..1], &[], &producers[1..]).unwrap_err();
        assert!(error.starts_with("a ") && error.contains("node-[2-3]"), "{error}");
    }

    #[test]
    fn drain_completes_only_when_maestro_knows_the_placement() {
        let drained = || vec![Aggregator { drained: Some(Drained::default()), ..up("a") }];
        let mut noticed = BTreeSet::new();
        let names = ["a".into()].into();
        let mut left = |status: &Status| pending_handover(status, &names, &mut noticed);
        let waits = Some(Awaited::Change(NameSet::from_iter(["a".into()])));
        let just_started = status(Group { is_placed: false, ..placed(drained()) });
        let removed = status(placed(vec![]));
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
