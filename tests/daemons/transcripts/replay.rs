//! Sends the recorded commands to simulated daemons on a virtual clock, and compares replies and states.

use maestro::ldmsd::status::SetInfo;
use maestro::ldmsd::{Command, Request, Response, Verb};
use maestro::simulation::VirtualCluster;
use maestro::simulation::daemon::{Conditions, LdmsVersion, directory_text};
use maestro::simulation::testbed::recordings;
use regex::Regex;
use serde_json::Value;

use super::comparison::differences;
use super::facts::{self, STATE_QUERIES};
use super::known_differences::KNOWN_DIFFERENCES;
use super::placeholders::Placeholders;
use super::sequences::{self, PEER_SETUP, SETTLING_TIME, is_withheld, parse_line};
use super::transcript::{self, FOLDER, Step, Transcript};

const SELF: &str = "self";
const PEER: &str = "peer";
const START_US: u64 = 1_800_000_000_300_000;

#[test]
fn simulated_4_4_behaves_as_recorded() {
    assert_behaves_as_recorded(LdmsVersion::V44);
}

#[test]
fn simulated_4_5_behaves_as_recorded() {
    assert_behaves_as_recorded(LdmsVersion::V45);
}

#[test]
fn simulated_development_branch_behaves_as_recorded() {
    assert_behaves_as_recorded(LdmsVersion::Main);
}

#[test]
fn every_scripted_sequence_is_recorded_on_every_version() {
    for version in [LdmsVersion::V44, LdmsVersion::V45, LdmsVersion::Main] {
        let transcripts = transcript::read(&recordings::of_line(FOLDER, version));
        for sequence in sequences::scripted() {
            let transcript = transcripts.iter().find(|transcript| transcript.sequence == sequence.name);
            let is_recorded = transcript.is_some_and(|Transcript { steps, .. }| {
                let lines: Vec<String> = steps.iter().map(|step| step.line.clone()).collect();
                let has_crashed = steps.last().is_some_and(|step| step.state == facts::down());
                lines == sequence.lines || (has_crashed && sequence.lines.starts_with(&lines))
            });
            assert!(is_recorded, "record `{}` on {version:?}", sequence.name);
        }
    }
}

fn assert_behaves_as_recorded(version: LdmsVersion) {
    let found: Vec<String> = transcript::read(&recordings::of_line(FOLDER, version))
        .iter()
        .flat_map(|recorded| replay(version, recorded))
        .collect();
    let known = KNOWN_DIFFERENCES.iter().filter(|known| known.versions.contains(&version));
    let known: Vec<_> = known.map(|known| (Regex::new(known.pattern).unwrap(), known.reason)).collect();
    let unknown = found.iter().filter(|difference| !known.iter().any(|(pattern, _)| pattern.is_match(difference)));
    let gone = known.iter().filter(|(pattern, _)| !found.iter().any(|difference| pattern.is_match(difference)));
    let failures: Vec<String> = unknown
        .cloned()
        .chain(gone.map(|(pattern, reason)| format!("no longer occurs: {pattern} ({reason})")))
        .collect();
    assert!(failures.is_empty(), "correct the simulator or known_differences.rs:\n{}", failures.join("\n"));
}

fn replay(version: LdmsVersion, transcript: &Transcript) -> Vec<String> {
    let mut simulation = Simulation::new(version);
    let steps = transcript.steps.iter().map(|Step { line, .. }| {
        let (reply, state) = simulation.step(line);
        Step { line: line.clone(), reply, state }
    });
    differences(transcript, steps, "simulated")
}

/// The daemon under test and its peer, in the surroundings that the recorded daemons had.
struct Simulation {
    version: LdmsVersion,
    cluster: VirtualCluster,
    placeholders: Placeholders,
}

impl Simulation {
    fn new(version: LdmsVersion) -> Simulation {
        // A daemon of a virtual cluster advertises port 1.
        let addresses = [(SELF, 20_001), (PEER, 1), ("unused", 20_002), (SELF, 20_003)];
        let placeholders = Placeholders {
            addresses: addresses.map(|(host, port)| (host.to_owned(), port)),
            advertised_host: PEER.to_owned(),
            directory: "/data".to_owned(),
        };
        let mut cluster = VirtualCluster::new(version, &[SELF, PEER], START_US);
        cluster.taken_ports.extend(addresses[..2].iter().map(|(_, port)| port));
        let conditions = Conditions {
            set_memory_bytes: Some(64 << 20),
            missing_files: [format!("{}/missing", placeholders.directory)].into(),
            missing_transports: ["ugni".to_owned()].into(),
            ..Conditions::default()
        };
        cluster.set_conditions(SELF, conditions);
        for line in PEER_SETUP {
            assert_eq!(cluster.request(PEER, &placeholders.command(line)).unwrap().code, 0, "{line}");
        }
        Simulation { version, cluster, placeholders }
    }

    /// Returns the reply and the state.
    fn step(&mut self, line: &str) -> (Value, Value) {
        let (is_for_peer, command) = parse_line(line);
        let reply = self.send(if is_for_peer { PEER } else { SELF }, command);
        self.cluster.run_for(SETTLING_TIME.as_micros().try_into().unwrap());
        (reply.unwrap_or_default(), self.state().unwrap_or_else(facts::down))
    }

    fn send(&mut self, daemon: &str, line: &str) -> Option<Value> {
        // Encoding omits or refuses what the version lacks.
        let numbering = self.version.numbering();
        let command =
            Request::from_command(&self.placeholders.command(line), numbering, 0).ok()?.to_command(numbering)?;
        if is_withheld(self.version, command.verb) {
            return None;
        }
        let before = self.request(daemon, &Command::new(Verb::CfgCntr))?;
        let response = self.request(daemon, &command)?;
        let after = self.request(daemon, &Command::new(Verb::CfgCntr))?;
        Some(facts::reply(&self.placeholders, command.verb, &response, [&before, &after]))
    }

    fn state(&mut self) -> Option<Value> {
        let responses: Option<Vec<Response>> =
            STATE_QUERIES.iter().map(|verb| self.request(SELF, &Command::new(*verb))).collect();
        let directory = directory_text(&self.cluster.daemon(SELF)?.directory(self.cluster.now_us));
        Some(facts::state(&self.placeholders, &responses?, &SetInfo::from_directory(&[directory.into()]).unwrap()))
    }

    fn request(&mut self, daemon: &str, command: &Command) -> Option<Response> {
        Some(self.cluster.request_from_other_client(daemon, command)?.to_response(0))
    }
}
