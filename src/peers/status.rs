//! Tells the operator about this instance and its peers, in the log and at its port.

use std::collections::{BTreeMap, BTreeSet};

use tracing::{info, warn};

use super::coordinator::{Coordinator, Liveness, Statement, Told, difference_of};
use super::role::{Role, configured, majority};
use crate::facts::Condition;
use crate::notation::Name;
use crate::status::Maestro;

/// What is wrong, without addresses and the details behind it: each try to reach etcd may fail at other members and in other
/// words.
fn kind(reason: &str) -> Vec<&str> {
    let what = reason.split(": ").next().unwrap_or_default();
    what.split_whitespace().filter(|word| !word.contains(|letter: char| letter.is_ascii_digit())).collect()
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
            let reason = Some(self.reason(seen)).filter(|reason| !reason.is_empty());
            let reason = reason.unwrap_or_else(|| "it is just starting".to_owned());
            return Some(format!("{reason}; nothing is sent, every ldmsd stays as it is, until this is over"));
        }
        let is_blind = self.blind.contains(member);
        is_blind.then(|| "it reaches none of its daemons: the other members have them meanwhile".to_owned())
    }

    /// Why this instance is suspended; empty for a reason that passes by itself in a moment.
    fn reason(&self, seen: &Liveness) -> String {
        let (alive, all) = (self.live(seen).len(), self.members.len());
        let few = || format!("{alive} of {all} instances alive, {} are needed", majority(all));
        seen.doubt.clone().unwrap_or_else(few)
    }

    fn live(&self, seen: &Liveness) -> BTreeSet<Name> {
        configured(&self.members, &seen.live).into_iter().map(|member| member.name.clone()).collect()
    }

    /// Tells the operator what has changed among the members. Scripts look for `state changed A => B`.
    pub(super) fn tell(&mut self, role: Role, seen: &Liveness) {
        // The others have the daemons of this member from the moment when they can read in etcd that it is blind.
        let is_blind = self.blind.contains(&self.me) && (self.told.is_blind || self.reachability.is_blind());
        if is_blind && !self.told.is_blind {
            let count = self.reachability.given_up().len();
            warn!("none of our {count} daemons can be reached: the other instances have them until we reach some");
        } else if self.told.is_blind && !is_blind {
            info!("our daemons can be reached again: we take them back");
        }
        self.told.is_blind = is_blind;
        let reason = if role == Role::Suspended { self.reason(seen) } else { String::new() };
        if role == Role::Suspended && reason.is_empty() {
            return;
        }
        let live = self.live(seen);
        let before = self.told.role.map_or_else(|| "STARTING".to_owned(), |role| role.to_string());
        let (me, alive, all) = (&self.me, live.len(), self.members.len());
        if role == Role::Suspended {
            if self.told.role != Some(Role::Suspended) {
                warn!(
                    "{me} state changed {before} => SUSPENDED: {reason}; nothing is sent, every ldmsd stays as it is, until \
                     this is over"
                );
            } else if kind(&self.told.reason) != kind(&reason) {
                warn!("still suspended: {reason}");
            }
        } else if self.told.role != Some(role) {
            info!("{me} state changed {before} => {role} ({alive} of {all} instances alive)");
        } else {
            for gone in self.told.live.difference(&live) {
                warn!("instance {gone} is down: the others have its daemons ({alive} of {all} alive)");
            }
            for new in live.difference(&self.told.live) {
                info!("instance {new} is up and gets its daemons ({alive} of {all} alive)");
            }
        }
        self.told = Told { role: Some(role), live, reason, is_blind };
    }

    /// Tells the operator what has changed in what another member says about itself.
    pub(super) fn tell_of_member(&mut self, member: &Name, theirs: &Statement) {
        match (self.blind.contains(member), theirs.blind) {
            (false, true) => {
                warn!("instance {member} reaches none of its daemons: the others have them meanwhile");
            }
            (true, false) => info!("instance {member} gets its daemons again"),
            _ => {}
        }
        let ours = self.statement();
        let (me, key) = (&self.me, difference_of(member));
        if theirs.members == ours.members && theirs.options == ours.options {
            self.facts.end(&key, format!("{member} has the same `maestro_members` and options as {me} now"));
            return;
        }
        let two = BTreeMap::from([(member, theirs), (me, &ours)]);
        let list = |of: &dyn Fn(&Statement) -> String| {
            two.iter().map(|(name, statement)| format!("{name} has {}", of(statement))).collect::<Vec<_>>().join(", ")
        };
        // Both state the same words, so that the status has them once.
        self.facts.begin(
            &key,
            if theirs.members == ours.members {
                let options = list(&|statement| format!("`{}`", statement.options));
                Condition::advisory(format!("instances of maestro have different options: {options}"))
                    .advice("give all the same, or what is balanced depends on who leads")
            } else {
                let names =
                    |statement: &Statement| statement.members.iter().map(Name::as_str).collect::<Vec<_>>().join(" ");
                let members = list(&|statement| format!("`{}`", names(statement)));
                Condition::advisory(format!("instances of maestro have different `maestro_members`: {members}"))
                    .advice("make their etcd.yaml the same, or some daemons have two maestros or none")
            },
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_is_one_whatever_each_try_ends_with() {
        let first = "etcd at 10.0.0.1:2379 does not answer: connection closed";
        assert_eq!(kind(first), kind("etcd at 10.0.0.2:2379 does not answer: broken pipe"));
        assert_ne!(kind(first), kind("etcd at 10.0.0.1:2379 refuses access: permission denied"));
    }
}
