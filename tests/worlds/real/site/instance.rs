//! A real maestro on its host.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::Sender;
use std::time::Duration;

use maestro::controller::{Rebalance, Settings};
use maestro::http::get_json;
use maestro::report::status::Status;
use maestro::simulation::testbed::Process;

use super::etcd::CLUSTER_OPTIONS;
use super::network::{Host, management_address};
use super::start_with_log;

pub(super) const PORT: u16 = 4411;
const POLL_EVERY: Duration = Duration::from_secs(2);
/// The leader waits for an instance that does not respond.
const POLL_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Instance {
    process: Option<Process>,
    /// The process that was told to exit, and may still be doing so.
    resigning: Option<Process>,
    pub(super) host: Host,
    pub(super) name: String,
    program: PathBuf,
    arguments: Vec<String>,
    is_paused: bool,
    pub(super) is_blind: bool,
    pub(super) is_cut_from_etcd: bool,
}

impl Instance {
    pub(super) fn maestro(name: &str, host: Host, programs: &Path, settings: &Settings, is_member: bool) -> Instance {
        let address_option = if is_member { "--member" } else { "--listen" };
        let mut arguments = vec![format!("{address_option}={name}:{PORT}"), format!("--state-dir={name}")];
        arguments.push("--max-removed=100".to_owned());
        arguments.extend(settings.standby.then(|| "--standby".to_owned()));
        arguments.extend((settings.rebalance == Rebalance::Sets).then(|| "--rebalance=sets".to_owned()));
        Instance::new(name, host, programs.join("maestro"), arguments)
    }

    /// The timeout is the Python maestro's quickest setting.
    pub(super) fn python(name: &str, host: Host, script: &Path) -> Instance {
        Instance::new(name, host, script.to_owned(), vec!["--timeout=1".to_owned()])
    }

    fn new(name: &str, host: Host, program: PathBuf, arguments: Vec<String>) -> Instance {
        Instance {
            process: None,
            resigning: None,
            host,
            name: name.to_owned(),
            program,
            arguments,
            is_paused: false,
            is_blind: false,
            is_cut_from_etcd: false,
        }
    }

    /// Requests the status for as long as the host exists.
    pub(super) fn poll_status(&self, statuses: Sender<Status>) {
        let address = format!("{}:{PORT}", management_address(self.host.number));
        self.host.spawn(async move {
            loop {
                tokio::time::sleep(POLL_EVERY).await;
                if let Ok(status) = get_json(&address, "/status", None, POLL_TIMEOUT).await {
                    let _play_is_over = statuses.send(status);
                }
            }
        });
    }

    pub(super) fn start(&mut self) {
        if self.process.is_none() {
            self.resigning = None;
            let mut command = Command::new(&self.program);
            command.args(CLUSTER_OPTIONS).args(&self.arguments);
            // The Python maestro's client for etcd would use the machine's proxy.
            command.env("no_grpc_proxy", "etcd");
            self.process = Some(start_with_log(&self.host, command, &self.name));
        }
    }

    pub(super) fn stop(&mut self, resigns: bool) {
        self.resigning = self.process.take().filter(|_| resigns).inspect(|process| process.signal("TERM"));
        self.is_paused = false;
    }

    pub(super) fn set_paused(&mut self, is_paused: bool) {
        if let Some(process) = self.process.as_ref().filter(|_| is_paused != self.is_paused) {
            process.signal(if is_paused { "STOP" } else { "CONT" });
            self.is_paused = is_paused;
        }
    }

    pub(super) fn is_working(&self) -> bool {
        self.process.is_some() && !self.is_paused && !self.is_cut_from_etcd
    }

    /// Returns, once, whether the process has exited without an injected fault.
    pub(super) fn take_crash(&mut self) -> bool {
        self.process.take_if(|process| !process.is_running()).is_some()
    }
}
