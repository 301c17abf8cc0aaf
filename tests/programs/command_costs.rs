//! How much the commands read from etcd.

use maestro::simulation::testbed::{Etcd, eventually};

use crate::http::get;
use crate::site::{SLOWER, Site, TIMEOUT, WITH_ETCD, store};

/// Adds 500 samplers that maestro does not manage, so that the keys are far larger than the YAML file.
const LARGE: (&str, &str) = (
    "daemons:\n",
    "daemons:\n  - { names: 'spare-[1-500]', hosts: 'spare-[1-500]', endpoints: [ { ports: 10001 } ] }\n",
);

/// Runs a command, and returns the number of bytes that etcd has sent meanwhile.
fn bytes_read(site: &Site, etcd: &Etcd, line: &str) -> f64 {
    let sent = || {
        let metrics = get(&etcd.endpoint(), "/metrics", "").1;
        let value = metrics.lines().find_map(|line| line.strip_prefix("etcd_network_client_grpc_sent_bytes_total "));
        value.unwrap().parse::<f64>().unwrap()
    };
    let before = sent();
    site.ctrl_ok(&format!("--cluster etcd.yaml --prefix cluster {line}"));
    sent() - before
}

#[tokio::test]
async fn drains_and_pauses_read_no_keys_and_a_rollback_reads_them_once() {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    for replacements in [&[LARGE][..], &[LARGE, SLOWER]] {
        site.write("cluster.yaml", replacements);
        site.load();
    }
    let all_keys = bytes_read(&site, &etcd, "dump");
    for line in ["drain spare-7", "undrain spare-7", "pause agg-1", "resume", "--ldms_config cluster.yaml drain agg-1"]
    {
        assert!(bytes_read(&site, &etcd, line) < all_keys / 5.0, "{line}");
    }
    assert!(bytes_read(&site, &etcd, "--daemon_name sampler-1") < all_keys / 5.0);
    for line in ["--ldms_config cluster.yaml --diff", "rollback --diff", "rollback"] {
        assert!(bytes_read(&site, &etcd, line) < all_keys * 1.2, "{line}");
    }
}

#[tokio::test]
async fn drain_sees_what_another_program_has_saved_and_reads_no_keys_while_maestro_runs() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    site.save_unchecked(&etcd, &[LARGE]).await;
    let all_keys = bytes_read(&site, &etcd, "drain spare-7");

    let _maestro = site.configured_maestro(&WITH_ETCD).await;
    let store = store(&etcd);
    eventually("maestro has stored the YAML", TIMEOUT, async || store.current_yaml("cluster").await.unwrap()).await;
    assert!(bytes_read(&site, &etcd, "drain spare-8") < all_keys / 2.0);
}

#[tokio::test]
async fn yaml_of_another_release_is_used_only_if_it_means_the_same_as_the_keys() {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.write("cluster.yaml", &[LARGE]);
    site.load();
    let all_keys = bytes_read(&site, &etcd, "dump");
    let mut client = etcd.client().await;
    let with_prefix = etcd_client::GetOptions::new().with_prefix();
    let stored = client.get("/maestro/cluster/yaml/", Some(with_prefix)).await.unwrap().take_kvs();
    let [yaml, release] = &stored[..] else { panic!("{stored:?}") };
    client.delete(release.key(), None).await.unwrap();
    for (text, is_used) in [(site.yaml(&[LARGE, SLOWER]), false), (site.yaml(&[LARGE]), true)] {
        client.put(yaml.key(), text, None).await.unwrap();
        assert!(bytes_read(&site, &etcd, "--daemon_name sampler-1") > all_keys / 2.0);
        site.load();
        assert_eq!(bytes_read(&site, &etcd, "--daemon_name sampler-1") < all_keys / 5.0, is_used);
    }
}
