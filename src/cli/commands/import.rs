//! `import`: generates a cluster YAML file from ldmsd configuration files, or from the state of running daemons.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow, bail};
use clap::Args;

use super::printing::{print, warn_if_has_secrets};
use crate::agent::{Sections, snapshot};
use crate::cli::output::errln;
use crate::config::model::AuthDomain;
use crate::config::parse;
use crate::import;
use crate::import::{ConfigurationFile, Limit, MAX_DAEMONS, Remark, RemarkKind, render_running_daemon};
use crate::ldmsd::auth::{Auth, AuthMethod};
use crate::ldmsd::{Client, ConnectOptions, Observation};
use crate::supervisor::replace_private_file;
use crate::util::address::host_and_port;
use crate::util::input::{self, SizeLimit};
use crate::util::{hostlist, printable, words};

/// The arguments of `maestro_ctrl import`.
#[derive(Debug, Clone, Args)]
pub struct ImportArguments {
    /// The files to import; `-` reads standard input. A file can be an ldmsd configuration file, a script or systemd
    /// unit that starts ldmsd, or a list of running daemons with `HOST: ARGUMENTS` on each line
    #[arg(value_name = "FILE", required_unless_present = "live")]
    files: Vec<PathBuf>,

    /// Also query these running daemons, such as node-[1-40]:411. A running ldmsd does not report the options of its
    /// plugins
    #[arg(long, value_name = "HOST:PORT", num_args = 1..)]
    live: Vec<String>,

    /// With --live, the authentication method of the daemons: none, naive, ovis or munge
    #[arg(long, value_name = "PLUGIN", default_value = "none", requires = "live")]
    auth: String,

    /// With --live, the secret file for `ovis` authentication
    #[arg(long, value_name = "FILE", requires = "live")]
    conf: Option<String>,

    /// Write the YAML to this file instead of standard output
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,

    /// With --output, overwrite an existing file
    #[arg(long, requires = "output")]
    force: bool,
}

/// Advice for the case that scripts and systemd units do not reveal how ldmsd is started.
const PDSH_ADVICE: &str = "To import the command lines of the running daemons instead, copy their configuration files \
                         to this directory and run: pdsh -w HOSTS 'ps -ww -C ldmsd -o args=' | maestro_ctrl import -";
/// An address and a host name count as two hosts, because no name is resolved.
const HOST_NAME_ADVICE: &str = ". If a daemon is listed twice, give --live the host names that the files use";

/// Converts the input to a cluster YAML file, and prints or writes it. Lists omitted settings on standard error.
///
/// # Errors
/// - An input file cannot be read, or the output cannot be written.
/// - The YAML omits something that starts or configures an ldmsd.
/// - The YAML is invalid and has to be corrected manually. The message lists the errors.
pub async fn import(arguments: &ImportArguments) -> anyhow::Result<()> {
    let files: Vec<ConfigurationFile> = arguments.files.iter().map(|path| read(path)).collect::<Result<_, _>>()?;
    let (running, failed_queries) = query_live(arguments).await?;
    let copies = RefCell::default();
    // A script can continue without a file that is missing, but a file that is too large ends the import.
    let too_large = RefCell::new(None);
    let included = |pattern: &str, from: &str| {
        let paths = resolve_included_paths(pattern, from, &arguments.files, &copies)?;
        read_all(&paths).map_err(|error| {
            let message = format!("{error:#}");
            if error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::FileTooLarge) {
                too_large.borrow_mut().get_or_insert(error.context(printable(from).into_owned()));
            }
            message
        })
    };
    let (cluster, remarks) = import::import(&files, &running, &included)?;
    if let Some(error) = too_large.into_inner() {
        return Err(error);
    }
    if cluster.daemons.is_empty() {
        remarks.iter().for_each(|remark| errln!("{remark}"));
        bail!("found no ldmsd to import. {PDSH_ADVICE}");
    }
    let yaml = parse::write(&cluster);
    match &arguments.output {
        None => _ = print(&yaml)?,
        Some(path) if path.exists() && !arguments.force => {
            bail!("{} already exists. Add --force to overwrite the file, or choose another name", path.display())
        }
        Some(path) => {
            replace_private_file(path, &yaml).with_context(|| format!("cannot write {}", path.display()))?;
        }
    }
    remarks.iter().for_each(|remark| errln!("{remark}"));
    if !arguments.live.is_empty() {
        errln!(
            "a running ldmsd does not report its environment, options, subscriptions, permissions or plugin options. \
             Add these settings, such as the paths of stores, to the YAML file manually"
        );
    }
    warn_if_has_secrets(&yaml);
    let name = arguments.output.as_deref().unwrap_or(Path::new("the YAML"));
    let (read, diagnostics) = parse::read_cluster(&name.display().to_string(), &yaml);
    if read.is_none() {
        let hint = if files.is_empty() || running.is_empty() { "" } else { HOST_NAME_ADVICE };
        let errors = parse::report(&diagnostics);
        bail!("{errors}\nthe generated YAML file is invalid. Correct the errors above manually{hint}");
    }
    diagnostics.iter().for_each(|warning| errln!("{warning}"));
    let inputs = words::pluralize(files.len() + running.len(), if running.is_empty() { "file" } else { "source" });
    errln!("imported {} from {inputs}", words::pluralize(cluster.daemons.len(), "daemon"));
    if failed_queries == 0 && !remarks.iter().any(Remark::is_missing) {
        return Ok(());
    }
    let is_unclear = remarks.iter().any(|remark| remark.kind == RemarkKind::NotFollowed);
    bail!(
        "the import is incomplete; the messages above list what is missing{}",
        if is_unclear { format!(". {PDSH_ADVICE}") } else { String::new() }
    )
}

/// Queries the daemons of `--live`. Returns their configurations and the number of failed queries. Each failure is
/// printed to standard error.
async fn query_live(arguments: &ImportArguments) -> anyhow::Result<(Vec<ConfigurationFile>, usize)> {
    if arguments.live.is_empty() {
        return Ok((Vec::new(), 0));
    }
    let count = arguments.live.iter().filter_map(|hosts| hostlist::count(hosts)).fold(0, u64::saturating_add);
    if count > MAX_DAEMONS as u64 {
        bail!("--live: {}", Limit::Daemons);
    }
    let options: BTreeMap<String, String> =
        arguments.conf.iter().map(|conf| ("conf".to_owned(), conf.clone())).collect();
    let auth = AuthDomain::of_default(&arguments.auth, options);
    let method = AuthMethod::from_options(&auth.plugin, &auth.options)?;
    let mut queries = Vec::new();
    let expanded = |address: &String| hostlist::expand(address).unwrap_or_else(|_| vec![address.clone()]);
    for address in arguments.live.iter().flat_map(expanded) {
        let (host, port) = host_and_port(&address)
            .with_context(|| format!("--live expects HOST:PORT, not `{address}`. Put any file names before --live"))?;
        let options = ConnectOptions::new(host, port, Auth { domain: auth.name.to_string(), method: method.clone() });
        let (host, auth) = (host.to_owned(), auth.clone());
        queries.push(tokio::spawn(async move {
            let observation = observe(options).await;
            let observation =
                observation.map_err(|error| anyhow!("{host}:{port}: {}{error}", RemarkKind::Omitted.prefix()))?;
            anyhow::Ok(render_running_daemon((&host, port), &auth, &observation))
        }));
    }
    let mut running = Vec::new();
    let mut failed_queries = 0;
    for each in queries {
        match each.await.map_err(|error| anyhow!(error)).flatten() {
            Ok(daemon) => running.push(daemon),
            Err(error) => {
                errln!("{}", printable(&format!("{error:#}")));
                failed_queries += 1;
            }
        }
    }
    if running.is_empty() && arguments.files.is_empty() {
        bail!("none of the daemons given with --live could be queried");
    }
    Ok((running, failed_queries))
}

/// Reads a file or standard input. A systemd unit is followed by its drop-in files.
fn read(path: &Path) -> anyhow::Result<ConfigurationFile> {
    let mut file = read_one(path)?;
    if path.extension().is_some_and(|extension| extension == "service") {
        for drop_in in matching_paths(Path::new(&format!("{}.d/*.conf", file.path))) {
            file.text.extend(["\n", &read_one(&drop_in)?.text]);
            SizeLimit::CONFIGURATION.check(file.text.len()).with_context(|| cannot_read(&file.path))?;
        }
    }
    Ok(file)
}

fn read_one(path: &Path) -> anyhow::Result<ConfigurationFile> {
    let (name, bytes) = if path == Path::new("-") {
        ("standard input".to_owned(), input::read(io::stdin(), SizeLimit::CONFIGURATION))
    } else {
        (path.display().to_string(), input::read_file(path, SizeLimit::CONFIGURATION))
    };
    let bytes = bytes.with_context(|| cannot_read(&name))?;
    Ok(ConfigurationFile::decode(name, &bytes))
}

/// Reads the files that one `include` or command names. The size limit applies to their sum.
fn read_all(paths: &[PathBuf]) -> anyhow::Result<Vec<ConfigurationFile>> {
    let mut files = Vec::new();
    let mut bytes = 0;
    for path in paths {
        if is_executable_binary(path) {
            bail!("{} is a compiled program", path.display());
        }
        let file = read(path)?;
        bytes += file.text.len();
        SizeLimit::CONFIGURATION.check(bytes).with_context(|| {
            format!("{} together with the other files that match the pattern", cannot_read(&file.path))
        })?;
        files.push(file);
    }
    Ok(files)
}

/// Returns whether a file is in ELF format. Scripts name many compiled programs, which must not be parsed as scripts.
fn is_executable_binary(path: &Path) -> bool {
    let mut magic = [0; 4];
    path.is_file() && File::open(path).and_then(|mut file| file.read_exact(&mut magic)).is_ok() && magic == *b"\x7fELF"
}

fn cannot_read(name: &str) -> String {
    format!("cannot read {}", printable(name))
}

/// Resolves a path that an `include` or a script in the file `from` names. The last component may contain `*` and `?`.
///
/// The path is tried relative to the directory of `from`, and then to the working directory. The files may have been
/// copied from another host, so the fallback is a file of the same name among the `given` files or next to `from`.
/// `copies` records the original path that each such copy stands for.
fn resolve_included_paths(
    pattern: &str,
    from: &str,
    given: &[PathBuf],
    copies: &RefCell<BTreeMap<PathBuf, String>>,
) -> Result<Vec<PathBuf>, String> {
    let directory = Path::new(from).parent().unwrap_or(Path::new(""));
    let found = [directory.join(pattern), PathBuf::from(pattern)]
        .iter()
        .map(|path| matching_paths(path))
        .find(|paths| !paths.is_empty());
    let copied = || {
        // Try the longest path suffix first, because its directories distinguish copies that have the same name.
        let parts: Vec<_> = Path::new(pattern).iter().collect();
        let mut ends = (0..parts.len()).map(|first| parts[first..].iter().collect::<PathBuf>());
        let named =
            |end: &PathBuf| given.iter().find(|given| given.ends_with(end) && **given != Path::new(from)).cloned();
        ends.find_map(|end| {
            named(&end)
                .map(|path| vec![path])
                .or(Some(matching_paths(&directory.join(end))).filter(|paths| !paths.is_empty()))
        })
    };
    let paths = match found {
        Some(paths) => paths,
        None => {
            let paths = copied().ok_or_else(|| {
                if directory.join(pattern).exists() {
                    format!("{pattern} is not a regular file within the limit of {}", SizeLimit::CONFIGURATION)
                } else {
                    format!("{pattern} was not found")
                }
            })?;
            for path in &paths {
                let mut copies = copies.borrow_mut();
                // The last component of the pattern may match several files.
                let original = Path::new(pattern).with_file_name(path.file_name().unwrap_or_default());
                let original = original.display().to_string();
                let other = copies.entry(path.clone()).or_insert_with(|| original.clone());
                if *other != original {
                    return Err(format!(
                        "{} could be a copy of either {other} or {original}. Copy both files into directories named \
                         like the original ones",
                        path.display()
                    ));
                }
            }
            paths
        }
    };
    // Use the spelling from the command line, so that each file is counted once.
    let paths =
        paths.into_iter().map(|path| given.iter().find(|given| is_same_file(given, &path)).cloned().unwrap_or(path));
    Ok(paths.collect())
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    one == other || one.file_name() == other.file_name() && one.canonicalize().ok() == other.canonicalize().ok()
}

fn matching_paths(pattern: &Path) -> Vec<PathBuf> {
    let name = pattern.file_name().map_or_default(|name| name.to_string_lossy().into_owned());
    if !name.contains(['*', '?']) {
        return if pattern.is_file() { vec![pattern.to_owned()] } else { Vec::new() };
    }
    let expression = regex::escape(&name).replace("\\*", ".*").replace("\\?", ".");
    let Ok(expression) = regex::Regex::new(&format!("^{expression}$")) else { return Vec::new() };
    let directory = pattern.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."));
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let named = entries.filter(|entry| expression.is_match(&entry.file_name().to_string_lossy()));
    let mut paths: Vec<PathBuf> = named.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

/// The status sections that an import queries.
const IMPORTED_SECTIONS: Sections =
    Sections { aggregates: true, samples: true, advertises: true, listens: true, starts_with: false, is_sole: false };

async fn observe(options: ConnectOptions) -> anyhow::Result<Observation> {
    let mut client = Client::connect(options).await?;
    let mut observation = Observation::default();
    snapshot::observe(&mut client, IMPORTED_SECTIONS).await?.update(&mut observation);
    Ok(observation)
}
