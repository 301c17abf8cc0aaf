//! Runs the operator's `--notify` program, which may send a mail or open a ticket.
//!
//! Only the leader runs the program, one notification at a time. Delivered notifications are recorded for the next
//! leader and the next process.

use std::path::PathBuf;
use std::process::Stdio;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use std::{env, io};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde::Serialize;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};

use crate::config::model::Cluster;
use crate::http::ControlLoop;
use crate::http::Freshness;
use crate::http::merged_status;
use crate::report::catalog::etcd::EtcdUnreachable;
use crate::report::catalog::events::notifier::NotificationsEnabled;
use crate::report::catalog::notifier::{NotificationFailed, NotifierError};
use crate::report::status::Status;
use crate::report::status::notifications::{Extent, Notification, NotificationState, Snapshot};
use crate::report::{EventRecorder, now_ms};
use crate::supervisor::find_program;
use crate::util::Name;

/// How long the program may run.
const PROGRAM_TIMEOUT: Duration = Duration::from_secs(20);

/// How long notifications wait for another maestro instance to take over a group of aggregators.
const TAKEOVER_TIMEOUT: Duration = Duration::from_mins(1);

/// The longest interval between two checks of the status.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(10);

/// The options for notifications.
#[derive(Debug, Clone)]
pub struct Notify {
    /// The program, which is run without arguments.
    pub command: PathBuf,
    /// How long a change must last before it is notified.
    pub after: Duration,
}

/// The JSON that the program reads.
#[derive(Serialize)]
struct ProgramInput<'n> {
    cluster: &'n str,
    #[serde(flatten)]
    notification: &'n Notification,
}

/// Sends notifications. Never returns.
pub(super) async fn run(options: Notify, control_loop: ControlLoop, recorder: EventRecorder) {
    let interval = MAX_POLL_INTERVAL.min(options.after / 3);
    let mut notifier = Notifier {
        options,
        recorder,
        state: None,
        is_program_missing: false,
        ready_since: None,
        unsettled_since: None,
    };
    loop {
        sleep(interval).await;
        let Ok(overview) = control_loop.overview().await else { continue };
        let (me, cluster) = (overview.me.clone(), Arc::clone(&overview.cluster));
        notifier.check_program(&me);
        // A maestro instance that is waiting to take over knows nothing about the cluster.
        if overview.status.is_spare || (notifier.state.is_none() && overview.unready.is_some()) {
            notifier.ready_since = None;
            notifier.forget_state();
            continue;
        }
        let Ok(status) = merged_status(overview, Freshness::Cached).await else { continue };
        if notifier.may_notify(&status, &me) {
            notifier.notify(&status, &cluster, &me).await;
        }
    }
}

struct Notifier {
    options: Notify,
    recorder: EventRecorder,
    /// The notifications sent so far. `None` unless this maestro instance sends the notifications.
    state: Option<NotificationState>,
    is_program_missing: bool,
    ready_since: Option<Instant>,
    unsettled_since: Option<Instant>,
}

impl Notifier {
    fn check_program(&mut self, me: &Name) {
        let is_missing = find_program(&self.options.command, &env::var_os("PATH").unwrap_or_default()).is_none();
        if is_missing {
            self.report_failure(me, NotifierError::NotFound);
        } else if self.is_program_missing {
            self.recorder.clear(NotificationFailed::CODE);
        }
        self.is_program_missing = is_missing;
    }

    /// Returns whether this instance is the leader, and the status is complete enough to base notifications on.
    fn may_notify(&mut self, status: &Status, me: &Name) -> bool {
        // Without a leader, the next leader sends what is due. A leader that does not respond has the state of the
        // aggregators, so the status is incomplete.
        let Some(leader) = status.leader().filter(|leader| leader.silent.is_none()) else { return false };
        let now = Instant::now();
        // While another instance takes over a group, the problems of that group are missing but have not ended.
        if status.is_settled() {
            self.unsettled_since = None;
        } else if now - *self.unsettled_since.get_or_insert(now) < TAKEOVER_TIMEOUT {
            return false;
        }
        // After a start, rejected commands and samplers that are down are discovered gradually.
        if now - *self.ready_since.get_or_insert(now) < self.options.after {
            return false;
        }
        if leader.name != *me {
            // The leader changes the stored state, so the copy in memory becomes outdated.
            self.forget_state();
            if !self.is_program_missing {
                self.recorder.withdraw(NotificationFailed::CODE);
            }
        }
        leader.name == *me
    }

    async fn notify(&mut self, status: &Status, cluster: &Cluster, me: &Name) {
        let snapshot = Snapshot::of(status);
        let mut state = match self.state.take() {
            Some(state) => state,
            None => self.load_state().await,
        };
        let mut due = state.poll(&snapshot, self.options.after);
        if self.is_program_missing {
            due.clear();
        }
        let extent = LazyLock::new(|| Extent::of(status, cluster));
        for mut pending in due {
            extent.add_to(&mut pending.notification);
            let _in_progress = self.recorder.lock_notifications().await;
            let input = ProgramInput { cluster: &status.cluster, notification: &pending.notification };
            if let Err(error) = self.options.run_command(&input).await {
                state.record_failure(&pending, now_ms());
                self.report_failure(me, error);
                // The program may have hung, so the other notifications wait for a current status.
                break;
            }
            state.record_delivery(pending, status.at_ms);
            self.recorder.clear(NotificationFailed::CODE);
            self.save(&state);
            self.recorder.mark_delivery();
        }
        self.save(&state);
        self.state = Some(state);
    }

    async fn load_state(&self) -> NotificationState {
        if self.recorder.condition(EtcdUnreachable::CODE).is_none() {
            self.recorder.reload_notification_state().await;
        }
        let stored = self.recorder.notification_state().and_then(|json| serde_json::from_str(&json).ok());
        self.recorder.emit(NotificationsEnabled { program: self.options.command.clone() });
        stored.unwrap_or_default()
    }

    fn forget_state(&mut self) {
        self.state = None;
        self.recorder.abandon_notification_state();
    }

    fn save(&self, state: &NotificationState) {
        if let Ok(json) = serde_json::to_string(state) {
            self.recorder.set_notification_state(json);
        }
    }

    fn report_failure(&self, me: &Name, error: NotifierError) {
        self.recorder.raise(NotificationFailed { instance: me.clone(), program: self.options.command.clone(), error });
    }
}

impl Notify {
    /// Runs the program until it exits or times out.
    async fn run_command(&self, input: &ProgramInput<'_>) -> Result<(), NotifierError> {
        let cannot_start = |error: io::Error| NotifierError::CannotStart(error.to_string());
        let mut json = serde_json::to_vec(input).map_err(|error| cannot_start(error.into()))?;
        json.push(b'\n');
        let mut command = Command::new(&self.command);
        // Standard error goes to the log. In its own process group, the program can be killed with all its children.
        command.stdin(Stdio::piped()).stdout(Stdio::null()).process_group(0);
        let mut program = Program(command.spawn().map_err(cannot_start)?);
        let stdin = program.0.stdin.take();
        let exit = async {
            if let Some(mut stdin) = stdin {
                // The program does not have to read its input.
                let _ = stdin.write_all(&json).await;
            }
            program.0.wait().await
        };
        match timeout(PROGRAM_TIMEOUT, exit).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(Ok(status)) => Err(NotifierError::Failed(status.to_string())),
            Ok(Err(error)) => Err(cannot_start(error)),
            Err(_) => Err(NotifierError::TimedOut(PROGRAM_TIMEOUT)),
        }
    }
}

/// Kills a program that is still running when it times out or maestro exits. Its notification is sent again.
struct Program(Child);

impl Drop for Program {
    fn drop(&mut self) {
        if let Some(group) = self.0.id().and_then(|id| i32::try_from(id).ok()) {
            let _ = killpg(Pid::from_raw(group), Signal::SIGKILL);
        }
    }
}
