//! Reports the state of this instance and its peers, in the log and for the status server.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use super::coordinator::{Coordinator, Liveness, LoggedState, MemberRecord};
use super::role::{Role, configured, majority};
use crate::config_store::Absence;
use crate::report::ClusterEvent;
use crate::report::catalog::events::instances::{
    InstanceIsolated, InstanceJoined, InstanceLeft, InstanceReconnected, RoleChanged, StillSuspended, Suspended,
};
use crate::report::catalog::instances::{MembersDiffer, OptionsDiffer, mismatch_id};
use crate::report::status::Maestro;
use crate::util::Name;
use crate::util::words::are;

/// Logs an event directly. `EventRecorder::emit` would omit repeated lines, but scripts rely on each change of state.
fn log(event: impl Into<ClusterEvent>) {
    event.into().log();
}

impl Coordinator {
    /// Returns the name of this instance and the status of all members.
    pub fn maestros(&self, seen: &Liveness) -> (Name, Vec<Maestro>) {
        let status = |member: &Name| Maestro {
            name: member.clone(),
            is_alive: seen.live.iter().any(|live| live.name == *member),
            leads: self.role != Role::Suspended
                && super::role(&self.members, &seen.live, &self.blind, member) == Role::Leader,
            suspended: if *member == self.me { self.inactivity_reason(seen) } else { None },
            silent: None,
        };
        (self.me.clone(), self.members.iter().map(status).collect())
    }

    /// Returns why this instance is inactive. The other instances report their own reasons.
    fn inactivity_reason(&self, seen: &Liveness) -> Option<String> {
        match self.role {
            Role::Suspended => Some(self.suspension_reason(seen)),
            Role::Follower if self.reachability.is_confirmed() => {
                Some("the instance cannot reach any of its daemons".to_owned())
            }
            Role::Follower | Role::Leader => None,
        }
    }

    /// Returns why this instance is suspended.
    fn suspension_reason(&self, seen: &Liveness) -> String {
        match &seen.doubt {
            Some(Absence::Starting) => "the instance is starting".to_owned(),
            Some(absence) => absence.to_string(),
            None => {
                let up = self.live_member_names(seen).len();
                let all = self.members.len();
                format!("{up} of {all} instances {} up, but at least {} must be up", are(up), majority(all))
            }
        }
    }

    fn live_member_names(&self, seen: &Liveness) -> BTreeSet<Name> {
        configured(&self.members, &seen.live).into_iter().map(|member| member.name.clone()).collect()
    }

    /// Logs changes of role and membership. Scripts search the log for `state changed A => B`.
    pub(super) fn log_changes(&mut self, role: Role, seen: &Liveness) {
        let is_isolated = self.reachability.is_confirmed();
        if is_isolated && !self.logged.is_isolated {
            log(InstanceIsolated { instance: self.me.clone(), daemons: self.reachability.lost().len() });
        } else if self.logged.is_isolated && !is_isolated {
            log(InstanceReconnected { instance: self.me.clone() });
        }
        self.logged.is_isolated = is_isolated;
        if seen.doubt == Some(Absence::Starting) {
            return;
        }
        let live = self.live_member_names(seen);
        let before = self.logged.role.map_or_else(|| "STARTING".to_owned(), |role| role.to_string());
        let instance = self.me.clone();
        let up = live.len();
        let all = self.members.len();
        let doubt = seen.doubt.as_ref().map(discriminant);
        if role == Role::Suspended {
            if self.logged.role != Some(Role::Suspended) {
                log(Suspended { instance, before, reason: self.suspension_reason(seen) });
            } else if self.logged.doubt != doubt {
                log(StillSuspended { instance, reason: self.suspension_reason(seen) });
            }
        } else if self.logged.role != Some(role) {
            log(RoleChanged { instance, before, after: role.to_string(), up, all });
        }
        if live != self.logged.live {
            // The status includes the losses that an absent instance has recorded.
            self.recorder.request_peer_events();
        }
        if role != Role::Suspended && self.logged.role.is_some_and(|role| role != Role::Suspended) {
            // Every instance logs these events, but the shared event log needs only the leader's copy.
            let log = |event: ClusterEvent| if role == Role::Leader { event.log() } else { event.log_only() };
            for gone in self.logged.live.difference(&live) {
                log(InstanceLeft { instance: gone.clone(), up, all }.into());
            }
            for new in live.difference(&self.logged.live) {
                log(InstanceJoined { instance: new.clone(), up, all }.into());
            }
        }
        self.logged = LoggedState { role: Some(role), live, doubt, is_isolated };
    }

    /// Reports the settings of another member that differ from this instance's.
    pub(super) fn report_differences(&mut self, member: &Name, theirs: &MemberRecord) {
        let ours = self.own_record();
        // Both instances report the same condition, so that the joined status has it once.
        if theirs.members != ours.members {
            let members = BTreeMap::from([(member.clone(), theirs.members.clone()), (self.me.clone(), ours.members)]);
            self.recorder.raise(MembersDiffer { members });
        } else if theirs.options != ours.options {
            let options = BTreeMap::from([(member.clone(), theirs.options.clone()), (self.me.clone(), ours.options)]);
            self.recorder.raise(OptionsDiffer { options });
        } else {
            self.recorder.clear(mismatch_id(&self.me, member));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tracing_subscriber::prelude::*;

    use super::*;
    use crate::report::{EventLogLayer, EventRecorder};
    use crate::simulation::testbed::with_subscriber;

    fn coordinator(me: &str, options: &str) -> Coordinator {
        Coordinator::new(vec!["a".into(), "b".into()], me.into(), options.into(), EventRecorder::default())
    }

    #[test]
    fn suspension_is_logged_again_only_for_another_kind_of_reason() {
        let recorder = EventRecorder::default();
        let mut coordinator = coordinator("a", "");
        let doubts = [
            Absence::Starting,
            Absence::Unknown("connection closed".into()),
            Absence::Unknown("broken pipe".into()),
            Absence::Refused("permission denied".into()),
        ];
        let counts = with_subscriber(tracing_subscriber::registry().with(EventLogLayer(recorder.clone())), || {
            doubts.map(|doubt| {
                coordinator.review(&Liveness { doubt: Some(doubt), ..Liveness::default() });
                recorder.since(Duration::MAX).iter().filter(|event| event.code == Suspended::CODE).count()
            })
        });
        assert_eq!(counts, [0, 1, 1, 2]);
    }

    #[test]
    fn instances_with_different_options_report_the_same_condition_until_they_agree() {
        let mut a = coordinator("a", "--x");
        let mut b = coordinator("b", "--y");
        a.on_member_record(&"b".into(), Some(b.own_record()));
        b.on_member_record(&"a".into(), Some(a.own_record()));
        for instance in [&a, &b] {
            let condition = instance.recorder.condition(mismatch_id(&"a".into(), &"b".into())).unwrap();
            assert_eq!(condition.key, "INSTANCE_MISMATCH a and b");
            assert!(condition.line().contains("`--x`") && condition.line().contains("`--y`"), "{condition:?}");
        }
        a.on_member_record(&"b".into(), Some(a.own_record()));
        b.on_member_record(&"a".into(), None);
        assert_eq!((a.recorder.conditions(), b.recorder.conditions()), (Vec::new(), Vec::new()));
    }
}
