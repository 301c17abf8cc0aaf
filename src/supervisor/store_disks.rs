//! Polls the disks that the aggregators of this host store to, and raises a condition for each fault that
//! [`super::full_disk`] detects.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::stat::{major, minor};
use nix::sys::statvfs::statvfs;
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep, timeout};

use super::full_disk::{DiskFault, DiskReading, DiskState};
use super::{ThisHost, local_hosts};
use crate::config::model::Cluster;
use crate::ldmsd::PluginProperty;
use crate::report::catalog::meaning::{Affects, Detection};
use crate::report::{Condition, EventRecorder};
use crate::util::HasVariable;
use crate::util::{Name, NameSet};

const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// A disk counts as unresponsive if a poll takes longer than this.
const POLL_TIMEOUT: Duration = Duration::from_secs(30);
/// The largest number of stored files whose sizes are summed to detect whether a full disk still accepts data.
const MAX_SUMMED_FILES: usize = 10_000;
/// The number of blocks that ext4 reserves even from root.
const RESERVED_BLOCKS: u64 = 4096;

/// The aggregators and stores that write below one directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct StoreDirectory {
    aggregators: NameSet,
    policies: NameSet,
    /// The container subdirectories that hold the stored files, except those whose names contain variables.
    containers: BTreeSet<PathBuf>,
    /// Whether a store needs the directory to exist.
    must_exist: bool,
    /// Whether a crash can leave a container locked.
    may_lock: bool,
}

/// Monitors the disks that local aggregators store to, and determines them again for each new cluster configuration.
/// Returns when the sender of `clusters` is dropped.
///
/// Each poll runs on its own thread, so a hung disk does not delay the polls of other disks.
pub(crate) async fn watch_disks(mut clusters: watch::Receiver<Arc<Cluster>>, recorder: EventRecorder) {
    let Ok(machine) = ThisHost::query() else { return };
    let mut watched = None;
    let mut watching = JoinSet::new();
    loop {
        let cluster = Arc::clone(&clusters.borrow_and_update());
        let directories = store_directories(&cluster, &local_hosts(storing_hosts(&cluster), &machine).await);
        if watched.as_ref() != Some(&directories) {
            watching.shutdown().await;
            for condition in recorder
                .conditions()
                .iter()
                .filter(|condition| condition.code.meaning().detection == Detection::DiskPoll)
            {
                recorder.withdraw(condition.id());
            }
            for (path, store) in &directories {
                watching.spawn(watch_disk(path.clone(), store.clone(), recorder.clone()));
            }
            watched = Some(directories);
        }
        if clusters.changed().await.is_err() {
            return;
        }
    }
}

/// Returns the aggregators whose disks are known to be full or read-only.
pub(crate) fn aggregators_with_unwritable_disks(recorder: &EventRecorder) -> NameSet {
    let loses_rows = |condition: &&Condition| condition.code.meaning().affects == Affects::Disk;
    recorder.conditions().iter().filter(loses_rows).flat_map(|fact| &fact.names).cloned().collect()
}

fn storing_hosts(cluster: &Cluster) -> BTreeSet<&str> {
    let groups = cluster.groups.values().filter(|group| !group.stores.is_empty());
    let aggregators = groups.flat_map(|group| &group.aggregators).filter_map(|name| cluster.daemons.get(name));
    aggregators.map(|daemon| daemon.host.as_str()).collect()
}

/// Returns the directories that the store plugins on `hosts` write to. Skips relative paths and paths with variables
/// that `environment` does not define, because only ldmsd can resolve those.
fn store_directories(cluster: &Cluster, hosts: &BTreeSet<String>) -> BTreeMap<PathBuf, StoreDirectory> {
    let mut directories: BTreeMap<PathBuf, StoreDirectory> = BTreeMap::new();
    for group in cluster.groups.values() {
        let is_local = |name: &&Name| cluster.daemons.get(*name).is_some_and(|daemon| hosts.contains(&daemon.host));
        let aggregators: Vec<&Name> = group.aggregators.iter().filter(is_local).collect();
        if aggregators.is_empty() {
            continue;
        }
        for policy in group.stores.values() {
            let Some(plugin) = cluster.plugins.get(&policy.plugin) else { continue };
            for aggregator in aggregators.iter().filter_map(|name| cluster.daemons.get(*name)) {
                let path = plugin.data_path().map(|path| aggregator.expand(path));
                let Some(path) = path.filter(|path| path.starts_with('/') && !path.has_variable()) else { continue };
                let store = directories.entry(PathBuf::from(&path)).or_default();
                store.aggregators.insert(aggregator.name.clone());
                store.policies.insert(policy.name.clone());
                store.must_exist |= plugin.library().has(PluginProperty::NeedsExistingPath);
                store.may_lock |= plugin.library().has(PluginProperty::LocksContainer);
                let container = policy.container.as_ref().filter(|container| !container.has_variable());
                store.containers.extend(container.map(|container| format!("{path}/{container}").into()));
            }
        }
    }
    directories
}

/// Polls the disk of a directory, and raises and clears its conditions. Never returns.
async fn watch_disk(path: PathBuf, store: StoreDirectory, recorder: EventRecorder) {
    let condition = |fault: DiskFault| {
        let condition = fault.condition(&store.aggregators, &path, store.may_lock);
        if condition.lost.is_some() { Condition { policies: store.policies.clone(), ..condition } } else { condition }
    };
    let start = Instant::now();
    let mut disk = DiskState::default();
    let mut reported = None;
    let mut report = |reading: DiskReading| {
        let fault = disk.record(start.elapsed(), reading);
        let previous = std::mem::replace(&mut reported, fault);
        if previous == fault {
            return;
        }
        if let Some(previous) = previous {
            if fault.is_none() && reading != DiskReading::Inaccessible {
                recorder.clear(condition(previous).id());
            } else {
                recorder.withdraw(condition(previous).id());
            }
        }
        if let Some(fault) = fault {
            recorder.raise(condition(fault));
        }
    };
    loop {
        let (path, store) = (path.clone(), store.clone());
        let mut polling = spawn_blocking(move || poll_disk(&path, &store));
        let reading = match timeout(POLL_TIMEOUT, &mut polling).await {
            Ok(reading) => reading,
            Err(_) => {
                report(DiskReading::TimedOut);
                polling.await
            }
        };
        report(reading.unwrap_or(DiskReading::Inaccessible));
        sleep(POLL_INTERVAL).await;
    }
}

/// Takes one reading of the disk of a directory. May block indefinitely.
fn poll_disk(path: &Path, StoreDirectory { containers, must_exist, .. }: &StoreDirectory) -> DiskReading {
    let mountinfo = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    let exists =
        |found: &std::io::Result<fs::Metadata>| !found.as_ref().is_err_and(|error| error.kind() == ErrorKind::NotFound);
    if *must_exist && !exists(&fs::metadata(path)) && !is_hidden_by_systemd(path, &mountinfo) {
        return DiskReading::Missing;
    }
    // Most stores create the missing parts of the path.
    let Some(Ok(nearest)) = path.ancestors().map(fs::metadata).find(exists) else { return DiskReading::Inaccessible };
    if is_read_only(nearest.dev(), &mountinfo) {
        return DiskReading::ReadOnly;
    }
    // A missing directory may be on another disk that only ldmsd can see.
    let Ok(disk) = statvfs(path) else { return DiskReading::Inaccessible };
    let directories = containers.iter().map(PathBuf::as_path).chain([path]);
    let is_owned_by_root = directories.flat_map(fs::metadata).next().is_some_and(|directory| directory.uid() == 0);
    let for_root = if is_owned_by_root { disk.blocks_free().saturating_sub(RESERVED_BLOCKS) } else { 0 };
    let free = disk.blocks_available().max(for_root).saturating_mul(disk.fragment_size());
    DiskReading::Space { free, stored: if free == 0 { size_of_files(containers) } else { None } }
}

/// Returns the total size of the files in `directories`, or `None` if they are inaccessible or too numerous.
fn size_of_files(directories: &BTreeSet<PathBuf>) -> Option<u64> {
    let mut sizes = Vec::new();
    for directory in directories {
        for file in fs::read_dir(directory).ok()? {
            sizes.push(file.ok()?.metadata().ok()?.len());
            if sizes.len() > MAX_SUMMED_FILES {
                return None;
            }
        }
    }
    Some(sizes.iter().sum())
}

/// Returns whether systemd shows this process a private or empty directory instead of a parent of `path`.
fn is_hidden_by_systemd(path: &Path, mountinfo: &str) -> bool {
    mountinfo.lines().any(|mount| {
        let mut fields = mount.split(' ').skip(3);
        let is_substitute =
            fields.next().is_some_and(|root| root.contains("systemd-private") || root.contains("/inaccessible/"));
        is_substitute && fields.next().is_some_and(|mount_point| path.starts_with(mount_point))
    })
}

/// Returns whether the file system on `device` is itself read-only, according to the `mountinfo` of this process. The
/// mount options do not count, because systemd gives maestro a read-only view of disks that other processes can write
/// to.
fn is_read_only(device: u64, mountinfo: &str) -> bool {
    let device = format!("{}:{}", major(device), minor(device));
    mountinfo.lines().filter(|mount| mount.split(' ').nth(2) == Some(&device)).any(|mount| {
        // The last field holds the superblock options. The per-mount options come earlier. After an error, ext4 keeps
        // `rw` there.
        let mut options = mount.rsplit(' ').next().into_iter().flat_map(|options| options.split(','));
        options.any(|option| matches!(option, "ro" | "emergency_ro"))
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn only_local_absolute_store_paths_are_monitored() {
        let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml").replace("NETWORK", "10.0.0");
        let stored = |path: &str, host: &str| {
            let yaml =
                yaml.replace("/nowhere", path).replace("container: all, schema: l", "container: \"${C}\", schema: l");
            let cluster = crate::config::parse::parse_valid(&yaml);
            assert_eq!(storing_hosts(&cluster), BTreeSet::from(["10.0.0.31"]));
            store_directories(&cluster, &BTreeSet::from([host.to_owned()]))
        };
        let store = StoreDirectory {
            aggregators: [Name::from("top")].into_iter().collect(),
            policies: ["load", "memory"].map(Name::from).into_iter().collect(),
            containers: BTreeSet::from(["/data/csv/all".into()]),
            ..StoreDirectory::default()
        };
        assert_eq!(stored("/data/csv", "10.0.0.31"), BTreeMap::from([("/data/csv".into(), store)]));
        for (path, host) in [("/data/csv", "10.0.0.21"), ("\"${DATA}/csv\"", "10.0.0.31"), ("csv", "10.0.0.31")] {
            assert_eq!(stored(path, host), BTreeMap::new(), "{path} {host}");
        }
    }

    #[test]
    fn read_only_file_system_is_a_fault_and_a_read_only_mount_is_not() {
        let mountinfo = "67 47 7:0 / /data ro,relatime shared:1 - ext4 /dev/loop0 rw,errors=remount-ro\n\
                         68 47 7:1 / /old rw,relatime - ext4 /dev/loop1 ro,seclabel\n\
                         69 47 7:2 / /broken rw,relatime - ext4 /dev/loop2 rw,errors=remount-ro,emergency_ro\n";
        let device = |minor| nix::sys::stat::makedev(7, minor);
        assert_eq!([0, 1, 2, 3].map(|minor| is_read_only(device(minor), mountinfo)), [false, true, true, false]);
    }

    #[test]
    fn poll_reports_free_space_only_for_an_existing_directory() {
        let directory = tempfile::tempdir().unwrap();
        assert_matches!(
            poll_disk(directory.path(), &StoreDirectory::default()),
            DiskReading::Space { free: 1.., stored: None }
        );
        assert_eq!(poll_disk(&directory.path().join("missing"), &StoreDirectory::default()), DiskReading::Inaccessible);
    }

    #[test]
    fn missing_directory_is_a_fault_only_for_sos_and_a_kafka_path_is_not_watched() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("missing");
        let reading = |library: &str| {
            let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml").replace("NETWORK", "10.0.0");
            let yaml = yaml.replace("/nowhere", &path.to_string_lossy()).replace("store_csv", library);
            let directories =
                store_directories(&crate::config::parse::parse_valid(&yaml), &BTreeSet::from(["10.0.0.31".to_owned()]));
            directories.get(&path).map(|store| poll_disk(&path, store))
        };
        assert_eq!(
            ["store_sos", "store_csv", "store_kafka"].map(reading),
            [Some(DiskReading::Missing), Some(DiskReading::Inaccessible), None]
        );
    }

    #[test]
    fn private_tmp_of_systemd_hides_a_directory() {
        let mountinfo = "70 47 8:1 /tmp/systemd-private-0a-maestro.service-x/tmp /tmp rw - ext4 /dev/sda1 rw\n\
                         71 47 8:2 / /data rw - ext4 /dev/sda2 rw\n";
        assert_eq!(
            ["/tmp/sos", "/data/sos"].map(|path| is_hidden_by_systemd(Path::new(path), mountinfo)),
            [true, false]
        );
    }

    #[test]
    fn file_sizes_are_summed_only_if_all_are_accessible() {
        let directory = tempfile::tempdir().unwrap();
        for (name, size) in [("meminfo", 5), ("loadavg", 7)] {
            fs::write(directory.path().join(name), vec![0; size]).unwrap();
        }
        let size_of = |path: PathBuf| size_of_files(&BTreeSet::from([path]));
        assert_eq!(size_of(directory.path().into()), Some(12));
        assert_eq!(size_of(directory.path().join("missing")), None);
    }
}
