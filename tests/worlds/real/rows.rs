//! Reads the CSV files of the storing daemons into the history of a world.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufRead, BufReader};

use maestro::util::Interval;

use crate::clock::Clock;
use crate::configuration::{CONTAINER, schema_of};
use crate::harness::routes::Route;
use crate::harness::world::{MS_US, SECOND_US, World};

/// The timer of a sampler can fire slightly before its tick.
const EARLY_US: u64 = 5 * MS_US;

#[derive(Default)]
pub(crate) struct Rows {
    /// Each open file, with the start of a line that is still being written.
    files: BTreeMap<String, (BufReader<File>, String)>,
    /// The timestamp of the sample that stands for each tick of each set.
    samples_us: BTreeMap<(String, u64), u64>,
}

impl Rows {
    /// Adds the rows that were written since the last call.
    pub(crate) fn read(&mut self, world: &mut World, clock: Clock) {
        let mut files = BTreeSet::new();
        for group in world.cluster.groups.values() {
            files.extend(group.stores.keys().flat_map(|schema| group.aggregators.iter().map(move |on| (on, schema))));
        }
        for (aggregator, schema) in files {
            for line in self.new_lines(format!("{aggregator}/{CONTAINER}/{schema}")) {
                let Some((wall_us, sampler)) = parse(&line) else { continue };
                let is_own = |route: &&Route| route.sampler == sampler && schema_of(&route.plugin) == schema.as_str();
                // A sampler can get a new interval late, so take the finest ticks that the set has had.
                let route = world.history.routes.iter().filter(is_own).min_by_key(|route| route.sampled_us);
                let route = route.unwrap_or_else(|| panic!("no sampler has this row of {schema}: {line}"));
                let policies = world.history.rows.entry(route.set.clone()).or_default();
                policies.entry(schema.to_string()).or_default().push(self.due_us(route, clock.world_us(wall_us)));
            }
        }
    }

    fn new_lines(&mut self, path: String) -> Vec<String> {
        let Ok(file) = File::open(&path) else { return Vec::new() };
        let (reader, line) = self.files.entry(path).or_insert_with(|| (BufReader::new(file), String::new()));
        let mut lines = Vec::new();
        while reader.read_line(line).unwrap() > 0 && line.ends_with('\n') {
            lines.push(std::mem::take(line));
        }
        lines
    }

    /// Returns the tick of a sample, because the oracles expect exact times. Another sample in the same interval is no
    /// duplicate, and keeps its time.
    fn due_us(&mut self, route: &Route, sampled_us: u64) -> u64 {
        let offset_us = route.plugin.offset.as_ref().and_then(Interval::us).unwrap_or(0).unsigned_abs();
        let tick_us = (sampled_us + EARLY_US - offset_us) / route.sampled_us * route.sampled_us + offset_us;
        let first_us = *self.samples_us.entry((route.set.clone(), tick_us)).or_insert(sampled_us);
        if first_us == sampled_us { tick_us } else { sampled_us }
    }
}

/// Returns the timestamp and the producer name of a row, or `None` for a header.
fn parse(line: &str) -> Option<(u64, &str)> {
    let mut fields = line.split(',');
    let (seconds, us) = fields.next()?.split_once('.')?;
    Some((seconds.parse::<u64>().ok()? * SECOND_US + us.parse::<u64>().ok()?, fields.nth(1)?))
}
