//! The offsets that maestro chooses keep their distance from the written ones.

use std::fmt::Write;
use std::sync::Arc;

use maestro::util::Name;
use proptest::prelude::*;

use crate::read;

const MS_US: i64 = 1_000;
/// How long after its source an `auto` updater fetches.
const AUTO_DELAY_US: i64 = 100 * MS_US;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Level {
    Chosen,
    Written(i64),
    Auto,
    OnChange,
}

/// A sampler and one aggregator on each level, all with one interval.
#[derive(Debug, Clone)]
struct Chain {
    interval_us: i64,
    plugin_offsets_us: Vec<i64>,
    levels: Vec<Level>,
}

impl Chain {
    fn yaml(&self) -> String {
        let interval = format!("interval: {}us", self.interval_us);
        let daemons = format!("'d[0-{}]'", self.levels.len());
        let endpoints = "endpoints: [ { ports: 411, maestro_comm: true } ]";
        let mut yaml = format!("daemons: [ {{ names: {daemons}, hosts: {daemons}, {endpoints} }} ]\naggregators:\n");
        for (index, level) in self.levels.iter().enumerate() {
            let key = match level {
                Level::Chosen => "mode: pull".to_owned(),
                Level::Written(offset_us) => format!("offset: {offset_us}us"),
                Level::Auto => "mode: auto".to_owned(),
                Level::OnChange => "mode: onchange".to_owned(),
            };
            let peers = format!("daemons: d{index}, updaters: [ {{ {interval}, {key} }} ]");
            writeln!(yaml, "  - {{ daemons: d{}, peers: [ {{ {peers} }} ] }}", index + 1).unwrap();
        }
        if !self.plugin_offsets_us.is_empty() {
            yaml.push_str("samplers:\n  - daemons: d0\n    plugins:\n");
        }
        for (plugin, offset_us) in ["meminfo", "vmstat", "loadavg"].iter().zip(&self.plugin_offsets_us) {
            writeln!(yaml, "      - {{ name: {plugin}, {interval}, offset: {offset_us}us }}").unwrap();
        }
        yaml
    }

    /// Returns the offset that the daemon of a level is sent.
    fn offset_us(&self, level: usize) -> i64 {
        let cluster = Arc::new(read("chain.yaml", &self.yaml())).resolved_for_daemons();
        let updater = &cluster.groups[&Name::from(format!("d{}", level + 1))].updaters[0];
        updater.offset.as_ref().unwrap().us().unwrap()
    }

    /// Returns when the source of a level gets new samples.
    fn arrivals_us(&self, level: usize) -> Vec<i64> {
        let Some(source) = level.checked_sub(1) else { return self.plugin_offsets_us.clone() };
        match self.levels[source] {
            Level::Chosen | Level::Written(_) => vec![self.offset_us(source)],
            Level::Auto => self.arrivals_us(source).iter().map(|at_us| at_us + AUTO_DELAY_US).collect(),
            Level::OnChange => self.arrivals_us(source),
        }
    }

    /// Returns the chain without the written offsets that maestro replaces.
    fn without_replaced(&self) -> Chain {
        let levels = self.levels.iter().enumerate().map(|(index, level)| match level {
            Level::Written(offset_us) if self.offset_us(index) != *offset_us => Level::Chosen,
            other => *other,
        });
        Chain { levels: levels.collect(), ..self.clone() }
    }

    fn is_simultaneous(&self, arrival_us: i64, fetch_us: i64) -> bool {
        let delay_us = (fetch_us - arrival_us).rem_euclid(self.interval_us);
        delay_us.min(self.interval_us - delay_us) < (50 * MS_US).min(self.interval_us / 16)
    }

    fn is_too_close(&self, arrival_us: i64, fetch_us: i64) -> bool {
        let delay_us = (fetch_us - arrival_us).rem_euclid(self.interval_us);
        delay_us < (100 * MS_US).min(self.interval_us / 8)
            || self.interval_us - delay_us < (50 * MS_US).min(self.interval_us / 16)
    }

    /// Returns whether a sample that reaches a level at `arrival_us` runs into a written offset after that level.
    fn collides_downstream(&self, level: usize, arrival_us: i64) -> bool {
        match self.levels.get(level + 1) {
            None | Some(Level::Chosen) => false,
            Some(Level::Written(fetch_us)) => self.is_too_close(arrival_us, *fetch_us),
            Some(Level::Auto) => self.collides_downstream(level + 1, arrival_us + AUTO_DELAY_US),
            Some(Level::OnChange) => self.collides_downstream(level + 1, arrival_us),
        }
    }
}

fn chains() -> impl Strategy<Value = Chain> {
    prop::sample::select(vec![200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 60_000]).prop_flat_map(
        |interval_ms: i64| {
            let offset_us = prop_oneof![
                3 => (0..=3_i64).prop_map(move |tenths| tenths * interval_ms / 10),
                2 => (0..=10_i64).prop_map(move |steps| (50 * steps).min(interval_ms / 2)),
                1 => 0..=interval_ms / 2,
            ]
            .prop_map(|ms| ms * MS_US);
            let level = prop_oneof![
                4 => Just(Level::Chosen),
                4 => offset_us.clone().prop_map(Level::Written),
                1 => Just(Level::Auto),
                1 => Just(Level::OnChange),
            ];
            let plugins = prop_oneof![Just(vec![0]), prop::collection::vec(offset_us, 1..=3)];
            (plugins, prop::collection::vec(level, 1..=3)).prop_map(move |(plugin_offsets_us, levels)| Chain {
                interval_us: interval_ms * MS_US,
                plugin_offsets_us,
                levels,
            })
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_level_ticks_with_its_source_and_the_first_replaced_offset_would_have(chain in chains()) {
        let mut has_moved = false;
        for (index, level) in chain.levels.iter().enumerate() {
            let Level::Written(written_us) = *level else { continue };
            let collides = |at_us| chain.arrivals_us(index).iter().any(|arrival_us| chain.is_simultaneous(*arrival_us, at_us));
            let used_us = chain.offset_us(index);
            prop_assert!(!collides(used_us), "level {index} gets {used_us}");
            prop_assert!(used_us == written_us || has_moved || collides(written_us), "level {index} gets {used_us}");
            has_moved |= used_us != written_us;
        }
    }

    #[test]
    fn chosen_offset_avoids_written_ones_and_moves_for_nothing_else(chain in chains()) {
        let chain = chain.without_replaced();
        for level in (0..chain.levels.len()).filter(|level| chain.levels[*level] == Level::Chosen) {
            let arrivals_us = chain.arrivals_us(level);
            let is_free = |offset_us: i64| {
                !arrivals_us.iter().any(|arrival_us| chain.is_too_close(*arrival_us, offset_us))
                    && !chain.collides_downstream(level, offset_us)
            };
            let chosen_us = chain.offset_us(level);
            prop_assert!(2 * chosen_us.abs() <= chain.interval_us, "ldmsd rejects {chosen_us}");
            prop_assert!(is_free(chosen_us) || !(0..chain.interval_us).step_by(250).any(is_free), "{chosen_us}");

            let mut unwritten = chain.clone();
            unwritten.levels[level + 1..].fill(Level::Chosen);
            let usual_us = unwritten.offset_us(level);
            prop_assert!(chosen_us == usual_us || !is_free(usual_us), "{chosen_us} instead of {usual_us}");
        }
    }
}

#[test]
fn chosen_offset_precedes_the_written_one_if_there_is_room() {
    for (interval_ms, written_ms, chosen_ms) in
        [(10_000, 1_000, 500), (20_000, 2_000, 1_000), (5_000, 500, 250), (1_000, 200, 100), (1_000, 150, 300)]
    {
        let levels = vec![Level::Chosen, Level::Written(written_ms * MS_US)];
        let chain = Chain { interval_us: interval_ms * MS_US, plugin_offsets_us: vec![0], levels };
        assert_eq!(chain.offset_us(0), chosen_ms * MS_US, "{chain:?}");
    }
}

#[test]
fn undescribed_samplers_get_the_offsets_of_described_ones() {
    use Level::{Auto, Chosen, OnChange, Written};
    for interval_ms in [250, 1_000, 2_000, 20_000] {
        for levels in [
            vec![Chosen],
            vec![Chosen; 3],
            vec![Chosen, Written(100 * MS_US)],
            vec![Written(0), Chosen],
            vec![Auto, Chosen],
            vec![Auto, Auto, Chosen],
            vec![OnChange, Chosen],
        ] {
            let described = Chain { interval_us: interval_ms * MS_US, plugin_offsets_us: vec![0], levels };
            let undescribed = Chain { plugin_offsets_us: Vec::new(), ..described.clone() };
            for level in (0..described.levels.len()).filter(|level| described.levels[*level] == Chosen) {
                assert_eq!(undescribed.offset_us(level), described.offset_us(level), "{described:?}");
            }
        }
    }
}
