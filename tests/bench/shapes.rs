//! Measures how the commands grow with the site, for files that people, inventories and templates write:
//! `cargo bench --profile dist --bench shapes [-- --against OTHER/maestro_ctrl]`.
//!
//! As a test, the benchmark only runs each command on a small site.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use clap::{Parser, ValueEnum};
use itertools::Itertools;
use maestro::simulation::testbed::Etcd;

const COMMANDS: [&str; 8] = [
    "check old.yaml",
    "generate old.yaml --output out",
    "import FILES --output imported.yaml",
    "load old.yaml",
    "diff new.yaml",
    "dump",
    "load new.yaml",
    "rollback --diff",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Shape {
    /// One entry for all nodes, and a group for each 100.
    Hostlists,
    /// An entry with a serial number for each node, and a group for each 30.
    Inventory,
    /// Also a `peers` entry for each node, and a group for each 300.
    Looped,
    /// Like `looped`, with all nodes in one group.
    OneGroup,
    /// An entry for each node, which advertises itself to a group of 100.
    Advertising,
    /// A plugin, a store plugin and a storage policy for each 10 nodes, in one group.
    Teams,
    /// One entry that lists the boards of a Cray EX as Slurm folds them, and the component ID of each node.
    Cray,
}

#[derive(Debug, Parser)]
struct Options {
    #[arg(long, value_delimiter = ',', default_value = "3000,30000")]
    nodes: Vec<usize>,
    #[arg(long, value_delimiter = ',', default_value = "hostlists,inventory,looped,one-group,advertising,teams,cray")]
    shapes: Vec<Shape>,
    /// The `maestro_ctrl` of another release, to be run in turns with this one
    #[arg(long)]
    against: Vec<PathBuf>,
    /// Cargo says so.
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let is_benchmark = std::env::args().any(|argument| argument == "--bench");
    let options = if is_benchmark { Options::parse() } else { Options::parse_from(["shapes", "--nodes=40"]) };
    let programs: Vec<PathBuf> =
        options.against.iter().cloned().chain([env!("CARGO_BIN_EXE_maestro_ctrl").into()]).collect();
    println!("seconds for: {}", COMMANDS.join(", "));
    for ((shape, nodes), program) in
        options.shapes.iter().cartesian_product(&options.nodes).cartesian_product(&programs)
    {
        let seconds = measure(program, *shape, *nodes).await.iter().map(|seconds| format!("{seconds:7.2}")).join("");
        println!("{:12}{nodes:7}{seconds}  {}", format!("{shape:?}"), program.display());
    }
}

async fn measure(program: &Path, shape: Shape, nodes: usize) -> Vec<f64> {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: String| std::fs::write(directory.path().join(name), text).unwrap();
    let etcd = Etcd::start().await;
    let endpoint = etcd.endpoint();
    let (host, port) = endpoint.split_once(':').unwrap();
    write("etcd.yaml", format!("members: {{ host: {host}, port: {port} }}\n"));
    write("old.yaml", site(shape, nodes, "10s"));
    write("new.yaml", site(shape, nodes, "20s"));
    let run = |line: &&str| {
        let mut command = Command::new(program);
        for word in line.split(' ') {
            if word == "FILES" {
                let files = std::fs::read_dir(directory.path().join("out")).unwrap();
                let files = files.map(|file| Path::new("out").join(file.unwrap().file_name()));
                command.args(files.filter(|path| path.extension().is_some_and(|end| end == "conf")));
            } else {
                command.arg(word);
            }
        }
        command
            .env("MAESTRO_CLUSTER", "etcd.yaml")
            .env("MAESTRO_PREFIX", "site")
            .env("XDG_STATE_HOME", directory.path());
        let begin = Instant::now();
        let output = command.current_dir(&directory).stdout(Stdio::null()).output().unwrap();
        assert!(output.status.success(), "{shape:?}, {line}: {}", String::from_utf8_lossy(&output.stderr));
        begin.elapsed().as_secs_f64()
    };
    COMMANDS.iter().map(run).collect()
}

fn site(shape: Shape, nodes: usize, interval: &str) -> String {
    match shape {
        Shape::Inventory => racks(shape, nodes, 30, interval),
        Shape::Hostlists | Shape::Advertising => racks(shape, nodes, 100, interval),
        Shape::Looped => racks(shape, nodes, 300, interval),
        Shape::OneGroup => racks(shape, nodes, nodes, interval),
        Shape::Teams => teams(nodes / 10, interval),
        Shape::Cray => cray(nodes / 2, interval),
    }
}

fn daemon(names: &str, more: &str) -> String {
    let endpoints = "[ { ports: 411, maestro_comm: true, auth: munge } ]";
    format!("  - {{ names: '{names}', hosts: '{names}', endpoints: {endpoints}{more} }}\n")
}

/// Returns the sections `daemons` and `aggregators` of a site in which one group collects all nodes.
fn one_level(nodes: &str, more: &str, interval: &str) -> String {
    format!(
        "daemons:\n{}{}aggregators:\n\
         - {{ daemons: 'agg[1-8]', peers: [ {{ daemons: '{nodes}', updaters: [ {{ interval: {interval} }} ] }} ] }}\n",
        daemon(nodes, more),
        daemon("agg[1-8]", ", environment: { STORE: 'agg[1-8]' }"),
    )
}

fn teams(teams: usize, interval: &str) -> String {
    let each = |line: &dyn Fn(usize) -> String| (1..=teams).map(line).join("\n");
    format!(
        "{}samplers:\n{}\nplugins:\n{}\n{}\nstores:\n{}\n",
        one_level(&format!("t[1-{teams}]n[1-10]"), "", interval),
        each(&|team| format!("  - {{ daemons: 't{team}n[1-10]', plugins: [ m{team} ] }}")),
        each(&|team| format!("  m{team}: {{ plugin: meminfo, interval: {interval}, config: {{ schema: m{team} }} }}")),
        each(&|team| format!("  csv{team}: {{ plugin: store_csv, config: {{ path: '/data/{team}/${{STORE}}' }} }}")),
        each(&|team| format!(
            "  m{team}: {{ daemons: 'agg[1-8]', plugin: csv{team}, container: site, schema: m{team} }}"
        )),
    )
}

fn cray(boards: usize, interval: &str) -> String {
    let places = || (0..boards).map(|board| (1000 + board / 128, board / 16 % 8, board / 2 % 8, board % 2));
    let names = places().map(|(x, c, s, b)| format!("x{x}c{c}s{s}b{b}n[0-1]")).join(",");
    let ids = places().map(|(x, c, s, b)| format!("{x}{c}{s}{b}0-{x}{c}{s}{b}1")).join(",");
    format!(
        "{}samplers: [ {{ daemons: '{names}', plugins: [ meminfo ] }} ]\n\
         plugins: {{ meminfo: {{ interval: {interval} }} }}\n",
        one_level(&names, &format!(", environment: {{ NODE: '{names}', LDMS_COMPONENT_ID: '[{ids}]' }}"), interval),
    )
}

/// Returns a site in which each rack of `size` nodes has a pair of aggregators, and one aggregator stores.
fn racks(shape: Shape, nodes: usize, size: usize, interval: &str) -> String {
    let (size, racks) = (size.min(nodes), (nodes / size).max(1));
    let all = |rack: usize| (1..=size).map(move |node| format!("r{rack}n{node}"));
    let entries: Vec<(usize, String)> = match shape {
        Shape::Hostlists => vec![(0, format!("r[1-{racks}]n[1-{size}]"))],
        _ => (1..=racks).flat_map(|rack| all(rack).map(move |name| (rack, name))).collect(),
    };
    let updaters = format!("updaters: [ {{ interval: {interval} }} ]");
    let peer = |names: String| format!("{{ daemons: '{names}', {updaters} }}");
    let node = |(index, (_, names)): (usize, &(usize, String))| {
        let serial = format!(", environment: {{ SERIAL: S{:08x} }}", (index as u32).wrapping_mul(2_654_435_761));
        daemon(names, if shape == Shape::Inventory { &serial } else { "" })
    };
    let sampler = |(rack, names): &(usize, String)| {
        let advertise = format!(", advertise: {{ hosts: 'r{rack}agg[1-2]', port: 411, auth: munge }}");
        format!(
            "  - {{ daemons: '{names}', plugins: [ meminfo ]{} }}\n",
            if shape == Shape::Advertising { &advertise } else { "" }
        )
    };
    let group = |rack: usize| {
        let sources = match shape {
            Shape::Advertising => format!("prdcr_listen: [ {{ name: nodes, {updaters} }} ]"),
            Shape::Looped | Shape::OneGroup => format!("peers: [ {} ]", all(rack).map(peer).join(", ")),
            _ => format!("peers: [ {} ]", peer(format!("r{rack}n[1-{size}]"))),
        };
        format!("  - {{ daemons: 'r{rack}agg[1-2]', {sources} }}\n")
    };
    let pairs = format!("r[1-{racks}]agg[1-2]");
    format!(
        "daemons:\n{}{}{}samplers:\n{}aggregators:\n{}  - {{ daemons: top, peers: [ {} ] }}\n\
         plugins: {{ meminfo: {{ interval: {interval} }}, store_csv: {{ config: {{ path: /data }} }} }}\n\
         stores: {{ memory: {{ daemons: top, plugin: store_csv, container: site, schema: meminfo }} }}\n",
        entries.iter().enumerate().map(node).join(""),
        daemon(&pairs, ""),
        daemon("top", ""),
        entries.iter().map(sampler).join(""),
        (1..=racks).map(group).join(""),
        peer(pairs.clone()),
    )
}
