//! The result of `load --wait` agrees with the rows that are stored afterwards.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use maestro::cli::commands::rollout::{Failure, Judge, Ruling, Verdicts};
use maestro::config::model::Cluster;
use maestro::ldmsd::LdmsVersion;
use maestro::report::catalog::daemon_settings::PluginChangeDeferred;
use maestro::report::catalog::storage::RowsNotWritten;
use maestro::report::status::Status;
use maestro::simulation::daemon::{Conditions, Hang};
use maestro::util::Name;
use serde::{Deserialize, Serialize};

use crate::harness::clusters::{TREE, edited, read};
use crate::harness::invariants::MISTAKES;
use crate::harness::judgement::{self, Judgement, Rule};
use crate::harness::replay::{Scenario, without_each};
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::names;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

const TIMEOUT_S: u64 = 600;

/// Whether a change is good is measured, not stated here.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
enum Change {
    Nothing,
    OtherContainer,
    MistypedSchema,
    /// The policy gets a decomposition for the metric with this number.
    Decomposition(u32),
    /// An updater of this level no longer selects the stored sets.
    NarrowUpdater(u8),
    /// The CSV files move to a full disk.
    FullDisk,
    /// All nodes, or only the first, get a plugin that is stored.
    Plugin {
        is_canary: bool,
        defect: Defect,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
enum Defect {
    None,
    Rejected,
    Fails,
    /// Its sets do not fit into the memory of the storing aggregator.
    TooLarge,
    Crashes {
        is_supervised: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
enum Disturbance {
    NodeIsOff,
    NodeKeepsRebooting,
    NodeRebootsByChance,
    /// Only beside a change that does not concern it.
    RackGoesDown,
    /// So many seconds after the load.
    MaestroRestarts(u64),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Load {
    latencies: u64,
    version: usize,
    variant: Variant,
    nodes: usize,
    sets_per_node: usize,
    interval_s: u64,
    change: Change,
    disturbances: Vec<Disturbance>,
}

impl Scenario for Load {
    fn smaller(&self) -> Vec<Load> {
        without_each(self, |load| &mut load.disturbances)
    }
}

impl Load {
    fn draw(seed: u64, is_large: bool) -> Load {
        let dice = &mut Dice::new(seed);
        let crashes = Defect::Crashes { is_supervised: dice.one_in(2) };
        let is_canary = dice.one_in(3);
        let plugin = |defect| Change::Plugin { is_canary, defect };
        // The write meter needs minutes to judge a store with few rows, and the wait does not await that.
        let of_disk = if is_large { Change::FullDisk } else { Change::Nothing };
        // The simulator's limit on memory takes quadratic time.
        let of_memory = if is_large { Defect::None } else { Defect::TooLarge };
        // The seeds of a test are seven apart, so that each change has its turn.
        let changes = [
            Change::Decomposition(444),
            Change::Decomposition(4),
            of_disk,
            Change::OtherContainer,
            Change::Nothing,
            plugin(Defect::Rejected),
            plugin(Defect::Fails),
            plugin(Defect::None),
            Change::MistypedSchema,
            plugin(crashes),
            Change::Plugin { is_canary: false, defect: of_memory },
            Change::NarrowUpdater(dice.pick(&[1, 2])),
        ];
        let change = changes[seed as usize % changes.len()];
        let concerns_all = matches!(change, Change::Plugin { is_canary: false, .. } | Change::Nothing);
        let by_chance = if concerns_all { Disturbance::NodeRebootsByChance } else { Disturbance::RackGoesDown };
        let restart = Disturbance::MaestroRestarts(dice.roll(1..30));
        let disturbances = [Disturbance::NodeIsOff, Disturbance::NodeKeepsRebooting, by_chance, restart];
        let disturbances = disturbances.into_iter().filter(|_| dice.one_in(3)).collect();
        let (nodes, sets_per_node, interval_s) =
            if is_large { (200, 100, 10) } else { (20, 1, dice.pick(&[1, 5, 10])) };
        let variant = if is_large { Variant::Peers } else { dice.pick(&[Variant::Peers, Variant::Aliased]) };
        let version = dice.roll(0..3) as usize;
        Load { latencies: seed, version, variant, nodes, sets_per_node, interval_s, change, disturbances }
    }

    /// Returns a load on [`TREE`] itself, without disturbances.
    fn on_the_tree(change: Change) -> Load {
        let (variant, disturbances) = (Variant::Peers, Vec::new());
        Load { latencies: 1, version: 0, variant, nodes: 6, sets_per_node: 1, interval_s: 1, change, disturbances }
    }

    fn cluster(&self, change: Change) -> Cluster {
        let selection = |offset: &str| format!("{offset}, sets: [ {{ regex: loadavg, field: schema }} ]");
        let yaml = match change {
            Change::Nothing => TREE.to_owned(),
            Change::OtherContainer => edited(TREE, &[("container: all", "container: other")]),
            Change::MistypedSchema => edited(TREE, &[("all, schema: meminfo", "all, schema: memifo")]),
            Change::Decomposition(_) => {
                edited(TREE, &[("container: all", "container: new, decomposition: /rows.json")])
            }
            Change::NarrowUpdater(1) => edited(TREE, &[("200ms", &selection("200ms"))]),
            Change::NarrowUpdater(_) => edited(TREE, &[("400ms", &selection("400ms"))]),
            Change::FullDisk => edited(TREE, &[("/data", "/full")]),
            Change::Plugin { is_canary, .. } => {
                let nodes = if is_canary { "node-1" } else { "node-[1-6]" };
                let entry = format!("loadavg ] }}, {{ daemons: '{nodes}', plugins: [ vmstat ] }}");
                let plugin = "  vmstat: { interval: 1s, config: [ { schema: vmstat } ] }\n  csv:";
                edited(TREE, &[("loadavg ] }", &entry), ("  csv:", plugin)])
                    + "  paging: { daemons: top, plugin: csv, container: all, schema: vmstat }\n"
            }
        };
        let Load { nodes, sets_per_node, interval_s, .. } = self;
        let mut yaml = yaml.replace("[1-6]", &format!("[1-{nodes}]"));
        if *sets_per_node > 1 {
            yaml = yaml.replace("{ schema: meminfo }", &format!("{{ schema: meminfo, num_sets: {sets_per_node} }}"));
        }
        read(&yaml.replace("interval: 1s", &format!("interval: {interval_s}s")))
    }

    fn has(&self, disturbance: Disturbance) -> bool {
        self.disturbances.contains(&disturbance)
    }
}

struct Site<'a> {
    load: &'a Load,
    world: World,
    seconds: u64,
    loaded_at: Option<u64>,
    /// When each daemon that has exited is started again.
    starts: BTreeMap<Name, u64>,
}

const OFF: &str = "node-20";
const REBOOTING: &str = "node-19";
const BY_CHANCE: &str = "node-18";

fn rack() -> impl Iterator<Item = Name> {
    (11..=17).map(|number| name(&format!("node-{number}")))
}

impl Site<'_> {
    fn start(load: &Load) -> Site<'_> {
        let version = [LdmsVersion::V45, LdmsVersion::V44, LdmsVersion::Main][load.version];
        let mut world = World::in_variant(load.latencies, version, load.variant, load.cluster(Change::Nothing));
        world.skip_convergence_check();
        world.history.expected_findings = MISTAKES.into_iter().chain([RowsNotWritten::CODE]).collect();
        if matches!(load.change, Change::Plugin { defect: Defect::TooLarge, .. }) {
            // A daemon reports its used memory only under a limit.
            world
                .network
                .set_conditions("top", Conditions { set_memory_bytes: Some(1 << 32), ..Conditions::default() });
        }
        world.start_maestro();
        let mut site = Site { load, world, seconds: 0, loaded_at: None, starts: BTreeMap::new() };
        site.run(45 + load.latencies % 20);
        site
    }

    fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.world.run_for(SECOND_US);
            self.seconds += 1;
            self.disturb();
            self.crash();
            for (daemon, _) in self.starts.extract_if(.., |_, at| *at <= self.seconds) {
                self.world.restart(&daemon);
            }
        }
    }

    fn stop(&mut self, daemon: &Name, for_seconds: Option<u64>) {
        self.world.kill(daemon);
        self.starts.extend(for_seconds.map(|seconds| (daemon.clone(), self.seconds + seconds)));
    }

    fn disturb(&mut self) {
        let since_load = self.loaded_at.map(|at| self.seconds - at);
        for disturbance in &self.load.disturbances {
            match (*disturbance, since_load) {
                (Disturbance::NodeIsOff, _) if self.seconds == 30 => self.stop(&name(OFF), None),
                (Disturbance::NodeKeepsRebooting, _) if self.seconds.is_multiple_of(13) => {
                    self.stop(&name(REBOOTING), Some(3));
                }
                (Disturbance::NodeRebootsByChance, Some(8)) => self.stop(&name(BY_CHANCE), Some(5)),
                (Disturbance::RackGoesDown, Some(8)) => rack().for_each(|node| self.stop(&node, None)),
                (Disturbance::MaestroRestarts(at), Some(now)) if at == now => self.world.start_maestro(),
                _ => {}
            }
        }
    }

    /// Ends each ldmsd in which the defective plugin has taken a sample.
    fn crash(&mut self) {
        let Change::Plugin { defect: Defect::Crashes { is_supervised }, .. } = self.load.change else { return };
        for node in names("node", self.load.nodes) {
            let Some(daemon) = self.world.network.daemon(self.world.host(&node)) else { continue };
            if daemon.directory_sets(self.world.now_us()).iter().any(|set| set.schema == "vmstat" && set.sampled_us > 0)
            {
                self.stop(&node, is_supervised.then_some(self.load.interval_s + 2));
            }
        }
    }

    fn prepare_defects(&mut self) {
        let (world, plugin) = (&mut self.world, BTreeSet::from(["vmstat".to_owned()]));
        let of_nodes = match self.load.change {
            Change::Decomposition(metric) => {
                return world.write_decompositions(&[("/rows.json", &format!("metric_{metric}"))]);
            }
            Change::Plugin { defect: Defect::TooLarge, .. } => {
                let top = world.joined_status().groups.pop().unwrap().aggregators.remove(0);
                let set_memory_bytes = Some(top.set_memory.unwrap().used_bytes + 8_192);
                return world.network.set_conditions("top", Conditions { set_memory_bytes, ..Conditions::default() });
            }
            Change::Plugin { defect: Defect::Rejected, .. } => {
                Conditions { refusing_plugins: plugin, ..Conditions::default() }
            }
            Change::Plugin { defect: Defect::Fails, .. } => {
                Conditions { failing_plugins: plugin, ..Conditions::default() }
            }
            _ => return,
        };
        for node in names("node", self.load.nodes) {
            let host = world.host(&node).to_owned();
            world.network.set_conditions(&host, of_nodes.clone());
        }
    }

    fn configure(&mut self, change: Change) {
        if self.load.change == Change::FullDisk {
            let has_full_disk = change == Change::FullDisk;
            self.world.network.set_conditions("top", Conditions { has_full_disk, ..Conditions::default() });
        }
        self.world.configure(self.load.cluster(change));
    }

    fn status(&mut self) -> Status {
        let mut status = self.world.joined_status();
        status.rollout.revision = Some(1);
        status
    }

    /// Returns the failure, or for how many seconds a successful wait has outlasted its minimum watch.
    fn wait(&mut self, mut judge: Judge<'_>) -> Result<u64, Box<Failure>> {
        let (mut beyond_watch, mut awaited) = (0, String::new());
        for _ in 0..TIMEOUT_S {
            self.run(1);
            match judge.observe(&self.status()) {
                Ruling::Succeeded(_) => return Ok(beyond_watch),
                Ruling::Failed(failure) => return Err(failure),
                Ruling::Waiting(text) => awaited = text,
            }
            beyond_watch = if awaited.contains("Watching") { 0 } else { beyond_watch + 1 };
        }
        panic!("the wait does not end: {awaited}");
    }

    /// Loads a file as the configuration with this number, and returns whether the wait succeeds.
    fn passes(&mut self, yaml: &str, number: u32, verdicts: &mut Verdicts) -> bool {
        let (before, previous) = (self.status(), self.world.cluster.clone());
        self.world.configure(read(yaml));
        let cluster = self.world.cluster.clone();
        let previous = Some(&*previous).filter(|previous| **previous != *cluster);
        let result = self.wait(Judge::new(previous, &before, (&cluster, 1), verdicts.about(yaml, Some(number - 1))));
        verdicts.add(yaml.to_owned(), number, result.as_ref().err().map(Box::as_ref));
        result.is_ok()
    }

    /// Runs on, and returns a policy and an undisturbed node that lack a row in that time, if there are any.
    fn lacking_rows(&mut self, change: Change) -> Option<(&'static str, Name)> {
        let (load, first_row) = (self.load, self.world.network.rows.len());
        let (interval_us, ticks) = (load.interval_s * SECOND_US, 30 / load.interval_s);
        let from_us = (self.world.now_us() + 1).next_multiple_of(interval_us);
        self.run((ticks + 2) * load.interval_s);
        let mut stored: HashMap<(&str, &str), BTreeSet<(&str, u64)>> = HashMap::new();
        let rows = self.world.network.rows[first_row..].iter();
        for row in rows.filter(|row| (from_us..from_us + ticks * interval_us).contains(&row.sampled_us)) {
            let host = row.instance.split('/').next().unwrap();
            stored.entry((&row.policy, host)).or_default().insert((&row.instance, row.sampled_us));
        }
        let mut disturbed = BTreeSet::from([OFF, REBOOTING, BY_CHANCE].map(name));
        disturbed.extend(rack());
        let nodes = names("node", load.nodes).into_iter().filter(|node| !disturbed.contains(node));
        let mut owed = Vec::from_iter(nodes.map(|node| ("memory", node, load.sets_per_node)));
        if let Change::Plugin { is_canary, .. } = change {
            let nodes = owed.iter().take(if is_canary { 1 } else { usize::MAX });
            owed.extend(Vec::from_iter(nodes.map(|(_, node, _)| ("paging", node.clone(), 1))));
        }
        let count = |policy: &str, node: &Name| {
            let stems = [node.as_str(), self.world.host(node)];
            stems.iter().filter_map(|stem| stored.get(&(policy, stem))).map(BTreeSet::len).sum::<usize>()
        };
        let lacking = owed.into_iter().find(|(policy, node, sets)| count(policy, node) < sets * ticks as usize);
        lacking.map(|(policy, node, _)| (policy, node))
    }
}

/// Loads the change and loads it again, and after a failure restores the first configuration.
pub(crate) fn judge_load(load: &Load) -> Judgement {
    let mut failures = Vec::new();
    let mut compare = |step: &str, result: &Result<u64, Box<Failure>>, lacking: Option<(&str, Name)>| {
        let text = match (result, lacking) {
            (Ok(_), Some((policy, node))) => format!("the {step} succeeds, but {policy} lacks rows of {node}"),
            (Err(failure), None) => format!("the {step} fails, but all rows are stored: {failure}"),
            _ => return,
        };
        failures.push(judgement::Failure { rule: Rule::WrongCommandResult, text });
    };
    let (mut site, mut verdicts) = (Site::start(load), Verdicts::default());
    site.prepare_defects();
    let (before, previous) = (site.status(), site.world.cluster.clone());
    let is_changed = load.change != Change::Nothing;
    if is_changed {
        site.configure(load.change);
    }
    site.loaded_at = Some(site.seconds);
    let cluster = site.world.cluster.clone();
    let first =
        site.wait(Judge::new(is_changed.then_some(&previous), &before, (&cluster, 1), verdicts.about("new", None)));
    verdicts.add("new".to_owned(), 2, first.as_ref().err().map(Box::as_ref));
    let lacking = site.lacking_rows(load.change);
    compare("load", &first, lacking.clone());
    if load.sets_per_node > 1 {
        // Each further step would take half a minute of CPU time.
        return Judgement { failures, ..Judgement::default() };
    }

    let status = site.status();
    compare("retry", &site.wait(Judge::new(None, &status, (&cluster, 1), verdicts.about("new", None))), lacking);

    match first {
        Err(failure) => {
            site.configure(Change::Nothing);
            let recovery = site.wait(Judge::of_recovery(&before, (&previous, 1), &failure));
            compare("restoration", &recovery, site.lacking_rows(Change::Nothing));
        }
        Ok(beyond_watch) => {
            let is_restarted = load.disturbances.iter().any(|it| matches!(it, Disturbance::MaestroRestarts(_)));
            if beyond_watch > 10 && !is_restarted && !load.has(Disturbance::NodeRebootsByChance) {
                let text = format!("a good change of a small cluster outlasts its watch by {beyond_watch} s");
                failures.push(judgement::Failure { rule: Rule::WrongCommandResult, text });
            }
        }
    }
    Judgement { failures, ..Judgement::default() }
}

#[test]
pub(crate) fn result_of_a_load_agrees_with_the_rows_of_a_small_cluster() {
    run_random_worlds(48, |seed| Load::draw(seed, false), judge_load);
}

#[test]
pub(crate) fn result_of_a_load_agrees_with_the_rows_of_20000_sets() {
    run_random_worlds(4, |seed| Load::draw(seed, true), judge_load);
}

#[test]
fn plugin_that_is_rejected_again_soon_after_its_rollback_fails_again() {
    let change = Change::Plugin { is_canary: false, defect: Defect::Rejected };
    let load = Load::on_the_tree(change);
    let mut site = Site::start(&load);
    site.prepare_defects();
    site.configure(change);
    site.run(70);
    site.configure(Change::Nothing);
    site.run(12);
    assert_eq!(site.status().refusals, []);
    site.configure(change);
    site.run(5);
    assert_ne!(site.status().refusals, []);
}

const WITH_CANARY: [(&str, &str); 2] = [
    ("loadavg ] }", "loadavg ] }, { daemons: node-1, plugins: [ vmstat ] }"),
    ("  csv:", "  vmstat: { interval: 1s, config: [ { schema: vmstat } ] }\n  csv:"),
];

#[test]
fn canary_that_has_restarted_before_is_still_judged() {
    for (defect, passes) in [(Defect::Crashes { is_supervised: true }, false), (Defect::None, true)] {
        let load = Load::on_the_tree(Change::Plugin { is_canary: true, defect });
        let mut site = Site::start(&load);
        for _ in 0..2 {
            site.stop(&name("node-1"), Some(2));
            site.run(20);
        }
        assert_eq!(site.passes(&edited(TREE, &WITH_CANARY), 2, &mut Verdicts::default()), passes);
    }
}

#[test]
fn adding_a_plugin_that_hangs_fails_and_removing_it_passes() {
    let load = Load::on_the_tree(Change::Nothing);
    let mut site = Site::start(&load);
    site.world.history.expected_findings.push(PluginChangeDeferred::CODE);
    let hanging_plugins = [("vmstat".to_owned(), Hang::InTransaction)].into();
    site.world.set_conditions(&name("node-1"), Conditions { hanging_plugins, ..Conditions::default() });
    assert!(!site.passes(&edited(TREE, &WITH_CANARY), 2, &mut Verdicts::default()));
    site.run(120);
    assert!(site.passes(TREE, 3, &mut Verdicts::default()));
}

#[test]
fn change_fails_if_none_of_its_daemons_is_up_unless_they_are_drained() {
    for is_drained in [false, true] {
        let load = Load::on_the_tree(Change::Nothing);
        let mut site = Site::start(&load);
        site.stop(&name("node-1"), None);
        if is_drained {
            site.world.drain(&name("node-1"));
        }
        site.run(20);
        assert_eq!(site.passes(&edited(TREE, &WITH_CANARY), 2, &mut Verdicts::default()), is_drained);
    }
}

#[test]
fn mistyped_schemas_fail_until_one_is_right_also_beside_a_plugin_of_unknown_schema() {
    let unknown = [("loadavg ] }", "loadavg ] }, { daemons: node-1, plugins: [ { name: own, interval: 1s } ] }")];
    for yaml in [TREE.to_owned(), edited(TREE, &unknown)] {
        let (load, verdicts) = (Load::on_the_tree(Change::Nothing), &mut Verdicts::default());
        let mut site = Site::start(&load);
        site.stop(&name("node-1"), None);
        site.world.configure(read(&yaml));
        site.run(30);
        for (number, schema) in (2..).zip(["memifo", "memifo", "mem_info", "meminfo"]) {
            let yaml = edited(&yaml, &[("all, schema: meminfo", &format!("all, schema: {schema}"))]);
            assert_eq!(site.passes(&yaml, number, verdicts), schema == "meminfo", "{number} {schema}");
        }
    }
}

#[test]
fn unchanged_file_passes_if_a_rack_goes_down_meanwhile_but_not_if_all_nodes_do() {
    for (count, passes) in [(2, true), (6, false)] {
        let load = Load::on_the_tree(Change::Nothing);
        let mut site = Site::start(&load);
        let (before, cluster) = (site.status(), site.world.cluster.clone());
        names("node", count).iter().for_each(|node| site.stop(node, None));
        let judge = Judge::new(None, &before, (&cluster, 1), Verdicts::default().about("", None));
        assert_eq!(site.wait(judge).is_ok(), passes);
    }
}
