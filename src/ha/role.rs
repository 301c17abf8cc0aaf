//! Decides whether a member (a maestro instance) leads, follows or is suspended.

use std::collections::BTreeSet;
use std::fmt;

use crate::config_store::LiveMember;
use crate::util::Name;

/// The role of a maestro instance. It is displayed as the word that scripts look for in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Manages the first aggregator tree, which is usually the only one, and a block of samplers.
    Leader,
    /// Manages a block of samplers, and further trees if there are several.
    Follower,
    /// Sends no commands to any daemon.
    Suspended,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Role::Leader => "LEADER",
            Role::Follower => "FOLLOWER",
            Role::Suspended => "SUSPENDED",
        })
    }
}

/// Returns how many maestro instances must be alive before any of them may send commands.
pub fn majority(members: usize) -> usize {
    members / 2 + 1
}

/// Returns the role of member `me`. `blind` holds the isolated members. Live members that are not in `members` are
/// ignored. The longest-running member is the leader, so a returning member never replaces the leader.
pub fn role(members: &[Name], live: &[LiveMember], blind: &BTreeSet<Name>, me: &Name) -> Role {
    let configured = configured(members, live);
    if configured.len() < majority(members.len()) || !configured.iter().any(|member| member.name == *me) {
        return Role::Suspended;
    }
    if eligible_members(members, live, blind).first() == Some(me) { Role::Leader } else { Role::Follower }
}

/// Returns the live members that are configured, longest-running first.
pub(super) fn configured<'l>(members: &[Name], live: &'l [LiveMember]) -> Vec<&'l LiveMember> {
    let mut configured: Vec<&LiveMember> = live.iter().filter(|member| members.contains(&member.name)).collect();
    configured.sort_by_key(|member| member.since_revision);
    configured
}

/// Returns the live members that are eligible for daemons, longest-running first. Isolated (`blind`) members are
/// excluded, unless all members are isolated, in which case their network is not the cause.
pub(super) fn eligible_members(members: &[Name], live: &[LiveMember], blind: &BTreeSet<Name>) -> Vec<Name> {
    let all: Vec<Name> = configured(members, live).into_iter().map(|member| member.name.clone()).collect();
    let eligible: Vec<Name> = all.iter().filter(|name| !blind.contains(*name)).cloned().collect();
    if eligible.is_empty() { all } else { eligible }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn names(count: usize) -> Vec<Name> {
        (1..=count).map(|number| Name::from(format!("node-{number}:4411"))).collect()
    }

    fn live(names: &[Name], order: &[usize]) -> Vec<LiveMember> {
        let member = |(at, index): (usize, &usize)| LiveMember {
            name: names[*index].clone(),
            since_revision: at as i64,
            address: None,
        };
        order.iter().enumerate().map(member).collect()
    }

    #[test]
    fn longest_running_member_leads_a_majority() {
        let members = names(3);
        let roles = |order: &[usize]| {
            members.iter().map(|me| role(&members, &live(&members, order), &BTreeSet::new(), me)).collect::<Vec<_>>()
        };
        assert_eq!(roles(&[1, 2, 0]), [Role::Follower, Role::Leader, Role::Follower]);
        assert_eq!(roles(&[2, 0]), [Role::Follower, Role::Suspended, Role::Leader]);
        assert_eq!(roles(&[2]), [Role::Suspended; 3]);
        assert_eq!(roles(&[]), [Role::Suspended; 3]);
    }

    #[test]
    fn isolated_member_leads_only_if_all_are_isolated() {
        let members = names(3);
        let live = live(&members, &[0, 1, 2]);
        let roles = |blind: &[Name]| {
            let blind = blind.iter().cloned().collect();
            members.iter().map(|me| role(&members, &live, &blind, me)).collect::<Vec<_>>()
        };
        assert_eq!(roles(&members[..1]), [Role::Follower, Role::Leader, Role::Follower]);
        assert_eq!(roles(&members), [Role::Leader, Role::Follower, Role::Follower]);
    }

    #[test]
    fn unconfigured_member_is_ignored() {
        let members = names(3);
        let mut live = live(&members, &[0]);
        live.extend(["node-8:1", "node-9:1"].map(|name| LiveMember {
            name: name.into(),
            since_revision: -1,
            address: None,
        }));
        assert_eq!(role(&members, &live, &BTreeSet::new(), &members[0]), Role::Suspended);
    }

    #[test]
    fn isolated_members_get_no_daemons_unless_all_are_isolated() {
        let live = [("a", 7), ("b", 3)].map(|(name, since_revision)| LiveMember {
            name: name.into(),
            since_revision,
            address: None,
        });
        let members = ["a", "b", "c"].map(Name::from);
        let blind = |names: &[&str]| names.iter().map(|name| Name::from(*name)).collect::<BTreeSet<Name>>();
        assert_eq!(eligible_members(&members, &live, &blind(&["b", "c"])), ["a"].map(Name::from));
        assert_eq!(eligible_members(&members, &live, &blind(&["a", "b"])), ["b", "a"].map(Name::from));
    }

    #[test]
    fn half_of_an_even_number_is_no_majority() {
        assert_eq!([1, 2, 3, 4, 5].map(majority), [1, 2, 2, 3, 3]);
    }

    proptest! {
        #[test]
        fn majority_has_one_leader_and_minority_is_suspended(
            count in 1usize..6,
            order in Just((0..6usize).collect::<Vec<_>>()).prop_shuffle(),
            alive in 0usize..7,
        ) {
            let members = names(count);
            let order: Vec<usize> = order.into_iter().filter(|index| *index < count).take(alive).collect();
            let live = live(&members, &order);
            let roles: Vec<Role> = members.iter().map(|me| role(&members, &live, &BTreeSet::new(), me)).collect();
            let leaders = roles.iter().filter(|role| **role == Role::Leader).count();
            prop_assert_eq!(leaders, usize::from(order.len() * 2 > count));
            let working = roles.iter().filter(|role| **role != Role::Suspended).count();
            prop_assert_eq!(working, if leaders == 0 { 0 } else { order.len() });
        }
    }
}
