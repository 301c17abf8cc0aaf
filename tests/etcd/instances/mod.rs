//! Tests how several maestro instances coordinate through a real etcd.

mod membership;
mod publications;

use std::collections::BTreeSet;

use maestro::config_store::{Absence, LeaseInstant, Membership, Presence, Publication, Topic};
use maestro::ha::{Role, role};
use maestro::util::Name;
use serde_json::{Value, json};

use super::*;

/// Five times the default, so that a stall of the host ends no lease.
const LEASE: Duration = Duration::from_secs(15);

fn members() -> Vec<Name> {
    ["node-1:4411", "node-2:4411", "node-3:4411"].map(Name::from).to_vec()
}

fn join(endpoints: &[String], member: usize) -> Membership {
    store(endpoints).join("orion", &members()[member], LEASE).unwrap()
}

/// The role that each member computes for itself, or `None` without a valid lease. The indexes refer to `members()`.
fn roles(memberships: &[(usize, &Membership)]) -> Vec<Option<Role>> {
    let members = members();
    let seen = |(index, membership): &(usize, &Membership)| match &*membership.live.presence().borrow() {
        presence @ Presence::Present { live, .. } if presence.is_valid() => {
            Some(role(&members, live, &BTreeSet::new(), &members[*index]))
        }
        _ => None,
    };
    memberships.iter().map(seen).collect()
}

/// Waits until the members have these roles, and returns the elapsed time.
async fn until_roles(memberships: &[(usize, &Membership)], wanted: &[Option<Role>]) -> Duration {
    let begin = Instant::now();
    eventually(&format!("roles are {wanted:?}"), TIMEOUT, async || (roles(memberships) == wanted).then_some(())).await;
    begin.elapsed()
}

/// Waits until the member has joined, and returns the etcd revision at which it joined.
async fn join_revision(membership: &Membership) -> i64 {
    eventually("it is alive", TIMEOUT, async || match &*membership.live.presence().borrow() {
        Presence::Present { since_revision, .. } => Some(*since_revision),
        Presence::Absent(_) => None,
    })
    .await
}

/// Releases the member's slot.
async fn resign(mut membership: Membership) {
    membership.live.release().await;
}

async fn next(membership: &mut Membership) -> Publication {
    timeout(TIMEOUT, membership.next_publication())
        .await
        .expect("a publication in time")
        .expect("the membership is still running")
}

fn sampler(name: &str) -> Topic {
    Topic::Sampler(name.into())
}

fn from_first_member(topic: Topic, value: Option<Value>) -> Publication {
    Publication { member: members()[0].clone(), topic, value }
}
