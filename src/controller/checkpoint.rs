//! Keeps what the next maestro has to know: what each daemon was sent and has because of maestro, and where producers
//! belong.
//!
//! The controller has an entry written whenever something in it has changed, and is given all entries when it begins.
//! The entries hold what a daemon does not show; everything else is read from the daemons. A lost entry costs little:
//! what cannot be observed is sent again, and objects that left the configuration meanwhile stay on their daemons.
//!
//! A daemon's entry is written when there is nothing to send to the daemon, or when the daemon was lost in the middle
//! of changes. The entry does not contain the daemon's producers. So a takeover changes only the count of commands in
//! it, and that is written only when the takeover is over. The producers of a group are listed once, by the aggregators
//! that they belong to. Producers that have left the configuration stay on the list until no aggregator has them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::daemon::Reconciler;
use super::daemons::Daemons;
use crate::cluster::{Cluster, Daemon};
use crate::desired::{DaemonRecord, Inventory, Site};
use crate::notation::{Name, NameSet, Shared};

/// Names in one part of a group's list: with the longest names that there are, a part stays below a mebibyte.
const NAMES_IN_A_PART: usize = 4_096;
/// The parts of one aggregator have consecutive numbers, and there are at most so many.
const PARTS_OF_AN_AGGREGATOR: u16 = 16;
/// The number of the first part with producers that belong to no aggregator.
const PARTS_OF_NOBODY: u16 = u16::MAX - 255;

#[derive(Debug, Default)]
pub(super) struct Checkpoint {
    daemons: BTreeMap<Name, DaemonRecord>,
    groups: BTreeMap<Name, BTreeMap<u16, HomeAssignment>>,
    /// The entries that have changed and are to be written.
    pub(super) writes: Vec<CheckpointWrite>,
    /// The inventory of the daemon that was noted last.
    last_inventory: Shared<Inventory>,
}

impl Checkpoint {
    /// Takes in entries of an earlier maestro, or of the instance that had a daemon before.
    pub(super) fn recall(&mut self, entries: CheckpointEntries) {
        for (group, _) in entries.producers.keys() {
            self.groups.remove(group);
        }
        for ((group, part), producers) in entries.producers {
            self.groups.entry(group).or_default().insert(part, producers);
        }
        self.daemons.extend(entries.daemons);
    }

    /// Where the producers of a group belong.
    pub(super) fn homes(&self, group: &Name) -> BTreeMap<Name, Name> {
        let parts = self.groups.get(group).into_iter().flat_map(BTreeMap::values);
        let homes = parts.filter_map(|part| Some((part.home.as_ref()?, &part.names)));
        homes.flat_map(|(home, names)| names.iter().map(|name| (name.clone(), home.clone()))).collect()
    }

    /// Another instance has a daemon from now on. This instance does not know what the other one sends to it.
    pub(super) fn forget_what_was_sent(&mut self, daemon: &Name) {
        if let Some(record) = self.daemons.get_mut(daemon) {
            *record = DaemonRecord { groups: std::mem::take(&mut record.groups), ..DaemonRecord::default() };
        }
    }

    /// Gives what is noted of a daemon to its reconciler, before the daemon has answered.
    pub(super) fn remind(&self, site: &Site, daemon: &mut Reconciler) {
        let name = &daemon.target.daemon;
        if let Some(record) = self.daemons.get(name) {
            daemon.to_prune.add(self.left_behind(site, name));
            daemon.recall(record);
        }
    }

    /// Everything that a daemon may have because of an earlier maestro, and should not have.
    pub(super) fn left_behind(&self, site: &Site, daemon: &Name) -> Inventory {
        let record = self.daemons.get(daemon);
        let mut to_prune = record.map(|record| Inventory::clone(&record.has)).unwrap_or_default();
        to_prune.remove(&Inventory::wanted(site, daemon));
        let own = site.relations.group_of(daemon);
        let configured = site.group_of(daemon);
        let groups: BTreeSet<&Name> = record.into_iter().flat_map(|record| &record.groups).chain(own).collect();
        for parts in groups.into_iter().filter_map(|group| self.groups.get(group)) {
            let is_wanted = |name: &&Name| configured.is_some_and(|group| group.producers.contains_key(*name));
            let names = parts.values().flat_map(|part| part.names.iter());
            to_prune.producers.extend(names.filter(|name| !is_wanted(name)).cloned());
        }
        to_prune
    }

    /// Forgets the daemons that a configuration no longer has. Returns those that `is_own` is true of, if they have not just
    /// got another name: each with what it is called now, which is its address if another daemon has its name.
    pub(super) fn forget_gone(&mut self, cluster: &Cluster, is_own: &dyn Fn(&Name) -> bool) -> Vec<(Name, Name)> {
        let address = |daemon: &Daemon| {
            let control = daemon.control_endpoint()?;
            Some(format!("{}:{}", daemon.host_of(control), control.port))
        };
        let is_gone = |name: &Name, record: &mut DaemonRecord| match cluster.daemons.get(name).map(address) {
            Some(Some(address)) => address != record.address && !record.address.is_empty() && is_own(name),
            Some(None) => false,
            None => true,
        };
        let gone: Vec<(Name, DaemonRecord)> = self.daemons.extract_if(.., is_gone).collect();
        let forget = |(daemon, _): &(Name, _)| CheckpointWrite::Daemon { daemon: daemon.clone(), record: None };
        self.writes.extend(gone.iter().map(forget));
        let addresses: BTreeSet<String> = cluster.daemons.values().filter_map(address).collect();
        let told = gone.into_iter().filter(|(name, record)| is_own(name) && !addresses.contains(&record.address));
        told.map(|(name, record)| match cluster.daemons.contains_key(&name) {
            true => (name, record.address.into()),
            false => (name.clone(), name),
        })
        .collect()
    }

    /// The configuration has changed: of a group that it no longer has, keeps only the producers that some aggregator may
    /// still have. Other instances take care of their own groups.
    pub(super) fn revise(&mut self, site: &Site, daemons: &Daemons, is_others: &dyn Fn(&Name) -> bool) {
        // The groups of the configuration are brought up to date when they are planned.
        let is_gone = |group: &&Name| !site.cluster.groups.contains_key(*group) && !is_others(group);
        let groups: Vec<Name> = self.groups.keys().filter(is_gone).cloned().collect();
        for group in groups {
            self.retire(site, daemons, &group, &BTreeSet::new());
        }
    }

    /// Notes what a daemon was sent and has, if that has changed. While the daemon is not `at_rest`, a higher count of
    /// commands alone is not worth writing.
    pub(super) fn note_daemon(&mut self, site: &Site, daemons: &Daemons, name: &Name, at_rest: bool) {
        let Some(daemon) = daemons.own.get(name) else { return };
        let left = daemon.left();
        let own = site.relations.group_of(name).cloned();
        let has_some = |parts: &BTreeMap<u16, HomeAssignment>| {
            left.producers.iter().any(|name| parts.values().any(|part| part.names.contains(name)))
        };
        let others = self.groups.iter().filter(|(_, parts)| has_some(parts));
        let groups: BTreeSet<Name> = others.map(|(group, _)| group.clone()).chain(own).collect();
        let mut has = Inventory::wanted(site, name);
        has.add(Inventory { producers: BTreeSet::new(), ..left });
        // Thousands of samplers have the same.
        if *self.last_inventory != has {
            self.last_inventory = has.into();
        }
        let record = DaemonRecord { groups, has: self.last_inventory.clone(), ..daemon.to_record() };
        let before = self.daemons.get(name);
        let is_noted = before.is_some_and(|before| {
            // A daemon whose count of commands is lower than before has restarted, which is worth writing.
            let is_further = !at_rest && before.cfg_cntr <= record.cfg_cntr;
            *before == record || (is_further && *before == DaemonRecord { cfg_cntr: before.cfg_cntr, ..record.clone() })
        });
        let former = before.map(|before| before.groups.clone()).unwrap_or_default();
        let concerned: Vec<Name> = former.union(&record.groups).cloned().collect();
        if !is_noted {
            self.daemons.insert(name.clone(), record.clone());
            self.writes.push(CheckpointWrite::Daemon { daemon: name.clone(), record: Some(Box::new(record)) });
        }
        for group in concerned {
            let has_left = |parts: &BTreeMap<u16, HomeAssignment>| parts.values().any(|part| part.home.is_none());
            if self.groups.get(&group).is_some_and(has_left) {
                self.retire(site, daemons, &group, &BTreeSet::new());
            }
        }
    }

    /// The producers that have left the configuration of a group and may still be on some aggregator.
    pub(super) fn retired(&self, group: &Name) -> BTreeSet<&Name> {
        let parts = self.groups.get(group).into_iter().flat_map(BTreeMap::values);
        parts.filter(|part| part.home.is_none()).flat_map(|part| part.names.iter()).collect()
    }

    /// Notes that producers have left a group: some that had advertised themselves, and those that aggregators no longer
    /// have.
    pub(super) fn retire(&mut self, site: &Site, daemons: &Daemons, group: &Name, advertised: &BTreeSet<Name>) {
        self.note_homes(site, daemons, group, &self.homes(group), advertised);
    }

    /// Notes where the producers of a group belong, and which producers have left its configuration but may still be on
    /// some aggregator: those noted before, and those that are `leaving`.
    pub(super) fn note_homes(
        &mut self,
        site: &Site,
        daemons: &Daemons,
        group: &Name,
        homes: &BTreeMap<Name, Name>,
        leaving: &BTreeSet<Name>,
    ) {
        let config = site.cluster.groups.get(group);
        let is_wanted = |name: &Name| config.is_some_and(|config| config.producers.contains_key(name));
        let before = self.groups.remove(group).unwrap_or_default();
        let noted = self.daemons.iter().filter(|(_, record)| record.groups.contains(group)).map(|(name, _)| name);
        let holders: BTreeSet<&Name> = noted.chain(config.into_iter().flat_map(|config| &config.aggregators)).collect();
        let may_have = |holder: &Name, producer: &Name| {
            let is_its_own = site.group_of(holder).is_some_and(|group| group.producers.contains_key(producer));
            let up = daemons.own.get(holder).filter(|daemon| daemon.is_up());
            !is_its_own && up.is_none_or(|daemon| daemon.observed.producers.contains_key(producer))
        };
        let noted = before.values().flat_map(|part| part.names.iter());
        let gone = noted.chain(leaving).filter(|name| !is_wanted(name));
        let left = gone.filter(|name| holders.iter().any(|holder| may_have(holder, name))).cloned();
        let left: BTreeSet<Name> = left.collect();

        let mut parts: BTreeMap<u16, HomeAssignment> = BTreeMap::new();
        let mut list = |first: u16, home: Option<&Name>, names: Vec<Name>| {
            for (number, names) in (first..).zip(names.chunks(NAMES_IN_A_PART)) {
                parts.insert(number, HomeAssignment { home: home.cloned(), names: names.iter().cloned().collect() });
            }
        };
        let mut by_home: BTreeMap<&Name, Vec<Name>> = BTreeMap::new();
        for (producer, home) in homes.iter().filter(|(producer, _)| is_wanted(producer)) {
            by_home.entry(home).or_default().push(producer.clone());
        }
        for (number, aggregator) in (0_u16..).zip(config.into_iter().flat_map(|config| &config.aggregators)) {
            let first = number.saturating_mul(PARTS_OF_AN_AGGREGATOR).min(PARTS_OF_NOBODY - PARTS_OF_AN_AGGREGATOR);
            list(first, Some(aggregator), by_home.remove(aggregator).unwrap_or_default());
        }
        list(PARTS_OF_NOBODY, None, left.into_iter().collect());

        let numbers: BTreeSet<u16> = before.keys().chain(parts.keys()).copied().collect();
        let changed = numbers.into_iter().filter(|part| before.get(part) != parts.get(part));
        let write =
            |part| CheckpointWrite::Producers { group: group.clone(), part, producers: parts.get(&part).cloned() };
        self.writes.extend(changed.map(write));
        if !parts.is_empty() {
            self.groups.insert(group.clone(), parts);
        }
    }
}

/// The whole checkpoint, or a part of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CheckpointEntries {
    pub daemons: BTreeMap<Name, DaemonRecord>,
    /// The producers of each group, in numbered parts.
    pub producers: BTreeMap<(Name, u16), HomeAssignment>,
    /// The calls that people have had, as [`crate::facts::Facts::told`] has them.
    pub told: Option<String>,
}

/// Producers that belong to the same aggregator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Written")]
pub struct HomeAssignment {
    /// The aggregator; `None` for producers that have left the configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub home: Option<Name>,
    pub names: NameSet,
}

/// A list of producers in the present form, or as earlier releases wrote it, without homes.
#[derive(Deserialize)]
#[serde(untagged)]
enum Written {
    Now { home: Option<Name>, names: NameSet },
    Before(NameSet),
}

impl From<Written> for HomeAssignment {
    fn from(written: Written) -> HomeAssignment {
        match written {
            Written::Now { home, names } => HomeAssignment { home, names },
            Written::Before(names) => HomeAssignment { home: None, names },
        }
    }
}

/// An entry that has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CheckpointWrite {
    Daemon {
        daemon: Name,
        /// `None` if the daemon can be forgotten.
        record: Option<Box<DaemonRecord>>,
    },
    /// A part of the list of the producers that the aggregators of a group may have.
    Producers {
        group: Name,
        part: u16,
        /// `None` if the part has none any more.
        producers: Option<HomeAssignment>,
    },
    /// A sampler that was drained until it is started again has been started.
    EndDrain(Name),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_an_earlier_maestro_is_read_and_tells_no_homes() {
        let before: HomeAssignment = serde_json::from_str(r#"["node-1", ["node-", "7", "9", ""]]"#).unwrap();
        assert_eq!((before.home, before.names.len()), (None, 4));
        let now = HomeAssignment { home: Some("a-1".into()), names: ["node-1".into()].into_iter().collect() };
        assert_eq!(serde_json::from_str::<HomeAssignment>(&serde_json::to_string(&now).unwrap()).unwrap(), now);
    }
}
