//! Tells the same to a command of the operator, which may send a mail or open a ticket.
//!
//! Only the leader runs the command: once at a time, and not for long. What has been told is noted for the next leader, and
//! for the next maestro.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use std::{env, io};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde::Serialize;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};
use tracing::info;

use super::other_instances::joined;
use super::question::ControlLoop;
use crate::facts::{Condition, Facts};
use crate::local::find_program;
use crate::notation::Name;
use crate::status::{News, Told};

/// How long the command may take.
const PATIENCE: Duration = Duration::from_secs(20);

/// How long it may take until a group has another instance of maestro.
const TAKEN_OVER_WITHIN: Duration = Duration::from_secs(60);

/// The longest pause between two looks at the cluster.
const PAUSE: Duration = Duration::from_secs(10);

/// The end of what operators are told of a command that cannot tell them anything.
const FAILS: &str = "tells nobody by --notify";

/// Who is told what is not OK.
#[derive(Debug, Clone)]
pub struct Notify {
    /// It is run without arguments.
    pub command: PathBuf,
    /// How long something must be so before it is told.
    pub after: Duration,
}

/// The JSON that the command reads.
#[derive(Serialize)]
struct Call<'t> {
    cluster: &'t str,
    #[serde(flatten)]
    news: &'t News,
}

/// Tells for ever.
pub(super) async fn tell(notify: Notify, control_loop: ControlLoop, facts: Facts) {
    let Notify { command, after } = &notify;
    let (mut is_missing, mut told) = (false, None::<Told>);
    let (mut ready_since, mut unsettled_since) = (None, None);
    loop {
        sleep(PAUSE.min(*after / 3)).await;
        let Ok(overview) = control_loop.overview().await else { continue };
        let me = overview.me.clone();
        let is_found = find_program(command, &env::var_os("PATH").unwrap_or_default()).is_some();
        if !is_found {
            facts.begin(FAILS, fails(&me, format!("there is no program `{}`", command.display())));
        } else if is_missing {
            facts.end(FAILS, format!("`{}` is there now", command.display()));
        }
        is_missing = !is_found;
        // An instance that only waits for the end of another maestro knows nothing of the cluster.
        if overview.is_waiting || (told.is_none() && overview.unready.is_some()) {
            (ready_since, told) = (None, None);
            continue;
        }
        let Ok(status) = joined(overview).await else { continue };
        // While nobody leads, everything stays to be told by the next leader. One that does not answer has all that is known
        // of the aggregators.
        let Some(leader) = status.leader().filter(|leader| leader.silent.is_none()) else { continue };
        let now = Instant::now();
        // Another instance may just be taking over a group. What is wrong there has not ended only because nobody says so.
        if status.is_settled() {
            unsettled_since = None;
        } else if now - *unsettled_since.get_or_insert(now) < TAKEN_OVER_WITHIN {
            continue;
        }
        // Nobody is called for what is planned.
        let is_news = |matter: &&Condition| !matter.key.ends_with(FAILS) && matter.key != "all paused";
        let matters = status.assessment.matters.iter().filter(is_news);
        // Refusals and samplers that are down are found out little by little.
        if now - *ready_since.get_or_insert(now) < *after {
            continue;
        }
        // Another instance may have told something until now.
        if leader.name != me {
            told = None;
            continue;
        }
        let told = match &mut told {
            Some(told) => told,
            None => {
                facts.renew().await;
                let known = facts.told().and_then(|text| serde_json::from_str(&text).ok());
                info!("`{}` is run from now on when something begins or ends that is not OK", command.display());
                told.insert(known.unwrap_or_else(|| Told::all(matters.clone(), status.at_ms)))
            }
        };
        if !is_found {
            continue;
        }
        let is_drained = |name: &Name| status.aggregator(name).is_some_and(|one| one.drained.is_some());
        told.forget(|name| !is_drained(name) && status.out_of_service(name).is_none());
        for news in told.look(matters, *after, status.at_ms) {
            match notify.run(&Call { cluster: &status.cluster, news: &news }).await {
                Ok(()) => facts.end(FAILS, format!("`{}` works again", command.display())),
                Err(reason) => facts.begin(FAILS, fails(&me, format!("`{}` {reason}", command.display()))),
            }
        }
        serde_json::to_string(told).into_iter().for_each(|text| facts.note_told(text));
    }
}

fn fails(me: &Name, reason: String) -> Condition {
    Condition::advisory(format!("maestro {me} {FAILS}")).advice(reason)
}

impl Notify {
    /// Runs the command to its end, or ends it.
    async fn run(&self, call: &Call<'_>) -> Result<(), String> {
        let cannot = |error: io::Error| format!("cannot be run: {error}");
        let mut text = serde_json::to_vec(call).map_err(|error| cannot(error.into()))?;
        text.push(b'\n');
        let mut command = Command::new(&self.command);
        // Its complaints go to the log. In a group of its own, all that it has started can be ended with it,
        // and a mail that is on its way is sent even if maestro ends.
        command.stdin(Stdio::piped()).stdout(Stdio::null()).process_group(0);
        let mut child = command.spawn().map_err(cannot)?;
        let input = child.stdin.take();
        let ending = async {
            if let Some(mut input) = input {
                // It need not read.
                let _ = input.write_all(&text).await;
            }
            child.wait().await
        };
        match timeout(PATIENCE, ending).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(Ok(status)) => Err(format!("has failed ({status}); what it said stands in the log")),
            Ok(Err(error)) => Err(cannot(error)),
            Err(_) => {
                if let Some(group) = child.id().and_then(|id| i32::try_from(id).ok()) {
                    let _ = killpg(Pid::from_raw(group), Signal::SIGKILL);
                }
                let _ = child.wait().await;
                Err(format!("has taken {} s, and was killed", PATIENCE.as_secs()))
            }
        }
    }
}
