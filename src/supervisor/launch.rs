//! Builds the command line and the environment of a daemon's process, and locates the ldmsd executable.

use std::collections::BTreeMap;
use std::env;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

use super::LdmsdProgram;
use crate::config::model::Daemon;
use crate::report::ClusterEvent;
use crate::report::catalog::events::supervision::VariablesIgnored;
use crate::util::HasVariable;
use crate::util::{NameSet, size};

/// Keeps an ldmsd of LDMS 4.4 from detaching.
pub(super) const FOREGROUND_OPTION: &str = "-F";

/// The program, arguments and environment with which a daemon is started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Launch {
    /// The absolute path of ldmsd.
    pub program: PathBuf,
    pub arguments: Vec<OsString>,
    /// The variables that are added to the environment, or replaced in it.
    pub environment: BTreeMap<String, String>,
}

impl Launch {
    /// Describes how to start a daemon that reads its whole configuration from a file, including its options and
    /// listening addresses. These are not repeated on the command line, because ldmsd rejects duplicate settings.
    pub(crate) fn with_file(program: &LdmsdProgram, daemon: &Daemon, conf: &Path, log: &Path) -> Launch {
        Launch::new(program, daemon, vec!["-c".into(), conf.into(), "-l".into(), log.into()])
    }

    /// Describes how to start a daemon that only listens on its control endpoint, over which maestro configures it.
    /// Returns `None` if the daemon has no such endpoint.
    pub(crate) fn bare(program: &LdmsdProgram, daemon: &Daemon, log: &Path) -> Option<Launch> {
        let endpoint = daemon.control_endpoint()?;
        let mut listen = format!("{}:{}", endpoint.xprt, endpoint.port);
        if !endpoint.bind_all {
            listen = format!("{listen}:{}", daemon.host_of(endpoint));
        }
        let mut arguments: Vec<OsString> = vec!["-l".into(), log.into(), "-x".into(), listen.into()];
        if endpoint.auth.plugin != "none" {
            arguments.extend(["-a".into(), endpoint.auth.plugin.clone().into()]);
            for (key, value) in &endpoint.auth.options {
                arguments.extend(["-A".into(), format!("{key}={value}").into()]);
            }
        }
        if let Some(memory) = ["memory", "set_memory"].iter().find_map(|key| daemon.options.get(*key)) {
            // The value may use the syntax of the configuration file command, `size=2GB`.
            arguments.extend(["-m".into(), size::whole(memory.trim_prefix("size=")).into()]);
        }
        Some(Launch::new(program, daemon, arguments))
    }

    fn new(program: &LdmsdProgram, daemon: &Daemon, mut arguments: Vec<OsString>) -> Launch {
        if program.needs_foreground_option() {
            arguments.insert(0, FOREGROUND_OPTION.into());
        }
        Launch { program: program.path.clone(), arguments, environment: environment(daemon) }
    }

    /// Sets an environment variable for the daemon, unless the cluster configuration sets it.
    pub(crate) fn with_default(mut self, variable: &str, value: &str) -> Launch {
        self.environment.entry(variable.to_owned()).or_insert_with(|| value.to_owned());
        self
    }
}

/// Environment variables that make the dynamic loader inject code into a program. They are never passed on from the
/// configuration, because the daemon often runs as root. `LD_LIBRARY_PATH` is allowed: an LDMS that is installed
/// outside the system directories needs it to find its own libraries.
const CODE_INJECTION_VARIABLES: [&str; 2] = ["LD_AUDIT", "LD_PRELOAD"];

/// Returns the configured variables that the process needs at startup, for libraries and options that read the
/// environment. Values that refer to other variables are omitted, because the daemon expands them itself.
fn environment(daemon: &Daemon) -> BTreeMap<String, String> {
    let literal = daemon.environment.iter().filter(|(_, value)| !value.has_variable());
    let harmless = literal.filter(|(variable, _)| !CODE_INJECTION_VARIABLES.contains(&variable.as_str()));
    harmless.map(|(variable, value)| (variable.clone(), value.clone())).collect()
}

/// Returns an event that lists the configured variables which are withheld from these daemons, or `None` if there are
/// none.
pub(crate) fn withheld_variables<'d>(daemons: impl IntoIterator<Item = &'d Daemon>) -> Option<ClusterEvent> {
    let mut withheld: BTreeMap<&str, NameSet> = BTreeMap::new();
    for daemon in daemons {
        for variable in
            CODE_INJECTION_VARIABLES.into_iter().filter(|variable| daemon.environment.contains_key(*variable))
        {
            withheld.entry(variable).or_default().insert(daemon.name.clone());
        }
    }
    (!withheld.is_empty()).then(|| VariablesIgnored { daemons_by_variable: withheld }.into())
}

/// Returns the absolute path of ldmsd: `explicit`, or the first match in `search_path`, the value of `PATH`.
///
/// # Errors
/// Fails if no ldmsd is found. The message lists the directories that were searched and suggests a fix.
pub(crate) fn find_ldmsd(explicit: Option<&Path>, search_path: Option<&OsStr>) -> anyhow::Result<PathBuf> {
    let found = match explicit {
        Some(explicit) => {
            let metadata =
                fs::metadata(explicit).with_context(|| format!("cannot use {} as ldmsd", explicit.display()))?;
            ensure!(is_program(&metadata), "cannot use {} as ldmsd: it is not an executable file", explicit.display());
            explicit.to_owned()
        }
        None => find_program(Path::new("ldmsd"), search_path.unwrap_or_default()).with_context(|| {
            format!(
                "ldmsd was not found in PATH ({}). Add its directory, often PREFIX/sbin, to PATH, or specify \
                 --ldmsd FILE",
                search_path.unwrap_or_default().display()
            )
        })?,
    };
    std::path::absolute(found).context("cannot determine the working directory")
}

/// Returns the executable that `name` refers to. A name without a slash is searched for in `search_path`.
pub(crate) fn find_program(name: &Path, search_path: &OsStr) -> Option<PathBuf> {
    let is_path = name.as_os_str().as_encoded_bytes().contains(&b'/');
    let directories = env::split_paths(search_path).filter(|directory| !is_path && !directory.as_os_str().is_empty());
    let mut candidates = directories.map(|directory| directory.join(name)).chain(is_path.then(|| name.to_owned()));
    candidates.find(|candidate| fs::metadata(candidate).is_ok_and(|metadata| is_program(&metadata)))
}

fn is_program(metadata: &fs::Metadata) -> bool {
    metadata.is_file() && metadata.permissions().mode() & 0o111 != 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::Numbering;
    use crate::util::Name;

    const YAML: &str = r#"
daemons:
  - names: "agg-[1-2]"
    hosts: "node-[1-2]"
    environment: { LDMS_COMPONENT_ID: 7, LABEL: "${HOSTNAME}/agg" }
    memory: 2GB
    endpoints:
      - { names: "agg-[1-2]-e", ports: "[10101]", xprt: sock, maestro_comm: True,
          auth: { name: o, plugin: ovis, conf: /etc/secret } }
  - names: idle
    hosts: node-3
    set_memory: { size: 1GB }
    endpoints:
      - { names: idle-e, ports: "[10102]", xprt: sock, maestro_comm: True, bind_all: True }
  - names: foreign
    hosts: node-4
    endpoints:
      - { names: foreign-e, ports: "[10103]", xprt: sock }
"#;

    fn daemon(name: &str) -> Daemon {
        let cluster = crate::config::parse::parse_valid(YAML);
        cluster.daemons.get(&Name::from(name)).unwrap().clone()
    }

    fn ldmsd() -> LdmsdProgram {
        LdmsdProgram { path: "/bin/ldmsd".into(), version: Some(Numbering::V45) }
    }

    fn line(launch: &Launch) -> String {
        let words: Vec<&str> = launch.arguments.iter().map(|argument| argument.to_str().unwrap()).collect();
        words.join(" ")
    }

    #[test]
    fn bare_command_line_specifies_the_control_endpoint() {
        let bare = |name: &str| Launch::bare(&ldmsd(), &daemon(name), "/d/l".as_ref());
        assert_eq!(line(&bare("agg-2").unwrap()), "-l /d/l -x sock:10101:node-2 -a ovis -A conf=/etc/secret -m 2GB");
        assert_eq!(line(&bare("idle").unwrap()), "-l /d/l -x sock:10102 -m 1GB");
        assert_eq!(bare("foreign"), None);
    }

    #[test]
    fn literal_variables_are_set_at_startup() {
        let launch = Launch::bare(&ldmsd(), &daemon("agg-1"), "/d/l".as_ref()).unwrap();
        let expected = BTreeMap::from([("LDMS_COMPONENT_ID".to_owned(), "7".to_owned())]);
        assert_eq!(launch.environment, expected);
        let launch = launch.with_default("HOSTNAME", "node-1").with_default("LDMS_COMPONENT_ID", "1");
        assert_eq!((&*launch.environment["HOSTNAME"], &*launch.environment["LDMS_COMPONENT_ID"]), ("node-1", "7"));
    }

    #[test]
    fn code_injection_variables_are_withheld_and_reported() {
        let mut agg = daemon("agg-1");
        assert_eq!(withheld_variables([&agg]), None);
        for variable in ["LD_PRELOAD", "LD_AUDIT", "LD_LIBRARY_PATH"] {
            agg.environment.insert(variable.into(), "/tmp/x".into());
        }
        let other = Daemon { name: "agg-2".into(), ..agg.clone() };
        let launch = Launch::bare(&ldmsd(), &agg, "/d/l".as_ref()).unwrap();
        assert!(launch.environment.keys().eq(["LDMS_COMPONENT_ID", "LD_LIBRARY_PATH"]), "{:?}", launch.environment);
        let event = withheld_variables([&agg, &other]).unwrap();
        let ignored = &event.details.get::<VariablesIgnored>().unwrap().daemons_by_variable;
        assert!(ignored.keys().eq(&["LD_AUDIT", "LD_PRELOAD"]), "{ignored:?}");
        assert!(ignored.values().all(|daemons| daemons.folded() == "agg-[1-2]"), "{ignored:?}");
    }

    #[test]
    fn first_executable_in_the_search_path_is_used() {
        let directory = tempfile::tempdir().unwrap();
        let [text, program] = ["a", "b"].map(|name| directory.path().join(name));
        for (path, mode) in [(&text, 0o644), (&program, 0o755)] {
            fs::create_dir(path).unwrap();
            fs::write(path.join("ldmsd"), "").unwrap();
            fs::set_permissions(path.join("ldmsd"), fs::Permissions::from_mode(mode)).unwrap();
        }
        let search = |paths: &[&PathBuf]| find_ldmsd(None, Some(&env::join_paths(paths).unwrap()));
        assert_eq!(search(&[&text, &program]).unwrap(), program.join("ldmsd"));
        let error = search(&[&text]).unwrap_err().to_string();
        assert!(error.contains(text.to_str().unwrap()) && error.contains("--ldmsd"), "{error}");
        assert_eq!(find_ldmsd(Some(&program.join("ldmsd")), None).unwrap(), program.join("ldmsd"));
        assert!(find_ldmsd(Some(&text.join("ldmsd")), None).unwrap_err().to_string().contains("not an executable"));
    }
}
