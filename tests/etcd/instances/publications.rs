//! Tests the data that members publish to each other through etcd.

use std::collections::BTreeSet;

use super::*;

#[tokio::test]
async fn publications_reach_other_members() {
    let etcd = Etcd::start().await;
    let endpoints = [etcd.endpoint()];
    let mut first = join(&endpoints, 0);
    let since = life_of(&first).await;
    let mut second = join(&endpoints, 1);

    let (up, down) = (json!({ "up": true }), json!({ "up": false }));
    first.publish(since, sampler("rack 1/node-1"), Some(up.clone()));
    assert_eq!(next(&mut second).await, of_first(sampler("rack 1/node-1"), Some(up)));
    first.publish(since, sampler("rack 1/node-1"), Some(down.clone()));
    assert_eq!(next(&mut second).await, of_first(sampler("rack 1/node-1"), Some(down.clone())));

    // A member that comes later is told what there is.
    let mut third = join(&endpoints, 2);
    assert_eq!(next(&mut third).await, of_first(sampler("rack 1/node-1"), Some(down)));

    // A publication that is taken back is gone, and the others go with their member.
    first.publish(since, Topic::Itself, Some(json!({})));
    assert_eq!(next(&mut second).await, of_first(Topic::Itself, Some(json!({}))));
    first.publish(since, sampler("rack 1/node-1"), None);
    assert_eq!(next(&mut second).await, of_first(sampler("rack 1/node-1"), None));
    // Of its own, a member is told only what it says of itself.
    assert_eq!(next(&mut first).await, of_first(Topic::Itself, Some(json!({}))));
    let since_of_second = life_of(&second).await;
    second.publish(since_of_second, Topic::Itself, Some(json!({ "n": 2 })));
    let told = next(&mut first).await;
    assert_eq!((told.member, told.value), (members()[1].clone(), Some(json!({ "n": 2 }))));
    assert_eq!(next(&mut second).await.member, members()[1]);
    resign(first).await;
    assert_eq!(next(&mut second).await, of_first(Topic::Itself, None));
}

#[tokio::test]
async fn expired_member_writes_nothing() {
    let etcd = Etcd::start().await;
    let deposed = join(&[etcd.endpoint()], 0);
    let since = life_of(&deposed).await;
    deposed.publish(since, sampler("a"), Some(json!({ "n": 1 })));
    let mut reader = join(&[etcd.endpoint()], 1);
    assert_eq!(next(&mut reader).await, of_first(sampler("a"), Some(json!({ "n": 1 }))));

    etcd.client().await.delete("/maestro/orion/instances/live/node-1:4411", None).await.unwrap();
    // It does not know yet: etcd refuses. Then it knows, and does not even try.
    deposed.publish(since, sampler("a"), Some(json!({ "n": 2 })));
    let again = eventually("it lives again", DEADLINE, async || {
        let life = life_of(&deposed).await;
        (life != since).then_some(life)
    });
    let again = again.await;
    deposed.publish(since, sampler("a"), Some(json!({ "n": 3 })));
    deposed.publish(again, sampler("b"), Some(json!({ "n": 4 })));
    loop {
        let told = next(&mut reader).await;
        if told.topic == sampler("b") {
            assert_eq!(told.value, Some(json!({ "n": 4 })));
            return;
        }
        // Its publications go with its former lease.
        assert_eq!(told, of_first(sampler("a"), None));
    }
}

#[tokio::test]
async fn late_write_does_not_hide_later_writes() {
    let etcd = Etcd::start().await;
    let writer = join(&[etcd.endpoint()], 0);
    let since = life_of(&writer).await;
    let mut reader = join(&[etcd.endpoint()], 1);
    writer.publish(since, sampler("a"), Some(json!({ "n": 1 })));
    assert_eq!(next(&mut reader).await.value, Some(json!({ "n": 1 })));
    // As a write of its own would that a hanging member of etcd passes on: it changes the value, and counts.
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
    let since = life_of(&writer).await;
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
    eventually("it is written", DEADLINE, async || {
        let b = client.get("/maestro/orion/instances/samplers/node-1:4411/b", None).await.unwrap();
        b.kvs().is_empty().then_some(())
    })
    .await;
    proxy.restore().await;
    assert_eq!(next(&mut reader).await, of_first(sampler("a"), Some(json!({ "n": 2 }))));
    assert_eq!(next(&mut reader).await, of_first(sampler("b"), None));

    // A restart of etcd shorter than the lease is none.
    etcd.restart().await;
    writer.publish(since, sampler("a"), Some(json!({ "n": 3 })));
    assert_eq!(next(&mut reader).await.value, Some(json!({ "n": 3 })));
}

/// The lives go on in a thread of their own while this one is busy.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publications_for_30_000_samplers_are_added_and_removed_in_seconds() {
    const SAMPLERS: usize = 30_000;
    let etcd = Etcd::start().await;
    let join = |member: usize| store(&[etcd.endpoint()]).join("orion", &members()[member], LONG_LEASE).unwrap();
    let writer = join(0);
    let since = life_of(&writer).await;
    let mut reader = join(1);
    let told = async |reader: &mut Membership, wanted: Option<Value>| {
        let mut told = BTreeSet::new();
        while told.len() < SAMPLERS {
            let Publication { topic, value, .. } = next(reader).await;
            assert_eq!(value, wanted);
            told.insert(topic);
        }
    };
    let begin = Instant::now();
    for number in 0..SAMPLERS {
        writer.publish(since, sampler(&format!("sampler-{number}")), Some(json!({ "configured": true })));
    }
    told(&mut reader, Some(json!({ "configured": true }))).await;
    println!("{SAMPLERS} samplers told in {:?}", begin.elapsed());
    assert_eq!(life_of(&writer).await, since, "it lost its place over it");
    let begin = Instant::now();
    resign(writer).await;
    told(&mut reader, None).await;
    println!("and gone in {:?}", begin.elapsed());
}
