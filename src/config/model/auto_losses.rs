//! Finds the `auto` updaters that cannot fetch every sample ([`crate::ldmsd::operations::ticks`]).

use std::collections::{BTreeMap, BTreeSet};

use super::{AggregatorGroup, Cluster, Coverage, Plugin, Relations, Updater, UpdaterMode};
use crate::util::time::micros;
use crate::util::{Interval, Name};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AutoFault {
    /// The sets have no update hint, and the updater's own interval is longer than theirs.
    NoHint,
    /// The delays of the levels add up to the interval, so ldmsd skips ticks.
    Overrun,
}

#[derive(Debug)]
pub(crate) struct AutoLoss<'c> {
    pub(crate) group: &'c Name,
    pub(crate) updater: &'c Updater,
    pub(crate) plugin: &'c Plugin,
    pub(crate) fault: AutoFault,
}

/// When a metric set gets its samples on one level. ldmsd does not wrap the offset around.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Schedule {
    interval_us: i64,
    offset_us: i64,
    is_hinted: bool,
}

impl Schedule {
    fn of(interval: &Interval, offset: Option<&Interval>) -> Option<Schedule> {
        Some(Schedule {
            interval_us: interval.us()?,
            offset_us: offset.map_or(Some(0), Interval::us)?,
            is_hinted: true,
        })
    }
}

/// An updater with what it selects.
type Selector<'c> = (&'c Updater, Coverage);

impl Cluster {
    /// Returns the losses where they begin, at most one for each updater. The cluster must be
    /// [resolved](Cluster::resolved_for_daemons).
    pub(crate) fn auto_losses<'c>(&'c self, relations: &'c Relations) -> Vec<AutoLoss<'c>> {
        if self.groups.values().flat_map(|group| &group.updaters).all(|updater| updater.mode != UpdaterMode::Auto) {
            return Vec::new();
        }
        let selectors: BTreeMap<&Name, Vec<Selector<'_>>> =
            self.groups.iter().filter_map(|(name, group)| Some((name, group.updaters_with_coverage()?))).collect();
        let mut losses = BTreeMap::new();
        // Thousands of nodes take the same hops, so one stands for all beyond the first level.
        let mut followed = BTreeSet::new();
        for (sampler, daemon) in &self.daemons {
            for plugin in relations.plugins_of(self, sampler).filter(|plugin| plugin.buffered_samples() == 1) {
                let Some(sampled) = sampling_schedule(plugin) else { continue };
                let set = plugin.set_name_on(daemon);
                let schema = plugin.option("schema").unwrap_or(&plugin.plugin);
                let mut next = vec![(sampler, sampled)];
                while let Some((source, offered)) = next.pop() {
                    for name in relations.groups_above(source) {
                        let Some((group, selectors)) = self.groups.get(name).zip(selectors.get(name)) else { continue };
                        let producer = relations.collected_by(source).iter().find(|(by, _)| by == name);
                        let selecting = selectors.iter().filter(|(_, coverage)| {
                            producer.is_none_or(|(_, producer)| coverage.has(producer))
                                && coverage.may_fetch(&set, schema)
                        });
                        let updaters: Vec<&Updater> = selecting.map(|(updater, _)| *updater).collect();
                        // With several updaters, one may fetch what the other misses.
                        let [updater] = updaters[..] else { continue };
                        if !followed.insert((&updater.name, &plugin.instance, offered)) {
                            continue;
                        }
                        match self.fetch_schedule(group, updater, offered) {
                            Some(Ok(fetched)) => next.extend(group.aggregators.iter().map(|member| (member, fetched))),
                            Some(Err(fault)) => {
                                losses.entry(&updater.name).or_insert(AutoLoss { group: name, updater, plugin, fault });
                            }
                            None => {}
                        }
                    }
                }
            }
        }
        losses.into_values().collect()
    }

    /// Returns the schedule that an updater passes on; `None` if only the daemon knows it.
    fn fetch_schedule(
        &self,
        group: &AggregatorGroup,
        updater: &Updater,
        offered: Schedule,
    ) -> Option<Result<Schedule, AutoFault>> {
        let own = Schedule::of(&updater.interval, updater.offset.as_ref())?;
        let offset_us = offered.offset_us.saturating_add_unsigned(micros(self.hint_delay(group)));
        Some(match updater.mode {
            UpdaterMode::Auto if offered.is_hinted && offset_us >= offered.interval_us => Err(AutoFault::Overrun),
            UpdaterMode::Auto if offered.is_hinted => Ok(Schedule { offset_us, ..offered }),
            UpdaterMode::Auto if own.interval_us > offered.interval_us => Err(AutoFault::NoHint),
            // A faster updater leaves ticks to spare downstream.
            UpdaterMode::Auto | UpdaterMode::Pull if own.interval_us < offered.interval_us => return None,
            UpdaterMode::Auto | UpdaterMode::Pull => Ok(own),
            UpdaterMode::Push | UpdaterMode::OnChange => Ok(offered),
        })
    }
}

impl AggregatorGroup {
    /// Returns `None` if only the daemons can evaluate an expression.
    pub(crate) fn updaters_with_coverage(&self) -> Option<Vec<Selector<'_>>> {
        self.updaters.iter().map(|updater| Some((updater, Coverage::of(updater)?))).collect()
    }
}

fn sampling_schedule(plugin: &Plugin) -> Option<Schedule> {
    let interval = plugin.interval.as_ref().filter(|_| !plugin.samples_messages() && !plugin.stores())?;
    Some(Schedule {
        is_hinted: !plugin.library().lacks_update_hint(),
        ..Schedule::of(interval, plugin.offset.as_ref())?
    })
}
