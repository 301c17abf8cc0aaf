//! `generate`: generates v4 configuration files, with which ldmsd runs without maestro.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{panic, thread};

use anyhow::{Context, bail};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{ArgGroup, Args};

use super::{Selection, printing};
use crate::cli;
use crate::cli::output::{errln, outln};
use crate::cli::selection::read_cluster;
use crate::config::model::{Cluster, find_daemons};
use crate::config::parse::Purpose;
use crate::desired::startup::{MARK, Omission, StartupFiles};
use crate::ldmsd::Numbering;
use crate::runtime::is_outage;
use crate::supervisor::{LdmsdProgram, replace_private_file, taken_localhost_ports};
use crate::util::words::pluralize;
use crate::util::{Name, NameSet, excerpt, hostlist};

/// How many file names the warning about stale files lists.
const MAX_NAMES_IN_WARNING: usize = 5;

/// The options of `maestro_ctrl generate`.
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("what").required(true).multiple(true).args(["output", "daemon_name"]))]
pub struct GenerateArguments {
    /// Write the file of each daemon to DIR/DAEMON.conf
    #[arg(short = 'p', long, aliases = ["generate-config-path", "output_path"], value_name = "DIR")]
    output: Option<PathBuf>,

    /// Print the file of this daemon. With --output, write only the file of this daemon
    #[arg(short = 'n', long = "daemon_name", value_name = "NAME")]
    daemon_name: Option<String>,

    /// The LDMS version to generate files for. Use 4.5 for later versions too [default: the version of the ldmsd that
    /// runs this program through `ldmsd -y`, otherwise 4.5]
    #[arg(long, value_name = "VERSION", value_parser = ldms_version())]
    ldms_version: Option<Numbering>,
}

fn ldms_version() -> impl TypedValueParser<Value = Numbering> {
    PossibleValuesParser::new(["4.4", "4.5"]).map(|text| if text == "4.4" { Numbering::V44 } else { Numbering::V45 })
}

/// Writes or prints configuration files. A printed file comes with the warnings about the cluster as a whole only if
/// `wants_all_warnings`.
///
/// # Errors
/// See [`write_files`].
pub async fn generate(
    selection: &Selection,
    arguments: &GenerateArguments,
    wants_all_warnings: bool,
) -> anyhow::Result<()> {
    let purpose = if wants_all_warnings { Purpose::GenerateFiles } else { Purpose::GenerateOneFile };
    let version = arguments.ldms_version;
    match (&arguments.output, arguments.daemon_name.as_deref()) {
        (Some(directory), daemon) => write_files(selection, directory, daemon, version).await,
        (None, daemon) => print(selection, purpose, daemon.context("give --output or --daemon_name")?, version).await,
    }
}

/// Prints the configuration file of one daemon.
///
/// # Errors
/// The cluster cannot be read or has no such daemon, or a v4 file cannot express the daemon's configuration.
async fn print(
    selection: &Selection,
    purpose: Purpose,
    daemon: &str,
    version: Option<Numbering>,
) -> anyhow::Result<()> {
    let cluster = read(selection, purpose).await?;
    let name = find_daemon_name(&cluster, daemon)?;
    let mut files = for_ldmsd(StartupFiles::of_daemon(&cluster, name), version).await;
    // Under `ldmsd -y`, this is the daemon's own host.
    if files.listens_for_slurm(name) && LdmsdProgram::of_caller().await.is_some() {
        files = files.with_taken_ports(taken_localhost_ports(&[&cluster.daemons[name]]).await);
    }
    let file = files.generate(name)?;
    warn_about_omissions(&[(name, file.omitted)]);
    printing::print(&file.text)?;
    // The process is about to exit, and freeing a cluster of 30,000 daemons would take a tenth of its run time.
    std::mem::forget((cluster, files));
    Ok(())
}

/// Writes the configuration file of each daemon, or only of `daemon`, to `directory`, which is created if necessary.
///
/// Files are replaced atomically, and unchanged files are not touched. Only the owner can read the files, because they
/// may contain passwords.
///
/// # Errors
/// - The cluster cannot be read, or a file cannot be written.
/// - A v4 file cannot express a daemon's configuration. The files of the other daemons are written first.
pub async fn write_files(
    selection: &Selection,
    directory: &Path,
    daemon: Option<&str>,
    version: Option<Numbering>,
) -> anyhow::Result<()> {
    let purpose = if daemon.is_some() { Purpose::GenerateOneFile } else { Purpose::GenerateFiles };
    let cluster = read(selection, purpose).await?;
    let (names, files) = match daemon.map(|daemon| find_daemon_name(&cluster, daemon)).transpose()? {
        Some(name) => (vec![name], StartupFiles::of_daemon(&cluster, name)),
        None => (cluster.daemons.keys().collect(), StartupFiles::of(&cluster)),
    };
    let files = for_ldmsd(files, version).await;
    fs::create_dir_all(directory).with_context(|| format!("cannot create directory {}", directory.display()))?;
    let outcomes = in_parallel(&names, |name| {
        let file = match files.generate(name) {
            Ok(file) => file,
            Err(error) => return anyhow::Ok(Err((*name, error))),
        };
        let path = directory.join(file_name(name));
        let was_written =
            replace_private_file(&path, &file.text).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(Ok((*name, file.omitted, was_written)))
    })?;
    let (mut omissions, mut failures, mut written) = (Vec::new(), Vec::new(), 0);
    for outcome in outcomes {
        match outcome {
            Ok((name, omitted, was_written)) => {
                omissions.push((name, omitted));
                written += usize::from(was_written);
            }
            Err(failure) => failures.push(failure),
        }
    }
    warn_about_omissions(&omissions);
    if failures.is_empty() {
        outln!("LDMSD v4 config files generated");
    }
    let unchanged = omissions.len() - written;
    errln!("{}: {} written, {unchanged} unchanged", directory.display(), pluralize(written, "file"));
    if daemon.is_none() {
        warn_about_stale_files(directory, &names);
    }
    if let Some((_, error)) = failures.first() {
        let failed: NameSet = failures.iter().map(|(name, _)| (*name).clone()).collect();
        bail!("{error}. No file was written for {}; any earlier file is unchanged", failed.excerpt());
    }
    Ok(())
}

async fn read(selection: &Selection, purpose: Purpose) -> anyhow::Result<Arc<Cluster>> {
    let cluster = match &selection.ldms_config {
        Some(path) => {
            let file = cli::read_cluster_file(path, purpose)?;
            cli::print_warnings(path, &file);
            file.cluster
        }
        None => match read_cluster(selection).await {
            Err(error) if is_outage(&error) => {
                bail!("{error:#}\nTo generate the files without etcd, add `--ldms_config FILE`")
            }
            cluster => cluster?,
        },
    };
    Ok(Arc::new(cluster))
}

/// Adapts the files to the given version of LDMS, or else to the ldmsd that runs this program.
async fn for_ldmsd(files: StartupFiles, version: Option<Numbering>) -> StartupFiles {
    let version = match version {
        Some(version) => version,
        None => LdmsdProgram::of_caller().await.and_then(|ldmsd| ldmsd.version).unwrap_or(Numbering::V45),
    };
    files.for_version(version).with_default_memory()
}

/// Warns once about each command or object that the files of some daemons omit.
pub(super) fn warn_about_omissions(omitted_by_daemon: &[(&Name, Vec<Omission>)]) {
    let mut daemons_by_omission: BTreeMap<&Omission, Vec<&Name>> = BTreeMap::new();
    for (daemon, omissions) in omitted_by_daemon {
        omissions.iter().for_each(|omission| daemons_by_omission.entry(omission).or_default().push(daemon));
    }
    for (Omission { what, reason }, daemons) in daemons_by_omission {
        errln!("warning: {what} is omitted from the configuration of {}, because {reason}", hostlist::fold(&daemons));
    }
}

fn find_daemon_name<'c>(cluster: &'c Cluster, daemon: &str) -> anyhow::Result<&'c Name> {
    // A daemon may be named after its host, and share that host with others.
    if let Some((name, _)) = cluster.daemons.get_key_value(&Name::from(daemon)) {
        return Ok(name);
    }
    match find_daemons(cluster, &[daemon])?.as_slice() {
        [only] => Ok(&only.name),
        several => {
            let names = hostlist::fold(several.iter().map(|daemon| &daemon.name));
            bail!("`{}` stands for several daemons. Name one of {}", excerpt(daemon), excerpt(&names))
        }
    }
}

/// Runs `work` for each item, with one thread per CPU. If several items fail, returns the error of the earliest.
fn in_parallel<T: Sync, R: Send, E: Send>(items: &[T], work: impl Fn(&T) -> Result<R, E> + Sync) -> Result<Vec<R>, E> {
    let threads = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        let parts = items.chunks(items.len().div_ceil(threads).max(1));
        let workers: Vec<_> = parts.map(|part| scope.spawn(|| part.iter().map(&work).collect::<Vec<_>>())).collect();
        let results =
            workers.into_iter().map(|worker| worker.join().unwrap_or_else(|panic| panic::resume_unwind(panic)));
        results.flatten().collect()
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
