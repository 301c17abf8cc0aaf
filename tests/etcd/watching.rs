//! Tests watching a configuration for changes.

use std::assert_matches;

use super::*;

#[tokio::test]
async fn watch_delivers_every_complete_configuration() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let mut events = store.watch("orion", None).unwrap();
    for host in ["node-2", "node-3"] {
        let saved = save(&store, "orion", &samplers(host)).await;
        let snapshot = Snapshot { tree: Arc::new(samplers(host)), revision: saved.revision };
        assert_matches!(next(&mut events).await, WatchEvent::Changed { snapshot: received, .. } if received == snapshot);
    }
    // Neither a partial save nor a save of another cluster counts as a change.
    save_half(&mut etcd.client().await).await;
    save(&store, "orion2", &samplers("node-9")).await;
    save(&store, "orion", &samplers("node-4")).await;
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-4"));
}

#[tokio::test]
async fn watch_does_not_repeat_loaded_configuration() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save(&store, "orion", &samplers("node-2")).await;
    let loaded = load(&store, "orion").await;
    save(&store, "orion2", &samplers("node-2")).await;
    let mut events = store.watch("orion", Some(loaded)).unwrap();
    save(&store, "orion", &samplers("node-3")).await;
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-3"));
}

#[tokio::test]
async fn watch_continues_after_compaction() {
    let etcd = Etcd::start().await;
    let (store, mut client) = (store_of(&etcd), etcd.client().await);
    save(&store, "orion", &samplers("node-2")).await;
    let loaded = load(&store, "orion").await;
    // After compaction, the watch cannot resume from the revision of the loaded snapshot.
    save_half(&mut client).await;
    compact(&mut client).await;
    let mut events = store.watch("orion", Some(loaded)).unwrap();
    for host in ["node-3", "node-2"] {
        save(&store, "orion", &samplers(host)).await;
        assert_eq!(*next_change(&mut events).await.tree, samplers(host));
        compact(&mut client).await;
    }
}

/// A key written after a completed save belongs to the next save, even if the watch receives both at once.
#[tokio::test]
async fn watch_that_catches_up_delivers_no_partial_save() {
    let etcd = Etcd::start().await;
    let mut network = Proxy::to(etcd.endpoint()).await;
    let (store, mut client) = (store_of(&etcd), etcd.client().await);
    save(&store, "orion", &samplers("node-2")).await;
    let mut events = super::store(&[network.endpoint()]).watch("orion", None).unwrap();
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-2"));
    save_half(&mut client).await;
    network.cut().await;
    assert_matches!(next(&mut events).await, WatchEvent::Unavailable(_));
    save(&store, "orion", &samplers("node-3")).await;
    save_half(&mut client).await;
    network.restore().await;
    assert_eq!(next(&mut events).await, WatchEvent::Available);
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-3"));
    save(&store, "orion", &samplers("node-4")).await;
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-4"));
}

#[tokio::test]
async fn watch_rereads_after_invalid_text() {
    let etcd = Etcd::start().await;
    let (store, mut client) = (store_of(&etcd), etcd.client().await);
    let mut events = store.watch("orion", None).unwrap();
    save(&store, "orion", &samplers("node-2")).await;
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-2"));
    client.put("/orion/daemons/sampler-2/addr", vec![0xff], None).await.unwrap();
    client.put("/orion/daemons/sampler-2/addr", "node-3", None).await.unwrap();
    client.put("/orion/last_updated", "1.0", None).await.unwrap();
    let received = next_change(&mut events).await;
    assert_eq!(received.tree["daemons/sampler-2/addr"], "node-3");
}

#[tokio::test]
async fn watch_reports_lost_configuration() {
    let etcd = Etcd::start().await;
    let (store, mut client) = (store_of(&etcd), etcd.client().await);
    save(&store, "orion", &samplers("node-2")).await;
    let mut events = store.watch("orion", None).unwrap();
    next_change(&mut events).await;
    client.delete("/orion/daemons/sampler-2/addr", None).await.unwrap();
    assert_eq!(next(&mut events).await, WatchEvent::Lost(Lost::Part));
    client.delete("/orion/", Some(DeleteOptions::new().with_prefix())).await.unwrap();
    assert_eq!(next(&mut events).await, WatchEvent::Lost(Lost::All));
    save(&store, "orion", &samplers("node-3")).await;
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-3"));
}

#[tokio::test]
async fn watch_survives_a_restart_of_etcd() {
    let mut etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save(&store, "orion", &samplers("node-2")).await;
    let mut events = store.watch("orion", None).unwrap();
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-2"));

    etcd.stop();
    let WatchEvent::Unavailable(reason) = next(&mut events).await else { panic!("an outage") };
    let cause = Cause::Io(ErrorKind::ConnectionRefused.into());
    assert_eq!(reason, StoreError::Unreachable { members: etcd.endpoint(), cause }.to_string());
    etcd.restart().await;
    let saved = save(&store, "orion", &samplers("node-3")).await;
    assert_eq!(next(&mut events).await, WatchEvent::Available);
    let snapshot = Snapshot { tree: Arc::new(samplers("node-3")), revision: saved.revision };
    assert_matches!(next(&mut events).await, WatchEvent::Changed { snapshot: received, .. } if received == snapshot);
}

#[tokio::test]
async fn short_outage_is_not_reported() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save(&store, "orion", &samplers("node-2")).await;
    let mut network = Proxy::to(etcd.endpoint()).await;
    let mut events = super::store(&[network.endpoint()]).watch("orion", None).unwrap();
    next_change(&mut events).await;
    network.cut().await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    network.restore().await;
    save(&store, "orion", &samplers("node-3")).await;
    let received = next(&mut events).await;
    assert_matches!(received, WatchEvent::Changed { .. });
}

#[tokio::test]
async fn watch_delivers_changes_made_during_outage() {
    let etcd = Etcd::start().await;
    let mut network = Proxy::to(etcd.endpoint()).await;
    save(&store_of(&etcd), "orion", &samplers("node-2")).await;
    let mut events = store(&[network.endpoint()]).watch("orion", None).unwrap();
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-2"));

    network.cut().await;
    assert_matches!(next(&mut events).await, WatchEvent::Unavailable(_));
    for host in ["node-3", "node-4"] {
        save(&store_of(&etcd), "orion", &samplers(host)).await;
    }
    compact(&mut etcd.client().await).await;
    network.restore().await;
    assert_eq!(next(&mut events).await, WatchEvent::Available);
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-4"));
    save(&store_of(&etcd), "orion", &samplers("node-5")).await;
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-5"));
}

#[tokio::test]
async fn watch_detects_stalled_connection() {
    let etcd = Etcd::start().await;
    let network = Proxy::to(etcd.endpoint()).await;
    save(&store_of(&etcd), "orion", &samplers("node-2")).await;
    let mut events = store(&[network.endpoint()]).watch("orion", None).unwrap();
    assert_eq!(*next_change(&mut events).await.tree, samplers("node-2"));
    network.freeze();
    assert_matches!(next(&mut events).await, WatchEvent::Unavailable(_));
}

#[tokio::test]
async fn watch_survives_the_loss_of_any_member() {
    let mut members = Etcd::start_cluster().await;
    let endpoints = members.each_ref().map(Etcd::endpoint);
    let store = store(&endpoints);
    let mut events = store.watch("orion", None).unwrap();
    save(&store, "orion", &samplers("node-0")).await;
    next_change(&mut events).await;
    for (lost, member) in members.iter_mut().enumerate() {
        member.stop();
        let host = format!("without-{lost}");
        eventually("two members elect a leader", TIMEOUT, async || {
            store.save("orion", &samplers(&host), |_| {}).await.ok()
        })
        .await;
        assert_eq!(*next_change(&mut events).await.tree, samplers(&host));
        member.restart().await;
    }
}

#[tokio::test]
async fn watch_reports_that_etcd_has_lost_its_quorum() {
    let mut members = Etcd::start_cluster().await;
    let endpoints = members.each_ref().map(Etcd::endpoint);
    let store = store(&endpoints);
    save(&store, "orion", &samplers("node-2")).await;
    let mut events = store.watch("orion", None).unwrap();
    next_change(&mut events).await;
    // The watch is connected to the first member, which keeps running.
    members[1].stop();
    members[2].stop();
    let WatchEvent::Unavailable(reason) = next(&mut events).await else { panic!("an outage") };
    assert!(reason.contains(&format!("{}: ", endpoints[0])), "{reason}");
    members[1].restart().await;
    assert_eq!(next(&mut events).await, WatchEvent::Available);
}

#[tokio::test]
async fn watch_ends_with_its_receiver() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save(&store, "orion", &samplers("node-2")).await;
    let before = tokio::runtime::Handle::current().metrics().num_alive_tasks();
    let mut events = store.watch("orion", None).unwrap();
    next_change(&mut events).await;
    drop(events);
    eventually("the watch's task has ended", TIMEOUT, async || {
        (tokio::runtime::Handle::current().metrics().num_alive_tasks() <= before).then_some(())
    })
    .await;
}
