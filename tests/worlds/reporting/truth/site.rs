//! A cluster that runs jobs, and the record of every sample that its nodes take.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::Cluster;
use maestro::ldmsd::LdmsVersion;
use maestro::report::ClusterEvent;
use maestro::report::catalog::storage::DecompositionChanged;
use maestro::report::status::StatusLog;
use maestro::simulation::daemon::JobEvent;
use maestro::util::Name;
use serde::{Deserialize, Serialize};

use crate::harness::bystanders::{Bystander, with_bystanders};
use crate::harness::clusters::read;
use crate::harness::invariants::MISTAKES;
use crate::harness::scenarios::name;
use crate::harness::seeds::Dice;
use crate::harness::world::{SECOND_US, World};

/// Every metric set has a storage policy. `node-6` runs only plugins for jobs.
pub(super) const YAML: &str = r#"
daemons:
  - { names: "node-[1-6]", hosts: "h-[1-6]", endpoints: [ { names: "node-[1-6]-ep", ports: 411, maestro_comm: true } ] }
  - { names: "agg-[1-3]", hosts: "a-[1-3]", endpoints: [ { names: "agg-[1-3]-ep", ports: 411, maestro_comm: true } ] }
  - { names: top, hosts: top, endpoints: [ { names: top-ep, ports: 411, maestro_comm: true } ] }
aggregators:
  - daemons: "agg-[1-3]"
    peers: [ { endpoints: "node-[1-6]-ep", reconnect: 1s, updaters: [ { interval: 2s, offset: 200ms } ] } ]
  - daemons: top
    peers: [ { endpoints: "agg-[1-3]-ep", reconnect: 1s, updaters: [ { interval: 2s, offset: 400ms } ] } ]
samplers:
  - { daemons: "node-[1-5]", plugins: [ meminfo, loadavg, vmstat ] }
  - { daemons: "node-[1-6]", plugins: [ linux_proc_sampler, slurm_sampler, json_stream_sampler ] }
plugins:
  meminfo: { interval: 2s, config: { schema: memory } }
  loadavg: { interval: 2s, config: { schema: load } }
  vmstat: { interval: 2s, config: { schema: paging } }
  linux_proc_sampler: { interval: 2s, config: { schema: tasks } }
  slurm_sampler: { interval: 2s, config: { schema: jobs } }
  json_stream_sampler: { interval: 2s, config: { schema: progress, stream: progress, instance_fmt: "%P" } }
  csv: { name: store_csv, config: { path: /data } }
stores:
  memory: { schema: memory, daemons: top, plugin: csv, container: all }
  load: { schema: load, daemons: top, plugin: csv, container: all, metrics: [ metric_4 ] }
  paging: { schema: paging, daemons: top, plugin: csv, container: all, decomposition: /paging.json }
  jobs: { regex: "tasks|jobs|progress", daemons: top, plugin: csv, container: all, decomposition: /as_is.json }
"#;

/// The interval in [`YAML`], in seconds.
pub(super) const WRITTEN_INTERVAL_S: u64 = 2;

pub(super) fn with_interval(yaml: &str, interval_s: u64) -> Cluster {
    read(&yaml.replace(&format!("interval: {WRITTEN_INTERVAL_S}s"), &format!("interval: {interval_s}s")))
}

pub(super) fn nodes() -> impl Iterator<Item = Name> {
    (1..=6).map(|number| name(&format!("node-{number}")))
}

/// A job on one node. The times count the seconds that the site has run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Job {
    on: Name,
    from: u64,
    to: u64,
    tasks: u64,
}

/// Draws the jobs that start within `seconds`. A job and the pause after it each last 7.5 intervals on average.
pub(super) fn draw_jobs(dice: &mut Dice, seconds: u64, interval_s: u64) -> Vec<Job> {
    let next_after = |dice: &mut Dice, second: u64| (second + 1..).find(|_| dice.one_in(15 * interval_s / 2)).unwrap();
    let mut jobs = Vec::new();
    for node in nodes() {
        let mut from = next_after(dice, 0);
        while from < seconds {
            let to = next_after(dice, from);
            jobs.push(Job { on: node.clone(), from, to, tasks: dice.roll(1..5) });
            from = next_after(dice, to);
        }
    }
    jobs
}

pub(super) struct Site {
    pub(super) world: World,
    /// The interval of all plugins and updaters.
    pub(super) interval_s: u64,
    /// The current configuration, with the written interval.
    pub(super) yaml: String,
    pub(super) bystanders: Vec<Bystander>,
    jobs: Vec<Job>,
    /// The times of the samples that the nodes have taken, by metric set.
    pub(super) taken: BTreeMap<String, BTreeSet<u64>>,
    /// Whether jobs start and end.
    pub(super) is_scheduling: bool,
    /// The IDs of the tasks that run on each node.
    tasks: BTreeMap<Name, Vec<u64>>,
    seconds: u64,
    status_log: StatusLog,
    /// The events that maestro derives from its own status, with their times.
    pub(super) status_events: Vec<(u64, ClusterEvent)>,
}

impl Site {
    /// Creates a site with ten minutes of jobs.
    pub(super) fn new(seed: u64, version: LdmsVersion, yaml: &str) -> Site {
        Site::of(
            World::new(seed, version, read(yaml)),
            WRITTEN_INTERVAL_S,
            draw_jobs(&mut Dice::new(seed), 600, WRITTEN_INTERVAL_S),
        )
    }

    pub(super) fn of(mut world: World, interval_s: u64, jobs: Vec<Job>) -> Site {
        // The oracle of these worlds judges these conditions, and its faults last to the end.
        world.history.expected_findings = MISTAKES.into_iter().chain([DecompositionChanged::CODE]).collect();
        world.skip_convergence_check();
        let (yaml, taken, tasks) = (YAML.to_owned(), BTreeMap::new(), BTreeMap::new());
        Site {
            world,
            interval_s,
            yaml,
            bystanders: Vec::new(),
            jobs,
            taken,
            is_scheduling: true,
            tasks,
            seconds: 0,
            status_log: StatusLog::default(),
            status_events: Vec::new(),
        }
    }

    pub(super) fn configure(&mut self, yaml: String) {
        self.world.configure(with_bystanders(with_interval(&yaml, self.interval_s), &self.bystanders));
        self.yaml = yaml;
    }

    pub(super) fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.world.run_for(SECOND_US);
            self.seconds += 1;
            if self.seconds.is_multiple_of(5) {
                let events = self.status_log.update(&self.world.joined_status());
                self.status_events.extend(events.into_iter().map(|event| (self.world.now_us(), event)));
            }
            for node in nodes() {
                self.record_samples(&node);
                let is_due = |job: &&Job| job.on == node && [job.from, job.to].contains(&self.seconds);
                if let Some(job) = self.jobs.iter().find(is_due).filter(|_| self.is_scheduling) {
                    if job.to == self.seconds { self.end_job(&node) } else { self.start_job(&node, job.tasks) }
                }
                // The application has a timer of its own, which happens to match the plugin's interval.
                if self.tasks.contains_key(&node) && self.seconds.is_multiple_of(self.interval_s) {
                    self.tell(&node, JobEvent::Publishes);
                }
            }
        }
    }

    pub(super) fn start_job(&mut self, node: &Name, tasks: u64) {
        for rank in 0..tasks {
            let task = 10 * self.seconds + rank;
            self.tell(node, JobEvent::Starts(task));
            self.tasks.entry(node.clone()).or_default().push(task);
        }
    }

    pub(super) fn end_job(&mut self, node: &Name) {
        for task in self.tasks.remove(node).unwrap_or_default() {
            self.tell(node, JobEvent::Ends(task));
        }
    }

    pub(super) fn reboot(&mut self, node: &Name) {
        self.end_job(node);
        self.world.kill(node);
        self.run(1);
        self.world.restart(node);
    }

    fn tell(&mut self, node: &Name, event: JobEvent) {
        let host = self.world.host(node).to_owned();
        self.world.network.on_job_event(&host, event);
    }

    fn record_samples(&mut self, node: &Name) {
        let Some(daemon) = self.world.network.daemon(self.world.host(node)) else { return };
        for set in daemon.directory_sets(self.world.now_us()).into_iter().filter(|set| set.sampled_us > 0) {
            self.taken.entry(set.instance).or_default().insert(set.sampled_us);
        }
    }
}
