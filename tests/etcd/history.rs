//! Tests the configuration history: each save that changes what readers see creates one edition.

use maestro::config::model::Cluster;
use maestro::config_store::{Edition, EditionDraft, Origin};

use super::*;

/// Saves `orion` with `by` as the author.
async fn save_as(store: &EtcdStore, by: &str, tree: &Tree, yaml: &str, max_removed: Option<u8>) {
    let (cluster, origin) = (Cluster::default(), Origin { by: Some(by.to_owned()), ..Origin::default() });
    let draft =
        EditionDraft { origin, yaml, cluster: &cluster, is_maestro_running: false, summarize: |_, _, _| String::new() };
    let options = SaveOptions { max_removed, draft: Some(&draft), ..SaveOptions::default() };
    store.save_with_options("orion", tree, options, |_| {}, std::future::pending()).await.unwrap();
}

async fn editions(store: &EtcdStore) -> Vec<Edition> {
    store.editions("orion").await.unwrap()
}

/// The number and author of each edition. Asserts that only the first is the current edition.
async fn authors(store: &EtcdStore) -> Vec<(u32, String)> {
    let editions = editions(store).await;
    assert!(editions.iter().enumerate().all(|(index, edition)| edition.is_present == (index == 0)), "{editions:?}");
    editions.into_iter().map(|edition| (edition.number, edition.origin.by.unwrap_or_default())).collect()
}

fn named(editions: &[(u32, &str)]) -> Vec<(u32, String)> {
    editions.iter().map(|(number, by)| (*number, (*by).to_owned())).collect()
}

#[tokio::test]
async fn save_with_changes_creates_edition() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    assert_eq!(editions(&store).await, []);
    save_as(&store, "anna", &samplers("node-2"), "first", None).await;
    save_as(&store, "ben", &samplers("node-2"), "the same", None).await;
    // This save makes every maestro instance accept the configuration, but creates no edition.
    save_as(&store, "ben", &samplers("node-2"), "the same", Some(100)).await;
    assert_eq!(authors(&store).await, named(&[(1, "anna")]));
    save_as(&store, "ben", &samplers("node-3"), "second", None).await;
    assert_eq!(authors(&store).await, named(&[(2, "ben"), (1, "anna")]));
    let newest = &editions(&store).await[0];
    assert_eq!([newest.changed, newest.added, newest.removed, newest.yaml_bytes], [1, 0, 0, 6]);
    for (number, yaml) in [(1, Some("first")), (2, Some("second")), (3, None)] {
        assert_eq!(store.yaml("orion", number).await.unwrap().as_deref(), yaml);
    }
    assert_eq!(store.editions("orion2").await.unwrap(), []);
}

#[tokio::test]
async fn configuration_from_another_program_is_an_edition() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save_as(&store, "anna", &samplers("node-2"), "first", None).await;
    let before = std::time::SystemTime::now();
    save(&store, "orion", &samplers("node-3")).await;
    assert_eq!(authors(&store).await, named(&[(2, ""), (1, "anna")]));
    let at_ms = editions(&store).await[0].origin.at_ms;
    let now_ms = before.duration_since(std::time::UNIX_EPOCH).unwrap().as_millis();
    assert!(u128::from(at_ms).abs_diff(now_ms) < 60_000, "{at_ms}");
    save_as(&store, "ben", &samplers("node-4"), "third", None).await;
    assert_eq!(authors(&store).await, named(&[(3, "ben"), (2, ""), (1, "anna")]));
    let yaml = store.yaml("orion", 2).await.unwrap().unwrap();
    assert!(yaml.contains("node-3") && editions(&store).await[1].yaml_bytes == yaml.len(), "{yaml}");
}

#[tokio::test]
async fn unfinished_save_creates_no_edition() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save_as(&store, "anna", &samplers("node-2"), "first", None).await;
    let mut client = etcd.client().await;
    save_half(&mut client).await;
    // The interrupted save may also have left part of its YAML.
    client.put("/maestro/orion/yaml/00000002/001", "rest", None).await.unwrap();
    assert_eq!(authors(&store).await, named(&[(1, "anna")]));
    // For readers, this changes nothing.
    save_as(&store, "ben", &samplers("node-2"), "the same", None).await;
    assert_eq!(authors(&store).await, named(&[(1, "anna")]));
    save_as(&store, "ben", &samplers("node-3"), "second", None).await;
    assert_eq!(authors(&store).await, named(&[(2, "ben"), (1, "anna")]));
    assert_eq!(store.yaml("orion", 2).await.unwrap().as_deref(), Some("second"));
}

#[tokio::test]
async fn edition_reflects_readers_view_despite_manually_deleted_keys() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save_as(&store, "anna", &samplers("node-2"), "first", None).await;
    etcd.client().await.delete("/orion/daemons/sampler-2/addr", None).await.unwrap();
    let mut without = samplers("node-2");
    without.remove("daemons/sampler-2/addr");
    save_as(&store, "ben", &without, "second", None).await;
    assert_eq!(authors(&store).await, named(&[(2, "ben"), (1, "anna")]));
    assert_eq!(editions(&store).await[0].removed, 1);
}

#[tokio::test]
async fn latest_editions_are_kept_regardless_of_size() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    let large = "é23456789\n".repeat(400_000);
    save_as(&store, "anna", &samplers("node-0"), &large, None).await;
    assert!(store.yaml("orion", 1).await.unwrap() == Some(large), "the YAML read back differs");
    for host in 1..=20 {
        save_as(&store, "anna", &samplers(&format!("node-{host}")), "small", None).await;
    }
    let numbers: Vec<u32> = editions(&store).await.iter().map(|edition| edition.number).collect();
    assert_eq!(numbers, (2..=21).rev().collect::<Vec<_>>());
    let mut client = etcd.client().await;
    let parts = client.get("/maestro/orion/yaml/0", Some(GetOptions::new().with_prefix().with_count_only())).await;
    assert_eq!(parts.unwrap().count(), 20);
}

#[tokio::test]
async fn deleting_a_cluster_removes_all_its_keys_and_no_others() {
    let etcd = Etcd::start().await;
    let store = store_of(&etcd);
    save(&store, "orion2", &samplers("node-2")).await;
    save_as(&store, "anna", &samplers("node-2"), "first", Some(50)).await;
    let mut client = etcd.client().await;
    for key in ["/maestro/orion/daemons/a", "/maestro/orion/unfinished-save", "/maestro/orion2/daemons/a"] {
        client.put(key, "", None).await.unwrap();
    }
    store.delete("orion").await.unwrap();
    for prefix in ["/orion/", "/maestro/orion/"] {
        let left = client.get(prefix, Some(GetOptions::new().with_prefix())).await.unwrap();
        assert_eq!(left.count(), 0, "{:?}", left.kvs());
    }
    assert_eq!(store.clusters().await.unwrap(), ["orion2"]);
    assert_eq!(client.get("/maestro/orion2/daemons/a", None).await.unwrap().count(), 1);
    // The cluster can be saved again immediately.
    save_as(&store, "ben", &samplers("node-2"), "again", None).await;
    assert_eq!(authors(&store).await, named(&[(1, "ben")]));
}
