//! Runs the fuzz targets (`.fuzz`) on a few thousand mutated fixtures and recordings. The mutations are deterministic.

#[allow(unreachable_pub, missing_docs, reason = "a library of the fuzz targets")]
mod any_bytes;
#[allow(dead_code, reason = "tests/daemons uses the rest")]
#[path = "../../daemons/recordings.rs"]
mod recordings;

use any_bytes::{files, wire};
use maestro::config_store::{Tree, layout};
use maestro::ldmsd::codec::FrameBody;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use recordings::{Entry, From, Recording};
use serde_json::Value;

use crate::{read, references, text_of, yaml_keys};

/// Tokens that are common in configuration files and often trip up parsers.
#[rustfmt::skip]
const TOKENS: [&str; 32] = [
    "[", "]", "{", "}", "- ", ": ", ",", "&a ", "*a", "<<: *a", "\n", "  ", "\t", "\"", "'", "|",
    ">", "#", "---\n", "%", "/", "..", "[1-3]", "[0-9999999]", "1s", "-1", "~", "null", "${X}", "\u{feff}", "é", "\0",
];

/// Longer seeds are skipped: they are slow and add no coverage.
const MAX_SEED_BYTES: usize = 20_000;

/// Runs a target on each unmodified seed, then on `cases` mutated seeds.
fn fuzz(target: fn(&[u8]), seeds: &[Vec<u8>], cases: u64) {
    let seeds: Vec<&Vec<u8>> = seeds.iter().filter(|seed| (1..=MAX_SEED_BYTES).contains(&seed.len())).collect();
    assert!(!seeds.is_empty());
    seeds.iter().for_each(|seed| target(seed));
    for case in 0..cases {
        let mut random = StdRng::seed_from_u64(case);
        let mut data = seeds[random.random_range(0..seeds.len())].clone();
        for _ in 0..random.random_range(1..6) {
            mutate(&mut data, seeds[random.random_range(0..seeds.len())], &mut random);
        }
        let outcome = std::panic::catch_unwind(|| target(&data));
        assert!(outcome.is_ok(), "case {case}: {}", data.escape_ascii());
    }
}

fn mutate(data: &mut Vec<u8>, other: &[u8], random: &mut StdRng) {
    let at = random.random_range(0..=data.len());
    let end = (at + random.random_range(0..=40)).min(data.len());
    let word = TOKENS[random.random_range(0..TOKENS.len())].bytes();
    match random.random_range(0..9) {
        0 => data.truncate(at),
        1 => drop(data.drain(at..end)),
        2 => drop(data.splice(at..at, word)),
        3 => drop(data.splice(at..end, word)),
        4 => drop(data.splice(at..at, data[at..end].to_vec())),
        5 => {
            let from = random.random_range(0..=other.len());
            drop(data.splice(at..end, other[from..].iter().take(200).copied()));
        }
        _ => {
            // Decoders tend to mishandle length and type fields, so prefer small and boundary values.
            let value = [0, 1, 2, 0x7f, 0x80, 0xff, random.random()][random.random_range(0..7)];
            data.get_mut(at).into_iter().for_each(|byte| *byte = value);
        }
    }
}

fn texts(seeds: &[&str]) -> Vec<Vec<u8>> {
    seeds.iter().map(|seed| seed.as_bytes().to_vec()).collect()
}

fn fixtures(paths: impl IntoIterator<Item = String>) -> Vec<Vec<u8>> {
    paths.into_iter().map(|path| text_of(&path).into_bytes()).collect()
}

#[test]
fn hostlists() {
    let seeds = ["node-[1-8]", "a[01-10,7]-[10001-10002],b", " a , b[ 1 - 2 ] ", "l2-agg", "[10002]"];
    fuzz(files::hostlist, &texts(&seeds), 5_000);
}

#[test]
fn intervals_and_permissions() {
    let seeds = ["1.5s", "0ms", "-100us", "${I}", "1000000", "0777", "rw-r--r--", "3 microseconds"];
    fuzz(files::interval, &texts(&seeds), 5_000);
}

#[test]
fn ldms_yaml() {
    let references = references().into_iter().map(|case| format!("tests/fixtures/python-maestro/{case}/input.yaml"));
    let seeds = fixtures(references.chain(["tests/fixtures/user-example/ldms.yaml".to_owned()]));
    fuzz(files::ldms_yaml, &seeds, 1_500);
}

#[test]
fn scripts() {
    let seeds = [
        "A='-x sock:411 -c f'\nif [ $H = a ]; then F=f; fi\nfor i in {1..3} $(seq 2); do ldmsd $A -c $F & done\n",
        "cat > a.conf <<'EOF' && ldmsd -c a.conf\nload name=m\nEOF\ncat f | ldmsctl -p 411\neval \"$(ldmsd -x sock:1)\"\n",
        "[Service]\nEnvironment=\"O=-c f\" B=2\nEnvironmentFile=f\nExecStart=/sbin/ldmsd \\\n $O -x sock:${B:-1}\n",
        "node-[1-3]: ldmsd -x sock:411 -c f\nnode-4: gone\n",
        "prdcr_add name=a host=${H} port=411\ninclude f\nconfig name=m a=\"b c\" d=`e` # g\n",
    ];
    fuzz(files::script, &texts(&seeds), 3_000);
}

#[test]
fn etcd_yaml() {
    let paths = ["tests/fixtures/user-example/etcd.yaml", "config/etcd.yaml"].map(str::to_owned);
    fuzz(files::etcd_yaml, &fixtures(paths), 3_000);
}

/// The seeds are the etcd keys that the Python maestro wrote, and those for each `yaml_keys` case.
#[test]
fn trees() {
    let lines =
        |tree: &Tree| tree.iter().map(|(key, value)| format!("{key}={value}\n")).collect::<String>().into_bytes();
    let mut seeds = Vec::new();
    for case in references() {
        for version in ["current", "2024"].into_iter().filter(|version| case.ends_with(version)) {
            let dump = text_of(&format!("tests/fixtures/python-maestro/{case}/etcd-{version}.json"));
            let dump: serde_json::Map<String, Value> = serde_json::from_str(&dump).unwrap();
            let entry = |(key, value): (&String, &Value)| {
                (key.trim_start_matches("/PREFIX/").to_owned(), value.as_str().unwrap_or_default().to_owned())
            };
            seeds.push(lines(&dump.iter().map(entry).collect()));
        }
    }
    let cluster = |case: &yaml_keys::Case| read("keys.yaml", &case.applied_to(yaml_keys::CLUSTER));
    seeds.extend(yaml_keys::CASES.iter().map(|case| lines(&layout::write(&cluster(case)))));
    fuzz(files::tree, &seeds, 3_000);
}

/// The number of mutated inputs for each wire protocol target.
const WIRE_CASES: u64 = 3_000;

fn entries() -> Vec<Entry> {
    let all = Recording::all().into_iter().flat_map(|recording| recording.entries);
    all.filter(|entry| !entry.bytes.is_empty()).collect()
}

/// One seed per direction of each recording: `prefix`, followed by the `bytes` of each entry.
fn seeds_per_direction<B: IntoIterator<Item = u8>>(prefix: &[u8], bytes: impl Fn(&Entry) -> B) -> Vec<Vec<u8>> {
    let side =
        |recording: &Recording, from| prefix.iter().copied().chain(recording.of(from).flat_map(&bytes)).collect();
    let all = Recording::all();
    all.iter().flat_map(|recording| [From::Server, From::Client].map(|from| side(recording, from))).collect()
}

#[test]
fn streams() {
    fuzz(wire::zap, &seeds_per_direction(&[9], |entry| entry.bytes.clone()), WIRE_CASES);
}

#[test]
fn messages() {
    let payload = |entry: Entry| match entry.frame().ok()?.body {
        FrameBody::Connect(data) | FrameBody::Accepted(data) | FrameBody::SendRecv(data) => Some(data),
        FrameBody::Rejected(_) | FrameBody::AckAccepted => None,
    };
    fuzz(wire::transport, &entries().into_iter().filter_map(payload).collect::<Vec<_>>(), WIRE_CASES);
}

#[test]
fn records() {
    let framed = |entry: &Entry| {
        let record = entry.record().unwrap_or_default();
        u16::try_from(record.len()).map_or_default(|length| [&length.to_be_bytes()[..], &record].concat())
    };
    fuzz(wire::records, &seeds_per_direction(&[], framed), WIRE_CASES);
}

#[test]
fn answers() {
    let mut seeds: Vec<Vec<u8>> = Vec::new();
    for recording in Recording::all().iter().filter(|recording| recording.name != "record-errors") {
        seeds.extend(recording.directory());
        seeds.extend(recording.exchanges().iter().map(|exchange| exchange.response.text().as_bytes().to_vec()));
    }
    fuzz(wire::status, &seeds, WIRE_CASES);
}

#[test]
fn connections() {
    let seed = |recording: &Recording| {
        let plugins = ["none", "naive", "ovis", "munge"];
        let plugin = recording.client().and_then(|client| plugins.iter().position(|name| *name == client.auth_plugin));
        [&[plugin.unwrap_or_default() as u8, 30][..], &recording.server_bytes()].concat()
    };
    fuzz(wire::session, &Recording::all().iter().map(seed).collect::<Vec<_>>(), WIRE_CASES);
}

#[test]
fn authentication() {
    let mut seeds: Vec<_> = entries().iter().filter_map(Entry::auth).collect();
    seeds.push(b"# comment\nsecretword=correct-horse # comment\n".to_vec());
    fuzz(wire::auth, &seeds, WIRE_CASES);
}
