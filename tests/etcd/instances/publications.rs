//! Tests the data that members publish to each other through etcd.

use std::collections::BTreeSet;

use super::*;

#[tokio::test]
async fn publications_reach_other_members() {
    let etcd = Etcd::start().await;
    let endpoints = [etcd.endpoint()];
    let mut first = join(&endpoints, 0);
    let since = join_revision(&first).await;
    let mut second = join(&endpoints, 1);

    let (up, down) = (json!({ "up": true }), json!({ "up": false }));
    first.publish(since, sampler("rack 1/node-1"), Some(up.clone()));
    assert_eq!(next(&mut second).await, from_first_member(sampler("rack 1/node-1"), Some(up)));
    first.publish(since, sampler("rack 1/node-1"), Some(down.clone()));
    assert_eq!(next(&mut second).await, from_first_member(sampler("rack 1/node-1"), Some(down.clone())));

    // A member that joins later receives the existing publications.
    let mut third = join(&endpoints, 2);
    assert_eq!(next(&mut third).await, from_first_member(sampler("rack 1/node-1"), Some(down)));

    // A withdrawn publication is deleted. The remaining ones are deleted when their member leaves.
    first.publish(since, Topic::Itself, Some(json!({})));
    assert_eq!(next(&mut second).await, from_first_member(Topic::Itself, Some(json!({}))));
    first.publish(since, sampler("rack 1/node-1"), None);
    assert_eq!(next(&mut second).await, from_first_member(sampler("rack 1/node-1"), None));
    // Of its own publications, a member receives only `Topic::Itself`.
    assert_eq!(next(&mut first).await, from_first_member(Topic::Itself, Some(json!({}))));
    let since_of_second = join_revision(&second).await;
    second.publish(since_of_second, Topic::Itself, Some(json!({ "n": 2 })));
    let received = next(&mut first).await;
    assert_eq!((received.member, received.value), (members()[1].clone(), Some(json!({ "n": 2 }))));
    assert_eq!(next(&mut second).await.member, members()[1]);
    resign(first).await;
    assert_eq!(next(&mut second).await, from_first_member(Topic::Itself, None));
}

#[tokio::test]
async fn expired_member_writes_nothing() {
    let etcd = Etcd::start().await;
    let deposed = join(&[etcd.endpoint()], 0);
    let since = join_revision(&deposed).await;
    deposed.publish(since, sampler("a"), Some(json!({ "n": 1 })));
    let mut reader = join(&[etcd.endpoint()], 1);
    assert_eq!(next(&mut reader).await, from_first_member(sampler("a"), Some(json!({ "n": 1 }))));

    etcd.client().await.delete("/maestro/orion/instances/live/node-1:4411", None).await.unwrap();
    // etcd rejects the write until the member notices the expiry. After that, the member does not attempt it.
    deposed.publish(since, sampler("a"), Some(json!({ "n": 2 })));
    let again = eventually("it lives again", TIMEOUT, async || {
        let revision = join_revision(&deposed).await;
        (revision != since).then_some(revision)
    });
    let again = again.await;
    deposed.publish(since, sampler("a"), Some(json!({ "n": 3 })));
    deposed.publish(again, sampler("b"), Some(json!({ "n": 4 })));
    loop {
        let received = next(&mut reader).await;
        if received.topic == sampler("b") {
            assert_eq!(received.value, Some(json!({ "n": 4 })));
            return;
        }
        // The member's publications are deleted with its previous lease.
        assert_eq!(received, from_first_member(sampler("a"), None));
    }
}

#[tokio::test]
async fn late_write_does_not_hide_later_writes() {
    let etcd = Etcd::start().await;
    let writer = join(&[etcd.endpoint()], 0);
    let since = join_revision(&writer).await;
    let mut reader = join(&[etcd.endpoint()], 1);
    writer.publish(since, sampler("a"), Some(json!({ "n": 1 })));
    assert_eq!(next(&mut reader).await.value, Some(json!({ "n": 1 })));
    // Simulate a write of this member that a hung etcd member forwards late: it changes the value and the version of
    // the `writing` key.
    let mut client = etcd.client().await;
    client.put("/maestro/orion/instances/samplers/node-1:4411/a", "{\"n\":0}", None).await.unwrap();
    client.put("/maestro/orion/instances/writing/node-1:4411", "", None).await.unwrap();
    assert_eq!(next(&mut reader).await.value, Some(json!({ "n": 0 })));
    writer.publish(since, sampler("a"), Some(json!({ "n": 2 })));
    assert_eq!(next(&mut reader).await.value, Some(json!({ "n": 2 })));
}

#[tokio::test]
async fn changes_during_outage_are_delivered_afterwards() {
    let mut etcd = Etcd::start().await;
    let mut proxy = Proxy::to(etcd.endpoint()).await;
    let writer = join(&[etcd.endpoint()], 0);
    let since = join_revision(&writer).await;
    writer.publish(since, sampler("a"), Some(json!({ "n": 1 })));
    writer.publish(since, sampler("b"), Some(json!({ "n": 1 })));
    let mut reader = join(&[proxy.endpoint()], 1);
    for _ in 0..2 {
        assert_eq!(next(&mut reader).await.value, Some(json!({ "n": 1 })));
    }
    proxy.cut().await;
    writer.publish(since, sampler("a"), Some(json!({ "n": 2 })));
    writer.publish(since, sampler("b"), None);
    let mut client = etcd.client().await;
    eventually("it is written", TIMEOUT, async || {
        let b = client.get("/maestro/orion/instances/samplers/node-1:4411/b", None).await.unwrap();
        b.kvs().is_empty().then_some(())
    })
    .await;
    proxy.restore().await;
    assert_eq!(next(&mut reader).await, from_first_member(sampler("a"), Some(json!({ "n": 2 }))));
    assert_eq!(next(&mut reader).await, from_first_member(sampler("b"), None));

    // An etcd restart that is shorter than the lease has no effect.
    etcd.restart().await;
    writer.publish(since, sampler("a"), Some(json!({ "n": 3 })));
    assert_eq!(next(&mut reader).await.value, Some(json!({ "n": 3 })));
}

/// Lease renewal runs on another thread while the test thread is busy.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publications_for_30_000_samplers_are_added_and_removed_in_seconds() {
    const SAMPLERS: usize = 30_000;
    let etcd = Etcd::start().await;
    let join = |member: usize| join(&[etcd.endpoint()], member);
    let writer = join(0);
    let since = join_revision(&writer).await;
    let mut reader = join(1);
    let receive_all = async |reader: &mut Membership, wanted: Option<Value>| {
        let mut received = BTreeSet::new();
        while received.len() < SAMPLERS {
            let Publication { topic, value, .. } = next(reader).await;
            assert_eq!(value, wanted);
            received.insert(topic);
        }
    };
    let begin = Instant::now();
    for number in 0..SAMPLERS {
        writer.publish(since, sampler(&format!("sampler-{number}")), Some(json!({ "configured": true })));
    }
    receive_all(&mut reader, Some(json!({ "configured": true }))).await;
    println!("{SAMPLERS} samplers told in {:?}", begin.elapsed());
    assert_eq!(join_revision(&writer).await, since, "the writer lost its lease while publishing");
    let begin = Instant::now();
    resign(writer).await;
    receive_all(&mut reader, None).await;
    println!("and gone in {:?}", begin.elapsed());
}

#[tokio::test]
async fn members_see_current_values_and_departures_after_a_snapshot_is_restored() {
    let mut etcd = Etcd::start().await;
    let join = |member: usize| join(&[etcd.endpoint()], member);
    let first = join(0);
    let since = join_revision(&first).await;
    let mut second = join(1);
    join_revision(&second).await;
    let third = join(2);
    join_revision(&third).await;
    let mut publish = async |name: &str, value: Option<Value>| {
        first.publish(since, sampler(name), value);
        next(&mut second).await;
    };
    publish("withdrawn", Some(json!(0))).await;
    publish("changed", Some(json!(0))).await;
    etcd.save_snapshot();
    publish("withdrawn", None).await;
    for number in 1..=50 {
        publish("changed", Some(json!(number))).await;
    }
    // Each member has to see the new revision in a heartbeat.
    tokio::time::sleep(LEASE / 3).await;

    etcd.restore_snapshot().await;

    let mut client = etcd.client().await;
    eventually("the values are current", TIMEOUT, async || {
        let all = Some(etcd_client::GetOptions::new().with_prefix());
        let found = client.get("/maestro/orion/instances/samplers/", all).await.unwrap();
        matches!(found.kvs(), [only] if only.value() == b"50").then_some(())
    })
    .await;
    resign(first).await;
    eventually("the second member leads", TIMEOUT, async || {
        (roles(&[(1, &second)]) == [Some(Role::Leader)]).then_some(())
    })
    .await;
}
