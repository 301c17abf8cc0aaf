//! Checks that a saved configuration loads unchanged, regardless of other keys and of which etcd member responds.

use std::assert_matches;

use super::*;

#[tokio::test]
async fn saved_configuration_loads_unchanged() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    assert_eq!(store.load("orion").await.unwrap(), None);

    let saved = save(&store, "orion", &samplers("node-2")).await;
    assert_eq!(
        saved,
        SaveReport {
            added: 5,
            changed: 0,
            removed: 0,
            unchanged: 0,
            revision: saved.revision,
            edition: None,
            found: None
        }
    );
    assert_eq!(load(&store, "orion").await, Snapshot { tree: Arc::new(samplers("node-2")), revision: saved.revision });

    let mut client = etcd.client().await;
    let last_updated = client.get("/orion/last_updated", None).await.unwrap();
    let seconds: f64 = last_updated.kvs()[0].value_str().unwrap().parse().unwrap();
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs_f64();
    assert!((now - 60.0..=now).contains(&seconds), "{seconds}");
    assert_eq!(last_updated.kvs()[0].mod_revision(), saved.revision);
}

#[tokio::test]
async fn many_keys_are_read_page_by_page() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let mut large: Tree = (0..20_500).map(|i| (format!("daemons/sampler-{i}/addr"), format!("node-{i}"))).collect();
    large.insert("plugins/large".to_owned(), "x".repeat(1_200_000));
    let mut written = Vec::new();
    let on_progress = |progress| {
        if let Progress::Writing { done, total } = progress {
            assert_eq!(total, large.len());
            written.push(done);
        }
    };
    let saved = store.save("orion", &large, on_progress).await.unwrap();
    assert_eq!(saved.added, large.len());
    assert_eq!(written.last(), Some(&large.len()));
    assert!(written.is_sorted_by(|a, b| a < b), "{written:?}");
    assert!(*load(&store, "orion").await.tree == large);

    let mut read = Vec::new();
    store.save("orion", &large, |progress| read.push(progress)).await.unwrap();
    let pages = [10_000, 20_000, large.len()].map(|keys| Progress::Reading { keys });
    assert_eq!(read, pages);
}

#[tokio::test]
async fn only_changed_keys_are_written() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let first = save(&store, "orion", &samplers("node-2")).await;

    let mut second = samplers("node-3");
    second.remove("daemons/sampler-1/endpoints/a/port");
    second.insert("daemons/sampler-1/endpoints/b/port".to_owned(), "412".to_owned());
    let report = save(&store, "orion", &second).await;
    assert_eq!(
        report,
        SaveReport {
            added: 1,
            changed: 1,
            removed: 1,
            unchanged: 3,
            revision: report.revision,
            edition: None,
            found: None
        }
    );
    assert_eq!(*load(&store, "orion").await.tree, second);

    let mut client = etcd.client().await;
    assert!(mod_revision(&mut client, "/orion/daemons/sampler-1/addr").await < first.revision);
    assert!(mod_revision(&mut client, "/orion/daemons/sampler-2/addr").await > first.revision);
}

#[tokio::test]
async fn unchanged_save_notifies_no_watcher() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let first = save(&store, "orion", &samplers("node-2")).await;
    let second = save(&store, "orion", &samplers("node-2")).await;
    assert_eq!(second, SaveReport { unchanged: 5, added: 0, ..first.clone() });
    assert_eq!(mod_revision(&mut etcd.client().await, "/orion/last_updated").await, first.revision);
}

#[tokio::test]
async fn manual_changes_are_corrected_for_readers() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save(&store, "orion", &samplers("node-2")).await;
    // Delete a key manually, bypassing maestro. Readers still see the key.
    etcd.client().await.delete("/orion/daemons/sampler-2/addr", None).await.unwrap();
    let mut without = samplers("node-2");
    without.remove("daemons/sampler-2/addr");
    save(&store, "orion", &without).await;
    assert_eq!(*load(&store, "orion").await.tree, without);
}

#[tokio::test]
async fn clusters_with_similar_names_are_kept_apart() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    for prefix in ["et", "et2", "et-2", "e"] {
        save(&store, prefix, &samplers(prefix)).await;
    }
    save(&store, "et", &Tree::new()).await;
    assert_eq!(*load(&store, "et").await.tree, Tree::new());
    for prefix in ["et2", "et-2", "e"] {
        assert_eq!(*load(&store, prefix).await.tree, samplers(prefix), "{prefix}");
    }
}

#[tokio::test]
async fn clusters_are_listed_when_they_are_saved() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    assert_eq!(store.clusters().await.unwrap(), Vec::<String>::new());
    for prefix in ["voltrino", "orion2", "orion"] {
        save(&store, prefix, &samplers("node-2")).await;
    }
    let mut client = etcd.client().await;
    for key in ["/", "/last_updated", "//last_updated", "/half/daemons/a/addr", "elsewhere", "/maestro/last_updated"] {
        client.put(key, "", None).await.unwrap();
    }
    client.put(b"/\xff/last_updated", "", None).await.unwrap();
    let clusters = timeout(TIMEOUT, store.clusters()).await.expect("an end of the list");
    assert_eq!(clusters.unwrap(), ["maestro", "orion", "orion2", "voltrino"]);
}

/// The number of keys with each prefix.
async fn counts<const N: usize>(etcd: &Etcd, prefixes: [&str; N]) -> [i64; N] {
    let mut client = etcd.client().await;
    let mut counts = [0; N];
    for (count, prefix) in counts.iter_mut().zip(prefixes) {
        let options = GetOptions::new().with_prefix().with_count_only();
        *count = client.get(prefix, Some(options)).await.unwrap().count();
    }
    counts
}

/// The state of cluster `daemons` and the configuration of cluster `maestro` share the prefix `/maestro/daemons/`.
#[tokio::test]
async fn clusters_named_maestro_and_daemons_do_not_collide() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let (one, other) = (tree(&[("daemons/a/host", "x"), ("plugins/p/name", "y")]), tree(&[("daemons/b/host", "z")]));
    let state_key = "/maestro/daemons/daemons/b";
    store.save("daemons", &other, |_| {}).await.unwrap();
    etcd.client().await.put(state_key, "{}", None).await.unwrap();
    let first = store.save("maestro", &one, |_| {}).await.unwrap();
    assert_eq!(store.save("maestro", &one, |_| {}).await.unwrap().revision, first.revision, "nothing has changed");
    let loaded = async |name: &str| store.load(name).await.unwrap().map(|snapshot| snapshot.tree);
    assert_eq!((loaded("maestro").await.as_deref(), loaded("daemons").await.as_deref()), (Some(&one), Some(&other)));
    let mut changes = store.watch("maestro", store.load("maestro").await.unwrap()).unwrap();
    etcd.client().await.put(state_key, "{1}", None).await.unwrap();
    store.save("maestro", &other, |_| {}).await.unwrap();
    let change = timeout(TIMEOUT, changes.recv()).await.unwrap().unwrap();
    assert_matches!(&change, WatchEvent::Changed { snapshot, .. } if *snapshot.tree == other);
    store.delete("daemons").await.unwrap();
    assert_eq!(
        (loaded("maestro").await.as_deref(), counts(&etcd, [state_key, "/daemons/"]).await),
        (Some(&other), [0, 0])
    );
    store.save("daemons", &other, |_| {}).await.unwrap();
    etcd.client().await.put(state_key, "{}", None).await.unwrap();
    store.delete("maestro").await.unwrap();
    assert_eq!((loaded("maestro").await, loaded("daemons").await.as_deref()), (None, Some(&other)));
    assert_eq!(counts(&etcd, [state_key, "/maestro/daemons/b", "/maestro/last_updated"]).await, [1, 0, 0]);
}

#[tokio::test]
async fn names_that_overlap_other_keys_are_rejected() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    for prefix in ["", "orion/daemons"] {
        let error = store.save(prefix, &Tree::new(), |_| {}).await.unwrap_err();
        assert_matches!(error, StoreError::InvalidPrefix { .. }, "{prefix:?}: {error}");
    }
    let error = store.save("orion", &tree(&[("last_updated", "1")]), |_| {}).await.unwrap_err();
    assert_matches!(error, StoreError::InvalidKey { .. }, "{error}");
}

#[tokio::test]
async fn configuration_survives_compaction() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let saved = save(&store, "orion", &samplers("node-2")).await;
    let mut client = etcd.client().await;
    client.put("/elsewhere", "", None).await.unwrap();
    compact(&mut client).await;
    assert_eq!(load(&store, "orion").await, Snapshot { tree: Arc::new(samplers("node-2")), revision: saved.revision });
    assert_eq!(save(&store, "orion", &samplers("node-2")).await.revision, saved.revision);
}

#[tokio::test]
async fn invalid_utf_8_is_an_error_that_names_the_key() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save(&store, "orion", &samplers("node-2")).await;
    let mut client = etcd.client().await;
    client.put("/orion/broken", [0xff, 0xfe], None).await.unwrap();
    client.put("/orion/last_updated", "1.0", None).await.unwrap();
    let error = store.load("orion").await.unwrap_err().to_string();
    assert!(error.contains("/orion/broken"), "{error}");
    assert_eq!(
        client.get("/orion/", Some(GetOptions::new().with_prefix().with_count_only())).await.unwrap().count(),
        7
    );
}

#[tokio::test]
async fn dead_and_unresponsive_members_are_skipped() {
    let etcd = Etcd::start().await;
    let dead = FreePort::reserve();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let unresponsive = listener.local_addr().unwrap().to_string();
    let store = store(&[dead.endpoint(), unresponsive, etcd.endpoint()]);
    save(&store, "orion", &samplers("node-2")).await;
    assert_eq!(*load(&store, "orion").await.tree, samplers("node-2"));
    assert_eq!(*next_change(&mut store.watch("orion", None).unwrap()).await.tree, samplers("node-2"));
}

#[tokio::test]
async fn unreachable_etcd_is_reported_with_all_members() {
    let (first, second) = (FreePort::reserve(), FreePort::reserve());
    let store = store(&[first.endpoint(), second.endpoint()]);
    let error = timeout(TIMEOUT, store.load("orion")).await.unwrap().unwrap_err();
    let StoreError::Unreachable { members, cause } = error else { panic!("{error:?}") };
    assert_eq!(members, format!("{}, {}", first.endpoint(), second.endpoint()));
    assert_eq!(cause.to_string(), ErrorKind::ConnectionRefused.to_string());
}

#[tokio::test]
async fn error_gives_the_cause_for_each_member() {
    let port = FreePort::reserve();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (dead, unresponsive) = (port.endpoint(), listener.local_addr().unwrap().to_string());
    let error = store(&[dead.clone(), unresponsive.clone()]).load("orion").await.unwrap_err();
    let StoreError::Unreachable { members, cause } = error else { panic!("{error:?}") };
    assert_eq!(members, format!("{dead}, {unresponsive}"));
    let timeout = Cause::Timeout(Duration::from_secs(2));
    assert_eq!(cause.to_string(), format!("{dead}: {}; {unresponsive}: {timeout}", ErrorKind::ConnectionRefused));
}
