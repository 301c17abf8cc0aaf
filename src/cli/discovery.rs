//! Finds the maestro processes of this host, and reads from their command lines which clusters they run.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::maestro::cluster_of_process;
use crate::cli::commands::LocalCluster;

/// Returns the clusters that maestro runs on this host. Several instances of one cluster count once.
pub(super) async fn local_clusters() -> Vec<LocalCluster> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
    let mut clusters: Vec<LocalCluster> = Vec::new();
    for process in processes.filter(|process| is_maestro(process)) {
        let Some(arguments) = command_line(&process) else { continue };
        // If the link is unreadable, relative paths stay below it, where they match no file of this user.
        let directory = fs::read_link(process.join("cwd")).unwrap_or_else(|_| process.join("cwd"));
        let Some(found) = cluster_of_process(arguments, &directory).await else { continue };
        match clusters.iter_mut().find(|known| known.source == found.source) {
            Some(known) => known.addresses.extend(found.addresses),
            None => clusters.push(found),
        }
    }
    clusters
}

/// Returns whether a process is a maestro in this network namespace. A maestro in a container may be unreachable.
fn is_maestro(process: &Path) -> bool {
    if !fs::read(process.join("comm")).is_ok_and(|name| name == b"maestro\n") {
        return false;
    }
    // Unlike `ns/net`, this file is accessible for any user's process. Each network namespace has its own inode for it.
    let network = |process: &Path| fs::metadata(process.join("net/unix")).map(|file| file.ino()).ok();
    network(process) == network(Path::new("/proc/self"))
}

fn command_line(process: &Path) -> Option<Vec<OsString>> {
    let line = fs::read(process.join("cmdline")).ok()?;
    let words = line.strip_suffix(b"\0")?.split(|byte| *byte == 0);
    Some(words.map(|word| OsString::from_vec(word.to_vec())).collect())
}
