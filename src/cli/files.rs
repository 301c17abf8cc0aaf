//! Reads the cluster YAML and etcd.yaml that the command line names, and reloads etcd.yaml on SIGHUP.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail};
use nix::unistd::geteuid;
use tokio::signal::unix::Signal;
use tracing::Level;

use super::log::print_message;
use crate::config::model::Cluster;
use crate::config::parse;
use crate::config::parse::etcd_file::Member;
use crate::config::parse::{ClusterFile, Purpose, etcd_file};
use crate::config_store::{EtcdOptions, EtcdStore, LocalCopies, Login, TlsFiles};
use crate::report::ClusterEvent;
use crate::report::catalog::events::configuration::{
    EtcdSettingsInvalid, EtcdSettingsReloaded, MembersChanged, NoEtcdSettings,
};
use crate::util::input::{self, SizeLimit};
use crate::util::printable::shell_quoted;
use crate::util::secrets;

/// The address of etcd if no etcd.yaml is specified.
const DEFAULT_ETCD: &str = "127.0.0.1:2379";

/// Reads a cluster YAML file, and prints its warnings to standard error.
///
/// # Errors
/// The file cannot be read or is invalid. The message lists each error with its line and column.
pub fn read_cluster(path: &Path) -> anyhow::Result<Cluster> {
    let file = read_cluster_file(path, Purpose::Run)?;
    print_warnings(path, &file);
    Ok(file.cluster)
}

/// Reads a cluster YAML file.
///
/// # Errors
/// See [`read_cluster`].
pub(crate) fn read_cluster_file(path: &Path, purpose: Purpose) -> anyhow::Result<ClusterFile> {
    let file = ClusterFile::parse(&path.display().to_string(), &read_bytes(path, SizeLimit::CONFIGURATION)?, purpose);
    file.map_err(|diagnostics| anyhow!("{}", parse::report(&diagnostics)))
}

pub(crate) fn print_warnings(path: &Path, file: &ClusterFile) {
    for warning in &file.warnings {
        print_message(Level::WARN, warning);
    }
    warn_if_secrets_exposed(path);
}

/// Returns the connection settings for etcd and the maestro instances that an etcd.yaml lists. Without a file, returns
/// the etcd on this host and no members, which means a single instance.
///
/// # Errors
/// The file cannot be read, or has errors.
pub fn etcd_file(path: Option<&Path>) -> anyhow::Result<(EtcdOptions, Vec<Member>)> {
    let Some(path) = path else {
        let options = EtcdOptions { endpoints: vec![DEFAULT_ETCD.to_owned()], ..EtcdOptions::default() };
        return Ok((options, Vec::new()));
    };
    let (config, diagnostics) = etcd_file::read(&path.display().to_string(), &read(path, SizeLimit::SETTINGS)?);
    let Some(config) = config else { bail!("{}", parse::report(&diagnostics)) };
    for warning in diagnostics {
        print_message(Level::WARN, warning);
    }
    if config.password.is_some() {
        warn_if_exposed(path, "the etcd password");
    }
    if let Some(key) = &config.key {
        warn_if_exposed(key.as_ref(), "the private key for etcd");
    }
    let identity = config.cert.zip(config.key).map(|(cert, key)| (cert.into(), key.into()));
    let options = EtcdOptions {
        endpoints: config.members.iter().map(ToString::to_string).collect(),
        tls: config.ca.map(|ca| TlsFiles { ca: ca.into(), identity }),
        login: config.user.zip(config.password).map(|(user, password)| Login { user, password }),
        file: std::path::absolute(path).ok(),
    };
    Ok((options, config.maestro_members))
}

/// Warns if a cluster YAML file contains passwords and other users can read it.
pub(crate) fn warn_if_secrets_exposed(path: &Path) {
    // A pipe cannot be read twice, and opening a named one again would block.
    if path.is_file()
        && restrict_access_command(path).is_some()
        && read(path, SizeLimit::CONFIGURATION).is_ok_and(|yaml| secrets::appear_in(&yaml))
    {
        warn_if_exposed(path, "passwords");
    }
}

/// Warns if other users can read a file that contains `secret`.
fn warn_if_exposed(path: &Path, secret: &str) {
    if let Some(command) = restrict_access_command(path) {
        print_message(
            Level::WARN,
            format_args!("warning: other users can read {}, which contains {secret}. Run `{command}`", path.display()),
        );
    }
}

/// Returns the shell command that makes a file unreadable for other users, or `None` if it already is.
fn restrict_access_command(path: &Path) -> Option<String> {
    let metadata = std::fs::metadata(path).ok()?;
    let (user_id, path) = (geteuid(), shell_quoted(path.display()));
    if metadata.uid() == user_id.as_raw() {
        // The group of a service may read a file that belongs to root.
        let others = if user_id.is_root() { 0o004 } else { 0o044 };
        return (metadata.mode() & others != 0)
            .then(|| format!("chmod {} {path}", if user_id.is_root() { "o-r" } else { "600" }));
    }
    // This process may itself depend on the read permission for others, so the owner has to change too.
    (metadata.mode() & 0o004 != 0).then(|| format!("chown {user_id} {path} && chmod 600 {path}"))
}

/// Returns the absolute path of the directory for the files of local daemons: `directory`, or by default the user's
/// home directory. Warns if any user can replace files there.
///
/// # Errors
/// No directory is given, and the user has no home directory.
pub(crate) fn directory_or_home(directory: Option<&Path>) -> anyhow::Result<PathBuf> {
    let directory = match directory {
        Some(directory) => directory.to_owned(),
        None => std::env::home_dir()
            .context("the current user has no home directory. Specify a directory with --local_path DIR")?,
    };
    // In a directory with the sticky bit, such as /tmp, nobody can remove the files of others.
    let is_open = |metadata: std::fs::Metadata| metadata.mode() & 0o1002 == 0o002;
    if std::fs::metadata(&directory).is_ok_and(is_open) {
        let directory = shell_quoted(directory.display());
        print_message(
            Level::WARN,
            format_args!(
                "warning: any user can replace the daemons' files in {directory}. Run `chmod o-w {directory}`"
            ),
        );
    }
    std::path::absolute(&directory).with_context(|| format!("cannot use {}", directory.display()))
}

fn read(path: &Path, limit: SizeLimit) -> anyhow::Result<String> {
    parse::decode(&path.display().to_string(), &read_bytes(path, limit)?).map_err(|error| anyhow!("{error}"))
}

fn read_bytes(path: &Path, limit: SizeLimit) -> anyhow::Result<Vec<u8>> {
    input::read_file(path, limit).with_context(|| format!("cannot read {}", path.display()))
}

/// Reloads etcd.yaml on each SIGHUP. The new settings apply to `store` and its clones. An invalid file
/// changes nothing. Changes to `members` are only logged, and take effect after a restart.
pub(crate) async fn reload_etcd_file_on_hangup(
    path: Option<PathBuf>,
    members: Vec<Member>,
    store: EtcdStore,
    copies: Option<LocalCopies>,
    mut hangups: Signal,
) {
    while hangups.recv().await.is_some() {
        let Some(path) = &path else {
            ClusterEvent::from(NoEtcdSettings {}).log();
            continue;
        };
        let read = etcd_file(Some(path)).and_then(|(options, members)| {
            store.reconfigure(&options)?;
            copies.iter().for_each(|copies| copies.set_etcd_endpoints(&options.endpoints));
            Ok(members)
        });
        match read {
            Ok(new_members) => {
                ClusterEvent::from(EtcdSettingsReloaded { path: path.clone() }).log();
                if new_members != members {
                    ClusterEvent::from(MembersChanged { path: path.clone() }).log();
                }
            }
            Err(error) => {
                ClusterEvent::from(EtcdSettingsInvalid { path: path.clone(), error: format!("{error:#}") }).log();
            }
        }
    }
}
