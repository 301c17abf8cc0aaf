//! Records what the next maestro instance needs to know: what each daemon was sent, which objects maestro created on
//! it, and the preferred aggregator (the *home*) of each producer.
//!
//! The checkpoint holds only what a daemon does not report. A lost entry costs little: settings that cannot be observed
//! are sent again, and objects that left the configuration meanwhile stay on their daemons.
//!
//! A daemon's record is written when there is nothing to send to the daemon, or when the daemon went down in the middle
//! of changes. Only a few changes of plugins wait for a write before they begin. The record does not list producers, so a failover changes only its command counter, and that is written
//! once the failover is over. The producers of a group are listed once, by home. A producer that has been removed from
//! the configuration stays listed, as *retired*, until no aggregator has it. An advertised producer is listed with its
//! daemon.
//!
//! The start of a daemon's outage is stored with its record, so that operators still see it after a restart. That takes
//! one write when the daemon goes down, and one when it is up again. An aggregator's entry also says whether its
//! failover is still *open*, so that exactly one instance completes and reports it.

mod blocked_paths;
mod departures;
mod entries;

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

pub(super) use self::blocked_paths::BlockedPaths;
use self::departures::Departure;
pub use self::entries::{CheckpointEntries, CheckpointWrite, DaemonEntry, HomeAssignment};
use crate::config::model::{AdvertisedDaemons, Cluster, Daemon};
use crate::controller::cluster::daemons::Daemons;
use crate::controller::daemon::{Activity, Reconciler};
use crate::controller::facts::contact::Health;
use crate::controller::facts::view::Outage;
use crate::desired::{DaemonRecord, IndexedCluster, Inventory};
use crate::util::{MonoTime, Name, Shared, WallTime};

/// Keeps one part of a group's producer list below 1 MiB, even with names of the maximum length.
const MAX_NAMES_PER_PART: usize = 4_096;
/// The range of consecutive part numbers that is reserved for each aggregator.
const PARTS_PER_AGGREGATOR: u16 = 16;
/// The number of the first part with retired producers: removed from the configuration, but possibly still on an
/// aggregator.
const FIRST_RETIRED_PART: u16 = u16::MAX - 255;

/// The producers of one group, by part number.
type Parts = BTreeMap<u16, HomeAssignment>;

#[derive(Debug, Default)]
pub(super) struct Checkpoint {
    daemons: BTreeMap<Name, DaemonRecord>,
    outages: BTreeMap<Name, Outage>,
    open_failovers: BTreeSet<Name>,
    blocked: BTreeMap<Name, BlockedPaths>,
    /// The aggregators in `daemons` that have left the configuration, and have not been configured since.
    departures: BTreeMap<Name, Departure>,
    groups: BTreeMap<Name, Parts>,
    pending_writes: Vec<CheckpointWrite>,
    /// The inventory that was recorded last. Thousands of samplers have the same one, and share it.
    last_inventory: Shared<Inventory>,
}

/// The daemons of this maestro instance that have left the configuration.
#[derive(Debug, Default)]
pub(super) struct RemovedDaemons {
    pub(super) names: BTreeSet<Name>,
    /// How events refer to each daemon: the name, or the address if another daemon now has that name.
    pub(super) labels: BTreeSet<Name>,
    /// The last records of the daemons that have only changed their address.
    pub(super) moved: Vec<(Name, DaemonRecord)>,
}

impl Checkpoint {
    /// Returns the changes since the last call, in order.
    pub(super) fn take_writes(&mut self) -> impl Iterator<Item = CheckpointWrite> {
        self.pending_writes.drain(..)
    }

    /// Loads the entries of the previous run, or of the maestro instance that managed some daemons before. The entries
    /// of this instance's own daemons and groups are skipped, because it has newer information.
    pub(super) fn restore(
        &mut self,
        mut entries: CheckpointEntries,
        is_own_daemon: impl Fn(&Name) -> bool,
        is_own_group: impl Fn(&Name) -> bool,
    ) {
        entries.daemons.retain(|name, _| !is_own_daemon(name));
        entries.producers.retain(|(group, _), _| !is_own_group(group));
        for (group, _) in entries.producers.keys() {
            self.groups.remove(group);
        }
        for ((group, part), producers) in entries.producers {
            self.groups.entry(group).or_default().insert(part, producers);
        }
        for (name, DaemonEntry { record, down, failover_open, left, blocked }) in entries.daemons {
            if failover_open {
                self.open_failovers.insert(name.clone());
            } else {
                self.open_failovers.remove(&name);
            }
            match left {
                Some(departure) => self.departures.insert(name.clone(), departure),
                None => self.departures.remove(&name),
            };
            self.set_outage(&name, down);
            self.set_blocked_paths(&name, blocked);
            // An entry that exists only for an outage says nothing about the daemon's objects.
            if record != DaemonRecord::default() {
                self.daemons.insert(name, record);
            }
        }
    }

    /// Returns the recorded outage of a daemon, unless it was another daemon of this name at another address.
    pub(super) fn outage_of(&self, daemon: &Name, address: &str) -> Option<Outage> {
        let has_moved = |record: &DaemonRecord| !record.address.is_empty() && record.address != address;
        if self.record_of(daemon).is_some_and(has_moved) { None } else { self.outages.get(daemon).copied() }
    }

    /// Records that a daemon is down, or that it is up again. Writes nothing if that is recorded already.
    pub(super) fn record_outage(&mut self, daemons: &Daemons, name: &Name) {
        let Some(view) = daemons.get(name).map(Reconciler::view) else { return };
        if view.contact.health() != Health::Unknown && view.outage != self.outages.get(name).copied() {
            self.set_outage(name, view.outage);
            self.write_daemon(name);
        }
    }

    /// Notes that a daemon has failed or restarted, if it is an aggregator whose outage is not on record yet. The next
    /// write of its entry includes that.
    pub(super) fn open_failover(&mut self, daemon: &Name) {
        if self.record_of(daemon).is_some_and(|record| !record.groups.is_empty()) && !self.outages.contains_key(daemon)
        {
            self.open_failovers.insert(daemon.clone());
        }
    }

    pub(super) fn has_open_failover(&self, aggregator: &Name) -> bool {
        self.open_failovers.contains(aggregator)
    }

    pub(super) fn close_failovers(&mut self, is_over: impl Fn(&Name) -> bool) {
        let closed: Vec<Name> = self.open_failovers.extract_if(.., is_over).collect();
        for aggregator in &closed {
            self.write_daemon(aggregator);
        }
    }

    fn set_outage(&mut self, daemon: &Name, outage: Option<Outage>) {
        match outage {
            Some(outage) => self.outages.insert(daemon.clone(), outage),
            None => self.outages.remove(daemon),
        };
    }

    /// Writes even an empty entry, because only an entry replaces what other maestro instances have read earlier.
    fn write_daemon(&mut self, daemon: &Name) {
        let record = self.daemons.get(daemon).cloned().unwrap_or_default();
        let entry = DaemonEntry {
            record,
            down: self.outages.get(daemon).copied(),
            failover_open: self.has_open_failover(daemon),
            blocked: self.blocked_paths(daemon).cloned(),
            left: self.departures.get(daemon).cloned(),
        };
        self.pending_writes.push(CheckpointWrite::Daemon { daemon: daemon.clone(), record: Some(Box::new(entry)) });
    }

    fn delete_daemon(&mut self, daemon: Name) {
        self.departures.remove(&daemon);
        self.pending_writes.push(CheckpointWrite::Daemon { daemon, record: None });
    }

    pub(super) fn record_of(&self, daemon: &Name) -> Option<&DaemonRecord> {
        self.daemons.get(daemon)
    }

    /// Returns the home (preferred aggregator) of each producer of a group.
    pub(super) fn homes(&self, group: &Name) -> BTreeMap<Name, Name> {
        let parts = self.parts(group).filter_map(|part| Some((part.home.as_ref()?, &part.names)));
        parts.flat_map(|(home, names)| names.iter().map(|name| (name.clone(), home.clone()))).collect()
    }

    /// Returns the daemon behind each advertised producer of a group, including the retired producers.
    pub(super) fn advertised(&self, group: &Name) -> AdvertisedDaemons {
        self.parts(group).flat_map(|part| part.daemons.clone()).collect()
    }

    fn parts(&self, group: &Name) -> impl Iterator<Item = &HomeAssignment> + use<'_> {
        self.groups.get(group).into_iter().flat_map(BTreeMap::values)
    }

    /// Returns the objects that a previous run may have created on a daemon, and that the configuration no longer has.
    pub(super) fn leftovers(&self, site: &IndexedCluster, daemon: &Name) -> Inventory {
        let record = self.daemons.get(daemon);
        let mut leftovers = record.map_or_default(|record| Inventory::clone(&record.has));
        leftovers.remove(&Inventory::wanted(site, daemon));

        let recorded_groups = record.into_iter().flat_map(|record| &record.groups);
        let groups: BTreeSet<&Name> = recorded_groups.chain(site.relations.group_of(daemon)).collect();
        let configured = site.group_of(daemon);
        let is_wanted = |name: &Name| configured.is_some_and(|group| group.producers.contains_key(name));
        let listed = groups.into_iter().flat_map(|group| self.parts(group)).map(|part| &part.names);
        for names in listed.chain(self.departures.get(daemon).map(|departure| &departure.producers)) {
            leftovers.producers.extend(names.iter().filter(|name| !is_wanted(name)).cloned());
        }
        leftovers
    }

    /// Forgets what a daemon was sent and whether it is down, because another maestro instance manages it from now on.
    pub(super) fn release(&mut self, daemon: &Name) {
        self.departures.remove(daemon);
        self.outages.remove(daemon);
        self.open_failovers.remove(daemon);
        self.blocked.remove(daemon);
        if let Some(record) = self.daemons.get_mut(daemon) {
            *record = DaemonRecord { groups: std::mem::take(&mut record.groups), ..DaemonRecord::default() };
        }
    }

    /// Deletes the records of the daemons that `cluster` no longer has, except for the inventories of aggregators.
    /// Returns the removed daemons for which `is_own` holds, unless they have only been renamed.
    pub(super) fn forget_removed(
        &mut self,
        previous: &IndexedCluster,
        cluster: &Cluster,
        is_own: impl Fn(&Name) -> bool,
        now: WallTime,
    ) -> RemovedDaemons {
        self.expire_departures(cluster, now);
        let is_removed = |name: &Name, record: &mut DaemonRecord| match cluster.daemons.get(name) {
            Some(daemon) => {
                let has_moved = daemon.control_address().is_some_and(|address| address != record.address);
                has_moved && !record.address.is_empty() && is_own(name)
            }
            None => !self.departures.contains_key(name) || previous.cluster.daemons.contains_key(name),
        };
        let records: Vec<(Name, DaemonRecord)> = self.daemons.extract_if(.., is_removed).collect();
        let addresses: BTreeSet<String> = cluster.daemons.values().filter_map(Daemon::control_address).collect();
        let mut removed = RemovedDaemons::default();
        for (name, record) in records {
            self.outages.remove(&name);
            self.open_failovers.remove(&name);
            self.blocked.remove(&name);
            let is_renamed = addresses.contains(&record.address);
            let was_aggregator = !record.groups.is_empty() || self.departures.contains_key(&name);
            if is_renamed || !was_aggregator || cluster.daemons.contains_key(&name) {
                self.delete_daemon(name.clone());
            } else if is_own(&name) {
                self.record_departure(&name, record.clone(), previous, now);
            }
            if is_own(&name) && !is_renamed {
                removed.labels.insert(if cluster.daemons.contains_key(&name) {
                    let address = record.address.as_str().into();
                    removed.moved.push((name.clone(), record));
                    address
                } else {
                    name.clone()
                });
                removed.names.insert(name);
            }
        }
        for (name, _) in self.outages.extract_if(.., |name, _| !cluster.daemons.contains_key(name)) {
            self.pending_writes.push(CheckpointWrite::Daemon { daemon: name, record: None });
        }
        removed
    }

    /// Updates the record of a daemon. While the daemon is [`Activity::Busy`], a higher command counter alone is not
    /// written.
    pub(super) fn record_daemon(&mut self, site: &IndexedCluster, daemons: &Daemons, name: &Name, activity: Activity) {
        let Some(reconciler) = daemons.get(name) else { return };
        let record = self.current_record(site, name, reconciler);
        let previous = self.daemons.get(name);
        let mut groups = record.groups.clone();
        groups.extend(previous.into_iter().flat_map(|previous| &previous.groups).cloned());
        // An aggregator that is back in its desired state has lost the producers that were recorded when it left the
        // configuration.
        let has_returned = reconciler.view().in_sync && self.departures.remove(name).is_some();
        if has_returned || previous.is_none_or(|previous| is_worth_writing(previous, &record, activity)) {
            self.daemons.insert(name.clone(), record);
            self.write_daemon(name);
        }
        // The daemon may have been the last one that had a retired producer.
        for group in &groups {
            if self.has_vanished_producer(site, daemons, group) {
                self.update_retired(site, daemons, group);
            }
        }
    }

    /// Writes the record of a daemon even if it is unchanged, and asks for a confirmation. An earlier write may be lost.
    pub(super) fn write_ahead(&mut self, site: &IndexedCluster, daemons: &Daemons, name: &Name, now: MonoTime) {
        let Some(reconciler) = daemons.get(name) else { return };
        let record = self.current_record(site, name, reconciler);
        self.daemons.insert(name.clone(), record);
        self.write_daemon(name);
        self.pending_writes.push(CheckpointWrite::Confirm { daemon: name.clone(), requested_at: now });
    }

    fn current_record(&mut self, site: &IndexedCluster, name: &Name, reconciler: &Reconciler) -> DaemonRecord {
        let leftovers = reconciler.leftovers();
        let lists_leftovers = |parts: &Parts| {
            leftovers.producers.iter().any(|producer| parts.values().any(|part| part.names.contains(producer)))
        };
        let previous_groups = self.groups.iter().filter(|(_, parts)| lists_leftovers(parts)).map(|(group, _)| group);
        let groups = previous_groups.chain(site.relations.group_of(name)).cloned().collect();

        let mut inventory = Inventory::wanted(site, name);
        inventory.add(Inventory { producers: BTreeSet::new(), ..leftovers });
        if *self.last_inventory != inventory {
            self.last_inventory = inventory.into();
        }
        DaemonRecord { groups, has: self.last_inventory.clone(), ..reconciler.to_record() }
    }

    /// Retires the producers of the groups that the configuration no longer has. The other groups are updated when they
    /// are planned.
    pub(super) fn retire_removed_groups(&mut self, site: &IndexedCluster, daemons: &Daemons) {
        let removed: Vec<Name> =
            self.groups.keys().filter(|group| !site.cluster.groups.contains_key(*group)).cloned().collect();
        for group in &removed {
            self.update_retired(site, daemons, group);
        }
    }

    /// Returns whether a retired producer of a group is configured again, or is on no aggregator any more.
    fn has_vanished_producer(&self, site: &IndexedCluster, daemons: &Daemons, group: &Name) -> bool {
        let config = site.cluster.groups.get(group);
        // Only a scan of all daemons finds the past members, so they come last.
        let past_members = LazyCell::new(|| Vec::from_iter(self.past_members(group)));
        let mut retired = self.parts(group).filter(|part| part.home.is_none()).flat_map(|part| part.names.iter());
        retired.any(|producer| {
            let may_have = |holder: &Name| may_have_leftover(site, daemons, holder, producer);
            config.is_some_and(|config| config.producers.contains_key(producer))
                || !(config.is_some_and(|config| config.aggregators.iter().any(may_have))
                    || past_members.iter().copied().any(may_have))
        })
    }

    fn past_members(&self, group: &Name) -> impl Iterator<Item = &Name> {
        self.daemons.iter().filter(move |(_, record)| record.groups.contains(group)).map(|(name, _)| name)
    }

    /// Drops the retired producers of a group that no aggregator has any more.
    fn update_retired(&mut self, site: &IndexedCluster, daemons: &Daemons, group: &Name) {
        self.record_homes(site, daemons, group, &self.homes(group), &self.advertised(group));
    }

    /// Replaces the list of a group's producers. Those that are listed or `advertised`, and that the group no longer
    /// has, stay as retired while an aggregator may have them.
    pub(super) fn record_homes(
        &mut self,
        site: &IndexedCluster,
        daemons: &Daemons,
        group: &Name,
        homes: &BTreeMap<Name, Name>,
        advertised: &AdvertisedDaemons,
    ) {
        let config = site.cluster.groups.get(group);
        let members = config.map_or(&[][..], |config| &config.aggregators);
        let is_configured = |producer: &Name| config.is_some_and(|config| config.producers.contains_key(producer));
        let previous = self.groups.remove(group).unwrap_or_default();

        let holders: BTreeSet<&Name> = self.past_members(group).chain(members).collect();
        let retired: BTreeSet<&Name> = previous
            .values()
            .flat_map(|part| part.names.iter())
            .chain(advertised.keys())
            .filter(|producer| !is_configured(producer))
            .filter(|producer| holders.iter().any(|holder| may_have_leftover(site, daemons, holder, producer)))
            .collect();
        let mut by_home: BTreeMap<&Name, Vec<&Name>> = BTreeMap::new();
        for (producer, home) in homes.iter().filter(|(producer, _)| is_configured(producer)) {
            by_home.entry(home).or_default().push(producer);
        }

        let mut parts = Parts::new();
        for (number, aggregator) in (0_u16..).zip(members) {
            let first = number.saturating_mul(PARTS_PER_AGGREGATOR).min(FIRST_RETIRED_PART - PARTS_PER_AGGREGATOR);
            add_parts(&mut parts, first, Some(aggregator), &by_home.remove(aggregator).unwrap_or_default(), advertised);
        }
        add_parts(&mut parts, FIRST_RETIRED_PART, None, &Vec::from_iter(retired), advertised);

        let numbers: BTreeSet<u16> = previous.keys().chain(parts.keys()).copied().collect();
        for part in numbers.into_iter().filter(|part| previous.get(part) != parts.get(part)) {
            let producers = parts.get(&part).cloned();
            self.pending_writes.push(CheckpointWrite::Producers { group: group.clone(), part, producers });
        }
        if !parts.is_empty() {
            self.groups.insert(group.clone(), parts);
        }
    }
}

fn is_worth_writing(previous: &DaemonRecord, current: &DaemonRecord, activity: Activity) -> bool {
    if previous == current {
        return false;
    }
    // A lower counter means that the daemon has restarted.
    if activity == Activity::AtRest || current.cfg_cntr < previous.cfg_cntr {
        return true;
    }
    *previous != DaemonRecord { cfg_cntr: previous.cfg_cntr, ..current.clone() }
}

/// Returns whether an aggregator may have a producer that its current group does not. Only an aggregator that is up can
/// show that the producer is gone.
fn may_have_leftover(site: &IndexedCluster, daemons: &Daemons, aggregator: &Name, producer: &Name) -> bool {
    if site.group_of(aggregator).is_some_and(|group| group.producers.contains_key(producer)) {
        return false;
    }
    daemons.get(aggregator).is_none_or(|daemon| !daemon.is_up() || daemon.observed().producers.contains_key(producer))
}

fn add_parts(
    parts: &mut Parts,
    first_number: u16,
    home: Option<&Name>,
    producers: &[&Name],
    advertised: &AdvertisedDaemons,
) {
    // An advertised producer takes up to twice the space, because of its daemon.
    let per_part = if advertised.is_empty() { MAX_NAMES_PER_PART } else { MAX_NAMES_PER_PART / 2 };
    for (number, names) in (first_number..).zip(producers.chunks(per_part)) {
        let daemons = names.iter().filter_map(|name| Some(((*name).clone(), advertised.get(*name)?.clone()))).collect();
        parts.insert(
            number,
            HomeAssignment { home: home.cloned(), names: names.iter().copied().cloned().collect(), daemons },
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{bring_down, bring_up, collecting, name, two_levels};
    use crate::controller::state::ClusterState;
    use crate::report::DownReason;

    /// Records the outage of `s-1`, and returns the entries that are written.
    fn record(checkpoint: &mut Checkpoint, state: &ClusterState) -> Vec<DaemonEntry> {
        checkpoint.record_outage(&state.daemons, &name("s-1"));
        let entries = checkpoint.take_writes().map(|write| match write {
            CheckpointWrite::Daemon { record: Some(entry), .. } => *entry,
            other => panic!("{other:?}"),
        });
        entries.collect()
    }

    fn refused() -> DownReason {
        DownReason::Refused(String::from("refused").into())
    }

    #[test]
    fn outage_is_written_once_and_cleared_when_the_daemon_is_up() {
        let mut state = collecting();
        let mut checkpoint = Checkpoint::default();
        assert_eq!(record(&mut checkpoint, &state), []);
        bring_down(&mut state, "s-1", refused(), 10);
        let down = Some(Outage { since_ms: 10_000, is_older: false });
        assert_eq!(record(&mut checkpoint, &state), [DaemonEntry { down, ..DaemonEntry::default() }]);
        bring_down(&mut state, "s-1", DownReason::Silent(String::from("timeout").into()), 20);
        assert_eq!(record(&mut checkpoint, &state), []);
        bring_up(&mut state, "s-1", &[], 30);
        assert_eq!(record(&mut checkpoint, &state), [DaemonEntry::default()]);
    }

    #[test]
    fn daemon_that_was_never_up_has_an_outage_but_no_record() {
        let mut state = two_levels();
        bring_down(&mut state, "s-1", refused(), 10);
        let entry = record(&mut Checkpoint::default(), &state).remove(0);
        let entries = CheckpointEntries { daemons: [(name("s-1"), entry)].into(), ..CheckpointEntries::default() };
        let mut checkpoint = Checkpoint::default();
        checkpoint.restore(entries, |_| false, |_| false);
        assert_eq!(checkpoint.outage_of(&name("s-1"), "n-1:1"), Some(Outage { since_ms: 10_000, is_older: true }));
        assert_eq!(checkpoint.record_of(&name("s-1")), None);

        assert!(
            checkpoint.forget_removed(&state.site, &Cluster::default(), |_| true, WallTime::ORIGIN).names.is_empty()
        );
        let deletion = CheckpointWrite::Daemon { daemon: name("s-1"), record: None };
        assert_eq!(checkpoint.take_writes().collect::<Vec<_>>(), [deletion]);
    }

    #[test]
    fn removed_producer_stays_retired_until_no_aggregator_has_it() {
        let mut state = collecting();
        bring_up(&mut state, "a-1", &["s-1-ep", "removed-ep"], 5);
        let group = name("a-[1-2]");
        let homes = BTreeMap::from([(name("s-1-ep"), name("a-1"))]);
        let mut checkpoint = Checkpoint::default();
        checkpoint.record_homes(
            &state.site,
            &state.daemons,
            &group,
            &homes,
            &[(name("removed-ep"), name("removed"))].into(),
        );
        assert_eq!(checkpoint.take_writes().count(), 2);
        assert_eq!(checkpoint.homes(&group), homes);
        assert!(checkpoint.leftovers(&state.site, &name("a-2")).producers.contains(&name("removed-ep")));

        bring_up(&mut state, "a-1", &["s-1-ep"], 6);
        checkpoint.record_daemon(&state.site, &state.daemons, &name("a-1"), Activity::AtRest);
        assert!(checkpoint.advertised(&group).is_empty());
        let deletion = CheckpointWrite::Producers { group, part: FIRST_RETIRED_PART, producers: None };
        assert_eq!(checkpoint.take_writes().last(), Some(deletion));
    }
}
