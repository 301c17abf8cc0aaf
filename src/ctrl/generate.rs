//! `--generate-config-path` and `--daemon_name`: writes v4 configuration files, with which ldmsds start without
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
use crate::cluster::Cluster;
use crate::desired::startup::{MARK, StartupError, StartupFiles, enough_memory};
use crate::local::replace_private;
use crate::notation::Name;
use crate::notation::words::many;
use crate::spec::diagnostic::nearest;

/// How many file names the warning about stale files lists.
const NAMED_IN_WARNING: usize = 5;

/// Prints the configuration file of one daemon.
///
/// # Errors
/// The cluster cannot be read or has no such daemon, or a configuration file cannot hold what the daemon should be.
pub async fn print(selection: &Selection, daemon: &str) -> anyhow::Result<()> {
    let cluster = Arc::new(with_enough_memory(read_cluster(selection).await?));
    let name = find(&cluster, daemon)?;
    printing::print(&StartupFiles::of(&cluster)?.file(name)?)?;
    Ok(())
}

/// Writes the configuration file of each daemon, or of `daemon` alone, into a directory, which is made if need be.
///
/// At any moment a file has its former text or its new text, never a part of it. A file whose text stays the same is
/// not touched. Only its owner can read it, since it may hold passwords.
///
/// # Errors
/// The cluster cannot be read, or a configuration file cannot hold what a daemon should be; then nothing is written. Or
/// a file cannot be written; the text names it.
pub async fn generate(selection: &Selection, directory: &Path, daemon: Option<&str>) -> anyhow::Result<()> {
    let cluster = Arc::new(with_enough_memory(read_cluster(selection).await?));
    let names: Vec<&Name> = match daemon {
        Some(daemon) => vec![find(&cluster, daemon)?],
        None => cluster.daemons.keys().collect(),
    };
    let files = StartupFiles::of(&cluster)?;
    in_parallel(&names, |name| files.file(name).map(drop))?;

    fs::create_dir_all(directory).with_context(|| format!("cannot create directory {}", directory.display()))?;
    let written = AtomicUsize::new(0);
    in_parallel(&names, |name| {
        let path = directory.join(file_name(name));
        let file = files.file(name)?;
        if replace_private(&path, &file).with_context(|| format!("cannot write {}", path.display()))? {
            written.fetch_add(1, Ordering::Relaxed);
        }
        anyhow::Ok(())
    })?;
    outln!("LDMSD v4 config files generated");
    let written = written.into_inner();
    errln!("{}: {} written, {} unchanged", directory.display(), many(written, "file"), names.len() - written);
    if daemon.is_none() {
        warn_of_stale_files(directory, &names);
    }
    Ok(())
}

/// Whoever starts an ldmsd with its file may not know how much memory it needs, so the file says it.
fn with_enough_memory(mut cluster: Cluster) -> Cluster {
    for daemon in cluster.daemons.values_mut() {
        if let Some((variable, size)) = enough_memory(daemon) {
            daemon.environment.insert(variable.to_owned(), size.to_owned());
        }
    }
    cluster
}

fn find<'c>(cluster: &'c Cluster, daemon: &str) -> anyhow::Result<&'c Name> {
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

/// Runs `work` for each item, a part of them on each processor. Of several errors, the one of the earliest item is
/// returned.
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

/// Warns of files whose daemons have left the cluster. The files stay, since they may belong to another cluster, or
/// somebody may want them. But an ldmsd that is started with one collects what other daemons collect already.
fn warn_of_stale_files(directory: &Path, names: &[&Name]) {
    let current: BTreeSet<String> = names.iter().map(|name| file_name(name)).collect();
    let Ok(entries) = fs::read_dir(directory) else { return };
    let found = entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned());
    let mut stale: Vec<Name> = found
        .filter(|name| name.ends_with(".conf") && !current.contains(name) && is_generated(&directory.join(name)))
        .map(Name::from)
        .collect();
    stale.sort();
    let named: Vec<&str> = stale.iter().take(NAMED_IN_WARNING).map(Name::as_str).collect();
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
