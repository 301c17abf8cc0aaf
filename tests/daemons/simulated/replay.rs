//! Checks that the simulated daemon responds to recorded requests as the real daemon did.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use maestro::ldmsd::{Command, Response, Verb};
use maestro::simulation::daemon::{Action, Daemon, LdmsVersion, Listing, MetricSet, Reply, read_directory};
use serde_json::Value;

use crate::recordings::{Exchange, Recording};

const SECOND_US: u64 = 1_000_000;

/// The daemon under test, with one reachable sampler at port 10412 (10432 for LDMS 4.4 and 4.5).
struct Replay {
    version: LdmsVersion,
    daemon: Daemon,
    now_us: u64,
}

impl Replay {
    fn new(version: LdmsVersion) -> Replay {
        Replay { version, daemon: Daemon::new(version), now_us: 1_795_328_000 * SECOND_US + 300_000 }
    }

    /// Advances the simulated time by `us` microseconds. The sampler responds immediately.
    fn advance(&mut self, us: u64) {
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
                        let sets = recorded_directory(self.version);
                        self.daemon.listing(&producer, Listing::Whole { ticket, sets }, self.now_us);
                    }
                    _ => {}
                }
            }
        }
    }

    /// Replays one recording to the daemon and compares every response.
    fn play(&mut self, recording: &str) {
        self.play_while(recording, |_, _, _| {});
    }

    /// Like `play`, but calls `before_request` to reproduce external events. The callback receives the request's name
    /// and the number of earlier requests with that name.
    fn play_while(&mut self, recording: &str, before_request: impl Fn(&mut Daemon, &str, usize)) {
        let mut times = BTreeMap::new();
        let exchanges = Recording::named(recording).exchanges();
        assert!(!exchanges.is_empty(), "{recording} has no requests");
        for Exchange { note, request, response } in exchanges {
            let before = times.entry(note.clone()).or_insert(0);
            before_request(&mut self.daemon, &note, *before);
            *before += 1;
            let reply = match request.to_command(self.version.numbering()) {
                None => Reply::error(38, "The request is not implemented"),
                Some(Command { verb, attributes }) => {
                    // The recording client gave the daemon time to carry out earlier commands before these.
                    if needs_delay(verb) {
                        self.advance(5 * SECOND_US);
                    }
                    let attributes: Vec<_> = attributes.iter().map(|(key, value)| (*key, value.as_str())).collect();
                    self.daemon.request(verb, &attributes, self.now_us)
                }
            };
            compare(recording, &note, &reply, &response);
        }
    }
}

fn needs_delay(verb: Verb) -> bool {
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
            (Ok(ours), Ok(theirs)) => assert_eq!(normalize(ours), normalize(theirs), "{context}"),
            // If either is invalid JSON, the raw text must match.
            _ => assert_eq!(text, recorded.text(), "{context}"),
        }
    } else if !(recorded.text().contains("dlerror") || note.starts_with("store_time_stats")) {
        assert_eq!(text.trim_end(), recorded.text(), "{context}");
    }
}

/// Removes values that vary between runs: times, addresses and installation paths.
fn normalize(mut value: Value) -> Value {
    match &mut value {
        Value::Array(elements) => elements.iter_mut().for_each(|element| *element = normalize(element.take())),
        Value::Object(fields) => {
            if fields.get("host").is_some_and(|host| host == "vm") {
                // The recorded port of an advertised producer is an ephemeral one.
                fields.insert("port".into(), Value::Null);
            }
            for (key, field) in fields.iter_mut() {
                let is_volatile = key == "libpath" || key.starts_with("timestamp.") || key.starts_with("duration.");
                *field = match key.as_str() {
                    _ if is_volatile => Value::Null,
                    // An update was in progress at the time of the query.
                    "state" if field == "UPDATING" => Value::from("READY"),
                    _ => normalize(field.take()),
                };
            }
        }
        _ => {}
    }
    value
}

/// The directory of the sampler that the recorded aggregators collected from.
fn recorded_directory(version: LdmsVersion) -> Vec<MetricSet> {
    let recording = Recording::named(if version == LdmsVersion::Main { "dir" } else { "b45-dir" });
    recording.directory().iter().flat_map(|text| read_directory(text).unwrap()).collect()
}

#[test]
fn development_branch_responds_as_recorded() {
    let mut aggregator = Replay::new(LdmsVersion::Main);
    for recording in ["stream-msg-enable", "greeting", "bad-command", "prdcr", "updtr", "strgp", "auth_add-listen"] {
        aggregator.play(recording);
    }
    // The sampler advertises itself between requests, and later disconnects.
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
fn released_versions_respond_as_recorded() {
    for (version, line) in [(LdmsVersion::V45, "b45"), (LdmsVersion::V44, "b44")] {
        for subject in ["prdcr-updtr-strgp", "plugn", "advertiser", "prdcr_listen"] {
            Replay::new(version).play(&format!("{line}-{subject}"));
        }
    }
}
