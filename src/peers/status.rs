//! Tells the operator about this instance and its peers, in the log and at its port.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use super::coordinator::{Coordinator, Liveness, Statement, Told};
use super::role::{Role, configured, majority};
use crate::facts::ClusterEvent;
use crate::facts::catalog::events::instances::{
    InstanceIsolated, InstanceJoined, InstanceLeft, InstanceReconnected, RoleChanged, StillSuspended, Suspended,
};
use crate::facts::catalog::instances::{MembersDiffer, OptionsDiffer, mismatch_id};
use crate::notation::Name;
use crate::notation::words::are;
use crate::status::Maestro;
use crate::store::Absence;

/// Logs an event directly. `Facts::emit` would omit repeated lines, but scripts rely on each change of state.
fn log(event: impl Into<ClusterEvent>) {
    event.into().log();
}

impl Coordinator {
    /// The name of this instance, and what operators are told of all.
    pub fn maestros(&self, seen: &Liveness) -> (Name, Vec<Maestro>) {
        let told = |member: &Name| Maestro {
            name: member.clone(),
            is_alive: seen.live.iter().any(|live| live.name == *member),
            leads: self.role != Role::Suspended
                && super::role(&self.members, &seen.live, &self.blind, member) == Role::Leader,
            suspended: self.suspended(seen, member),
            silent: None,
        };
        (self.me.clone(), self.members.iter().map(told).collect())
    }

    /// Why a member does nothing, as far as this one knows.
    fn suspended(&self, seen: &Liveness, member: &Name) -> Option<String> {
        if *member == self.me && self.role == Role::Suspended {
            return Some(self.reason(seen));
        }
        let is_blind = self.blind.contains(member);
        is_blind.then(|| "the instance cannot reach any of its daemons".to_owned())
    }

    /// Returns why this instance is suspended.
    fn reason(&self, seen: &Liveness) -> String {
        match &seen.doubt {
            Some(Absence::Starting) => "the instance is starting".to_owned(),
            Some(absence) => absence.to_string(),
            None => {
                let up = self.live(seen).len();
                let all = self.members.len();
                format!("{up} of {all} instances {} up, but at least {} must be up", are(up), majority(all))
            }
        }
    }

    fn live(&self, seen: &Liveness) -> BTreeSet<Name> {
        configured(&self.members, &seen.live).into_iter().map(|member| member.name.clone()).collect()
    }

    /// Tells the operator what has changed among the members. Scripts look for `state changed A => B`.
    pub(super) fn tell(&mut self, role: Role, seen: &Liveness) {
        // The others have the daemons of this member from the moment when they can read in etcd that it is blind.
        let is_blind = self.blind.contains(&self.me) && (self.told.is_blind || self.reachability.is_blind());
        if is_blind && !self.told.is_blind {
            let daemons = Some(self.reachability.given_up().len());
            log(InstanceIsolated { instance: self.me.clone(), daemons });
        } else if self.told.is_blind && !is_blind {
            log(InstanceReconnected { instance: self.me.clone() });
        }
        self.told.is_blind = is_blind;
        if seen.doubt == Some(Absence::Starting) {
            return;
        }
        let live = self.live(seen);
        let before = self.told.role.map_or_else(|| "STARTING".to_owned(), |role| role.to_string());
        let instance = self.me.clone();
        let up = live.len();
        let all = self.members.len();
        let doubt = seen.doubt.as_ref().map(discriminant);
        if role == Role::Suspended {
            if self.told.role != Some(Role::Suspended) {
                log(Suspended { instance, before, reason: self.reason(seen) });
            } else if self.told.doubt != doubt {
                log(StillSuspended { instance, reason: self.reason(seen) });
            }
        } else if self.told.role != Some(role) {
            log(RoleChanged { instance, before, after: role.to_string(), up, all });
        } else {
            for gone in self.told.live.difference(&live) {
                log(InstanceLeft { instance: gone.clone(), up, all });
            }
            for new in live.difference(&self.told.live) {
                log(InstanceJoined { instance: new.clone(), up, all });
            }
        }
        self.told = Told { role: Some(role), live, doubt, is_blind };
    }

    /// Tells the operator what has changed in what another member says about itself.
    pub(super) fn tell_of_member(&mut self, member: &Name, theirs: &Statement) {
        match (self.blind.contains(member), theirs.blind) {
            (false, true) => log(InstanceIsolated { instance: member.clone(), daemons: None }),
            (true, false) => log(InstanceReconnected { instance: member.clone() }),
            _ => {}
        }
        let ours = self.statement();
        // Both instances report the same condition, so that the joined status has it once.
        if theirs.members != ours.members {
            let members = BTreeMap::from([(member.clone(), theirs.members.clone()), (self.me.clone(), ours.members)]);
            self.facts.raise(MembersDiffer { members });
        } else if theirs.options != ours.options {
            let options = BTreeMap::from([(member.clone(), theirs.options.clone()), (self.me.clone(), ours.options)]);
            self.facts.raise(OptionsDiffer { options });
        } else {
            self.facts.clear(mismatch_id(&self.me, member));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tracing::subscriber;
    use tracing_subscriber::prelude::*;

    use super::*;
    use crate::facts::{Facts, Logged};

    fn coordinator(me: &str, options: &str) -> Coordinator {
        Coordinator::new(vec!["a".into(), "b".into()], me.into(), options.into(), Facts::default())
    }

    #[test]
    fn suspension_is_logged_again_only_for_another_kind_of_reason() {
        let facts = Facts::default();
        let mut coordinator = coordinator("a", "");
        let doubts = [
            Absence::Starting,
            Absence::Unknown("connection closed".into()),
            Absence::Unknown("broken pipe".into()),
            Absence::Refused("permission denied".into()),
        ];
        let counts = subscriber::with_default(tracing_subscriber::registry().with(Logged(facts.clone())), || {
            doubts.map(|doubt| {
                coordinator.review(&Liveness { doubt: Some(doubt), ..Liveness::default() });
                facts.since(Duration::MAX, None).iter().filter(|event| event.code == Suspended::CODE).count()
            })
        });
        assert_eq!(counts, [0, 1, 1, 2]);
    }

    #[test]
    fn instances_with_different_options_report_the_same_condition_until_they_agree() {
        let mut a = coordinator("a", "--x");
        let mut b = coordinator("b", "--y");
        a.hear(&"b".into(), Some(b.statement()));
        b.hear(&"a".into(), Some(a.statement()));
        for instance in [&a, &b] {
            let condition = instance.facts.condition(mismatch_id(&"a".into(), &"b".into())).unwrap();
            assert_eq!(condition.key, "found instances of maestro have different options: a has `--x`, b has `--y`");
        }
        a.hear(&"b".into(), Some(a.statement()));
        b.hear(&"a".into(), None);
        assert_eq!((a.facts.lasting(), b.facts.lasting()), (Vec::new(), Vec::new()));
    }
}
