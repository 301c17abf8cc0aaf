//! Tests the first commands of a new site, whose etcd is empty and does not have the default address.

use maestro::report::status::Verdict;

use crate::site::{Site, has_line_with, ran_in_own_network, store};

const FOR_ORION: [&str; 4] = ["--cluster", "etcd.yaml", "--prefix", "orion"];

/// Returns the arguments of the first `maestro_ctrl` command that a message advises, with `cluster.yaml` as the file.
fn advised(message: &str) -> String {
    let command = message.split('`').find_map(|part| part.strip_prefix("maestro_ctrl ")).expect(message);
    command.replace("FILE", "cluster.yaml")
}

#[tokio::test]
async fn in_namespace_maestro_waits_for_a_load_without_options_and_generate_finds_it() {
    if ran_in_own_network() {
        return;
    }
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    let mut maestro = site.maestro(&FOR_ORION);
    maestro.until_condition("CONFIG_MISSING").await;
    assert_eq!(maestro.status().await.unwrap().verdict(0), Verdict::Critical);

    let load = site.ctrl("--ldms_config cluster.yaml");
    assert!(load.code == Some(0) && has_line_with(&load.stderr, &["orion", &etcd.endpoint()]), "{load:?}");
    site.ctrl_ok("--generate-config-path out/");
    assert!(site.path("out/agg-1.conf").exists());
    maestro.until_healthy().await;
    assert_eq!(store(&etcd).clusters().await.unwrap(), ["orion"]);
}

#[tokio::test]
async fn in_namespace_load_does_not_choose_between_waiting_maestros_and_their_advice_works() {
    if ran_in_own_network() {
        return;
    }
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    let mut orion = site.maestro(&FOR_ORION);
    let mut vega = site.maestro(&["--cluster", "etcd.yaml", "--prefix", "vega"]);
    let advice = orion.until_condition("CONFIG_MISSING").await.advice;
    vega.until_condition("CONFIG_MISSING").await;
    assert_eq!(site.ctrl("--ldms_config cluster.yaml").code, Some(1));
    assert_eq!(store(&etcd).clusters().await.unwrap(), [""; 0]);

    site.ctrl_ok(&advised(&advice));
    orion.until_cleared("CONFIG_MISSING").await;
    site.ctrl_ok(&advised(&vega.until_condition("CONFIG_MISSING").await.advice));
    vega.until_cleared("CONFIG_MISSING").await;

    // With two clusters on this host, the command must say which one it means.
    let drained = site.ctrl_ok("--cluster etcd.yaml --prefix vega drain sampler-1");
    assert!(site.ctrl_ok(&advised(&drained)).contains("undrained: sampler-1"));
}

#[tokio::test]
async fn mistyped_prefix_beside_another_cluster_is_an_error_with_a_command_that_works() {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&FOR_ORION);
    assert_eq!(maestro.process.exit_code_within(crate::site::TIMEOUT).await, Some(1));
    site.ctrl_ok(&advised(&maestro.log()));
    assert_eq!(store(&etcd).clusters().await.unwrap(), ["cluster", "orion"]);
}
