//! Reads the tables of expected data loss from the manual, so that the tests and the promise cannot differ.

use std::sync::LazyLock;

use maestro::util::time::micros;
use serde::{Deserialize, Serialize};

use super::world::SECOND_US;

const PAGE: &str = include_str!("../../../src/guide/failover.md");
const RARER_LOSSES: &str = include_str!("../README.md");

/// The rows of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Event {
    Move { on_last_level: bool },
    Crash,
    Hang { on_last_level: bool },
    DataCut,
    SamplerRestart,
}

/// The most samples of one metric set that an event may lose, and store twice.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cost {
    pub(crate) lost: u64,
    pub(crate) doubled: u64,
}

/// The cells of each line, beginning with the header.
static TABLE: LazyLock<Vec<Vec<&str>>> = LazyLock::new(|| {
    let lines = PAGE.lines().skip_while(|line| !line.starts_with("| Event |")).take_while(|line| !line.is_empty());
    lines.map(|line| line.trim_matches('|').split('|').map(str::trim).collect()).collect()
});

impl Event {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Event::Move { on_last_level: false } => "Drain, return or rebalancing, below the last level",
            Event::Move { on_last_level: true } => "Drain, return or rebalancing, on the last level",
            Event::Crash => "Crash",
            Event::Hang { on_last_level: false } => "Hang, power loss or network loss, below the last level",
            Event::Hang { on_last_level: true } => "Hang, power loss or network loss, on the last level",
            Event::DataCut => "An aggregator loses only its data network",
            Event::SamplerRestart => "A sampler is restarted at once",
        }
    }

    /// Returns the cell for an interval, or `None` if the table has no column for it.
    pub(crate) fn promised(self, interval_us: u64) -> Option<Cost> {
        let us = |text: &str| micros(humantime::parse_duration(text).unwrap());
        let covers = |heading: &&str| {
            let (shortest, longest) = heading.split_once(" to ").unwrap_or((heading, heading));
            (us(shortest)..=us(longest)).contains(&interval_us)
        };
        let column = 1 + TABLE[0][1..].iter().position(covers)?;
        let row = TABLE.iter().find(|row| row[0] == self.label()).unwrap_or_else(|| panic!("no row for {self:?}"));
        let (lost, doubled) = row[column].split_once(" / ").unwrap();
        Some(Cost { lost: lost.parse().unwrap(), doubled: doubled.parse().unwrap() })
    }
}

/// The figures of "Rarer losses".
#[derive(Debug, Clone, Copy)]
pub(crate) enum RareLoss {
    DisturbedHandover,
    JointHang,
    SlowHandover,
    SlowReconnection,
    SlowFailover,
    SoleRestart,
    ReturnAfterPartition,
    AdvertisersTakenOver,
}

impl RareLoss {
    /// Returns the time whose samples may be lost. The manual counts them at an interval of 1 s.
    pub(crate) fn us(self) -> u64 {
        const SLOW: &str = "| A handover from an aggregator that takes";
        let (row, before_figure) = match self {
            RareLoss::DisturbedHandover => ("| A handover coincides", "–"),
            RareLoss::JointHang => ("| Two or more aggregators of the last level", "those of the ["),
            RareLoss::SlowHandover => (SLOW, "–"),
            RareLoss::SlowReconnection => (SLOW, "or up to about "),
            RareLoss::SlowFailover => (SLOW, "takes up to about "),
            RareLoss::SoleRestart => ("| The only aggregator in a group is restarted", "–"),
            RareLoss::ReturnAfterPartition => ("| An aggregator that was only cut off", "| "),
            RareLoss::AdvertisersTakenOver => ("| maestro takes over advertising samplers", "–"),
        };
        let rest = RARER_LOSSES.lines().find_map(|line| line.strip_prefix(row)?.split_once(before_figure));
        let figure = rest.and_then(|(_, rest)| rest.split([' ', ',']).next()?.parse::<u64>().ok());
        figure.unwrap_or_else(|| panic!("no figure for {self:?}")) * SECOND_US
    }
}
