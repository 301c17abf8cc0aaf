//! Tests what a session does with answers that a test gives by hand.

use super::*;
use crate::agent::{Observed, Outcome};
use crate::desired::{Change, Step, Subject};
use crate::ldmsd::Attribute;
use crate::ldmsd::codec::WireAttribute;
use crate::notation::Name;

const SECOND: Duration = Duration::from_secs(1);
const AGGREGATES: Sections =
    Sections { aggregates: true, samples: false, advertises: false, listens: false, starts_with: false };
const SESSION: u64 = 7;

/// A session, and the daemon at the other end.
struct Stage {
    session: Session,
    now: MonoTime,
    out: VecDeque<Command>,
    /// All commands that were sent, except those of probes and looks.
    changes: Vec<String>,
    /// The daemon's counters: of the commands that it has taken, and of its connections.
    cfg_cntr: u64,
    connections: u64,
}

impl Stage {
    fn connected(sections: Sections) -> Stage {
        let settings = Arc::new(AgentSettings { portion: 10, ..AgentSettings::default() });
        let connected =
            Connected { session: SESSION, pid: Some(1), addresses: Vec::new(), numbering: Numbering::V45, phase: 1.0 };
        let session = Session::new(settings, sections, connected, MonoTime::ORIGIN);
        Stage { session, now: MonoTime::ORIGIN, out: VecDeque::new(), changes: Vec::new(), cfg_cntr: 0, connections: 0 }
    }

    fn up() -> Stage {
        let mut stage = Stage::connected(AGGREGATES);
        assert!(matches!(stage.until_event(), Report::Up { session: SESSION, pid: Some(1), .. }));
        stage
    }

    fn take_batch(&mut self) -> usize {
        let commands = self.session.next_batch(self.now).map(|batch| batch.commands.to_vec()).unwrap_or_default();
        self.changes.extend(commands.iter().filter(|command| !command.verb.only_asks()).map(Command::to_string));
        self.out.extend(commands);
        self.out.len()
    }

    fn answer_one(&mut self) -> Option<Report> {
        let command = self.out.pop_front().expect("a command is out");
        let text = match command.verb {
            Verb::DaemonStatus => r#"{"state":"ready"}"#.to_owned(),
            Verb::CfgCntr => self.cfg_cntr.to_string(),
            Verb::PrdcrStats => format!(r#"{{"connected_count":{}}}"#, self.connections),
            _ => "[]".to_owned(),
        };
        let answer = Response { msg_no: 0, code: 0, attributes: vec![WireAttribute::json(text)] };
        self.session.answered(answer, self.now)
    }

    /// Answers everything at once, and lets time pass, until there is an event.
    fn until_event(&mut self) -> Report {
        loop {
            let event = if self.take_batch() > 0 {
                self.answer_one()
            } else {
                self.now = self.session.deadline().expect("it waits for time to pass").max(self.now);
                self.session.timeout(self.now)
            };
            if let Some(event) = event {
                return event;
            }
        }
    }

    /// Answers probes, until the session asks for more.
    fn until_it_looks(&mut self) {
        while self.take_batch() == 0 || self.out[0].verb == Verb::DaemonStatus {
            self.now = self.session.deadline().expect("it waits for time to pass").max(self.now);
            while !self.out.is_empty() {
                self.answer_one();
            }
        }
    }

    fn order(&mut self, order: Order) {
        self.session.tell(Message::Order(order), LeaseCheck::unlimited(), self.now);
    }
}

fn producers(count: usize) -> Vec<Name> {
    (0..count).map(|number| Name::from(format!("n{number}"))).collect()
}

fn start(producer: &str) -> Order {
    let command = Command::new(Verb::PrdcrStartRegex).with(Attribute::Regex, producer);
    let change = Change::visible(Subject::ProducersStarted(producer.into()), vec![Step::from(command)]);
    let scope = Scope { producers: vec![producer.into()], ..Scope::default() };
    Order { session: SESSION, changes: [change].into(), scope, within: None }
}

fn done(event: Report) -> (Vec<Outcome>, Observed) {
    match event {
        Report::Done { session: SESSION, outcomes, observed } => (outcomes, *observed),
        other => panic!("{other:?}"),
    }
}

#[test]
fn what_may_have_changed_is_looked_at_and_no_more() {
    let mut stage = Stage::up();
    let seen = |event: Report| match event {
        Report::Observed { observed, .. } => (observed.producers.is_some(), observed.updaters.is_some()),
        other => panic!("{other:?}"),
    };
    stage.connections += 1;
    assert_eq!(seen(stage.until_event()), (true, false), "connections come and go without a command");
    stage.cfg_cntr += 1;
    assert_eq!(seen(stage.until_event()), (true, true), "somebody has changed the daemon");

    stage.connections += 1;
    stage.until_it_looks();
    stage.cfg_cntr += 1;
    assert_eq!(seen(stage.until_event()), (true, false));
    assert_eq!(seen(stage.until_event()), (true, true), "what came in between is not overlooked");

    stage.cfg_cntr += 1;
    let question = Order { changes: Arc::default(), ..start("n1") };
    stage.order(question);
    assert_eq!(done(stage.until_event()).1.cfg_cntr, None, "a question does not take note of somebody else's command");
    assert_eq!(seen(stage.until_event()), (true, true));

    stage.cfg_cntr += 2;
    stage.order(start("n1"));
    assert_eq!(done(stage.until_event()).1.cfg_cntr, Some(stage.cfg_cntr));
    let sent = stage.now;
    assert_eq!(seen(stage.until_event()), (true, true), "one of the two commands was not maestro's");
    assert!(stage.now < sent + 10 * SECOND, "and that is not only seen by the next full look");
}

#[test]
fn a_daemon_that_answers_slowly_but_steadily_is_not_lost() {
    let mut stage = Stage::up();
    stage.order(Order { scope: Scope { producers: producers(8), ..Scope::default() }, ..start("n1") });
    let began = stage.now;
    let event = loop {
        stage.take_batch();
        stage.now += 5 * SECOND / 2;
        let event = stage.session.timeout(stage.now);
        assert!(matches!(event, None | Some(Report::Silence(Silence::Begins))), "{event:?}");
        if let Some(event) = stage.answer_one() {
            break event;
        }
    };
    assert_eq!(done(event).0, [Outcome::Applied]);
    assert!(stage.now - began > 20 * SECOND, "the whole took far longer than one answer may");
}

/// The events about a daemon that answers nothing more, each with the seconds since its last answer.
fn told_of_silence(mut stage: Stage) -> Vec<(u64, Report)> {
    let silent_since = stage.now;
    let mut told = Vec::new();
    while !matches!(told.last(), Some((_, Report::Down { .. }))) {
        stage.take_batch();
        stage.now = stage.session.deadline().unwrap();
        let event = stage.session.timeout(stage.now);
        told.extend(event.map(|event| ((stage.now - silent_since).as_secs(), event)));
    }
    told
}

#[test]
fn a_silent_aggregator_is_told_before_it_is_given_up() {
    let told = told_of_silence(Stage::up());
    let reason = |seconds| DownReason::Silent(format!("no answer to daemon_status within {seconds}s"));
    assert!(matches!(&told[0], (2, Report::Silence(Silence::Begins))), "{told:?}");
    assert!(matches!(&told[1], (4, Report::Silence(Silence::Overdue(why))) if *why == reason(3)), "{told:?}");
    assert!(matches!(&told[2], (16, Report::Down { reason: why, .. }) if *why == reason(15)), "{told:?}");
}

#[test]
fn a_sampler_that_has_never_taken_a_command_is_up_with_its_first_answer() {
    let answers_until_up = |cfg_cntr| {
        let mut stage = Stage { cfg_cntr, ..Stage::connected(Sections { aggregates: false, ..AGGREGATES }) };
        (1..).find(|_| stage.take_batch() > 0 && stage.answer_one().is_some())
    };
    assert_eq!(answers_until_up(0), Some(1));
    assert!(answers_until_up(1) > Some(1));
}

#[test]
fn a_silent_sampler_is_lost_in_time() {
    let mut stage = Stage::connected(Sections { aggregates: false, ..AGGREGATES });
    stage.until_event();
    let told = told_of_silence(stage);
    assert!(matches!(&told[..], [(5, Report::Down { reason: DownReason::Silent(_), .. })]), "{told:?}");
}

#[test]
fn the_end_of_a_silence_is_told_once() {
    let mut stage = Stage::up();
    stage.now = stage.session.deadline().unwrap();
    stage.take_batch();
    stage.answer_one();
    assert!(!stage.session.take_end_of_silence());
    while stage.session.timeout(stage.now).is_none() {
        stage.now = stage.session.deadline().unwrap();
    }
    stage.answer_one();
    assert!(stage.session.take_end_of_silence() && !stage.session.take_end_of_silence());
}

#[test]
fn a_daemon_is_not_silent_because_maestro_slept() {
    let mut stage = Stage::up();
    stage.now = stage.session.deadline().unwrap();
    stage.take_batch();
    stage.now += 3 * SECOND;
    assert!(stage.session.timeout(stage.now).is_none(), "the answer may be there and unread");
    assert!(stage.answer_one().is_none());
    stage.now += 60 * SECOND;
    assert!(stage.session.timeout(stage.now).is_none());
    stage.now = stage.session.deadline().unwrap();
    assert!(matches!(stage.session.timeout(stage.now), Some(Report::Silence(Silence::Begins))));
}

/// Whether an answer may take 14 s without being overdue.
fn is_awaited_for_14_s(stage: &mut Stage) -> bool {
    let end = stage.now + 14 * SECOND;
    while stage.now < end {
        stage.now = stage.session.deadline().unwrap().min(end);
        if !matches!(stage.session.timeout(stage.now), None | Some(Report::Silence(Silence::Begins))) {
            return false;
        }
    }
    true
}

#[test]
fn a_full_status_may_take_longer_than_a_probe() {
    let mut stage = Stage::up();
    stage.connections += 1;
    stage.until_it_looks();
    while stage.out[0].verb != Verb::PrdcrStatus {
        stage.answer_one();
    }
    assert!(is_awaited_for_14_s(&mut stage));
    assert!(stage.answer_one().is_none());
}

#[test]
fn a_plugin_may_take_longer_than_a_probe() {
    let mut stage = Stage::up();
    let load = Command::new(Verb::Load).with(Attribute::Name, "meminfo");
    let change = Change::visible(Subject::Plugin("meminfo".into()), vec![Step::from(load)]);
    stage.order(Order { changes: [change].into(), ..start("n1") });
    stage.take_batch();
    assert!(is_awaited_for_14_s(&mut stage));
}

#[test]
fn a_long_observation_lets_an_order_through() {
    let mut stage = Stage::up();
    let scope = Scope { producers: producers(1_000), ..Scope::default() };
    stage.order(Order { changes: Arc::default(), scope, ..start("n1") });
    stage.take_batch();
    stage.order(start("n5000"));
    let (outcomes, observed) = done(stage.until_event());
    assert!(outcomes.is_empty() && observed.some_producers.len() == 10, "it ends after one portion");
    assert_eq!(stage.changes.len(), 0);
    assert_eq!((stage.take_batch(), stage.changes.as_slice()), (1, &["prdcr_start_regex regex=n5000".to_owned()][..]));
    let (outcomes, observed) = done(stage.until_event());
    assert_eq!(
        (outcomes, observed.some_producers.len()),
        (vec![Outcome::Applied], 991),
        "the rest comes with this one"
    );
}

#[test]
fn a_long_order_lets_another_one_through_between_two_changes() {
    let mut stage = Stage::up();
    let change = |number: usize| {
        let stop = Step::from(Command::new(Verb::PrdcrStop).with(Attribute::Name, number));
        Change::visible(Subject::Producer("n".into()), vec![stop; 3])
    };
    stage.order(Order { changes: (0..100).map(change).collect(), ..start("n1") });
    assert_eq!(stage.take_batch(), 9, "three changes fit, of which none is cut in two");
    stage.order(start("n5000"));
    assert_eq!(done(stage.until_event()).0.len(), 3);
    assert_eq!(done(stage.until_event()).0.len(), 1);
    assert_eq!(stage.changes.len(), 10, "what was not tried is for the controller to decide anew");
}

#[test]
fn long_orders_arrive_whole() {
    let mut stage = Stage::up();
    let steps = (0..25).map(|number| Command::new(Verb::PrdcrStop).with(Attribute::Name, number).into()).collect();
    let long = Change::visible(Subject::Producer("n".into()), steps);
    stage.order(Order { changes: [long, start("n1").changes[0].clone()].into(), ..start("n1") });
    assert_eq!(done(stage.until_event()).0, [Outcome::Applied, Outcome::Applied]);
    assert_eq!(stage.changes.len(), 26);
}

#[test]
fn changes_that_come_too_late_behind_a_slow_answer_are_left_to_the_controller() {
    let mut stage = Stage::up();
    stage.order(Order { changes: Arc::default(), ..start("n1") });
    stage.take_batch();
    stage.order(Order { within: Some(SECOND), ..start("n1") });
    stage.now += 2 * SECOND;
    assert!(done(stage.until_event()).0.is_empty());
    assert_eq!((done(stage.until_event()).0, stage.changes.len()), (Vec::new(), 0));
    stage.order(Order { within: Some(SECOND), ..start("n1") });
    assert_eq!(done(stage.until_event()).0, [Outcome::Applied]);
}

#[test]
fn an_order_for_a_former_connection_is_void() {
    let mut stage = Stage::up();
    stage.order(Order { session: SESSION - 1, ..start("n1") });
    assert!(!stage.session.is_changing());
    assert_eq!(stage.take_batch(), 0);
}

#[test]
fn nothing_is_sent_without_a_lease() {
    let mut stage = Stage::up();
    stage.session.tell(Message::Order(start("n1")), LeaseCheck::new(Arc::new(|| false)), stage.now);
    let (outcomes, observed) = done(stage.until_event());
    assert!(outcomes.is_empty() && stage.changes.is_empty());
    assert_eq!(observed.some_producers.len(), 1, "looking is allowed");
}

#[test]
fn what_would_harm_the_daemon_is_refused_and_the_rest_is_sent() {
    let mut stage = Stage::up();
    let push = Command::new(Verb::UpdtrAdd).with(Attribute::Name, "u").with(Attribute::Push, true);
    let harmful = Change::visible(Subject::Updater("u".into()), vec![push.into()]);
    stage.order(Order { changes: [harmful, start("n1").changes[0].clone()].into(), ..start("n1") });
    let (outcomes, _) = done(stage.until_event());
    assert!(matches!(outcomes[..], [Outcome::Refused { step: 0, .. }, Outcome::Applied]), "{outcomes:?}");
    assert_eq!(stage.changes.len(), 1);
}

#[test]
fn a_sampler_that_answers_slowly_is_asked_little_while_it_rests() {
    let mut stage = Stage::connected(Sections { aggregates: false, samples: true, ..AGGREGATES });
    let event = loop {
        let has_questions = stage.take_batch() > 0;
        stage.now += SECOND;
        let directory = Vec::new();
        let event = if has_questions { stage.answer_one() } else { stage.session.listed(directory, stage.now) };
        if let Some(event) = event {
            break event;
        }
    };
    assert!(matches!(event, Report::Up { .. }), "{event:?}");
    let mut asked = 0;
    let end = stage.now + 8 * SECOND;
    while stage.now < end && asked < 1_000 {
        asked += stage.take_batch();
        while !stage.out.is_empty() {
            stage.answer_one();
        }
        stage.now = stage.session.deadline().unwrap().max(stage.now);
    }
    assert!(asked < 10, "{asked} questions within 8 s");
}

#[test]
fn what_stays_the_same_is_asked_once() {
    let mut stage = Stage::connected(AGGREGATES);
    let mut versions = 0;
    while stage.now < MonoTime::ORIGIN + 200 * SECOND {
        stage.take_batch();
        versions += stage.out.iter().filter(|command| command.verb == Verb::Version).count();
        while !stage.out.is_empty() {
            stage.answer_one();
        }
        stage.now = stage.session.deadline().unwrap().max(stage.now);
    }
    assert_eq!(versions, 1);
}

#[test]
fn samplers_wait_for_their_turn_before_they_are_looked_at() {
    let mut stage = Stage::connected(Sections { aggregates: false, ..AGGREGATES });
    stage.until_event();
    stage.order(start("n1"));
    stage.take_batch();
    assert!(stage.session.is_changing() && stage.answer_one().is_none());
    assert_eq!((stage.take_batch(), stage.session.is_changing()), (0, false));
    assert!(stage.session.awaits_turn() && stage.session.deadline().is_none());
    stage.session.take_turn();
    assert!(stage.take_batch() > 0);
}

#[test]
fn a_daemon_whose_answer_this_process_does_not_read_yet_is_not_silent() {
    let mut stage = Stage::up();
    stage.order(start("n1"));
    assert!(stage.take_batch() > 0);
    for _ in 0..10 {
        stage.now = stage.session.deadline().unwrap();
        stage.session.excuse(stage.now);
        assert!(stage.session.timeout(stage.now).is_none());
    }
}

#[test]
fn the_text_of_a_refusal_is_short_and_stays_on_one_line() {
    let mut stage = Stage::up();
    stage.order(start("n1"));
    stage.take_batch();
    let text = format!("no\n12:00:00 ERROR all is lost{}", "!".repeat(1_000_000));
    for _ in std::mem::take(&mut stage.out) {
        let refusal = Response { msg_no: 0, code: 22, attributes: vec![WireAttribute::text(&text)] };
        assert!(stage.session.answered(refusal, stage.now).is_none());
    }
    let (outcomes, _) = done(stage.until_event());
    let [Outcome::Refused { text, .. }] = &outcomes[..] else { panic!("{outcomes:?}") };
    assert!(text.starts_with(r"no\n12:00:00 ERROR all is lost!") && text.len() < 400, "{text}");
}
