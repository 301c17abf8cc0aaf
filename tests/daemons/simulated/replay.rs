//! Checks that the simulated daemon responds to recorded requests as the real daemon did.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use maestro::ldmsd::{Command, Response, Verb};
use maestro::simulation::daemon::{Action, Daemon, LdmsVersion, Listing, MetricSet, Reply, read_directory};
use serde_json::Value;

use crate::recordings::{Exchange, Recording};

const SECOND_US: u64 = 1_000_000;

/// The daemon under test in a world with one sampler, to which port 10412 (10432 for the older lines) leads.
struct Replay {
    imitation: LdmsVersion,
    daemon: Daemon,
    now_us: u64,
}

impl Replay {
    fn new(imitation: LdmsVersion) -> Replay {
        Replay { imitation, daemon: Daemon::new(imitation), now_us: 1_795_328_000 * SECOND_US + 300_000 }
    }

    /// Lets so much time pass, with the sampler answering at once.
    fn pass(&mut self, us: u64) {
        let end_us = self.now_us + us;
        loop {
            self.settle();
            match self.daemon.next_event_us().filter(|due_us| *due_us <= end_us) {
                Some(due_us) => {
                    self.now_us = due_us.max(self.now_us);
                    self.daemon.tick(self.now_us);
                }
                None => break,
            }
        }
        self.now_us = end_us;
    }

    fn settle(&mut self) {
        loop {
            let actions = self.daemon.take_actions();
            if actions.is_empty() {
                return;
            }
            for action in actions {
                match action {
                    Action::Connect { producer, port: 10412 | 10432 | 10411 | 10431, .. } => {
                        self.daemon.connected(&producer);
                    }
                    Action::Connect { producer, .. } => self.daemon.disconnected(&producer),
                    Action::ReadDirectory { producer, ticket } => {
                        let sets = recorded_directory(self.imitation);
                        self.daemon.listing(&producer, Listing::Whole { ticket, sets }, self.now_us);
                    }
                    _ => {}
                }
            }
        }
    }

    /// Plays one recording to the daemon and compares every answer.
    fn play(&mut self, recording: &str) {
        self.play_while(recording, |_, _, _| {});
    }

    /// The same; `meanwhile` does what happened to the recorded daemon before a request, which it is told with how often
    /// the same came before.
    fn play_while(&mut self, recording: &str, meanwhile: impl Fn(&mut Daemon, &str, usize)) {
        let mut times = BTreeMap::new();
        let exchanges = Recording::named(recording).exchanges();
        assert!(!exchanges.is_empty(), "{recording} has no requests");
        for Exchange { note, request, response } in exchanges {
            let before = times.entry(note.clone()).or_insert(0);
            meanwhile(&mut self.daemon, &note, *before);
            *before += 1;
            let reply = match request.to_command(self.imitation.numbering()) {
                None => Reply::error(38, "The request is not implemented"),
                Some(Command { verb, attributes }) => {
                    // People and recorders look at a status after the daemon had time to do what it was told.
                    if waits(verb) {
                        self.pass(5 * SECOND_US);
                    }
                    let attributes: Vec<_> = attributes.iter().map(|(key, value)| (*key, value.as_str())).collect();
                    self.daemon.request(verb, &attributes, self.now_us)
                }
            };
            compare(recording, &note, &reply, &response);
        }
    }
}

fn waits(verb: Verb) -> bool {
    use Verb::{AdvertiserStop, PrdcrSetStatus, PrdcrStatus, PrdcrStop, UpdtrStatus};
    matches!(verb, PrdcrStatus | UpdtrStatus | PrdcrSetStatus | PrdcrStop | AdvertiserStop)
}

fn compare(recording: &str, note: &str, reply: &Reply, recorded: &Response) {
    let context = format!("{recording}: {note}: {reply:?}, recorded {} {:?}", recorded.code, recorded.text());
    assert_eq!(reply.code, recorded.code, "{context}");
    let recorded_json = recorded.attributes.iter().any(|attribute| attribute.id == 26);
    assert_eq!(reply.json, recorded_json, "{context}");
    let text = reply.text.clone().unwrap_or_default();
    if recorded_json {
        match (serde_json::from_str(&text), serde_json::from_str(&recorded.text())) {
            (Ok(ours), Ok(theirs)) => assert_eq!(normal(ours), normal(theirs), "{context}"),
            // Neither is valid JSON: then the text itself has to agree.
            _ => assert_eq!(text, recorded.text(), "{context}"),
        }
    } else if !(recorded.text().contains("dlerror") || note.starts_with("store_time_stats")) {
        assert_eq!(text.trim_end(), recorded.text(), "{context}");
    }
}

/// Leaves out what belongs to the recorded day: times, addresses, installation paths.
fn normal(mut value: Value) -> Value {
    match &mut value {
        Value::Array(elements) => elements.iter_mut().for_each(|element| *element = normal(element.take())),
        Value::Object(fields) => {
            if fields.get("host").is_some_and(|host| host == "vm") {
                // The recorded port of an advertised producer is an ephemeral one.
                fields.insert("port".into(), Value::Null);
            }
            for (key, field) in fields.iter_mut() {
                let of_the_day = key == "libpath" || key.starts_with("timestamp.") || key.starts_with("duration.");
                *field = match key.as_str() {
                    _ if of_the_day => Value::Null,
                    // An update that was under way when the daemon was asked.
                    "state" if field == "UPDATING" => Value::from("READY"),
                    _ => normal(field.take()),
                };
            }
        }
        _ => {}
    }
    value
}

/// The directory of the sampler that the recorded aggregators collected from.
fn recorded_directory(imitation: LdmsVersion) -> Vec<MetricSet> {
    let recording = Recording::named(if imitation == LdmsVersion::Main { "dir" } else { "b45-dir" });
    recording.directory().iter().flat_map(|text| read_directory(text).unwrap()).collect()
}

#[test]
fn main_line_responds_as_recorded() {
    let mut aggregator = Replay::new(LdmsVersion::Main);
    for recording in ["stream-msg-enable", "greeting", "bad-command", "prdcr", "updtr", "strgp", "auth_add-listen"] {
        aggregator.play(recording);
    }
    // The sampler advertises itself between the requests, and goes away again.
    aggregator.play_while("prdcr_listen", |daemon, note, before| match (note, before) {
        ("prdcr_listen_status", 2) => {
            assert_eq!(daemon.advertised("vm", 10412, Ipv4Addr::LOCALHOST).as_deref(), Ok("vm:10412"));
        }
        ("prdcr_status", 1) => daemon.disconnected("vm:10412"),
        _ => {}
    });
    Replay::new(LdmsVersion::Main).play("plugn");
    Replay::new(LdmsVersion::Main).play("advertiser");
    Replay::new(LdmsVersion::Main).play("status-unescaped-json");
}

#[test]
fn older_lines_respond_as_recorded() {
    for (imitation, line) in [(LdmsVersion::V45, "b45"), (LdmsVersion::V44, "b44")] {
        for subject in ["prdcr-updtr-strgp", "plugn", "advertiser", "prdcr_listen"] {
            Replay::new(imitation).play(&format!("{line}-{subject}"));
        }
    }
}
