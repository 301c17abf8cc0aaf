//! The ldmsd of one trial.

use std::path::{Path, PathBuf};
use std::time::Duration;

use maestro::ldmsd::{Client, Command, Numbering, Response, Verb};
use maestro::simulation::plugin_facts::TrialResult;
use maestro::simulation::testbed::RealDaemon;
use serde_json::Value;

/// A daemon that takes longer to list its metric sets counts as hung.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The result of a step. A failure is the result of the whole trial.
pub(crate) type Step<T> = Result<T, TrialResult>;

pub(crate) struct Subject {
    daemon: RealDaemon,
    client: Client,
}

impl Subject {
    /// Starts a daemon, with the stream and message services that some plugins need.
    pub(crate) async fn start(program: &Path) -> Subject {
        let daemon = RealDaemon::start(program, &["-a", "none"]);
        let mut subject = Subject { client: daemon.connect().await, daemon };
        std::fs::create_dir(subject.data()).expect("a directory for the plugin's output");
        if subject.has_instances() {
            subject.send_all(&["stream_enable", "msg_enable"]).await.expect("the services can be enabled");
        }
        subject
    }

    /// Returns whether the daemon tells plugin instances from their libraries, which LDMS 4.4 does not.
    pub(crate) fn has_instances(&self) -> bool {
        self.client.numbering() == Numbering::V45
    }

    pub(crate) fn port(&self) -> u16 {
        self.daemon.port()
    }

    pub(crate) fn data(&self) -> PathBuf {
        self.daemon.dir().join("data")
    }

    pub(crate) async fn send(&mut self, line: &str) -> Step<Response> {
        let command = Command::from_words(line.split_whitespace()).expect("a valid command");
        let verb = command.verb;
        let response = self.client.request(command).await.map_err(|_| TrialResult::Fatal)?;
        match response.code {
            0 => Ok(response),
            code if verb == Verb::Load => Err(TrialResult::LoadRefused(code)),
            code => Err(TrialResult::Refused(code)),
        }
    }

    pub(crate) async fn send_all(&mut self, lines: &[&str]) -> Step<()> {
        for line in lines {
            self.send(line).await?;
        }
        Ok(())
    }

    /// Returns the entries of a status reply.
    pub(crate) async fn list(&mut self, verb: Verb) -> Step<Vec<Value>> {
        Ok(self.send(verb.word()).await?.json().unwrap_or_default())
    }

    pub(crate) async fn has_sets(&mut self) -> Step<bool> {
        Ok(!self.client.directory(TIMEOUT).await.map_err(|_| TrialResult::Fatal)?.is_empty())
    }

    /// Lets the daemon work for a while, and checks that it still responds.
    pub(crate) async fn run_for(&mut self, duration: Duration) -> Step<()> {
        tokio::time::sleep(duration).await;
        self.send_all(&["plugn_status", "strgp_status"]).await
    }
}
