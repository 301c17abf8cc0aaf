//! `maestro --start-aggregators`: starts the aggregators of this machine without a configuration, which maestro then
//! sends.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;

use super::{LocalDaemon, ThisHost, keep, residents, withheld_variables};
use crate::cluster::{Cluster, Daemon};
use crate::facts::catalog::events::supervision::{LdmsdStartedElsewhere, LdmsdWithoutEndpoint, NothingToSupervise};
use crate::facts::catalog::host::AggregatorsNotStarted;
use crate::facts::{ClusterEvent, Facts};

/// How long to wait for a connection to the address of an aggregator.
const ANSWER: Duration = Duration::from_secs(2);

/// Starts the aggregators whose host is this machine, follows each new configuration, and restarts aggregators that
/// end. Their log and pid files are in `directory`, an absolute path.
///
/// An aggregator is left alone if a program that maestro has not started already listens at its address. Dropping the
/// future leaves all aggregators running.
pub async fn keep_aggregators(
    mut clusters: watch::Receiver<Arc<Cluster>>,
    directory: PathBuf,
    program: PathBuf,
    facts: Facts,
) {
    let machine = match ThisHost::ask() {
        Ok(machine) => machine,
        Err(error) => return facts.raise(not_started(&error)),
    };
    if let Err(error) = fs::create_dir_all(&directory) {
        let error = anyhow::Error::from(error).context(format!("cannot create {} on {machine}", directory.display()));
        return facts.raise(not_started(&error));
    }
    let cluster = Arc::clone(&clusters.borrow_and_update());
    let mut withheld = None;
    let mut wanted = aggregators_here(&cluster, &machine, &directory, &program, &mut withheld).await;
    if wanted.is_empty() {
        facts.emit(NothingToSupervise { host: machine.to_string() });
    }
    loop {
        facts.withdraw(AggregatorsNotStarted::CODE);
        // The aggregators are never told to stop.
        let kept = keep(wanted.clone(), watch::channel(0).1, &facts, || ());
        tokio::pin!(kept);
        loop {
            tokio::select! {
                outcome = &mut kept, if !wanted.is_empty() => {
                    if let Err(error) = outcome {
                        facts.raise(not_started(&error));
                    }
                    wanted.clear();
                }
                changed = clusters.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    let cluster = Arc::clone(&clusters.borrow_and_update());
                    let next = aggregators_here(&cluster, &machine, &directory, &program, &mut withheld).await;
                    if next != wanted {
                        wanted = next;
                        break;
                    }
                }
            }
        }
    }
}

/// The aggregators to be started here. `withheld` is what was last told of variables that they do not get.
async fn aggregators_here(
    cluster: &Cluster,
    machine: &ThisHost,
    directory: &Path,
    program: &Path,
    withheld: &mut Option<ClusterEvent>,
) -> Vec<LocalDaemon> {
    let host_name = env::var_os("HOSTNAME").is_none().then_some(machine.name.as_str());
    let is_aggregator =
        |daemon: &&Daemon| cluster.groups.values().any(|group| group.aggregators.contains(&daemon.name));
    // The hosts of all other daemons are not looked up.
    let residents = residents(cluster.daemons.values().filter(is_aggregator).collect(), machine).await;
    let told = std::mem::replace(withheld, withheld_variables(residents.iter().copied()));
    if let Some(withheld) = withheld.as_ref().filter(|withheld| told.as_ref() != Some(withheld)) {
        withheld.log();
    }
    let mut wanted = Vec::new();
    for daemon in residents {
        let Some(local) = LocalDaemon::bare(program, directory, daemon, host_name) else {
            ClusterEvent::from(LdmsdWithoutEndpoint { daemon: daemon.name.clone() }).log();
            continue;
        };
        if local.earlier_process().is_none() && somebody_listens(daemon).await {
            ClusterEvent::from(LdmsdStartedElsewhere { daemon: daemon.name.clone() }).log();
            continue;
        }
        wanted.push(local);
    }
    wanted
}

async fn somebody_listens(daemon: &Daemon) -> bool {
    let Some(endpoint) = daemon.control_endpoint() else { return false };
    let connecting = TcpStream::connect((daemon.host_of(endpoint), endpoint.port));
    matches!(timeout(ANSWER, connecting).await, Ok(Ok(_)))
}

fn not_started(error: &anyhow::Error) -> AggregatorsNotStarted {
    AggregatorsNotStarted { error: format!("{error:#}") }
}
