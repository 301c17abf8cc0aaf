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
use crate::cluster::Cluster;
use crate::facts::catalog::host::{DiskFull, DiskNearlyFull, DiskReadOnly, DiskUnresponsive};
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
const DISK_CODES: [Code; 4] = [DiskFull::CODE, DiskNearlyFull::CODE, DiskReadOnly::CODE, DiskUnresponsive::CODE];

/// Who stores below a directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Storing {
    aggregators: NameSet,
    /// The directories of the files, as far as their names are known.
    containers: BTreeSet<PathBuf>,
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

/// The directories that store plugins on these hosts write below. Variables, and where a relative path begins, only
/// ldmsd knows.
fn directories(cluster: &Cluster, hosts: &BTreeSet<String>) -> BTreeMap<PathBuf, Storing> {
    let mut directories: BTreeMap<PathBuf, Storing> = BTreeMap::new();
    for group in cluster.groups.values() {
        let is_here = |name: &&Name| cluster.daemons.get(*name).is_some_and(|daemon| hosts.contains(&daemon.host));
        let aggregators: Vec<&Name> = group.aggregators.iter().filter(is_here).collect();
        if aggregators.is_empty() {
            continue;
        }
        for policy in group.stores.values() {
            let configs = cluster.plugins.get(&policy.plugin).into_iter().flat_map(|plugin| &plugin.config);
            let paths = configs.flat_map(|config| config.values_of("path"));
            for path in paths.filter(|path| path.starts_with('/') && !path.contains("${")) {
                let storing = directories.entry(path.into()).or_default();
                storing.aggregators.extend(aggregators.iter().copied().cloned());
                let container = policy.container.as_ref().filter(|container| !container.contains("${"));
                storing.containers.extend(container.map(|container| format!("{path}/{container}").into()));
            }
        }
    }
    directories
}

/// States what is wrong with the disk of a directory. Never ends.
async fn watch_disk(path: PathBuf, storing: Storing, facts: Facts) {
    let condition = |trouble: Trouble| trouble.condition(&storing.aggregators, &path);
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
        let (path, containers) = (path.clone(), storing.containers.clone());
        let mut looking = spawn_blocking(move || look(&path, &containers));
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
fn look(path: &Path, containers: &BTreeSet<PathBuf>) -> Seen {
    // ldmsd makes what is missing of the path.
    let is_there =
        |found: &std::io::Result<fs::Metadata>| !found.as_ref().is_err_and(|error| error.kind() == ErrorKind::NotFound);
    let Some(Ok(nearest)) = path.ancestors().map(fs::metadata).find(is_there) else { return Seen::Nothing };
    if is_read_only(nearest.dev(), &fs::read_to_string("/proc/self/mountinfo").unwrap_or_default()) {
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
        assert!(matches!(look(directory.path(), &BTreeSet::new()), Seen::Room { left: 1.., stored: None }));
        assert_eq!(look(&directory.path().join("missing"), &BTreeSet::new()), Seen::Nothing);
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
