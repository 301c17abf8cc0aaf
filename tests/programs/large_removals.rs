//! Checks that an error in a file cannot empty a cluster: large removals are held back until an operator confirms them.

use crate::site::{DEFAULT_PLACEMENT, MISTYPED, SLOWER, Site, WITH_ETCD, WITH_FILE};

const ONE_LEFT: [&[usize]; 3] = [&[1], &[], &[]];

#[tokio::test]
async fn mistyped_file_changes_nothing_until_confirmed_by_signal() {
    let (site, mut maestro) = Site::with_maestro().await;
    let counters = site.until_stable().await;
    site.write_text("cluster.yaml", site.yaml(&[]).split_once("\nsamplers:").unwrap().0);
    maestro.until_condition("CONFIG_HELD_BACK").await;
    // SIGHUP confirms the current content of the file, not the change that was held back earlier.
    site.write("cluster.yaml", &[]);
    maestro.process.signal("HUP");
    maestro.until_healthy().await;
    site.write("cluster.yaml", &MISTYPED);
    maestro.until_condition("CONFIG_HELD_BACK").await;
    assert_eq!(site.counters().await, counters);
    maestro.process.signal("HUP");
    site.until_placed(ONE_LEFT).await;
}

#[tokio::test]
async fn external_removal_in_etcd_is_held_back_across_restart() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    let counters = site.until_stable().await;
    site.save_unchecked(&etcd, &MISTYPED).await;
    maestro.until_condition("CONFIG_HELD_BACK").await;
    // The first restart finds the last active configuration in its cached copy. The second finds it in etcd.
    for copies in ["state/maestro", "nowhere"] {
        assert_eq!(maestro.end("TERM").await, Some(0));
        maestro = site.maestro(&[&WITH_ETCD[..], &["--state-dir", copies]].concat());
        maestro.until_condition("CONFIG_HELD_BACK").await;
    }
    assert_eq!(site.until_stable().await, counters);

    // Loading the configuration again confirms the removal. So does rolling back to it.
    site.write("cluster.yaml", &MISTYPED);
    let load = [&WITH_ETCD[..], &WITH_FILE, &["--max-removed", "100"]].concat();
    assert_eq!(site.maestro_ctrl(&load).code, Some(0));
    site.until_placed(ONE_LEFT).await;
    site.write("cluster.yaml", &[]);
    site.load();
    site.until_placed(DEFAULT_PLACEMENT).await;
    assert_eq!(site.maestro_ctrl(&[&WITH_ETCD[..], &["rollback"]].concat()).code, Some(0));
    site.until_placed(ONE_LEFT).await;
}

#[tokio::test]
async fn limit_applies_to_a_rollback_wherever_it_stands() {
    let site = Site::without_daemons();
    let _etcd = site.start_etcd().await;
    for edits in [&MISTYPED[..], &[]] {
        site.write("cluster.yaml", edits);
        site.ctrl_ok("load cluster.yaml --cluster etcd.yaml");
    }
    let is_unchanged = || site.ctrl("diff cluster.yaml --cluster etcd.yaml --exit-code").code == Some(0);
    for line in ["--max-removed 10 rollback", "rollback --max-removed 10"] {
        site.ctrl(&format!("--cluster etcd.yaml {line}")).assert(1, &["10%"]);
        assert!(is_unchanged(), "{line}");
    }
    site.ctrl_ok("--cluster etcd.yaml rollback");
    assert!(!is_unchanged());
}

#[tokio::test]
async fn mistyped_ports_remove_nothing_and_rest_of_file_is_applied() {
    let (site, mut maestro) = Site::with_maestro().await;
    site.write("cluster.yaml", &[("ports: 10001", "ports: 10009"), SLOWER]);
    assert_eq!(maestro.until_condition("ADDRESS_CHANGE_PENDING").await.names.folded(), "sampler-[1-8]");
    site.until_sampled_every("meminfo", 2000).await;
    site.until_placed(DEFAULT_PLACEMENT).await;
}
