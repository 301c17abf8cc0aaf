//! Reads the two YAML files that an operator names on the command line, and etcd.yaml again while maestro runs.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail};
use nix::unistd::geteuid;
use tokio::signal::unix::Signal;
use tracing::Level;

use super::log::say;
use crate::cluster::Cluster;
use crate::facts::ClusterEvent;
use crate::facts::catalog::events::configuration::{
    EtcdSettingsInvalid, EtcdSettingsReloaded, MembersChanged, NoEtcdSettings,
};
use crate::notation::input::{self, SizeLimit};
use crate::notation::printable::shell_quoted;
use crate::notation::secrets;
use crate::spec;
use crate::spec::etcd_file;
use crate::spec::etcd_file::Member;
use crate::store::{EtcdOptions, EtcdStore, LocalCopies, Login, TlsFiles};

/// Where etcd is if the operator names no etcd.yaml.
const DEFAULT_ETCD: &str = "127.0.0.1:2379";

/// Reads an LDMS cluster; its warnings go to standard error.
///
/// # Errors
/// The file cannot be read, or has errors. The text lists all of them, each with its place.
pub fn read_cluster(path: &Path) -> anyhow::Result<Cluster> {
    read_cluster_and_yaml(path).map(|(cluster, _)| cluster)
}

/// Like [`read_cluster`], together with the text of the file.
///
/// # Errors
/// Those of [`read_cluster`].
pub fn read_cluster_and_yaml(path: &Path) -> anyhow::Result<(Cluster, String)> {
    let yaml = read(path, SizeLimit::CONFIGURATION)?;
    let (cluster, diagnostics) = spec::read_cluster(&path.display().to_string(), &yaml);
    match cluster {
        Some(cluster) => {
            for warning in diagnostics {
                say(Level::WARN, warning);
            }
            warn_of_exposed_secrets(path);
            Ok((cluster, yaml))
        }
        None => bail!("{}", spec::report(&diagnostics)),
    }
}

/// How etcd is reached, and which instances of maestro share the work, according to an etcd.yaml. Without one, it is etcd
/// on this host, and a single instance.
///
/// # Errors
/// The file cannot be read, or has errors.
pub fn etcd_file(path: Option<&Path>) -> anyhow::Result<(EtcdOptions, Vec<Member>)> {
    let Some(path) = path else {
        let options = EtcdOptions { endpoints: vec![DEFAULT_ETCD.to_owned()], ..EtcdOptions::default() };
        return Ok((options, Vec::new()));
    };
    let (config, diagnostics) = etcd_file::read(&path.display().to_string(), &read(path, SizeLimit::SETTINGS)?);
    let Some(config) = config else { bail!("{}", spec::report(&diagnostics)) };
    for warning in diagnostics {
        say(Level::WARN, warning);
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
    };
    Ok((options, config.maestro_members))
}

/// Warns of an LDMS YAML with passwords that other users can read.
pub fn warn_of_exposed_secrets(path: &Path) {
    // A pipe cannot be read twice, and opening a named one again would block.
    if path.is_file()
        && closing_command(path).is_some()
        && input::read_text(path, SizeLimit::CONFIGURATION).is_ok_and(|yaml| secrets::are_in(&yaml))
    {
        warn_if_exposed(path, "passwords");
    }
}

/// Warns of a file with a secret that other users can read.
fn warn_if_exposed(path: &Path, secret: &str) {
    if let Some(command) = closing_command(path) {
        say(
            Level::WARN,
            format_args!("warning: other users can read {}, which contains {secret}. Run `{command}`", path.display()),
        );
    }
}

/// The command that keeps others from reading a file; `None` if they cannot read it.
fn closing_command(path: &Path) -> Option<String> {
    let metadata = std::fs::metadata(path).ok()?;
    let (us, path) = (geteuid(), shell_quoted(path.display()));
    if metadata.uid() == us.as_raw() {
        // The group of a service may read a file that belongs to root.
        let others = if us.is_root() { 0o004 } else { 0o044 };
        return (metadata.mode() & others != 0)
            .then(|| format!("chmod {} {path}", if us.is_root() { "o-r" } else { "600" }));
    }
    // We ourselves may be able to read it only as others do.
    (metadata.mode() & 0o004 != 0).then(|| format!("chown {us} {path} && chmod 600 {path}"))
}

/// The directory for the files of local daemons, as an absolute path: the given one, or the user's home directory.
/// Warns if any user can exchange files there.
///
/// # Errors
/// No directory is given, and the user has no home directory.
pub fn directory_or_home(directory: Option<&Path>) -> anyhow::Result<PathBuf> {
    let directory = match directory {
        Some(directory) => directory.to_owned(),
        None => std::env::home_dir()
            .context("the current user has no home directory. Specify a directory with --local_path DIR")?,
    };
    // In a directory with the sticky bit, such as /tmp, nobody can remove the files of others.
    let is_open = |metadata: std::fs::Metadata| metadata.mode() & 0o1002 == 0o002;
    if std::fs::metadata(&directory).is_ok_and(is_open) {
        let directory = shell_quoted(directory.display());
        say(
            Level::WARN,
            format_args!(
                "warning: any user can replace the daemons' files in {directory}. Run `chmod o-w {directory}`"
            ),
        );
    }
    std::path::absolute(&directory).with_context(|| format!("cannot use {}", directory.display()))
}

fn read(path: &Path, limit: SizeLimit) -> anyhow::Result<String> {
    let bytes = input::read_file(path, limit).with_context(|| format!("cannot read {}", path.display()))?;
    spec::decode(&path.display().to_string(), bytes).map_err(|error| anyhow!("{error}"))
}

/// Reads etcd.yaml again at each hangup signal. What it says of etcd holds for every later connection of the `store`.
/// If it has a mistake, nothing changes. The `members` that share the work are those from the start.
pub async fn follow_etcd_file(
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
            copies.iter().for_each(|copies| copies.follow_etcd(&options.endpoints));
            Ok(members)
        });
        match read {
            Ok(now) => {
                ClusterEvent::from(EtcdSettingsReloaded { path: path.clone() }).log();
                if now != members {
                    ClusterEvent::from(MembersChanged { path: path.clone() }).log();
                }
            }
            Err(error) => {
                ClusterEvent::from(EtcdSettingsInvalid { path: path.clone(), error: format!("{error:#}") }).log();
            }
        }
    }
}
