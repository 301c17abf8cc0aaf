//! Tests member leases and leader election, including with a slow etcd and alongside a standalone maestro.

use std::assert_matches;

use maestro::config_store::{Cause, FencingToken, LiveKey, StateKey, StateKind, StoreError};

use super::*;

const LEADER: Option<Role> = Some(Role::Leader);
const FOLLOWER: Option<Role> = Some(Role::Follower);
const SUSPENDED: Option<Role> = Some(Role::Suspended);

#[tokio::test]
async fn first_member_leads_and_rejoining_member_follows() {
    let etcd = Etcd::start().await;
    let endpoints = [etcd.endpoint()];
    // These leases outlast the test, so only a resignation can remove their members.
    let join_for_long = |member: usize| store(&endpoints).join("orion", &members()[member], 4 * TIMEOUT).unwrap();
    let second = join_for_long(1);
    until_roles(&[(1, &second)], &[SUSPENDED]).await;
    let first = join(&endpoints, 0);
    until_roles(&[(0, &first), (1, &second)], &[FOLLOWER, LEADER]).await;
    let third = join_for_long(2);
    until_roles(&[(0, &first), (1, &second), (2, &third)], &[FOLLOWER, LEADER, FOLLOWER]).await;

    resign(second).await;
    until_roles(&[(0, &first), (2, &third)], &[LEADER, FOLLOWER]).await;

    let second = join_for_long(1);
    until_roles(&[(0, &first), (1, &second), (2, &third)], &[LEADER, FOLLOWER, FOLLOWER]).await;

    // A member that crashes is removed when its lease expires.
    drop(first);
    let took = until_roles(&[(1, &second), (2, &third)], &[FOLLOWER, LEADER]).await;
    assert!(took > LEASE / 6, "{took:?}");
}

#[tokio::test]
async fn member_that_lost_its_lease_writes_nothing() {
    let etcd = Etcd::start().await;
    let key = StateKey { kind: StateKind::Daemons, name: "sampler-1".to_owned(), part: None };
    let mut state = store_of(&etcd).state("orion").unwrap();
    let mut write = async |text: &str, token: &FencingToken| {
        state.write(&[(key.clone(), Some(text.to_owned()))].into(), Some(token)).await
    };
    let one = join(&[etcd.endpoint()], 0);
    let old_token = one.live.fencing_token(join_revision(&one).await);
    write("while it is alive", &old_token).await.unwrap();
    resign(one).await;
    let refused = write("after it", &old_token).await;
    assert_matches!(refused, Err(StoreError::Superseded { .. }));
    // After the member rejoins, its previous fencing token is still invalid.
    let again = join(&[etcd.endpoint()], 0);
    let new_token = again.live.fencing_token(join_revision(&again).await);
    assert!(write("after it", &old_token).await.is_err());
    write("in its next life", &new_token).await.unwrap();
}

#[tokio::test]
async fn member_slot_is_acquired_only_once() {
    let etcd = Etcd::start().await;
    let one = join(&[etcd.endpoint()], 0);
    let since = join_revision(&one).await;
    let another = join(&[etcd.endpoint()], 0);
    let process = std::process::id().to_string();
    eventually("the other one waits", TIMEOUT, async || match &*another.live.presence().borrow() {
        Presence::Absent(Absence::Occupied { holder: other, .. }) => {
            (other.contains("node-1:4411") && other.contains(&process) && !other.contains("orion")).then_some(())
        }
        Presence::Absent(_) => None,
        presence => panic!("{presence:?}"),
    })
    .await;
    drop(one);
    assert!(join_revision(&another).await > since);
}

#[tokio::test]
async fn expired_member_rejoins() {
    let etcd = Etcd::start().await;
    let membership = join(&[etcd.endpoint()], 0);
    let since = join_revision(&membership).await;
    etcd.client().await.delete("/maestro/orion/instances/live/node-1:4411", None).await.unwrap();
    eventually("it has another life", TIMEOUT, async || (join_revision(&membership).await > since).then_some(())).await;
}

#[tokio::test]
async fn disconnected_member_steps_down_before_its_lease_expires() {
    let etcd = Etcd::start().await;
    let mut proxy = Proxy::to(etcd.endpoint()).await;
    let first = join(&[proxy.endpoint()], 0);
    join_revision(&first).await;
    let (second, third) = (join(&[etcd.endpoint()], 1), join(&[etcd.endpoint()], 2));
    let all = [(0, &first), (1, &second), (2, &third)];
    eventually("the first leads", TIMEOUT, async || {
        (roles(&all)[0] == LEADER && !roles(&all).contains(&None)).then_some(())
    })
    .await;

    proxy.cut().await;
    // From here on, there must never be two leaders.
    eventually("another leads", TIMEOUT, async || {
        let roles = roles(&all);
        let leaders = roles.iter().filter(|role| **role == LEADER).count();
        assert!(leaders <= 1, "{roles:?}");
        (leaders == 1 && roles[0].is_none()).then_some(())
    })
    .await;
    let unreachable = StoreError::Unreachable { members: proxy.endpoint(), cause: Cause::Message(String::new()) };
    match &*first.live.presence().borrow() {
        Presence::Present { problem: Some(problem), .. } => {
            assert!(problem.starts_with(&unreachable.to_string()), "{problem}");
        }
        presence => panic!("{presence:?}"),
    }
    proxy.restore().await;
    eventually("it is back", TIMEOUT, async || (roles(&all)[0] == FOLLOWER).then_some(())).await;
}

#[tokio::test]
async fn leases_survive_loss_of_an_etcd_member() {
    let mut etcd = Etcd::start_cluster().await;
    let endpoints = etcd.each_ref().map(Etcd::endpoint);
    let first = join(&endpoints, 0);
    join_revision(&first).await;
    let second = join(&endpoints, 1);
    let both = [(0, &first), (1, &second)];
    until_roles(&both, &[LEADER, FOLLOWER]).await;
    let revisions = (join_revision(&first).await, join_revision(&second).await);
    for lost in &mut etcd {
        lost.stop();
        // The members renew their leases without rejoining, at the latest once etcd has elected a new leader.
        let (before, mut presence) = (LeaseInstant::now(), first.live.presence());
        eventually("it was renewed", TIMEOUT, async || match &*presence.borrow_and_update() {
            Presence::Present { valid_until, .. } => (*valid_until > before + LEASE).then_some(()),
            absent => panic!("{absent:?}"),
        })
        .await;
        until_roles(&both, &[LEADER, FOLLOWER]).await;
        assert_eq!((join_revision(&first).await, join_revision(&second).await), revisions);
        lost.restart().await;
    }
}

#[tokio::test]
async fn hung_etcd_member_is_skipped() {
    let etcd = Etcd::start_cluster().await;
    let endpoints = etcd.each_ref().map(Etcd::endpoint);
    let membership = join(&endpoints, 0);
    let since = join_revision(&membership).await;
    etcd[0].signal("STOP");
    let begin = LeaseInstant::now();
    let renewed = eventually("it was renewed", TIMEOUT, async || match &*membership.live.presence().borrow() {
        Presence::Present { valid_until, since_revision, .. } if *valid_until > begin + LEASE => Some(*since_revision),
        _ => None,
    });
    assert_eq!(renewed.await, since);
    etcd[0].signal("CONT");
}

#[tokio::test]
async fn etcd_quorum_is_required() {
    let mut etcd = Etcd::start_cluster().await;
    let membership = join(&etcd.each_ref().map(Etcd::endpoint), 0);
    join_revision(&membership).await;
    etcd[1].stop();
    etcd[2].stop();
    until_roles(&[(0, &membership)], &[None]).await;
    etcd[1].start_again();
    until_roles(&[(0, &membership)], &[SUSPENDED]).await;
}

/// The latencies below scale with this lease, and must stay within the fixed timeouts of a request.
const SHORT_LEASE: Duration = Duration::from_secs(6);

/// Gives a round trip of 3.6 s with `SHORT_LEASE`, which corresponds to 1.8 s with the default lease.
const DELAY_EACH_WAY: Duration = Duration::from_millis(1800);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The longest period without a valid lease during two lease durations. The period is measured in polls instead of
/// wall-clock time, because a busy machine delays the polls too.
async fn longest_lease_gap(membership: &Membership) -> Duration {
    let (begin, mut invalid_polls, mut longest) = (Instant::now(), 0, 0);
    while begin.elapsed() < 2 * SHORT_LEASE {
        invalid_polls = if membership.live.presence().borrow().is_valid() { 0 } else { invalid_polls + 1 };
        longest = longest.max(invalid_polls);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    longest * POLL_INTERVAL
}

#[tokio::test]
#[ignore = "a stall of the host ends its lease; `tests/run.sh --all` runs it"]
async fn member_joins_and_stays_alive_with_latency_over_half_a_lease() {
    let etcd = Etcd::start().await;
    let proxy = Proxy::to(etcd.endpoint()).await;
    proxy.delay_each_way(DELAY_EACH_WAY);
    let membership = store(&[proxy.endpoint()]).join("orion", &members()[0], SHORT_LEASE).unwrap();
    let since = join_revision(&membership).await;
    // Sending each renewal only after the previous response would leave the lease invalid for more than 2 s.
    let gap = longest_lease_gap(&membership).await;
    assert!(gap < Duration::from_secs(1), "{gap:?}");
    assert_eq!(join_revision(&membership).await, since);
}

#[tokio::test]
#[ignore = "a stall of the host ends its lease; `tests/run.sh --all` runs it"]
async fn hung_etcd_member_is_skipped_while_others_are_slow() {
    let etcd = Etcd::start_cluster().await;
    let mut proxies = Vec::new();
    for member in &etcd {
        proxies.push(Proxy::to(member.endpoint()).await);
    }
    let endpoints: Vec<String> = proxies.iter().map(Proxy::endpoint).collect();
    let membership = store(&endpoints).join("orion", &members()[0], SHORT_LEASE).unwrap();
    let since = join_revision(&membership).await;
    for proxy in &proxies {
        proxy.delay_each_way(DELAY_EACH_WAY / 2);
    }
    proxies[0].freeze();
    let gap = longest_lease_gap(&membership).await;
    assert!(gap < Duration::from_secs(1), "{gap:?}");
    assert_eq!(join_revision(&membership).await, since);
}

/// Waits until an instance is locked out by another, and returns the reason.
async fn until_locked_out(presence: tokio::sync::watch::Receiver<Presence>) -> String {
    eventually("it is kept out", TIMEOUT, async || match &*presence.borrow() {
        Presence::Absent(Absence::Occupied { holder: other, .. }) => Some(other.clone()),
        _ => None,
    })
    .await
}

/// The names that identify which kind of instance keeps another instance out.
fn names_in(reason: &str) -> Vec<&'static str> {
    ["orion", "process", "`maestro_members`", "node-1:4411"].into_iter().filter(|name| reason.contains(name)).collect()
}

async fn until_alive(claim: &LiveKey) {
    let presence = claim.presence();
    eventually("it is alive", TIMEOUT, async || presence.borrow().is_valid().then_some(())).await;
}

#[tokio::test]
async fn standalone_maestro_and_members_exclude_each_other() {
    let etcd = Etcd::start().await;
    let endpoints = [etcd.endpoint()];
    let mut standalone = store(&endpoints).claim("orion", LEASE).unwrap();
    until_alive(&standalone).await;
    let member = join(&endpoints, 0);
    let reason = until_locked_out(member.live.presence()).await;
    assert_eq!(names_in(&reason), ["orion", "process", "`maestro_members`"], "{reason}");
    let other = store(&endpoints).claim("orion", LEASE).unwrap();
    let reason = until_locked_out(other.presence()).await;
    assert_eq!(names_in(&reason), ["orion", "process"], "{reason}");
    drop(other);

    standalone.release().await;
    join_revision(&member).await;
    let second = join(&endpoints, 1);
    join_revision(&second).await;
    let standalone = store(&endpoints).claim("orion", LEASE).unwrap();
    let reason = until_locked_out(standalone.presence()).await;
    assert_eq!(names_in(&reason), ["orion", "process", "node-1:4411"], "{reason}");
    resign(member).await;
    resign(second).await;
    until_alive(&standalone).await;
}
