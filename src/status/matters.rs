//! Finds what an operator should know of a cluster.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::exempted::{self, terms};
use super::{Aggregator, Configuration, DaemonState, Group, Maestro, Refusal, Status, Uncollected, Why};
use crate::facts::{Fact, Phrase, Tone};
use crate::notation::words::{are, capital, many};
use crate::notation::{Name, NameSet};

/// The time after which a gap in the collection is an alarm. Shorter gaps are usual: maestro has just started, a daemon
/// is restarted, or the aggregators that take over are connecting.
const PATIENCE_MS: u64 = 15_000;

/// Daemons that are down are an alarm if more than one of so many producers of a group is missed. Among thousands of
/// nodes, a few are always down. `config/alerts.yaml` calls for help at the same share.
const MANY_OF: usize = 10;

/// All matters, the worst first.
pub(super) fn matters(status: &Status) -> Vec<Fact> {
    let mut matters = instances(status);
    matters.extend(configuration(status));
    for group in &status.groups {
        matters.extend(uncollected(group, status));
        matters.extend(aggregators(group, status));
    }
    matters.extend(samplers(status));
    matters.extend(exempted::matters(status));
    matters.extend(status.refusals.iter().map(|refusal| refused(refusal, status)));
    matters.extend(status.findings.iter().map(stated));
    matters.extend(status.groups.iter().filter_map(handovers));
    // Of the alarms, the one with the most producers or metric sets is the worst.
    let lost = |fact: &Fact| if fact.tone == Tone::Alarm { fact.names.len().max(fact.lost.unwrap_or(0)) } else { 0 };
    matters.sort_by_key(|matter| {
        let is_noted = matter.is_harmless && matter.tone == Tone::Warning;
        (if is_noted { Tone::Moving } else { matter.tone }, Reverse(lost(matter)))
    });
    matters
}

/// How grave the worst matter is, apart from those that are harmless, and from the missing producers if they are tolerated.
pub(super) fn worst(status: &Status, are_missing_tolerated: bool) -> Option<Tone> {
    let counts = |fact: &Fact| {
        let is_missing = || {
            fact.key.starts_with("samplers: ")
                || status.groups.iter().any(|group| fact.key.starts_with(&format!("{}: ", group.name)))
        };
        !(fact.is_harmless || (are_missing_tolerated && is_missing()))
    };
    matters(status).iter().filter(|fact| counts(fact)).map(|fact| fact.tone).min()
}

/// Whether an instance acts for the cluster.
pub(super) fn is_led(status: &Status) -> bool {
    status.leader().is_some()
}

/// Whether producers are known not to be collected. While maestro starts, it has yet to find out.
pub(super) fn is_lost(these: &Uncollected, now_ms: u64) -> bool {
    match these.why {
        _ if these.is_first => false,
        Why::Unknown | Why::AggregatorSilent => false,
        Why::NotPlanned => !is_recent(these.since_ms, now_ms),
        _ => true,
    }
}

fn is_recent(since_ms: u64, now_ms: u64) -> bool {
    now_ms.saturating_sub(since_ms) < PATIENCE_MS
}

fn instances(status: &Status) -> Vec<Fact> {
    let doing = if is_led(status) { "The others do its work." } else { "Nobody takes over if an aggregator fails." };
    let warning = |key: &str, what: &str, doing: &str| Fact {
        key: key.to_owned(),
        is_harmless: is_led(status),
        ..Fact::warning(what).because(doing)
    };
    let (mut suspended, mut dead) = (BTreeMap::<&String, NameSet>::new(), NameSet::default());
    for Maestro { name, is_alive, suspended: reason, .. } in &status.maestros {
        if let Some(reason) = reason {
            suspended.entry(reason).or_default().insert(name.clone());
        }
        if !is_alive {
            dead.insert(name.clone());
        }
    }
    let mut matters = Vec::new();
    for (reason, names) in suspended {
        let doing = format!("{}. {doing}", capital(reason));
        matters.push(Fact { names, ..warning(&format!("suspended: {reason}"), "maestro is suspended", &doing) });
    }
    if !dead.is_empty() {
        let what = format!("{} of maestro {} down", many(dead.len(), "instance"), are(dead.len()));
        matters.push(Fact { names: dead, ..warning("dead", &what, doing) });
    }
    if matters.is_empty() && !status.groups.is_empty() && !is_led(status) {
        matters.push(warning("leader", "No maestro leads", doing));
    }
    for Maestro { name, silent, .. } in &status.maestros {
        if let Some(reason) = silent {
            let doing = format!("{}. Its groups and samplers are missing here.", capital(reason));
            matters.push(warning(&format!("silent {name}"), &format!("maestro {name} cannot be asked"), &doing));
        }
    }
    matters
}

fn configuration(status: &Status) -> Option<Fact> {
    let Configuration { trouble, daemons, .. } = &status.configuration;
    let fact = match trouble {
        // An instance without configuration is suspended for the same reason.
        Some(_) if status.maestros.iter().any(|maestro| maestro.suspended == *trouble) => return None,
        Some(trouble) => {
            let fact = Fact::warning("There is trouble with the configuration");
            Fact { is_harmless: true, ..fact.because(format!("{}.", capital(trouble))) }
        }
        None if *daemons == 0 => {
            let fact = Fact::news("maestro waits for a configuration");
            Fact { tone: Tone::Moving, ..fact.because("`maestro_ctrl --ldms_config FILE` loads it.") }
        }
        None => return None,
    };
    Some(Fact { key: "configuration".to_owned(), ..fact })
}

/// The producers that are not collected, with one matter for each reason. What follows from daemons that are down is left
/// out: `samplers` and `aggregators` tell of them.
fn uncollected(group: &Group, status: &Status) -> Vec<Fact> {
    let is_told = |why: &Why| match why {
        Why::NoAggregator => group.aggregators.iter().any(Aggregator::is_down),
        Why::DaemonDown { reason } if group.level == 1 => {
            status.samplers.down.iter().any(|down| down.reason == *reason)
        }
        Why::DaemonDown { reason } => {
            let down = DaemonState::Down { reason: reason.clone() };
            status.aggregators().any(|one| one.state == down)
        }
        _ => false,
    };
    let mut by_reason: BTreeMap<(String, Tone), Vec<&Uncollected>> = BTreeMap::new();
    for these in group.uncollected.iter().filter(|these| !is_told(&these.why)) {
        by_reason.entry(judged(these, group, status.at_ms)).or_default().push(these);
    }
    let matter = |((doing, tone), those): ((String, Tone), Vec<&Uncollected>)| {
        let phrase = Phrase {
            of: format!(" of {}", group.name),
            ..Phrase::new("producer", "{are} not collected", "{are} collected again")
        };
        let cases = those.iter().map(|these| (these.since_ms, these.producers.clone())).collect();
        let fact =
            Fact { key: format!("{}: {doing}", group.name), tone, doing, ..Fact::so(phrase, cases, status.at_ms) };
        let fixed = if those.iter().all(|these| these.is_first) {
            format!("{} waits for the first samples of {}", group.name, many(fact.names.len(), "producer"))
        } else if those.iter().all(|these| !is_lost(these, status.at_ms)) {
            format!("It is unknown whether {} collects its producers", group.name)
        } else {
            return fact;
        };
        Fact { what: fixed, phrase: None, cases: Vec::new(), since_ms: None, ..fact }
    };
    by_reason.into_iter().map(matter).collect()
}

/// Why producers are not collected with what maestro does about it, and how grave that is.
fn judged(these: &Uncollected, group: &Group, now_ms: u64) -> (String, Tone) {
    let is_recent = is_recent(these.since_ms, now_ms);
    if these.is_first {
        return ("They come within some seconds, or an interval of their plugins.".to_owned(), Tone::Moving);
    }
    if !these.cause.is_empty() {
        let is_minor = is_recent || these.why == Why::Unknown;
        return (these.cause.clone(), if is_minor { Tone::Warning } else { Tone::Alarm });
    }
    let doing = match &these.why {
        Why::NotPlanned if is_recent => {
            let doing = "maestro asks the daemons who collects what. What is collected already goes on.";
            return (doing.to_owned(), Tone::Moving);
        }
        Why::NotConnected | Why::NoSets | Why::NotReady if is_recent => {
            return ("Their aggregators are connecting. That takes a second or two.".to_owned(), Tone::Warning);
        }
        Why::Unknown => "The daemons go on as they are.",
        Why::NotPlanned => "It does so when it has heard of the aggregators.",
        Why::NoAggregator => back(group),
        Why::AggregatorSilent => "Others take over if it stays silent.",
        Why::DaemonDown { .. } => "Collected again as soon as it is back.",
        Why::NotConnected | Why::NotReady => "It keeps trying.",
        Why::NoSets => "The plugins do not run, or refuse their configuration.",
        Why::Stale => "Either the plugins hang, or the aggregator is overloaded.",
    };
    let is_minor = these.why == Why::Unknown || (these.why.is_out_of_reach() && !are_many_down(group));
    let tone = if is_recent || is_minor { Tone::Warning } else { Tone::Alarm };
    (format!("{}. {doing}", capital(&these.why.to_string())), tone)
}

/// What becomes of the producers of a group of which nobody is there.
fn back(group: &Group) -> &'static str {
    match group.aggregators.len() {
        1 => "It collects them again as soon as it is back.",
        _ => "The first one that is back gets all of them.",
    }
}

/// The aggregators that are down, come back, or are drained.
fn aggregators(group: &Group, status: &Status) -> Vec<Fact> {
    let mut matters = Vec::new();
    let mut tell = |those: &[&Aggregator], tone, state: &str, doing: String, is_harmless| {
        if those.is_empty() {
            return;
        }
        let phrase = Phrase {
            of: format!(" of {}", group.name),
            by_name: true,
            ..Phrase::new("aggregator", &format!("{{are}} {state}"), "{are} up again")
        };
        let case = |one: &&Aggregator| {
            let since_ms = one.drained.as_ref().map_or(one.since_ms, |drained| drained.terms.since_ms);
            (since_ms.unwrap_or_default(), NameSet::from_iter([one.name.clone()]))
        };
        let fact = Fact::so(phrase, those.iter().map(case).collect(), status.at_ms);
        matters.push(Fact { key: format!("{state} {}", group.name), tone, doing, is_harmless, ..fact });
    };
    let (drained, wanted): (Vec<&Aggregator>, Vec<&Aggregator>) =
        group.aggregators.iter().partition(|one| one.drained.is_some());
    let (mut down, mut returning, mut up) = (Vec::new(), Vec::new(), Vec::new());
    let (mut reasons, mut longest_s) = (BTreeSet::new(), 0);
    for one in wanted {
        match &one.state {
            DaemonState::Down { reason } => {
                down.push(one);
                reasons.insert(reason.as_str());
            }
            DaemonState::Returning { in_s } => {
                returning.push(one);
                longest_s = longest_s.max(*in_s);
            }
            DaemonState::Up => up.push(&one.name),
            DaemonState::Unknown => {}
        }
    }
    let reasons = capital(&reasons.into_iter().collect::<Vec<_>>().join("; "));
    let is_last_store = !group.stores.is_empty() && !lost_stores(status).is_empty();
    let missing = group.missing(|these| these.why == Why::NoAggregator);
    let is_recent = down.iter().all(|one| is_recent(one.since_ms.unwrap_or_default(), status.at_ms));
    let is_grave = is_last_store || (missing > 0 && !is_recent);
    let doing = match missing {
        0 => format!("{reasons}.{}", replacement(group, &down, &up, (status.at_ms, status.is_paused()))),
        _ => format!("{reasons}. {} {} not collected. {}", many(missing, "producer"), are(missing), back(group)),
    };
    // With two more, another one may fail.
    let is_harmless = missing == 0 && up.len() + returning.len() > 1;
    tell(&down, if is_grave { Tone::Alarm } else { Tone::Warning }, "down", doing, is_harmless);
    let their = if returning.len() == 1 { "Its" } else { "Their" };
    tell(&returning, Tone::Moving, "back", format!("{their} work comes back in {longest_s} s."), true);
    let is_unable = |one: &&Aggregator| one.drained.as_ref().is_some_and(|drained| drained.is_unable);
    let (unable, drained): (Vec<&Aggregator>, Vec<&Aggregator>) = drained.into_iter().partition(is_unable);
    let doing = "Others of the group store what these cannot. Their work comes back when they can again.";
    tell(&unable, Tone::Drained, "without work", doing.to_owned(), true);
    let left: usize = drained.iter().filter_map(|one| one.drained.as_ref()).map(|drained| drained.left).sum();
    if left > 0 {
        tell(&drained, Tone::Moving, "drained", format!("{} yet to be handed over.", many(left, "producer")), true);
    } else {
        let their = if drained.len() == 1 { "its" } else { "their" };
        let commanded = drained.iter().filter_map(|one| one.drained.as_ref()).map(|drained| &drained.terms);
        let said: BTreeSet<String> = commanded
            .filter(|said| !said.by.is_empty())
            .map(|said| format!(" {}.", capital(&terms(said, status.at_ms))))
            .collect();
        let said = said.into_iter().collect::<String>();
        tell(&drained, Tone::Drained, "drained", format!("The others have {their} work.{said}"), true);
    }
    matters
}

/// The aggregators that store, if none of them is up: each moment costs samples of everything.
pub(super) fn lost_stores(status: &Status) -> NameSet {
    let storing = status.groups.iter().filter(|group| !group.stores.is_empty()).flat_map(|group| &group.aggregators);
    let are_down = storing.clone().all(Aggregator::is_down);
    storing.filter(|_| are_down).map(|one| one.name.clone()).collect()
}

/// Who does the work of the aggregators that are `down`, with a space before it.
fn replacement(group: &Group, down: &[&Aggregator], up: &[&Name], (now_ms, is_paused): (u64, bool)) -> String {
    let is_down = |these: &Uncollected| matches!(these.why, Why::DaemonDown { .. });
    let is_taking_over = group.uncollected.iter().any(|these| is_lost(these, now_ms) && !is_down(these));
    let their = if down.len() == 1 { "its" } else { "their" };
    let others = match is_taking_over {
        true if is_paused => "Nobody takes over while all is paused.".to_owned(),
        true => format!("The others take over {their} producers."),
        false => format!("The others collect {their} producers."),
    };
    match up {
        // The reason says why their work has not been given to others.
        _ if down.iter().any(|one| !one.producers.is_empty()) => String::new(),
        [] => " No aggregator of the group is at work.".to_owned(),
        [last] => format!(" {others} Only {last} is left in this group."),
        _ => format!(" {others}"),
    }
}

/// Whether more than a few producers of a group are missed because their daemons are down or out of reach.
fn are_many_down(group: &Group) -> bool {
    MANY_OF * group.missing(|these| these.why.is_out_of_reach()) > group.producers
}

/// The samplers that are down, with one matter for each reason.
fn samplers(status: &Status) -> impl Iterator<Item = Fact> {
    let mut by_reason: BTreeMap<&str, Vec<(u64, NameSet)>> = BTreeMap::new();
    for down in &status.samplers.down {
        let since_ms = if down.is_older { 0 } else { down.since_ms };
        by_reason.entry(&down.reason).or_default().push((since_ms, down.daemons.clone()));
    }
    by_reason.into_iter().map(|(reason, cases)| {
        let why = Why::DaemonDown { reason: reason.to_owned() };
        let is_missed = |group: &Group| group.level == 1 && group.uncollected.iter().any(|these| these.why == why);
        let is_grave = status.groups.iter().any(|group| is_missed(group) && are_many_down(group));
        let is_recent = cases.iter().all(|(since_ms, _)| is_recent(*since_ms, status.at_ms));
        let fact = Fact::so(Phrase::new("sampler", "{are} down", "{are} up again"), cases, status.at_ms);
        let they = if fact.names.len() == 1 { "it is" } else { "they are" };
        Fact {
            key: format!("samplers: {reason}"),
            tone: if is_grave && !is_recent { Tone::Alarm } else { Tone::Warning },
            doing: format!("{}. Collected again as soon as {they} back.", capital(reason)),
            ..fact
        }
    })
}

/// The matter of a refusal.
fn refused(refusal: &Refusal, status: &Status) -> Fact {
    let tone = if loses_rows(refusal, status) { Tone::Alarm } else { Tone::Warning };
    Fact { tone, ..refusal.lasts(status.at_ms) }
}

/// Whether something is not stored because of a refusal.
pub(crate) fn loses_rows(refusal: &Refusal, status: &Status) -> bool {
    let stores = |one: &Aggregator| refusal.daemons.contains(&one.name) && !one.producers.is_empty();
    !refusal.policies.is_empty() && !is_recent(refusal.since_ms, status.at_ms) && status.aggregators().any(stores)
}

/// The key of a stated fact outside of maestro. Its words change with the places where it is so.
pub(super) fn key_of(fact: &Fact) -> String {
    if fact.key.starts_with("found ") { fact.key.clone() } else { format!("found {}", fact.what) }
}

/// A fact that a part of maestro has stated, as a sentence.
fn stated(fact: &Fact) -> Fact {
    let doing = &fact.doing;
    Fact {
        key: key_of(fact),
        what: capital(&fact.what),
        doing: if doing.is_empty() || doing.ends_with('?') { capital(doing) } else { format!("{}.", capital(doing)) },
        names: NameSet::default(),
        is_harmless: fact.tone != Tone::Alarm && fact.lost.is_none() && !fact.is_misdated,
        ..fact.clone()
    }
}

/// The producers that move between the aggregators of a group. Those of a drained aggregator are left out:
/// `aggregators` tells of them.
fn handovers(group: &Group) -> Option<Fact> {
    let is_drained = |name: &Name| group.aggregators.iter().any(|one| one.name == *name && one.drained.is_some());
    let moving: Vec<_> = group.moving.iter().filter(|moving| !is_drained(&moving.from)).collect();
    let names: NameSet = moving.iter().flat_map(|moving| &moving.producers).cloned().collect();
    let way = match &moving[..] {
        [] => return None,
        [one] => format!("from {} to {}", one.from, one.to),
        _ => format!("within {}", group.name),
    };
    Some(Fact {
        key: format!("moving {}", group.name),
        tone: Tone::Moving,
        what: format!("{} {} being handed over {way}", many(names.len(), "producer"), are(names.len())),
        doing: "No sample is lost.".to_owned(),
        names,
        is_harmless: true,
        ..Fact::default()
    })
}
