//! Tracks the progress of one [`ApplyRequest`]: its changes and then its read-back, both in batches.

use std::collections::BTreeSet;
use std::sync::Arc;

use itertools::Itertools;

use super::{ApplyRequest, LeaseCheck, Observed, Outcome, Scope};
use crate::desired::{Change, Subject};
use crate::ldmsd::hazards::{HazardAt, HazardContext};
use crate::ldmsd::{Command, Numbering, Request, Response, Verb};
use crate::util::excerpt;

/// An order (an [`ApplyRequest`] from the controller) that is being carried out.
#[derive(Debug)]
pub(super) struct Execution {
    changes: Arc<[Change]>,
    lease: LeaseCheck,
    /// The outcome of each change. Until the daemon has responded to a change, its outcome is a prediction.
    outcomes: Vec<Outcome>,
    /// The first command that has not been sent.
    next: StepIndex,
    /// The commands of the batch in flight.
    in_flight: Vec<StepIndex>,
    /// The indices of the changes that have loaded a plugin.
    plugin_loading_changes: BTreeSet<usize>,
    phase: Phase,
    /// The parts of the daemon that remain to be read back.
    unread: Scope,
    observed: Option<Observed>,
    /// Whether the [`Throttle`](super::Throttle) has allowed the status query that follows the changes. Only samplers
    /// wait for that.
    pub(super) may_read_back: bool,
    /// Whether a command opens files or devices, which may keep the daemon busy for a while.
    pub(super) has_slow_commands: bool,
    /// As in [`ApplyRequest::has_slow_plugin`].
    pub(super) has_slow_plugin: bool,
    /// The indices of the changes that set a variable.
    variables: Vec<usize>,
    /// Whether the changes were skipped because the daemon was busy for longer than [`ApplyRequest::within`].
    pub(super) is_expired: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Changing,
    /// All changes that may be sent have been sent and answered.
    ReadingBack,
}

/// The position of a command in an order.
#[derive(Debug, Clone, Copy)]
struct StepIndex {
    change: usize,
    step: usize,
}

impl StepIndex {
    fn start_of(change: usize) -> StepIndex {
        StepIndex { change, step: 0 }
    }
}

impl Execution {
    pub(super) fn new(
        order: ApplyRequest,
        lease: LeaseCheck,
        hazards: &HazardContext,
        numbering: Numbering,
    ) -> Execution {
        let ApplyRequest { changes, scope, has_slow_plugin, .. } = order;
        let has_slow_commands = changes.iter().flat_map(|change| &change.steps).any(|step| is_slow(step.command.verb));
        Execution {
            outcomes: predict_outcomes(&changes, hazards, numbering),
            variables: changes.iter().positions(|change| matches!(change.subject, Subject::Environment(_))).collect(),
            has_slow_plugin,
            changes,
            lease,
            next: StepIndex::start_of(0),
            in_flight: Vec::new(),
            plugin_loading_changes: BTreeSet::new(),
            phase: Phase::Changing,
            unread: scope,
            observed: None,
            may_read_back: false,
            has_slow_commands,
            is_expired: false,
        }
    }

    /// Returns the next batch of at most `limit` commands. The batch is empty if all changes have been sent or the
    /// [`LeaseCheck`] fails; the read-back then begins.
    pub(super) fn next_commands(&mut self, limit: usize) -> Vec<Command> {
        self.in_flight.clear();
        if self.phase == Phase::ReadingBack {
            return Vec::new();
        }
        self.fill_batch(limit);
        if let Some(first) = self.in_flight.first()
            && !self.lease.is_valid()
        {
            // Changes that were not sent count as not attempted.
            self.next = StepIndex::start_of(first.change);
            self.outcomes.truncate(first.change);
            self.in_flight.clear();
        }
        if self.in_flight.is_empty() {
            self.phase = Phase::ReadingBack;
        }
        self.in_flight.iter().map(|index| self.changes[index.change].steps[index.step].command.clone()).collect()
    }

    /// Moves up to `limit` commands into `in_flight`, skipping the changes that are already refused.
    fn fill_batch(&mut self, limit: usize) {
        while self.in_flight.len() < limit {
            let StepIndex { change, step: first_step } = self.next;
            let Some(Change { steps, .. }) = self.changes.get(change) else { break };
            if self.outcomes[change] != Outcome::Applied {
                self.next = StepIndex::start_of(change + 1);
                continue;
            }
            if first_step == 0 && self.changes[change].sends(Verb::StrgpStart) && self.may_have_unconfigured_store() {
                break;
            }
            if first_step == 0 && self.may_lack_variable(&self.changes[change]) {
                break;
            }
            let remaining = steps.len() - first_step;
            // A change is split only if it exceeds a whole batch or a step needs the earlier responses, because the
            // lease may expire between two batches.
            if !self.in_flight.is_empty() && self.in_flight.len() + remaining > limit {
                break;
            }
            let sendable = steps
                .iter()
                .skip(first_step + 1)
                .position(|step| step.needs_earlier)
                .map_or(remaining, |before| before + 1);
            let end_step = first_step + sendable.min(limit);
            self.in_flight.extend((first_step..end_step).map(|step| StepIndex { change, step }));
            if end_step < steps.len() {
                self.next = StepIndex { change, step: end_step };
                break;
            }
            self.next = StepIndex::start_of(change + 1);
        }
    }

    /// Returns whether the main `config` of a store is unanswered or was refused. After a refusal, the order ends before
    /// its first storage policy, and the controller sends the rest again without the policies of that store.
    fn may_have_unconfigured_store(&self) -> bool {
        let is_main_config = |change: usize, step: usize| self.changes[change].steps[step].precedes_policies;
        let is_refused = |(change, outcome): (usize, &Outcome)| matches!(outcome, Outcome::Refused { step, .. } if is_main_config(change, *step));
        self.in_flight.iter().any(|index| is_main_config(index.change, index.step))
            || self.outcomes.iter().enumerate().any(is_refused)
    }

    /// Returns whether a change uses a variable whose `env` is unanswered or was refused. After a refusal, the order ends
    /// here, and the controller sends the rest again without the changes that wait.
    fn may_lack_variable(&self, change: &Change) -> bool {
        let mut used = self.variables.iter().filter(|&&index| change.after.contains(&self.changes[index].subject));
        used.any(|&index| {
            self.outcomes[index] != Outcome::Applied || self.in_flight.iter().any(|sent| sent.change == index)
        })
    }

    /// Updates the outcomes from the responses to the batch in flight.
    pub(super) fn record_responses(&mut self, responses: &[Response]) {
        for (&StepIndex { change, step }, response) in self.in_flight.iter().zip(responses) {
            if response.is_daemon_busy() {
                // The remaining changes count as not attempted, and the read-back shows why.
                self.next = StepIndex::start_of(change);
                self.phase = Phase::ReadingBack;
                return;
            }
            let steps = &self.changes[change].steps;
            if steps[step].command.verb == Verb::Load && response.is_ok() {
                self.plugin_loading_changes.insert(change);
            }
            if self.outcomes[change] != Outcome::Applied {
                continue;
            }
            let is_last_step = step + 1 == steps.len();
            if !steps[step].succeeded(response.code, self.plugin_loading_changes.contains(&change)) {
                let text = excerpt(response.text().trim());
                self.outcomes[change] = Outcome::Refused { step, code: response.code, text };
            } else if is_last_step && !response.is_ok() {
                self.outcomes[change] = Outcome::AlreadyApplied;
            }
        }
    }

    /// Returns whether changes remain to be sent or answered.
    pub(super) fn has_pending_changes(&self) -> bool {
        self.phase == Phase::Changing
    }

    /// Returns whether the order only queries the daemon.
    pub(super) fn is_query_only(&self) -> bool {
        self.outcomes.is_empty()
    }

    /// Returns the most by which this order can have advanced the daemon's command counter.
    pub(super) fn command_count(&self) -> u64 {
        self.changes.iter().map(|change| change.steps.len() as u64).sum()
    }

    /// Removes and returns the next part to read back, which names at most `limit` producers.
    pub(super) fn take_read_back_scope(&mut self, limit: usize) -> Scope {
        self.unread.take_portion(limit)
    }

    pub(super) fn record_read_back(&mut self, observed: Observed) {
        match &mut self.observed {
            // All batches after the first contain only producers.
            Some(earlier) => earlier.some_producers.extend(observed.some_producers),
            None => self.observed = Some(observed),
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.observed.is_some() && self.unread == Scope::default()
    }

    /// Returns the outcomes of the changes that were attempted, and the result of the read-back.
    pub(super) fn finish(mut self) -> (Vec<Outcome>, Observed) {
        self.outcomes.truncate(self.next.change);
        (self.outcomes, self.observed.unwrap_or_default())
    }
}

/// Returns whether a command may take longer than a probe is allowed to: plugins, stores and listeners open files and
/// devices.
pub(super) fn is_slow(verb: Verb) -> bool {
    use Verb::{Config, Listen, Load, Start, Stop, StrgpAdd, StrgpDel, StrgpStart, StrgpStop, Term};
    matches!(verb, Load | Config | Start | Stop | Term | Listen | StrgpAdd | StrgpDel | StrgpStart | StrgpStop)
}

/// Returns the outcomes as far as they are known before anything is sent. A change is withheld if one of its commands is
/// withheld, does not exist in the daemon's LDMS version, or would harm the daemon.
fn predict_outcomes(changes: &[Change], hazards: &HazardContext, numbering: Numbering) -> Vec<Outcome> {
    let mut outcomes: Vec<Outcome> =
        changes.iter().map(|change| unsendable_outcome(change, numbering).unwrap_or(Outcome::Applied)).collect();
    // Whether a command is harmful depends on the commands before it, so the check restarts after each refusal.
    loop {
        let sendable: Vec<StepIndex> = (0..changes.len())
            .filter(|&change| outcomes[change] == Outcome::Applied)
            .flat_map(|change| (0..changes[change].steps.len()).map(move |step| StepIndex { change, step }))
            .collect();
        match hazards.check(sendable.iter().map(|index| &changes[index.change].steps[index.step].command)) {
            Ok(()) => return outcomes,
            Err(HazardAt { index, hazard }) => {
                let StepIndex { change, step } = sendable[index];
                outcomes[change] = Outcome::Withheld { step, reason: hazard.to_string() };
            }
        }
    }
}

/// Returns the outcome of a change with a command that is withheld or cannot be encoded; otherwise `None`.
fn unsendable_outcome(change: &Change, numbering: Numbering) -> Option<Outcome> {
    if let Some(index) = change.steps.iter().position(|step| !step.withheld.is_empty()) {
        return Some(Outcome::Withheld { step: index, reason: change.steps[index].withheld.to_owned() });
    }
    change.steps.iter().enumerate().find_map(|(index, step)| {
        let error = Request::from_command(&step.command, numbering, 0).err()?;
        Some(Outcome::Withheld { step: index, reason: error.to_string() })
    })
}
