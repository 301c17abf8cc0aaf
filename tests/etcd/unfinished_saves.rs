//! Tests interrupted and concurrent saves.

use std::assert_matches;

use super::*;

#[tokio::test]
async fn half_saved_configuration_is_invisible() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let saved = save(&store, "orion", &samplers("node-2")).await;
    save_half(&mut etcd.client().await).await;
    assert_eq!(load(&store, "orion").await, Snapshot { tree: Arc::new(samplers("node-2")), revision: saved.revision });
    // Saving again completes the save, even if the crashed save had already written every key.
    save(&store, "orion", &samplers("node-77")).await;
    assert_eq!(*load(&store, "orion").await.tree, samplers("node-77"));
}

#[tokio::test]
async fn half_saved_first_configuration_is_an_error() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save_half(&mut etcd.client().await).await;
    let error = store.load("orion").await.unwrap_err();
    assert_matches!(error, StoreError::HalfSaved { .. }, "{error}");
    assert!(error.to_string().contains("maestro_ctrl"), "{error}");
}

#[tokio::test]
async fn half_saved_configuration_is_an_error_after_compaction() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let mut client = etcd.client().await;

    // The only evidence is a key newer than `last_updated`, as after a partial save by another program ...
    save(&store, "orion", &samplers("node-2")).await;
    client.put("/orion/daemons/sampler-2/addr", "node-77", None).await.unwrap();
    compact(&mut client).await;
    assert_matches!(store.load("orion").await, Err(StoreError::HalfSaved { .. }));

    // ... or the unfinished-save marker, if the save has only deleted keys so far.
    save(&store, "orion", &samplers("node-2")).await;
    client.put("/maestro/orion/unfinished-save", "", None).await.unwrap();
    client.delete("/orion/daemons/sampler-2/addr", None).await.unwrap();
    compact(&mut client).await;
    assert_matches!(store.load("orion").await, Err(StoreError::HalfSaved { .. }));

    save(&store, "orion", &samplers("node-2")).await;
    assert_eq!(*load(&store, "orion").await.tree, samplers("node-2"));
}

#[tokio::test]
async fn save_waits_for_concurrent_save() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let (one, two) = (many("one"), many("two"));
    let (first, second) = tokio::join!(store.save("orion", &one, |_| {}), store.save("orion", &two, |_| {}));
    let (first, second) = (first.unwrap(), second.unwrap());
    let winner = if first.revision > second.revision { one } else { two };
    assert!(*load(&store, "orion").await.tree == winner, "a mixture of two configurations");
}

#[tokio::test]
async fn save_takes_over_from_crashed_save() {
    let etcd = Etcd::start().await;
    // Slightly longer than the TTL of a save's lease, so the waiting save must renew its own lease.
    lock(&mut etcd.client().await, 11).await;
    let store = store_of(&etcd);
    save(&store, "orion", &samplers("node-2")).await;
    assert_eq!(*load(&store, "orion").await.tree, samplers("node-2"));
}

#[tokio::test]
async fn held_lock_blocks_other_saves() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    lock(&mut etcd.client().await, 300).await;
    let error = store.save("orion", &samplers("node-2"), |_| {}).await.unwrap_err();
    assert_matches!(error, StoreError::AnotherSave { .. }, "{error}");
    assert!(error.to_string().contains("process 4711 on node-9"), "{error}");
    assert_eq!(store.load("orion").await.unwrap(), None);
    // Other clusters are not affected.
    save(&store, "orion2", &samplers("node-2")).await;
}

#[tokio::test]
async fn waiting_save_reports_lock_holder() {
    let etcd = Etcd::start().await;
    let mut client = etcd.client().await;
    lock(&mut client, 300).await;
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let store = store_of(&etcd);
    let tree = samplers("node-2");
    let (saved, ()) = tokio::join!(store.save("orion", &tree, |progress| sender.send(progress).unwrap()), async {
        let owner = "process 4711 on node-9".to_owned();
        let first = timeout(TIMEOUT, receiver.recv()).await.expect("progress in time");
        assert_eq!(first, Some(Progress::Waiting { owner }));
        client.delete("/maestro/orion/save-lock", None).await.unwrap();
    });
    assert_eq!(saved.unwrap().added, tree.len());
}

#[tokio::test]
async fn cancelled_save_is_invisible_and_blocks_no_other_save() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let (old, new) = (many("old"), many("new"));
    save(&store, "orion", &old).await;
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let stop = async {
        receiver.recv().await;
    };
    let error =
        store.save_with_options("orion", &new, SaveOptions::default(), on_write(sender), stop).await.unwrap_err();
    assert_matches!(error, StoreError::Interrupted { .. }, "{error}");
    let mut client = etcd.client().await;
    let written = client.get("/orion/daemons/", Some(etcd_client::GetOptions::new().with_prefix())).await.unwrap();
    assert!(written.kvs().iter().any(|entry| entry.value() == b"new"), "nothing was written yet");
    assert!(*load(&store, "orion").await.tree == old, "a mixture of two configurations");
    let on_progress = |progress| assert!(!matches!(progress, Progress::Waiting { .. }), "the lock is still held");
    store.save("orion", &new, on_progress).await.unwrap();
    assert!(*load(&store, "orion").await.tree == new);
}

#[tokio::test]
async fn save_survives_the_loss_of_the_leader() {
    let mut members = Etcd::start_cluster().await;
    let store = store(&members.each_ref().map(Etcd::endpoint));
    let (old, new) = (many("old"), many("new"));
    save(&store, "orion", &old).await;
    let status = members[0].client().await.status().await.unwrap();
    let is_leader = async |member: &Etcd| {
        let own = member.client().await.status().await.unwrap();
        own.header().unwrap().member_id() == status.leader()
    };
    let mut leader = 0;
    while !is_leader(&members[leader]).await {
        leader += 1;
    }
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let (saved, ()) = tokio::join!(store.save("orion", &new, on_write(sender)), async {
        receiver.recv().await.unwrap();
        members[leader].stop();
    });
    assert_eq!(saved.unwrap().changed, new.len());
    assert!(*load(&store, "orion").await.tree == new);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn save_keeps_its_lock_while_it_computes_for_longer_than_the_lease() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let mut is_first = true;
    let compute = |_| {
        if std::mem::take(&mut is_first) {
            std::thread::sleep(Duration::from_secs(12));
        }
    };
    store.save("orion", &samplers("node-2"), compute).await.unwrap();
    assert_eq!(*load(&store, "orion").await.tree, samplers("node-2"));
}

#[tokio::test]
async fn save_that_loses_its_lock_stops() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let mut client = etcd.client().await;
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let many = many("node");
    let on_progress = on_write(sender);
    let (saved, ()) = tokio::join!(store.save("orion", &many, on_progress), async {
        receiver.recv().await.unwrap();
        client.delete("/maestro/orion/save-lock", None).await.unwrap();
    });
    assert_matches!(saved, Err(StoreError::LockLost { .. }));
    assert_matches!(store.load("orion").await, Err(StoreError::HalfSaved { .. }));
}

#[tokio::test]
async fn save_that_is_overtaken_stops() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let many = many("node");
    let key = "/orion/last_updated";
    // Another program, which ignores the lock, completes a save after this save's first transaction.
    let mut client = etcd.client().await;
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let on_progress = on_write(sender);
    let (saved, ()) = tokio::join!(store.save("orion", &many, on_progress), async {
        receiver.recv().await.unwrap();
        client.put(key, "1.0", None).await.unwrap();
    });
    assert_matches!(saved, Err(StoreError::Overtaken { .. }));
    assert_eq!(client.get(key, None).await.unwrap().kvs()[0].value_str().unwrap(), "1.0");
    // The lock is free again at once.
    save(&store, "orion", &many).await;
    assert!(*load(&store, "orion").await.tree == many);
}

/// A group of 3,000 producers, between two groups whose names begin alike.
fn with_group(group: &str) -> Tree {
    let producers = (0..3000).map(|number| (format!("producers/{group}/{number}/name"), number.to_string()));
    tree(&[("producers/agg/a/name", "a"), ("producers/agg-2.1/a/name", "a")]).into_iter().chain(producers).collect()
}

async fn revision(client: &mut Client) -> i64 {
    client.get("/", None).await.unwrap().header().unwrap().revision()
}

#[tokio::test]
async fn vanished_group_is_deleted_as_a_range_before_the_save_completes() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let mut client = etcd.client().await;
    save(&store, "orion", &with_group("agg-2")).await;
    let before = revision(&mut client).await;
    let new = with_group("agg-3");
    let report = save(&store, "orion", &new).await;
    assert_eq!((report.added, report.removed), (3000, 3000));
    assert!(*load(&store, "orion").await.tree == new);
    // The puts take 24 transactions, and so would deletions by key.
    assert!(report.revision - before < 30, "{} transactions", report.revision - before);
    let later = etcd_client::GetOptions::new().with_prefix().with_min_mod_revision(report.revision + 1);
    assert_eq!(client.get("/orion/", Some(later)).await.unwrap().kvs().len(), 0);
}

#[tokio::test]
async fn save_that_is_killed_after_any_transaction_is_invisible_and_repaired_by_the_next() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let mut client = etcd.client().await;
    let (old, new) = (with_group("agg-2"), with_group("agg-3"));
    for (round, transactions) in [1, 5, 12, 24, 25].into_iter().enumerate() {
        save(&store, "orion", &old).await;
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let killed = async {
            for _ in 0..transactions {
                receiver.recv().await;
            }
        };
        // A save that is dropped leaves its lock and its requests in flight, as a killed program does.
        let is_complete = tokio::select! {
            biased;
            () = killed => false,
            saved = store.save("orion", &new, on_write(sender)) => saved.is_ok(),
        };
        client.delete("/maestro/orion/save-lock", None).await.unwrap();
        let seen = load(&store, "orion").await.tree;
        // Several transactions can end at once.
        let has_written_all = is_complete || transactions + receiver.len() >= 25;
        assert!(*seen == old || (*seen == new && has_written_all), "after {transactions}");
        let repaired = [&old, &new][round % 2];
        save(&store, "orion", repaired).await;
        assert!(*load(&store, "orion").await.tree == *repaired, "after {transactions}");
        let all = etcd_client::GetOptions::new().with_prefix().with_count_only();
        assert_eq!(client.get("/orion/producers/", Some(all)).await.unwrap().count(), 3002, "after {transactions}");
    }
}

#[tokio::test]
async fn group_that_shrinks_keeps_the_keys_between_the_removed_ones() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save(&store, "orion", &with_group("agg-2")).await;
    let every_other: Tree = with_group("agg-2").into_iter().step_by(2).collect();
    save(&store, "orion", &every_other).await;
    assert!(*load(&store, "orion").await.tree == every_other);
}
