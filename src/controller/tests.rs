//! Tests of the whole controller, with events that no simulated world produces.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::*;
use crate::agent::{Message, Observed, Outcome, Report};
use crate::config::parse;
use crate::controller::fakes::{at, producer};
use crate::desired::Change;
use crate::ldmsd::observation::{ObservedProducer, ProducerState};
use crate::ldmsd::{Attribute, LdmsVersion, Numbering, Verb};
use crate::report::catalog::events::daemons::{ExternalChangeDetected, SettingUnsupported, Unsupported};

/// The cluster of a reference case.
fn reference_cluster(case: &str) -> Cluster {
    let path = format!("{}/tests/fixtures/python-maestro/{case}/input.yaml", env!("CARGO_MANIFEST_DIR"));
    parse::read_cluster(&path, &std::fs::read_to_string(&path).unwrap()).0.unwrap()
}

fn up(daemon: Name, session: u64, observed: Observed) -> Event {
    Event::Daemon {
        daemon,
        event: Report::Up {
            session,
            pid: None,
            addresses: Vec::new(),
            numbering: Numbering::V45,
            observed: Box::new(observed),
        },
    }
}

fn done(daemon: Name, session: u64, outcomes: Vec<Outcome>, observed: Observed) -> Event {
    Event::Daemon { daemon, event: Report::Done { session, outcomes, observed: Box::new(observed) } }
}

fn changes(action: &Action) -> &[Change] {
    match action {
        Action::Send { message: Message::ApplyRequest(order), .. } => &order.changes,
        _ => &[],
    }
}

/// Returns the details of the emitted events of type `T`.
fn emitted<T: 'static>(actions: &[Action]) -> impl Iterator<Item = &T> {
    actions.iter().filter_map(|action| match action {
        Action::Emit(event) => event.details.get(),
        _ => None,
    })
}

#[test]
fn report_from_a_previous_connection_is_ignored() {
    let daemon = Name::from("sampler-1");
    let mut controller = Controller::new(Settings::default());
    let now = at(1);
    controller.handle(Event::Configured(Arc::new(reference_cluster("basic-current"))), now);
    controller.handle(up(daemon.clone(), 1, Observed::default()), now);
    controller.handle(up(daemon.clone(), 2, Observed::default()), now);
    let outcomes = vec![Outcome::Applied; 100];
    let actions = controller.handle(done(daemon, 1, outcomes, Observed::default()), now);
    assert!(actions.is_empty(), "{actions:?}");
}

#[test]
fn push_updater_pulls_on_the_development_branch() {
    let path = format!("{}/tests/fixtures/python-maestro/basic-current/input.yaml", env!("CARGO_MANIFEST_DIR"));
    let yaml = std::fs::read_to_string(&path).unwrap().replace("mode     : pull", "mode     : push");
    let cluster = Arc::new(parse::read_cluster(&path, &yaml).0.unwrap());
    for (ldms, pushes, told) in [(LdmsVersion::Main, false, 1), (LdmsVersion::V45, true, 0)] {
        let mut controller = Controller::new(Settings::default());
        let now = at(1);
        controller.handle(Event::Configured(Arc::clone(&cluster)), now);
        let observed =
            Observed { build: Some(crate::ldmsd::Build::of(Some(ldms), String::new())), ..Observed::default() };
        let mut actions = controller.handle(up("l2-agg".into(), 1, observed), now);
        let later = at(2);
        actions.extend(controller.handle(Event::Wake, later));
        let added = actions.iter().flat_map(changes);
        let added = added.flat_map(|change| &change.steps).filter(|step| step.command.verb == Verb::UpdtrAdd);
        let push: Vec<bool> = added.map(|step| step.command.get(Attribute::Push).is_some()).collect();
        assert_eq!(push, [pushes]);
        let warnings = emitted::<SettingUnsupported>(&actions).filter(|event| event.setting == Unsupported::PushMode);
        assert_eq!(warnings.count(), told);
    }
}

/// Counts the events about another writer after a sampler has counted a foreign command, among maestro's or later.
fn foreign_command_events(case: &str, is_among_those_of_maestro: bool) -> usize {
    let cluster = reference_cluster(case);
    let mut controller = Controller::new(Settings::default());
    let now = at(1);
    controller.handle(Event::Configured(Arc::new(cluster)), now);
    let daemon = Name::from("sampler-1");
    let observed = |cfg_cntr| Box::new(Observed { cfg_cntr: Some(cfg_cntr), ..Observed::default() });
    let session = 1;
    let event =
        Report::Up { session, pid: Some(7), addresses: Vec::new(), numbering: Numbering::V45, observed: observed(5) };
    let sent = controller.handle(Event::Daemon { daemon: daemon.clone(), event }, now);
    let sent = sent.iter().map(changes).find(|changes| !changes.is_empty()).unwrap();
    let counted = 5 + sent.iter().map(|change| change.steps.len() as u64).sum::<u64>();
    let outcomes = vec![Outcome::Applied; sent.len()];
    let foreign = u64::from(is_among_those_of_maestro);
    let mut actions = controller.handle(done(daemon.clone(), session, outcomes, *observed(counted + foreign)), now);
    if !is_among_those_of_maestro {
        let event = Report::Observed { session, observed: observed(counted + 1) };
        actions.extend(controller.handle(Event::Daemon { daemon, event }, now));
    }
    emitted::<ExternalChangeDetected>(&actions).count()
}

#[test]
fn foreign_command_is_reported_unless_subscriptions_could_explain_it() {
    for is_among_those_of_maestro in [false, true] {
        assert_eq!(foreign_command_events("basic-current", is_among_those_of_maestro), 1);
        assert_eq!(foreign_command_events("streams-current", is_among_those_of_maestro), 0);
    }
}

/// The aggregator always rejects the sampler, as if another daemon had its name, and reports it as disconnected.
#[test]
fn permanently_rejected_advertiser_is_restarted_with_backoff() {
    let sampler = Name::from("sampler-1");
    let aggregator = Name::from("l1-agg-1");
    let mut controller = Controller::new(Settings::default());
    let disconnected_advertisers = [sampler.clone()].into_iter().collect();
    let mut events = vec![
        Event::Published {
            member: "maestro-2".into(),
            bulletin: Bulletin::Source {
                daemon: aggregator,
                source: Some(SourceView { disconnected_advertisers, ..SourceView::default() }),
            },
        },
        up(sampler.clone(), 1, Observed::default()),
        Event::Configured(Arc::new(reference_cluster("advertise-current"))),
        Event::Sharded(Shard { daemons: Some([sampler.clone()].into()), is_suspended: false }),
    ];
    let mut advertisers = BTreeMap::new();
    let mut now = at(1).mono;
    let mut stops = Vec::new();
    while now < at(300).mono {
        let event = events.pop().unwrap_or(Event::Wake);
        for action in controller.handle(event, Now::from_micros(now.as_micros(), now.as_micros())) {
            let Action::Send { message: Message::ApplyRequest(order), .. } = action else { continue };
            for command in order.changes.iter().flat_map(|change| &change.steps).map(|step| &step.command) {
                let state = match command.verb {
                    Verb::AdvertiserStart => ProducerState::Connected,
                    Verb::AdvertiserStop => ProducerState::Stopped,
                    _ => continue,
                };
                stops.extend((state == ProducerState::Stopped).then_some((now - MonoTime::ORIGIN).as_secs()));
                let name = command.get(Attribute::Name).unwrap();
                let host = name.trim_start_matches("sampler-1-").to_owned();
                let found = ObservedProducer { host, port: 10101, kind: "advertiser".into(), ..producer(true, 0, 0) };
                advertisers.insert(Name::from(name), ObservedProducer { state, ..found });
            }
            let observed = Observed { producers: Some(advertisers.clone()), ..Observed::default() };
            events.push(done(sampler.clone(), 1, vec![Outcome::Applied; order.changes.len()], observed));
        }
        if events.is_empty() {
            now = controller.next_wake().unwrap().max(now);
        }
    }
    let last = |within_s: u64| stops.iter().filter(|at_s| **at_s <= within_s).count();
    assert!((2..=5).contains(&last(30)) && last(300) <= last(30) + 4, "{stops:?}");
}
