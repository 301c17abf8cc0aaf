//! Draws a full disk or a crashing plugin, and judges the status and `report` by the stored rows. No daemon stays down in
//! these worlds.

use std::ops::Range;

use maestro::ldmsd::LdmsVersion;
use maestro::report::status::Verdict;
use maestro::util::Name;

use super::completeness::{Keeper, true_gaps};
use crate::harness::clusters::{TREE, read};
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_seeds};
use crate::harness::variants::{Variant, in_each, use_variants};
use crate::harness::world::{SECOND_US, World};
use crate::stores::full_disks::{intervals_per_window, set_full, with_two_stores};

struct Site {
    world: World,
    keeper: Keeper,
    interval_s: u64,
    /// When the status was OK.
    ok_at_us: Vec<u64>,
}

impl Site {
    fn start(seed: u64, dice: &mut Dice, yaml: &str) -> Site {
        let (version, interval_s) = (dice.pick(&[LdmsVersion::V45, LdmsVersion::V44]), dice.pick(&[1, 2, 5, 10]));
        let cluster = read(&yaml.replace("interval: 1s", &format!("interval: {interval_s}s")));
        let mut world = World::in_variant(seed, version, Variant::choose(seed), cluster);
        world.skip_convergence_check();
        world.start_maestro();
        let mut site = Site { world, keeper: Keeper::default(), interval_s, ok_at_us: Vec::new() };
        site.run(60 + dice.roll(0..20));
        site
    }

    fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.keeper.run(&mut self.world, 1);
            if self.world.joined_status().verdict(0) == Verdict::Ok {
                self.ok_at_us.push(self.world.now_us());
            }
        }
    }

    /// Lets the site recover from a fault. The status must not be OK from `notice_s` into a fault that has lost rows, and
    /// `report` must be right to within `error_s` for each of a node's gaps.
    fn judge(mut self, fault_us: Range<u64>, notice_s: u64, error_s: f64) -> Vec<String> {
        self.run(720);
        let period_us = fault_us.start - 20 * SECOND_US..self.world.now_us() - 20 * SECOND_US;
        let gaps = true_gaps(&self.world, self.interval_s * SECOND_US, &period_us);
        let mut failures = Vec::new();
        let noticed_us = fault_us.start + notice_s * SECOND_US..fault_us.end;
        if gaps.values().any(|own| !own.is_empty()) && self.ok_at_us.iter().any(|at_us| noticed_us.contains(at_us)) {
            failures.push("the status is OK during the fault".to_owned());
        }
        if self.ok_at_us.last() != Some(&self.world.now_us()) {
            failures.push(format!("the status stays wrong: {}", self.world.verdict().1));
        }
        for (node, gaps) in gaps {
            let lost_s = gaps.iter().map(|gap| gap.end - gap.start).sum::<u64>() as f64 / 1e6;
            let (_, reported_s) = self.keeper.reported_s(&self.world, &node, &period_us);
            if (reported_s - lost_s).abs() > error_s * gaps.len() as f64 {
                failures
                    .push(format!("{node} lacks {lost_s} s in {} gaps, and {reported_s} s are reported", gaps.len()));
            }
        }
        failures
    }
}

fn full_disk(seed: u64) -> Vec<String> {
    let mut dice = Dice::new(seed);
    let (yaml, store) =
        dice.pick(&[(TREE.to_owned(), "top"), (with_two_stores(), "top-1"), (with_two_stores(), "top-2")]);
    let mut site = Site::start(seed, &mut dice, &yaml);
    let since_us = site.world.now_us();
    set_full(&mut site.world, store, true);
    let notice_s = 30 + (intervals_per_window(&mut site.world, store) + 3) * site.interval_s;
    site.run(notice_s + dice.roll(20..200));
    set_full(&mut site.world, store, false);
    // The simulated rows are as short as a row can be, so a buffer lasts for a quarter of a window.
    let error_s = 15.0 + 20.0 * site.interval_s as f64;
    let fault_us = since_us..site.world.now_us();
    site.judge(fault_us, notice_s, error_s)
}

fn crashing_plugin(seed: u64) -> Vec<String> {
    let mut dice = Dice::new(seed);
    let mut site = Site::start(seed, &mut dice, TREE);
    let nodes: Vec<Name> = (1..=dice.roll(1..7)).map(|number| name(&format!("node-{number}"))).collect();
    let (interval_us, lifetime_s) = (site.interval_s * SECOND_US, 12 + dice.roll(2..6) * site.interval_s);
    let since_us = site.world.now_us();
    for _ in 0..10 {
        // A plugin aborts its ldmsd in a sample, and the supervisor restarts that after two seconds.
        site.world.run_until(site.world.now_us().next_multiple_of(interval_us) + 1_000);
        nodes.iter().for_each(|node| site.world.kill(node));
        site.run(2);
        nodes.iter().for_each(|node| site.world.restart(node));
        site.run(lifetime_s);
    }
    let (notice_s, fault_us) = (5 * (lifetime_s + 2 + site.interval_s), since_us..site.world.now_us());
    site.judge(fault_us, notice_s, 2.5)
}

#[test]
fn full_disk_shows_in_the_status_and_the_report() {
    use_variants(&Variant::ALL);
    run_seeds(&Vec::from_iter(0..16), full_disk);
}

#[test]
fn loss_is_reported_if_the_drain_of_a_full_store_ends_before_the_next_listing() {
    in_each(&[Variant::Sets], || run_seeds(&[12], full_disk));
}

#[test]
fn crashing_plugin_shows_in_the_status_and_the_report() {
    use_variants(&Variant::ALL);
    run_seeds(&Vec::from_iter(0..16), crashing_plugin);
}
