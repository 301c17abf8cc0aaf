//! `--generate-config-path` and `--daemon_name`: generate v4 configuration files, with which ldmsd runs without
//! maestro.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{panic, thread};

use anyhow::{Context, bail};

use super::target::read_cluster;
use super::{Selection, printing};
use crate::cli::output::{errln, outln};
use crate::config::model::Cluster;
use crate::config::yaml::diagnostic::nearest;
use crate::desired::startup::{MARK, StartupError, StartupFiles, default_memory_variable};
use crate::supervisor::replace_private_file;
use crate::util::Name;
use crate::util::words::pluralize;

/// How many file names the warning about stale files lists.
const MAX_NAMES_IN_WARNING: usize = 5;

/// Prints the configuration file of one daemon.
///
/// # Errors
/// The cluster cannot be read or has no such daemon, or a v4 file cannot express the daemon's configuration.
pub async fn print(selection: &Selection, daemon: &str) -> anyhow::Result<()> {
    let cluster = Arc::new(with_enough_memory(read_cluster(selection).await?));
    let name = find_daemon_name(&cluster, daemon)?;
    printing::print(&StartupFiles::of(&cluster)?.file(name)?)?;
    Ok(())
}

/// Writes the configuration file of each daemon, or only of `daemon`, to `directory`, which is created if necessary.
///
/// Files are replaced atomically, and unchanged files are not touched. Only the owner can read the files, because they
/// may contain passwords.
///
/// # Errors
/// The cluster cannot be read, or a v4 file cannot express a daemon's configuration; nothing is written in these cases.
/// Also fails, with the path in the message, if a file cannot be written.
pub async fn generate(selection: &Selection, directory: &Path, daemon: Option<&str>) -> anyhow::Result<()> {
    let cluster = Arc::new(with_enough_memory(read_cluster(selection).await?));
    let names: Vec<&Name> = match daemon {
        Some(daemon) => vec![find_daemon_name(&cluster, daemon)?],
        None => cluster.daemons.keys().collect(),
    };
    let files = StartupFiles::of(&cluster)?;
    in_parallel(&names, |name| files.file(name).map(drop))?;

    fs::create_dir_all(directory).with_context(|| format!("cannot create directory {}", directory.display()))?;
    let written = AtomicUsize::new(0);
    in_parallel(&names, |name| {
        let path = directory.join(file_name(name));
        let file = files.file(name)?;
        if replace_private_file(&path, &file).with_context(|| format!("cannot write {}", path.display()))? {
            written.fetch_add(1, Ordering::Relaxed);
        }
        anyhow::Ok(())
    })?;
    outln!("LDMSD v4 config files generated");
    let written = written.into_inner();
    errln!("{}: {} written, {} unchanged", directory.display(), pluralize(written, "file"), names.len() - written);
    if daemon.is_none() {
        warn_about_stale_files(directory, &names);
    }
    Ok(())
}

/// Adds the required memory size to each daemon's environment, because whoever starts ldmsd may not know it.
fn with_enough_memory(mut cluster: Cluster) -> Cluster {
    for daemon in cluster.daemons.values_mut() {
        if let Some((variable, size)) = default_memory_variable(daemon) {
            daemon.environment.insert(variable.to_owned(), size.to_owned());
        }
    }
    cluster
}

fn find_daemon_name<'c>(cluster: &'c Cluster, daemon: &str) -> anyhow::Result<&'c Name> {
    let wanted = Name::from(daemon);
    match cluster.daemons.get_key_value(&wanted) {
        Some((name, _)) => Ok(name),
        None => {
            let near = nearest(daemon, cluster.daemons.keys().map(Name::as_str));
            let hint = near.map(|name| format!("; did you mean `{name}`?")).unwrap_or_default();
            bail!("{}{hint}", StartupError::Unknown(wanted))
        }
    }
}

/// Runs `work` for each item, with one thread per CPU. If several items fail, returns the error of the earliest.
fn in_parallel<T: Sync, E: Send>(items: &[T], work: impl Fn(&T) -> Result<(), E> + Sync) -> Result<(), E> {
    let threads = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        let parts = items.chunks(items.len().div_ceil(threads).max(1));
        let workers: Vec<_> = parts.map(|part| scope.spawn(|| part.iter().try_for_each(&work))).collect();
        workers.into_iter().try_for_each(|worker| worker.join().unwrap_or_else(|panic| panic::resume_unwind(panic)))
    })
}

fn file_name(daemon: &Name) -> String {
    format!("{}.conf", daemon.file_stem())
}

/// Warns about generated files of daemons that have left the cluster: an ldmsd that is started with such a file
/// duplicates the collection of other daemons. The files are not deleted, because they may belong to another cluster or
/// still be needed.
fn warn_about_stale_files(directory: &Path, names: &[&Name]) {
    let current: BTreeSet<String> = names.iter().map(|name| file_name(name)).collect();
    let Ok(entries) = fs::read_dir(directory) else { return };
    let found = entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned());
    let mut stale: Vec<Name> = found
        .filter(|name| name.ends_with(".conf") && !current.contains(name) && is_generated(&directory.join(name)))
        .map(Name::from)
        .collect();
    stale.sort();
    let named: Vec<&str> = stale.iter().take(MAX_NAMES_IN_WARNING).map(Name::as_str).collect();
    match stale.len() {
        0 => {}
        1 => errln!(
            "warning: 1 generated file belongs to no daemon of this cluster and was not deleted: {}",
            named.join(", ")
        ),
        number => {
            let more = if number > named.len() { ", …" } else { "" };
            errln!(
                "warning: {number} generated files belong to no daemon of this cluster and were not deleted: {}{more}",
                named.join(", ")
            );
        }
    }
}

fn is_generated(path: &Path) -> bool {
    let mut beginning = vec![0; MARK.len()];
    File::open(path).and_then(|mut file| file.read_exact(&mut beginning)).is_ok() && beginning == MARK.as_bytes()
}
