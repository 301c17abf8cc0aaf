//! Tests a session against a scripted daemon, on virtual time.

use std::assert_matches;
use std::collections::VecDeque;

use super::*;
use crate::agent::{ApplyRequest, LeaseCheck, Message, Observed, Outcome, Silence};
use crate::desired::{Change, Step, Subject};
use crate::ldmsd::codec::WireAttribute;
use crate::ldmsd::{Attribute, Command, Response, Verb};
use crate::util::Name;

const SECOND: Duration = Duration::from_secs(1);
const AGGREGATES: Sections = Sections {
    aggregates: true,
    samples: false,
    advertises: false,
    listens: false,
    starts_with: false,
    is_sole: false,
};
const SESSION: u64 = 7;

/// A session and a scripted daemon.
struct Fixture {
    session: Session,
    now: MonoTime,
    /// The commands that the daemon has not responded to yet.
    in_flight: VecDeque<Command>,
    /// All commands that were sent, except queries.
    changes: Vec<String>,
    /// The number of commands that the daemon claims to have received.
    cfg_cntr: u64,
    /// The number of producers that the daemon claims to be connected to.
    connections: u64,
    is_busy: bool,
    /// The queries that the daemon refuses with EPERM.
    denied: &'static [Verb],
    /// The state of the only metric set that the daemon lists, if any.
    set_state: Option<&'static str>,
    memory_queries: usize,
}

impl Fixture {
    fn connected(sections: Sections) -> Fixture {
        let settings = Arc::new(AgentSettings { max_batch_size: 10, ..AgentSettings::default() });
        let connection = ConnectionInfo {
            session: SESSION,
            pid: Some(1),
            addresses: Vec::new(),
            numbering: Numbering::V45,
            phase: 1.0,
        };
        let session = Session::new(settings, sections, connection, MonoTime::ORIGIN);
        Fixture {
            session,
            now: MonoTime::ORIGIN,
            in_flight: VecDeque::new(),
            changes: Vec::new(),
            cfg_cntr: 0,
            connections: 0,
            is_busy: false,
            denied: &[],
            set_state: None,
            memory_queries: 0,
        }
    }

    fn up() -> Fixture {
        let mut fixture = Fixture::connected(AGGREGATES);
        assert_matches!(fixture.until_report(), Report::FirstResponse);
        assert_matches!(fixture.until_report(), Report::Up { session: SESSION, pid: Some(1), .. });
        fixture
    }

    /// Sends the next batch, if any. Returns the number of commands in flight.
    fn send_batch(&mut self) -> usize {
        let commands = self.session.next_batch(self.now).map_or_default(|batch| batch.commands.to_vec());
        self.changes.extend(commands.iter().filter(|command| !command.verb.is_query()).map(Command::to_string));
        self.in_flight.extend(commands);
        self.in_flight.len()
    }

    fn respond_once(&mut self) -> Option<Report> {
        let command = self.in_flight.pop_front().expect("a command is in flight");
        let text = match command.verb {
            Verb::DaemonStatus => r#"{"state":"ready"}"#.to_owned(),
            Verb::CfgCntr => self.cfg_cntr.to_string(),
            Verb::PrdcrStats => {
                let others = ["prdcr", "stopped", "disconnected", "connecting", "stopping", "standby", "set"];
                let others = others.map(|kind| format!(r#""{kind}_count":0"#)).join(",");
                format!(r#"{{"connected_count":{},{others}}}"#, self.connections)
            }
            Verb::SetStats => {
                self.memory_queries += 1;
                r#"{"active_count":1,"deleting_count":0,"mem_free_kb":500,"mem_total_kb":512,"mem_used_kb":12}"#
                    .to_owned()
            }
            Verb::PrdcrSetStatus => {
                let names = r#""inst_name":"n/a","schema_name":"a","producer":"n","origin":"n""#;
                let set = |state| format!(r#"{{{names},"timestamp.sec":"0","timestamp.usec":"0","state":"{state}"}}"#);
                format!("[{}]", self.set_state.map_or_default(set))
            }
            _ => "[]".to_owned(),
        };
        let response = if self.is_busy && (command.verb == Verb::CfgCntr || !command.verb.is_query()) {
            Response { msg_no: 0, code: 16, attributes: vec![WireAttribute::text("Daemon busy.")] }
        } else if self.denied.contains(&command.verb) {
            Response { msg_no: 0, code: 1, attributes: vec![WireAttribute::text("Operation not permitted.")] }
        } else {
            Response { msg_no: 0, code: 0, attributes: vec![WireAttribute::json(text)] }
        };
        self.session.on_response(response, self.now)
    }

    /// Responds to every command immediately, and advances the time, until there is a report.
    fn until_report(&mut self) -> Report {
        loop {
            let report = if self.send_batch() > 0 {
                self.respond_once()
            } else {
                self.now = self.session.next_deadline().expect("the session has a deadline").max(self.now);
                self.session.on_timeout(self.now)
            };
            if let Some(report) = report {
                return report;
            }
        }
    }

    /// Responds to probes until the session sends a status query.
    fn until_status_query(&mut self) {
        while self.send_batch() == 0 || self.in_flight[0].verb == Verb::DaemonStatus {
            self.now = self.session.next_deadline().expect("the session has a deadline").max(self.now);
            while !self.in_flight.is_empty() {
                self.respond_once();
            }
        }
    }

    fn order(&mut self, order: ApplyRequest) {
        self.receive([Message::ApplyRequest(order)], &LeaseCheck::unlimited());
    }

    fn receive(&mut self, messages: impl IntoIterator<Item = Message>, lease: &LeaseCheck) {
        let mut inbox = Inbox::default();
        messages.into_iter().for_each(|message| inbox.push(message, lease.clone()));
        self.session.on_inbox(inbox, self.now);
    }
}

fn producers(count: usize) -> Vec<Name> {
    (0..count).map(|number| Name::from(format!("n{number}"))).collect()
}

fn start(producer: &str) -> ApplyRequest {
    let command = Command::new(Verb::PrdcrStartRegex).with(Attribute::Regex, producer);
    let change = Change::visible(Subject::ProducersStarted(producer.into()), vec![Step::from(command)]);
    let scope = Scope { producers: vec![producer.into()], ..Scope::default() };
    ApplyRequest { session: SESSION, changes: [change].into(), scope, within: None, has_slow_plugin: false }
}

fn done(report: Report) -> (Vec<Outcome>, Observed) {
    match report {
        Report::Done { session: SESSION, outcomes, observed } => (outcomes, *observed),
        other => panic!("{other:?}"),
    }
}

#[test]
fn status_query_covers_only_what_may_have_changed() {
    let mut fixture = Fixture::up();
    let queried_parts = |report: Report| match report {
        Report::Observed { observed, .. } => (observed.producers.is_some(), observed.updaters.is_some()),
        other => panic!("{other:?}"),
    };
    fixture.connections += 1;
    assert_eq!(queried_parts(fixture.until_report()), (true, false), "connections come and go without a command");
    fixture.cfg_cntr += 1;
    assert_eq!(queried_parts(fixture.until_report()), (true, true), "another client has changed the daemon");

    fixture.connections += 1;
    fixture.until_status_query();
    fixture.cfg_cntr += 1;
    assert_eq!(queried_parts(fixture.until_report()), (true, false));
    assert_eq!(queried_parts(fixture.until_report()), (true, true), "a command during the query is noticed");

    fixture.cfg_cntr += 1;
    let query_only = ApplyRequest { changes: Arc::default(), ..start("n1") };
    fixture.order(query_only);
    assert_eq!(done(fixture.until_report()).1.cfg_cntr, None, "a query does not hide another client's command");
    assert_eq!(queried_parts(fixture.until_report()), (true, true));

    fixture.cfg_cntr += 2;
    fixture.order(start("n1"));
    assert_eq!(done(fixture.until_report()).1.cfg_cntr, Some(fixture.cfg_cntr));
    let sent = fixture.now;
    assert_eq!(queried_parts(fixture.until_report()), (true, true), "one of the two commands was not maestro's");
    assert!(fixture.now < sent + 10 * SECOND, "noticed before the next resync");
}

#[test]
fn slow_but_steady_daemon_does_not_time_out() {
    let mut fixture = Fixture::up();
    fixture.order(ApplyRequest { scope: Scope { producers: producers(8), ..Scope::default() }, ..start("n1") });
    let began = fixture.now;
    let report = loop {
        fixture.send_batch();
        fixture.now += 5 * SECOND / 2;
        let report = fixture.session.on_timeout(fixture.now);
        assert_matches!(report, None | Some(Report::Silence(Silence::Late)));
        if let Some(report) = fixture.respond_once() {
            break report;
        }
    };
    assert_eq!(done(report).0, [Outcome::Applied]);
    assert!(fixture.now - began > 20 * SECOND, "the whole took far longer than one answer may");
}

/// Returns the reports about a daemon that hangs, each with the seconds since its last response.
fn reports_until_down(mut fixture: Fixture) -> Vec<(u64, Report)> {
    let silent_since = fixture.now;
    let mut reports = Vec::new();
    while !matches!(reports.last(), Some((_, Report::Down { .. }))) {
        fixture.send_batch();
        fixture.now = fixture.session.next_deadline().unwrap();
        let report = fixture.session.on_timeout(fixture.now);
        reports.extend(report.map(|report| ((fixture.now - silent_since).as_secs(), report)));
    }
    reports
}

#[test]
fn hung_aggregator_is_reported_as_late_then_overdue_then_down() {
    let reports = reports_until_down(Fixture::up());
    let reason = |seconds| DownReason::Silent(format!("no answer to daemon_status within {seconds}s").into());
    assert_matches!(&reports[0], (2, Report::Silence(Silence::Late)), "{reports:?}");
    assert_matches!(&reports[1], (4, Report::Silence(Silence::Overdue(actual))) if *actual == reason(3), "{reports:?}");
    assert_matches!(&reports[2], (16, Report::Down { reason: actual, .. }) if *actual == reason(15), "{reports:?}");
}

#[test]
fn unconfigured_sampler_is_up_after_its_first_response() {
    let responses_until_up = |cfg_cntr| {
        let mut fixture = Fixture { cfg_cntr, ..Fixture::connected(Sections { aggregates: false, ..AGGREGATES }) };
        (1..).find(|_| fixture.send_batch() > 0 && fixture.respond_once().is_some())
    };
    assert_eq!(responses_until_up(0), Some(1));
    assert!(responses_until_up(1) > Some(1));
}

#[test]
fn hung_sampler_is_down_after_one_timeout() {
    let mut fixture = Fixture::connected(Sections { aggregates: false, ..AGGREGATES });
    fixture.until_report();
    let reports = reports_until_down(fixture);
    assert_matches!(&reports[..], [(4, Report::Down { reason: DownReason::Silent(_), .. })]);
}

#[test]
fn end_of_silence_is_reported_once() {
    let mut fixture = Fixture::up();
    fixture.now = fixture.session.next_deadline().unwrap();
    fixture.send_batch();
    fixture.respond_once();
    assert!(!fixture.session.take_end_of_silence());
    while fixture.session.on_timeout(fixture.now).is_none() {
        fixture.now = fixture.session.next_deadline().unwrap();
    }
    fixture.respond_once();
    assert!(fixture.session.take_end_of_silence() && !fixture.session.take_end_of_silence());
}

#[test]
fn suspended_process_does_not_blame_the_daemon() {
    let mut fixture = Fixture::up();
    fixture.now = fixture.session.next_deadline().unwrap();
    fixture.send_batch();
    fixture.now += 3 * SECOND;
    assert!(fixture.session.on_timeout(fixture.now).is_none(), "the answer may be there and unread");
    assert!(fixture.respond_once().is_none());
    fixture.now += 60 * SECOND;
    assert!(fixture.session.on_timeout(fixture.now).is_none());
    fixture.now = fixture.session.next_deadline().unwrap();
    assert_matches!(fixture.session.on_timeout(fixture.now), Some(Report::Silence(Silence::Late)));
}

/// Returns whether the outstanding response may take 14 s without being overdue.
fn is_awaited_for_14_s(fixture: &mut Fixture) -> bool {
    let end = fixture.now + 14 * SECOND;
    while fixture.now < end {
        fixture.now = fixture.session.next_deadline().unwrap().min(end);
        if !matches!(fixture.session.on_timeout(fixture.now), None | Some(Report::Silence(Silence::Late))) {
            return false;
        }
    }
    true
}

#[test]
fn full_status_may_take_longer_than_a_probe() {
    let mut fixture = Fixture::up();
    fixture.connections += 1;
    fixture.until_status_query();
    while fixture.in_flight[0].verb != Verb::PrdcrStatus {
        fixture.respond_once();
    }
    assert!(is_awaited_for_14_s(&mut fixture));
    assert_matches!(fixture.respond_once(), Some(Report::Observed { .. }));
}

#[test]
fn daemon_of_another_user_is_up_but_one_that_hides_only_its_matches_is_unreadable() {
    for (denied, is_up) in [(&[Verb::CfgCntr, Verb::UpdtrMatchList][..], true), (&[Verb::UpdtrMatchList], false)] {
        let mut fixture = Fixture { denied, ..Fixture::connected(AGGREGATES) };
        assert_matches!(fixture.until_report(), Report::FirstResponse);
        assert_eq!(matches!(fixture.until_report(), Report::Up { .. }), is_up, "{denied:?}");
    }
}

#[test]
fn plugin_load_may_take_longer_than_a_probe() {
    let mut fixture = Fixture::up();
    let load = Command::new(Verb::Load).with(Attribute::Name, "meminfo");
    let change = Change::visible(Subject::Plugin("meminfo".into()), vec![Step::from(load)]);
    fixture.order(ApplyRequest { changes: [change].into(), ..start("n1") });
    fixture.send_batch();
    assert!(is_awaited_for_14_s(&mut fixture));
}

#[test]
fn long_read_back_is_sent_in_batches() {
    let mut fixture = Fixture::up();
    let scope = Scope { producers: producers(1_000), ..Scope::default() };
    fixture.order(ApplyRequest { changes: Arc::default(), scope, ..start("n1") });
    assert!(fixture.send_batch() < 20);
    assert_eq!(done(fixture.until_report()).1.some_producers.len(), 1_000);
}

#[test]
fn every_urgent_set_is_probed_once_and_without_delay() {
    let mut fixture = Fixture::up();
    let began = fixture.now;
    let sets: Vec<String> = (0..2_500).map(|number| format!("n{number}/meminfo")).collect();
    for is_urgent in [true, true, false] {
        for sets in sets.chunks(50) {
            let probe = Message::QuerySets { session: SESSION, sets: sets.to_vec(), is_urgent };
            fixture.receive([probe], &LeaseCheck::unlimited());
        }
    }
    let mut probed = Vec::new();
    while fixture.send_batch() > 0 {
        assert!(fixture.in_flight.len() < 1_100);
        let Report::Sets { collected, .. } = fixture.until_report() else { panic!("no probe") };
        probed.extend(collected.queried_sets.unwrap());
    }
    assert_eq!((probed, fixture.now), (sets, began));
}

#[test]
fn messages_for_a_previous_connection_displace_no_order() {
    let mut fixture = Fixture::up();
    let outdated = || ApplyRequest { session: SESSION - 1, ..start("n2") };
    fixture.receive([outdated(), start("n1"), outdated()].map(Message::ApplyRequest), &LeaseCheck::unlimited());
    done(fixture.until_report());
    assert_eq!(fixture.changes, ["prdcr_start_regex regex=n1"]);
}

#[test]
fn long_order_is_split_between_two_changes() {
    let mut fixture = Fixture::up();
    let change = |number: usize| {
        let stop = Step::from(Command::new(Verb::PrdcrStop).with(Attribute::Name, number));
        Change::visible(Subject::Producer("n".into()), vec![stop; 3])
    };
    fixture.order(ApplyRequest { changes: (0..100).map(change).collect(), ..start("n1") });
    assert_eq!(fixture.send_batch(), 9, "three changes fit, of which none is cut in two");
    assert_eq!((done(fixture.until_report()).0.len(), fixture.changes.len()), (100, 300));
}

#[test]
fn change_larger_than_a_batch_is_sent_completely() {
    let mut fixture = Fixture::up();
    let steps = (0..25).map(|number| Command::new(Verb::PrdcrStop).with(Attribute::Name, number).into()).collect();
    let long = Change::visible(Subject::Producer("n".into()), steps);
    fixture.order(ApplyRequest { changes: [long, start("n1").changes[0].clone()].into(), ..start("n1") });
    assert_eq!(done(fixture.until_report()).0, [Outcome::Applied, Outcome::Applied]);
    assert_eq!(fixture.changes.len(), 26);
}

#[test]
fn expired_order_skips_its_changes() {
    let mut fixture = Fixture::up();
    fixture.now = fixture.session.next_deadline().unwrap();
    assert!(fixture.send_batch() > 0, "a probe is in flight");
    fixture.order(ApplyRequest { within: Some(SECOND), ..start("n1") });
    fixture.now += 2 * SECOND;
    assert_eq!((done(fixture.until_report()).0, fixture.changes.len()), (Vec::new(), 0));
    fixture.order(ApplyRequest { within: Some(SECOND), ..start("n1") });
    assert_eq!(done(fixture.until_report()).0, [Outcome::Applied]);
}

#[test]
fn order_for_a_previous_connection_is_ignored() {
    let mut fixture = Fixture::up();
    fixture.order(ApplyRequest { session: SESSION - 1, ..start("n1") });
    assert!(!fixture.session.has_pending_changes());
    assert_eq!(fixture.send_batch(), 0);
}

#[test]
fn changes_are_not_sent_without_a_lease() {
    let mut fixture = Fixture::up();
    fixture.receive([Message::ApplyRequest(start("n1"))], &LeaseCheck::new(Arc::new(|| false)));
    let (outcomes, observed) = done(fixture.until_report());
    assert!(outcomes.is_empty() && fixture.changes.is_empty());
    assert_eq!(observed.some_producers.len(), 1, "queries are allowed");
}

#[test]
fn hazardous_change_is_refused_and_the_rest_is_sent() {
    let mut fixture = Fixture::up();
    let push = Command::new(Verb::UpdtrAdd).with(Attribute::Name, "u").with(Attribute::Push, true);
    let harmful = Change::visible(Subject::Updater("u".into()), vec![push.into()]);
    fixture.order(ApplyRequest { changes: [harmful, start("n1").changes[0].clone()].into(), ..start("n1") });
    let (outcomes, _) = done(fixture.until_report());
    assert_matches!(outcomes[..], [Outcome::Withheld { step: 0, .. }, Outcome::Applied]);
    assert_eq!(fixture.changes.len(), 1);
}

#[test]
fn slow_sampler_is_rarely_queried_during_its_cooldown() {
    let mut fixture = Fixture::connected(Sections { aggregates: false, samples: true, ..AGGREGATES });
    let report = loop {
        let has_commands = fixture.send_batch() > 0;
        fixture.now += SECOND;
        let directory = Vec::new();
        let report =
            if has_commands { fixture.respond_once() } else { fixture.session.on_directory(directory, fixture.now) };
        if let Some(report) = report {
            break report;
        }
    };
    assert_matches!(report, Report::Up { .. });
    let mut queries = 0;
    let end = fixture.now + 8 * SECOND;
    while fixture.now < end && queries < 1_000 {
        queries += fixture.send_batch();
        while !fixture.in_flight.is_empty() {
            fixture.respond_once();
        }
        fixture.now = fixture.session.next_deadline().unwrap().max(fixture.now);
    }
    assert!(queries < 10, "{queries} queries within 8 s");
}

#[test]
fn version_is_queried_once() {
    let mut fixture = Fixture::connected(AGGREGATES);
    let mut versions = 0;
    while fixture.now < MonoTime::ORIGIN + 200 * SECOND {
        fixture.send_batch();
        versions += fixture.in_flight.iter().filter(|command| command.verb == Verb::Version).count();
        while !fixture.in_flight.is_empty() {
            fixture.respond_once();
        }
        fixture.now = fixture.session.next_deadline().unwrap().max(fixture.now);
    }
    assert_eq!(versions, 1);
}

#[test]
fn sampler_read_back_waits_until_it_is_allowed() {
    let mut fixture = Fixture::connected(Sections { aggregates: false, ..AGGREGATES });
    fixture.until_report();
    fixture.order(start("n1"));
    fixture.send_batch();
    assert!(fixture.session.has_pending_changes() && fixture.respond_once().is_none());
    assert_eq!((fixture.send_batch(), fixture.session.has_pending_changes()), (0, false));
    assert!(fixture.session.awaits_read_back() && fixture.session.next_deadline().is_none());
    fixture.session.allow_read_back();
    assert!(fixture.send_batch() > 0);
}

#[test]
fn restarted_timeout_does_not_expire() {
    let mut fixture = Fixture::up();
    fixture.order(start("n1"));
    assert!(fixture.send_batch() > 0);
    for _ in 0..10 {
        fixture.now = fixture.session.next_deadline().unwrap();
        fixture.session.restart_response_timeout(fixture.now);
        assert!(fixture.session.on_timeout(fixture.now).is_none());
    }
}

#[test]
fn refusal_text_is_short_and_stays_on_one_line() {
    let mut fixture = Fixture::up();
    fixture.order(start("n1"));
    fixture.send_batch();
    let text = format!("no\n12:00:00 ERROR all is lost{}", "!".repeat(1_000_000));
    for _ in std::mem::take(&mut fixture.in_flight) {
        let refusal = Response { msg_no: 0, code: 22, attributes: vec![WireAttribute::text(&text)] };
        assert!(fixture.session.on_response(refusal, fixture.now).is_none());
    }
    let (outcomes, _) = done(fixture.until_report());
    let [Outcome::Refused { text, .. }] = &outcomes[..] else { panic!("{outcomes:?}") };
    assert!(text.starts_with(r"no\n12:00:00 ERROR all is lost!") && text.len() < 400, "{text}");
}

#[test]
fn busy_daemon_refuses_nothing_and_is_queried_in_full_afterwards() {
    let mut fixture = Fixture::up();
    fixture.is_busy = true;
    fixture.order(start("n1"));
    let (outcomes, observed) = done(fixture.until_report());
    assert_eq!((outcomes, observed.is_busy), (vec![], Some(true)));

    fixture.is_busy = false;
    let freed_at = fixture.now;
    let report = fixture.until_report();
    assert_matches!(&report, Report::Observed { observed, .. } if observed.updaters.is_some());
    assert!(fixture.now <= freed_at + 2 * SECOND);
}

#[test]
fn listing_beyond_the_limit_is_reported_without_sets() {
    let mut fixture = Fixture::up();
    let request = Message::ListSets { session: SESSION, stores: false, fetches: false, senders: Vec::new() };
    fixture.receive([request], &LeaseCheck::unlimited());
    fixture.send_batch();
    while fixture.in_flight[0].verb != Verb::PrdcrSetStatus {
        fixture.respond_once();
    }
    let report = fixture.session.on_response(Response::too_large(0), fixture.now);
    assert_matches!(report, Some(Report::Sets { collected, .. }) if collected.is_too_large);
}

#[test]
fn set_memory_is_queried_once_a_minute_unless_a_set_is_not_ready() {
    for (state, queries) in [("READY", 2), ("START", 24)] {
        let mut fixture = Fixture { set_state: Some(state), ..Fixture::up() };
        for _ in 0..24 {
            let request = Message::ListSets { session: SESSION, stores: false, fetches: false, senders: Vec::new() };
            fixture.receive([request], &LeaseCheck::unlimited());
            let report = fixture.until_report();
            assert_matches!(&report, Report::Sets { collected, .. } if collected.memory.is_some());
            fixture.now += 5 * SECOND;
        }
        assert_eq!(fixture.memory_queries, queries, "{state}");
    }
}

#[test]
fn startup_options_are_queried_once_for_each_connection() {
    let mut fixture = Fixture::connected(Sections { starts_with: true, ..AGGREGATES });
    for _ in 0..5 {
        fixture.until_report();
    }
    assert_eq!(fixture.memory_queries, 1);
}
