//! Looks at the disks that the aggregators of this machine store on.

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

use super::full_disk::{Disk, Seen, Trouble};
use super::{ThisHost, hosts_here};
use crate::cluster::{Cluster, StoreProperty};
use crate::facts::catalog::host::{DiskFull, DiskNearlyFull, DiskReadOnly, DiskUnresponsive, StorePathMissing};
use crate::facts::{Code, Condition, Facts};
use crate::notation::{Name, NameSet};

const LOOK_PAUSE: Duration = Duration::from_secs(5);
/// After this time without an answer, a disk hangs.
const PATIENCE: Duration = Duration::from_secs(30);
/// The sizes of more files than this are not added up.
const MOST_FILES: usize = 10_000;
/// So many blocks ext4 keeps even from root.
const KEPT_FROM_ROOT: u64 = 4096;

/// The codes of all conditions about disks.
const DISK_CODES: [Code; 5] =
    [StorePathMissing::CODE, DiskFull::CODE, DiskNearlyFull::CODE, DiskReadOnly::CODE, DiskUnresponsive::CODE];

/// Who stores below a directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Storing {
    aggregators: NameSet,
    /// The directories of the files, as far as their names are known.
    containers: BTreeSet<PathBuf>,
    /// Whether a store needs the directory to exist.
    must_exist: bool,
    /// Whether a crash can leave a container locked.
    may_lock: bool,
}

/// States what is wrong with the disks that aggregators of this machine store on, for each new configuration. Ends with
/// the sender of the configurations.
///
/// A disk that hangs holds up only the looks at itself, each in a thread of its own.
pub async fn watch_disks(mut clusters: watch::Receiver<Arc<Cluster>>, facts: Facts) {
    let Ok(machine) = ThisHost::ask() else { return };
    let mut watched = None;
    let mut watching = JoinSet::new();
    loop {
        let cluster = Arc::clone(&clusters.borrow_and_update());
        let directories = directories(&cluster, &hosts_here(storing_hosts(&cluster), &machine).await);
        if watched.as_ref() != Some(&directories) {
            watching.shutdown().await;
            for condition in facts.lasting().iter().filter(|condition| DISK_CODES.contains(&condition.code)) {
                facts.withdraw(condition.id());
            }
            for (path, storing) in &directories {
                watching.spawn(watch_disk(path.clone(), storing.clone(), facts.clone()));
            }
            watched = Some(directories);
        }
        if clusters.changed().await.is_err() {
            return;
        }
    }
}

/// The aggregators whose disks are known to take nothing.
pub fn storing_nothing(facts: &Facts) -> NameSet {
    let is_lost = |condition: &&Condition| [DiskFull::CODE, DiskReadOnly::CODE].contains(&condition.code);
    facts.lasting().iter().filter(is_lost).flat_map(|fact| &fact.names).cloned().collect()
}

fn storing_hosts(cluster: &Cluster) -> BTreeSet<&str> {
    let groups = cluster.groups.values().filter(|group| !group.stores.is_empty());
    let aggregators = groups.flat_map(|group| &group.aggregators).filter_map(|name| cluster.daemons.get(name));
    aggregators.map(|daemon| daemon.host.as_str()).collect()
}

/// The directories that store plugins on these hosts write below. Only ldmsd knows where a relative path begins,
/// and the variables that `environment` does not define.
fn directories(cluster: &Cluster, hosts: &BTreeSet<String>) -> BTreeMap<PathBuf, Storing> {
    let mut directories: BTreeMap<PathBuf, Storing> = BTreeMap::new();
    for group in cluster.groups.values() {
        let is_here = |name: &&Name| cluster.daemons.get(*name).is_some_and(|daemon| hosts.contains(&daemon.host));
        let aggregators: Vec<&Name> = group.aggregators.iter().filter(is_here).collect();
        if aggregators.is_empty() {
            continue;
        }
        for policy in group.stores.values() {
            let Some(plugin) = cluster.plugins.get(&policy.plugin) else { continue };
            for aggregator in aggregators.iter().filter_map(|name| cluster.daemons.get(*name)) {
                let path = plugin.data_path().map(|path| aggregator.expand(path));
                let Some(path) = path.filter(|path| path.starts_with('/') && !path.contains("${")) else { continue };
                let storing = directories.entry(PathBuf::from(&path)).or_default();
                storing.aggregators.insert(aggregator.name.clone());
                storing.must_exist |= plugin.store_library().has(StoreProperty::NeedsExistingPath);
                storing.may_lock |= plugin.store_library().has(StoreProperty::LocksContainer);
                let container = policy.container.as_ref().filter(|container| !container.contains("${"));
                storing.containers.extend(container.map(|container| format!("{path}/{container}").into()));
            }
        }
    }
    directories
}

/// States what is wrong with the disk of a directory. Never ends.
async fn watch_disk(path: PathBuf, storing: Storing, facts: Facts) {
    let condition = |trouble: Trouble| trouble.condition(&storing.aggregators, &path, storing.may_lock);
    let start = Instant::now();
    let (mut disk, mut known) = (Disk::default(), None);
    let mut tell = |seen: Seen| {
        let trouble = disk.look(start.elapsed(), seen);
        let before = std::mem::replace(&mut known, trouble);
        if before == trouble {
            return;
        }
        if let Some(before) = before {
            if trouble.is_none() && seen != Seen::Nothing {
                facts.clear(condition(before).id());
            } else {
                facts.withdraw(condition(before).id());
            }
        }
        if let Some(trouble) = trouble {
            facts.raise(condition(trouble));
        }
    };
    loop {
        let (path, storing) = (path.clone(), storing.clone());
        let mut looking = spawn_blocking(move || look(&path, &storing));
        let seen = match timeout(PATIENCE, &mut looking).await {
            Ok(seen) => seen,
            Err(_) => {
                tell(Seen::NoAnswer);
                looking.await
            }
        };
        tell(seen.unwrap_or(Seen::Nothing));
        sleep(LOOK_PAUSE).await;
    }
}

/// Looks at the disk of a directory, which may take for ever.
fn look(path: &Path, Storing { containers, must_exist, .. }: &Storing) -> Seen {
    let mountinfo = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    let is_there =
        |found: &std::io::Result<fs::Metadata>| !found.as_ref().is_err_and(|error| error.kind() == ErrorKind::NotFound);
    if *must_exist && !is_there(&fs::metadata(path)) && !is_hidden_by_systemd(path, &mountinfo) {
        return Seen::Missing;
    }
    // Most stores create what is missing of the path.
    let Some(Ok(nearest)) = path.ancestors().map(fs::metadata).find(is_there) else { return Seen::Nothing };
    if is_read_only(nearest.dev(), &mountinfo) {
        return Seen::ReadOnly;
    }
    // A directory that is missing may be on another disk, which only ldmsd sees.
    let Ok(disk) = statvfs(path) else { return Seen::Nothing };
    let directories = containers.iter().map(PathBuf::as_path).chain([path]);
    let is_roots = directories.flat_map(fs::metadata).next().is_some_and(|directory| directory.uid() == 0);
    let for_root = if is_roots { disk.blocks_free().saturating_sub(KEPT_FROM_ROOT) } else { 0 };
    let left = disk.blocks_available().max(for_root).saturating_mul(disk.fragment_size());
    Seen::Room { left, stored: if left == 0 { size_of_files(containers) } else { None } }
}

/// `None` if they cannot be seen, or are too many.
fn size_of_files(directories: &BTreeSet<PathBuf>) -> Option<u64> {
    let mut sizes = Vec::new();
    for directory in directories {
        for file in fs::read_dir(directory).ok()? {
            sizes.push(file.ok()?.metadata().ok()?.len());
            if sizes.len() > MOST_FILES {
                return None;
            }
        }
    }
    Some(sizes.iter().sum())
}

/// Returns whether systemd shows this process a private or empty directory in place of a parent of `path`.
fn is_hidden_by_systemd(path: &Path, mountinfo: &str) -> bool {
    mountinfo.lines().any(|mount| {
        let mut fields = mount.split(' ').skip(3);
        let is_substitute =
            fields.next().is_some_and(|root| root.contains("systemd-private") || root.contains("/inaccessible/"));
        is_substitute && fields.next().is_some_and(|mount_point| path.starts_with(mount_point))
    })
}

/// Whether the file system of a device is read-only for everybody, by the `mountinfo` of this process. systemd shows
/// maestro a read-only view of disks that others can write.
fn is_read_only(device: u64, mountinfo: &str) -> bool {
    let device = format!("{}:{}", major(device), minor(device));
    mountinfo.lines().filter(|mount| mount.split(' ').nth(2) == Some(&device)).any(|mount| {
        // The options of the file system come last, those of the mount before.
        mount.rsplit(' ').next().is_some_and(|options| options.split(',').any(|option| option == "ro"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_stored_here_is_looked_at_where_its_place_is_known() {
        let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml").replace("NETWORK", "10.0.0");
        let stored = |path: &str, host: &str| {
            let yaml =
                yaml.replace("/nowhere", path).replace("container: all, schema: l", "container: \"${C}\", schema: l");
            let cluster = crate::spec::sound(&yaml);
            assert_eq!(storing_hosts(&cluster), BTreeSet::from(["10.0.0.31"]));
            directories(&cluster, &BTreeSet::from([host.to_owned()]))
        };
        let storing = Storing {
            aggregators: [Name::from("top")].into_iter().collect(),
            containers: BTreeSet::from(["/data/csv/all".into()]),
            ..Storing::default()
        };
        assert_eq!(stored("/data/csv", "10.0.0.31"), BTreeMap::from([("/data/csv".into(), storing)]));
        for (path, host) in [("/data/csv", "10.0.0.21"), ("\"${DATA}/csv\"", "10.0.0.31"), ("csv", "10.0.0.31")] {
            assert_eq!(stored(path, host), BTreeMap::new(), "{path} {host}");
        }
    }

    #[test]
    fn a_view_that_only_maestro_has_does_not_make_a_disk_read_only() {
        let mountinfo = "67 47 7:0 / /data ro,relatime shared:1 - ext4 /dev/loop0 rw,errors=remount-ro\n\
                         68 47 7:1 / /old rw,relatime - ext4 /dev/loop1 ro,seclabel\n";
        let device = |minor| nix::sys::stat::makedev(7, minor);
        assert_eq!([0, 1, 2].map(|minor| is_read_only(device(minor), mountinfo)), [false, true, false]);
    }

    #[test]
    fn a_look_shows_the_room_and_a_missing_directory_nothing() {
        let directory = tempfile::tempdir().unwrap();
        assert!(matches!(look(directory.path(), &Storing::default()), Seen::Room { left: 1.., stored: None }));
        assert_eq!(look(&directory.path().join("missing"), &Storing::default()), Seen::Nothing);
    }

    #[test]
    fn missing_directory_is_a_fault_only_for_sos_and_a_kafka_path_is_not_watched() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("missing");
        let seen = |library: &str| {
            let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml").replace("NETWORK", "10.0.0");
            let yaml = yaml.replace("/nowhere", &path.to_string_lossy()).replace("store_csv", library);
            let directories = directories(&crate::spec::sound(&yaml), &BTreeSet::from(["10.0.0.31".to_owned()]));
            directories.get(&path).map(|storing| look(&path, storing))
        };
        assert_eq!(
            ["store_sos", "store_csv", "store_kafka"].map(seen),
            [Some(Seen::Missing), Some(Seen::Nothing), None]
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
    fn the_size_of_files_is_known_if_all_can_be_seen() {
        let directory = tempfile::tempdir().unwrap();
        for (name, size) in [("meminfo", 5), ("loadavg", 7)] {
            fs::write(directory.path().join(name), vec![0; size]).unwrap();
        }
        let size_of = |path: PathBuf| size_of_files(&BTreeSet::from([path]));
        assert_eq!(size_of(directory.path().into()), Some(12));
        assert_eq!(size_of(directory.path().join("missing")), None);
    }
}
