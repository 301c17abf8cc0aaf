//! Finds the maestro processes of this host, and reads from their command lines which clusters they run.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::maestro::cluster_of_process;
use crate::cli::commands::{LocalCluster, LocalSource, Selection};
use crate::cli::output::errln;
use crate::http::DEFAULT_ADDRESS;
use crate::runtime::ProcessOwner;
use crate::util::address::host_and_port;
use crate::util::printable;
use crate::util::printable::shell_quoted;

const SERVICE_OPTIONS: &str = "/etc/maestro/options";

/// Adds the clusters that maestro runs on this host to a selection. Several instances of one cluster count once.
///
/// Any user can run a maestro, so an administrator's command gets that of an ordinary user only by its address.
pub(super) async fn discover(selection: &mut Selection) {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
    let me = ProcessOwner::own();
    let clusters = &mut selection.local;
    let mut ignored = Vec::new();
    for process in processes.filter(|process| is_maestro(process)) {
        let Some(owner) = owner_of(&process) else { continue };
        let Some(arguments) = command_line(&process) else { continue };
        // If the link is unreadable, relative paths stay below it, where they match no file of this user.
        let directory = fs::read_link(process.join("cwd")).unwrap_or_else(|_| process.join("cwd"));
        let Some(found) = cluster_of_process(arguments, &directory).await else { continue };
        let is_named = selection.address.as_ref().is_some_and(|address| found.addresses.contains(address));
        if me.outranks(owner) && !is_named {
            ignored.extend(found.addresses.into_iter().map(|address| (owner, address)));
            continue;
        }
        match clusters.iter_mut().find(|known| known.source == found.source) {
            Some(known) => known.addresses.extend(found.addresses),
            None => clusters.push(found),
        }
    }
    if clusters.is_empty() && selection.address.is_none() {
        for (owner, address) in &ignored {
            let address = shell_quoted(printable(address));
            errln!("note: ignoring the maestro of {owner}. To select it, add --address {address}");
        }
    }
    if clusters.is_empty() && ignored.is_empty() && selection.address.is_none() && selection.prefix.is_none() {
        clusters.extend(cluster_of_service(&fs::read_to_string(SERVICE_OPTIONS).unwrap_or_default()).await);
    }
    let port = |address| host_and_port(address).map(|(_, port)| port);
    selection.avoids_default_address = ignored.iter().any(|(_, address)| port(address) == port(DEFAULT_ADDRESS));
}

/// Returns the cluster in etcd that the stopped service would run. An instance on another host may have taken it over.
async fn cluster_of_service(options: &str) -> Option<LocalCluster> {
    let line = options.lines().rev().find_map(|line| line.trim().strip_prefix("MAESTRO_OPTIONS="))?;
    let words = ["maestro"].into_iter().chain(line.trim_matches(['"', '\'']).split_whitespace());
    let found = cluster_of_process(words.map(OsString::from).collect(), Path::new("/")).await?;
    matches!(found.source, LocalSource::Etcd { .. }).then_some(found)
}

fn owner_of(process: &Path) -> Option<ProcessOwner> {
    ProcessOwner::of(process.file_name()?.to_str()?.parse().ok()?)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn stopped_service_names_its_etcd() {
        let installed = include_str!("../../config/options");
        assert!(cluster_of_service(installed).await.is_none());
        let found = cluster_of_service(&installed.replace("# MAESTRO_OPTIONS", "MAESTRO_OPTIONS")).await.unwrap();
        assert_eq!(
            found.source,
            LocalSource::Etcd { etcd_file: Some("/etc/maestro/etcd.yaml".into()), prefix: Some("orion".into()) }
        );
    }
}
