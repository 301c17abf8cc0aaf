//! The sequences of commands that are recorded. The top of `sequences.txt` describes their lines.

use std::time::Duration;

use maestro::ldmsd::{LdmsVersion, Verb};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::transcript::fixture;

/// The configuration of the peer, before the first line of each sequence.
pub(super) const PEER_SETUP: [&str; 3] = [
    "load name=meminfo",
    "config name=meminfo producer=peer instance=peer/meminfo component_id=2",
    "start name=meminfo interval=100ms",
];

/// How long a line may take to have its effect, with intervals of 100 ms. A producer connects within a second of its
/// start, and its first update follows a second after the lookup.
pub(super) const SETTLING_TIME: Duration = Duration::from_millis(2_600);

const RANDOM_SEQUENCES: u64 = 12;
const RANDOM_LINES: usize = 50;

pub(super) struct Sequence {
    pub(super) name: String,
    pub(super) lines: Vec<String>,
}

/// Returns whether a line is for the peer, and its command.
pub(super) fn parse_line(line: &str) -> (bool, &str) {
    line.strip_prefix("peer> ").map_or((false, line), |command| (true, command))
}

/// Returns whether a step is left out. A release can use the number of a verb of the development branch for another.
pub(super) fn is_withheld(version: LdmsVersion, verb: Verb) -> bool {
    verb.needs_development_branch() && version != LdmsVersion::Main
}

pub(super) fn scripted() -> Vec<Sequence> {
    let mut sequences: Vec<Sequence> = Vec::new();
    let text = std::fs::read_to_string(fixture("sequences.txt")).unwrap();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(name) = line.strip_circumfix('[', ']') {
            sequences.push(Sequence { name: name.to_owned(), lines: Vec::new() });
            continue;
        }
        let lines = match line.strip_prefix("after ") {
            Some(name) => sequences.iter().find(|earlier| earlier.name == name).expect(name).lines.clone(),
            None => vec![line.to_owned()],
        };
        sequences.last_mut().unwrap().lines.extend(lines);
    }
    sequences
}

/// The commands that take an object from its creation to its deletion, in the order in which maestro sends them.
const LIFECYCLES: [&[&str]; 9] = [
    &[
        "prdcr_add name=up type=active xprt=sock <peer> reconnect=100ms",
        "prdcr_start_regex regex=^up$",
        "prdcr_stop name=up",
        "prdcr_start_regex regex=^(up|down)$",
        "prdcr_stop name=up",
        "prdcr_del name=up",
    ],
    &[
        "updtr_add name=all interval=100ms offset=30ms",
        "updtr_prdcr_add name=all regex=.*",
        "updtr_start name=all",
        "updtr_stop name=all",
        "updtr_prdcr_add name=all regex=^up$",
        "updtr_start name=all",
        "updtr_stop name=all",
        "updtr_del name=all",
    ],
    &[
        "prdcr_add name=down type=active xprt=sock <unused> reconnect=200ms",
        "prdcr_start_regex regex=^down$",
        "prdcr_stop name=down",
        "prdcr_del name=down",
    ],
    &[
        "updtr_add name=none interval=200ms auto_interval=true",
        "updtr_match_add name=none regex=^vmstat$ match=schema",
        "updtr_prdcr_add name=none regex=^(up|down)$",
        "updtr_start name=none",
        "updtr_stop name=none",
        "updtr_prdcr_del name=none regex=^down$",
        "updtr_del name=none",
    ],
    &[
        "load name=meminfo plugin=meminfo",
        "config name=meminfo producer=self instance=self/meminfo component_id=1",
        "start name=meminfo interval=100ms offset=10ms",
        "stop name=meminfo",
        "term name=meminfo",
    ],
    &[
        "load name=vmstat plugin=vmstat",
        "config name=vmstat producer=self instance=self/vmstat component_id=1",
        "start name=vmstat interval=200ms",
        "stop name=vmstat",
        "term name=vmstat",
    ],
    &[
        "strgp_add name=rows plugin=store_csv container=rows schema=meminfo",
        "strgp_prdcr_add name=rows regex=^up$",
        "strgp_start name=rows",
        "strgp_stop name=rows",
        "strgp_del name=rows",
    ],
    &[
        "advertiser_add name=out xprt=sock <unused> reconnect=200ms",
        "advertiser_start name=out",
        "advertiser_stop name=out",
        "advertiser_del name=out",
    ],
    &[
        "prdcr_listen_add name=in disable_start=true",
        "prdcr_listen_start name=in",
        "prdcr_listen_stop name=in",
        "prdcr_listen_del name=in",
    ],
];

/// Returns sequences that interleave four lifecycles each. The first two lifecycles are always among them.
pub(super) fn random() -> impl Iterator<Item = Sequence> {
    (1..=RANDOM_SEQUENCES).map(|seed| {
        let mut random = StdRng::seed_from_u64(seed);
        let chosen = LIFECYCLES[..2].iter().chain(LIFECYCLES[2..].sample(&mut random, 2));
        let mut cycles: Vec<_> = chosen.map(|commands| commands.iter().cycle()).collect();
        let mut lines = ["load name=store_csv", "config name=store_csv path=<dir>"].map(str::to_owned).to_vec();
        while lines.len() < RANDOM_LINES {
            let index = random.random_range(..cycles.len());
            let command = cycles[index].next().unwrap();
            // A command is sometimes lost or repeated. That can damage a plugin, which scripted sequences examine.
            let is_for_plugin =
                ["load", "config", "start", "stop", "term"].iter().any(|verb| command.starts_with(verb));
            let times = if is_for_plugin { 1 } else { *[0, 1, 1, 1, 1, 1, 1, 2].choose(&mut random).unwrap() };
            lines.extend(vec![(*command).to_owned(); times]);
        }
        Sequence { name: format!("random {seed}"), lines }
    })
}
