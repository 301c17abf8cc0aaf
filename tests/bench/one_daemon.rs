//! Measures the time and memory of `maestro_ctrl --daemon_name` for one sampler of a large cluster. With `ldmsd -y`,
//! every node runs this command at boot.
//!
//! ```text
//! cargo bench --bench one_daemon -- --against /opt/ovis/bin/ldmsd_yaml_parser
//! ```
//!
//! `--against` may be repeated, and also takes another build of `maestro_ctrl`. The cluster has 30,000 samplers. As a
//! smoke test, the benchmark uses 100.

use std::process::{Command, Stdio};
use std::time::Instant;
use std::{env, fs};

use nix::sys::resource::{UsageWho, getrusage};

fn main() {
    let arguments: Vec<String> = env::args().collect();
    if let [_, mode, program, yaml] = arguments.as_slice()
        && mode == "--measure"
    {
        return measure(program, yaml);
    }
    let is_bench = arguments.iter().any(|argument| argument == "--bench");
    let (samplers, runs) = if is_bench { (30_000, 11) } else { (100, 1) };
    let directory = tempfile::tempdir().unwrap();
    let yaml = directory.path().join("large.yaml").display().to_string();
    fs::write(&yaml, cluster(samplers)).unwrap();

    let others = arguments.windows(2).filter(|pair| pair[0] == "--against").map(|pair| pair[1].as_str());
    let programs: Vec<&str> = [env!("CARGO_BIN_EXE_maestro_ctrl")].into_iter().chain(others).collect();
    let mut results = vec![Vec::new(); programs.len()];
    // The programs take turns, so that a change in the machine's load affects all of them.
    for _ in 0..runs {
        for (program, results) in programs.iter().zip(&mut results) {
            let output = Command::new(&arguments[0]).args(["--measure", program, &yaml]).output().unwrap();
            assert!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr));
            results.push(serde_json::from_slice::<[f64; 2]>(&output.stdout).unwrap());
        }
    }
    println!("one of {samplers} samplers; medians of {runs} runs, and their ratios to this build");
    let [own_seconds, own_megabytes] = medians(&results[0]);
    for (program, results) in programs.iter().zip(&results) {
        let [seconds, megabytes] = medians(results);
        let (time, memory) = (seconds / own_seconds, megabytes / own_megabytes);
        println!("{seconds:.3} s ({time:.2})  {megabytes:.0} MB ({memory:.2})  {program}");
    }
}

/// Runs a program once, and prints its seconds and its peak megabytes. This needs a process of its own, because the
/// kernel reports only the maximum over all children.
fn measure(program: &str, yaml: &str) {
    let start = Instant::now();
    let mut command = Command::new(program);
    command.args(["--ldms_config", yaml, "--daemon_name", "sampler-00051"]).stdout(Stdio::null());
    assert!(command.status().unwrap().success());
    let seconds = start.elapsed().as_secs_f64();
    println!("[{seconds}, {}]", getrusage(UsageWho::RUSAGE_CHILDREN).unwrap().max_rss() as f64 / 1024.0);
}

fn medians(results: &[[f64; 2]]) -> [f64; 2] {
    [0, 1].map(|column| {
        let mut values: Vec<f64> = results.iter().map(|result| result[column]).collect();
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    })
}

/// Returns samplers with four plugins each below 64 aggregators, with all keys that `ldmsd_yaml_parser` requires.
fn cluster(samplers: usize) -> String {
    let plugins = ["meminfo", "loadavg", "vmstat", "procstat"];
    let definitions = plugins.map(|plugin| {
        format!("  {plugin}: {{ name: {plugin}, interval: 1s, offset: 0s, config: [{{ schema: {plugin} }}] }}\n")
    });
    let endpoint = "xprt: sock, maestro_comm: true, auth: { name: none, plugin: none }";
    format!(
        "daemons:
  - names: &samplers 'sampler-[00001-{samplers:05}]'
    hosts: 'node-[00001-{samplers:05}]'
    endpoints: [{{ names: &endpoints 'sampler-[00001-{samplers:05}]-10002', ports: '10002', {endpoint} }}]
  - names: &aggregators 'agg-[01-64]'
    hosts: 'agg-[01-64]'
    endpoints: [{{ names: 'agg-[01-64]-10101', ports: '10101', {endpoint} }}]
aggregators:
  - daemons: *aggregators
    peers:
      - daemons: *samplers
        endpoints: *endpoints
        reconnect: 1s
        type: active
        updaters: [{{ mode: pull, interval: 1s, offset: 200ms, sets: [{{ regex: '.*', field: inst }}] }}]
samplers:
  - {{ daemons: *samplers, plugins: [{}] }}
plugins:
{}",
        plugins.join(", "),
        definitions.concat()
    )
}
