//! Provides the file with which a daemon starts if its full configuration file keeps ending it.
//!
//! Over the network, a rejected command costs only its own object. In a file, it ends the ldmsd.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::Path;
use std::time::Duration;

use super::files::DaemonPaths;
use super::open_daemons::would_reopen;
use super::private_file::{self, replace_private_file};
use crate::config::model::{AuthDomain, Daemon};
use crate::desired::startup::{StartupError, StartupFiles};
use crate::ldmsd::auth::{Auth, AuthMethod};
use crate::ldmsd::observation::ObservedPlugin;
use crate::ldmsd::{Client, Command, ConnectOptions, Verb};
use crate::report::catalog::events::supervision::Exit;

/// An updater looks a metric set up at its first tick, and a fatal policy has failed by the second sample.
const TRIAL_INTERVALS: u32 = 3;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fallback {
    source: Source,
    /// How long the daemon needs to take and to store its first samples.
    pub(super) first_samples: Duration,
    /// Until maestro adds the plugins, the daemon delivers nothing, so that a restart costs nothing.
    pub(super) is_useless_alone: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Source {
    /// The file without plugins and storage policies, and the endpoint over which maestro adds them.
    WithoutPlugins { conf: String, host: String, port: u16, auth: AuthDomain },
    /// The last file with which the daemon ran, because maestro cannot configure it.
    LastGoodFile,
}

impl Fallback {
    /// # Errors
    /// A file cannot express the daemon's configuration.
    pub(crate) fn of(daemon: &Daemon, files: &StartupFiles) -> Result<Fallback, StartupError> {
        let source = match daemon.control_endpoint() {
            Some(endpoint) => Source::WithoutPlugins {
                conf: files.file_without_plugins(&daemon.name)?,
                host: daemon.host_of(endpoint).to_owned(),
                port: endpoint.port,
                auth: endpoint.auth.in_effect().clone(),
            },
            None => Source::LastGoodFile,
        };
        let is_useless_alone = source != Source::LastGoodFile && !files.passes_sets_on(&daemon.name);
        Ok(Fallback { source, is_useless_alone, first_samples: files.longest_interval(&daemon.name) * TRIAL_INTERVALS })
    }

    pub(super) fn is_last_good_file(&self) -> bool {
        self.source == Source::LastGoodFile
    }

    /// Returns the text of the file for the start after `exit`; `None` if there is none that differs from the `full` one.
    pub(super) fn conf(&self, paths: &DaemonPaths, full: &str, exit: &Exit) -> Option<String> {
        let other = |path: &Path| read(path).filter(|conf| conf != full && !would_reopen(conf, full));
        match (&self.source, exit) {
            (Source::WithoutPlugins { conf, .. }, _) => (conf != full).then(|| conf.clone()),
            // If ldmsd rejects a line that it has accepted before, the cause is outside the file, such as a late device.
            (Source::LastGoodFile, Exit::Status(_)) => other(&paths.good_conf),
            (Source::LastGoodFile, _) => other(&paths.good_conf).or_else(|| other(&paths.older_conf)),
        }
    }

    /// Saves the file with which an unmanaged daemon runs. The previous file is kept, because a fatal storage policy
    /// crashes the daemon only when a sample arrives.
    pub(super) fn save(&self, paths: &DaemonPaths, full: &str) -> io::Result<()> {
        if self.is_last_good_file() {
            if read(&paths.good_conf).is_some_and(|previous| previous != full) {
                fs::rename(&paths.good_conf, &paths.older_conf)?;
            }
            replace_private_file(&paths.good_conf, full)?;
        }
        Ok(())
    }

    /// Queries whether maestro has added plugins to the daemon, which runs with this fallback.
    pub(super) async fn is_completed_by_maestro(&self) -> bool {
        let Source::WithoutPlugins { host, port, auth, .. } = &self.source else { return false };
        let Ok(method) = AuthMethod::from_options(&auth.plugin, &auth.options) else { return false };
        let options = ConnectOptions::new(host, *port, Auth { domain: auth.name.to_string(), method });
        let Ok(mut client) = Client::connect(options).await else { return false };
        let response = client.request(Command::new(Verb::PlugnStatus)).await.ok();
        let plugins = response.and_then(|response| response.json::<Vec<ObservedPlugin>>().ok());
        // A daemon that is too busy to list its plugins has been given work.
        plugins.is_none_or(|plugins| !plugins.is_empty())
    }
}

fn read(path: &Path) -> Option<String> {
    private_file::open(path, OpenOptions::new().read(true)).and_then(io::read_to_string).ok()
}
