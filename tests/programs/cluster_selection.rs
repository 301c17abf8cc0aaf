//! A command writes only to the cluster that its flags, its variables and discovery agree on.

use std::process::{Command, Stdio};

use maestro::simulation::testbed::{Etcd, FreePort, Process, eventually};

use crate::site::{Maestro, SLOWER, Site, TIMEOUT, WITH_ETCD, WITH_FILE, has_line_with, ran_in_own_network, store};

/// Edits that turn `cluster.yaml` into another cluster with the same names at other addresses.
const OTHER_PORTS: [(&str, &str); 3] = [("10001", "11001"), ("10101", "11101"), ("10201", "11201")];

/// Checks that a command fails with an error that contains all of `named`.
#[track_caller]
fn assert_refused(site: &Site, line: &str, named: &[&str]) {
    let finished = site.ctrl(line);
    assert_eq!(finished.code, Some(1), "{line}: {finished:?}");
    assert!(has_line_with(&finished.stderr, named), "{line}: {finished:?}");
}

async fn is_paused(maestro: &Maestro) -> bool {
    !maestro.status().await.unwrap().paused.is_empty()
}

#[tokio::test]
async fn mismatched_address_and_etcd_block_writes_even_with_equal_names() {
    let site = Site::without_daemons();
    let production_etcd = site.start_etcd().await;
    let test_etcd = Etcd::start().await;
    site.write_etcd_yaml("test-etcd.yaml", &[test_etcd.endpoint()], "");
    site.write("test.yaml", &OTHER_PORTS);
    site.write("slower.yaml", &[SLOWER]);
    site.ctrl_ok("--cluster etcd.yaml --prefix cluster --ldms_config slower.yaml");
    site.load();
    site.ctrl_ok("--cluster test-etcd.yaml --prefix cluster --ldms_config test.yaml");
    let production = site.configured_maestro(&WITH_ETCD).await;
    let test = site.configured_maestro(&["--cluster", "test-etcd.yaml"]).await;
    eventually("maestro is registered", TIMEOUT, async || {
        store(&production_etcd).instances("cluster").await.unwrap().pop()
    })
    .await;

    let mixed = format!("MAESTRO_CLUSTER=etcd.yaml --address {}", test.address);
    let writes =
        ["pause", "drain agg-1", "rollback", "delete --yes --force", "--prefix cluster --ldms_config slower.yaml"];
    for command in writes {
        assert_refused(&site, &format!("{mixed} {command}"), &[&test.address, &production_etcd.endpoint()]);
    }
    let test_address = test.address.clone();
    assert_eq!(test.end("TERM").await, Some(0));
    assert_refused(&site, &format!("{mixed} pause"), &[&test_address, "`cluster`", "MAESTRO_ADDRESS"]);
    assert!(!is_paused(&production).await);
    assert_eq!(store(&production_etcd).editions("cluster").await.unwrap().len(), 2);

    // Another spelling of the same etcd is no conflict, and a flag overrides its own variable.
    let alias = production_etcd.endpoint().replace("127.0.0.1", "localhost");
    assert_ne!(alias, production_etcd.endpoint());
    site.write_etcd_yaml("alias.yaml", &[alias], "");
    site.ctrl_ok(&format!(
        "MAESTRO_CLUSTER=test-etcd.yaml --cluster alias.yaml --address {} pause",
        production.address
    ));
    assert!(is_paused(&production).await);
}

#[tokio::test]
async fn prefix_or_a_yaml_file_of_another_cluster_stops_a_write() {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    site.write("test.yaml", &OTHER_PORTS);
    site.ctrl_ok("--cluster etcd.yaml --ldms_config test.yaml");
    let maestro = site.configured_maestro(&["--cluster", "etcd.yaml", "--prefix", "cluster"]).await;
    let address = format!("MAESTRO_CLUSTER=etcd.yaml MAESTRO_ADDRESS={}", maestro.address);

    assert_refused(&site, &format!("{address} --prefix test pause"), &[&maestro.address, "`cluster`", "`test`"]);
    assert_refused(&site, &format!("{address} --ldms_config test.yaml pause"), &["test.yaml", "--address", "--prefix"]);
    let overwrite = "MAESTRO_PREFIX=cluster --cluster etcd.yaml --ldms_config test.yaml --max-removed 100";
    assert_refused(&site, overwrite, &["test.yaml", "`test`", "`cluster`", "MAESTRO_PREFIX"]);
    assert!(!is_paused(&maestro).await);
    assert_eq!(store(&etcd).editions("cluster").await.unwrap().len(), 1);

    // The address alone chooses between the two clusters in etcd.
    site.ctrl_ok(&format!("{address} pause"));
    assert!(is_paused(&maestro).await);
}

#[tokio::test]
async fn delete_removes_only_the_named_cluster() {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    for command in ["delete --prefix test --yes", "delete --yes", "delete test --yes"] {
        assert_refused(&site, &format!("MAESTRO_PREFIX=test --cluster etcd.yaml {command}"), &["`test`"]);
    }
    site.write("test.yaml", &OTHER_PORTS);
    assert_refused(
        &site,
        "--cluster etcd.yaml --ldms_config test.yaml delete --yes",
        &["test.yaml", "--address", "--prefix"],
    );
    assert_refused(&site, "--cluster etcd.yaml --dry-run delete cluster --yes", &["--dry-run"]);
    assert_eq!(store(&etcd).clusters().await.unwrap(), ["cluster"]);
    site.ctrl_ok("MAESTRO_PREFIX=test --cluster etcd.yaml delete cluster --yes");
    assert!(store(&etcd).clusters().await.unwrap().is_empty());
}

#[tokio::test]
async fn in_namespace_discovery_does_not_choose_between_two_clusters() {
    if ran_in_own_network() {
        return;
    }
    let site = Site::without_daemons();
    site.write("test.yaml", &OTHER_PORTS);
    let production = site.configured_maestro(&["--ldms_config", "cluster.yaml", "--listen", "127.0.0.1:4411"]).await;
    assert_refused(&site, "--ldms_config test.yaml pause", &["test.yaml", "--address", "--prefix"]);
    let test = site.configured_maestro(&["--ldms_config", "test.yaml"]).await;
    assert_refused(&site, "pause", &[&format!("--address {}", test.address)]);
    site.ctrl_ok("--ldms_config test.yaml pause");
    assert_eq!((is_paused(&production).await, is_paused(&test).await), (false, true));
}

#[tokio::test]
async fn in_namespace_load_uses_etcd_of_local_maestro_that_runs_the_cluster() {
    if ran_in_own_network() {
        return;
    }
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    let _maestro = site.configured_maestro(&WITH_ETCD).await;
    site.write("cluster.yaml", &[SLOWER]);
    site.ctrl_ok("--ldms_config cluster.yaml");
    site.write("test.yaml", &OTHER_PORTS);
    assert_refused(&site, "--ldms_config test.yaml", &["127.0.0.1:2379"]);
    assert_eq!(store(&etcd).clusters().await.unwrap(), ["cluster"]);
    assert_eq!(store(&etcd).editions("cluster").await.unwrap().len(), 2);
}

#[tokio::test]
async fn in_namespace_prefix_selects_the_local_maestro_for_a_rollback_but_not_for_delete() {
    if ran_in_own_network() {
        return;
    }
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    let _maestro = site.configured_maestro(&WITH_ETCD).await;
    site.write("cluster.yaml", &[SLOWER]);
    site.load();
    for command in ["rollback", "rollback --prefix other", "delete --prefix cluster --yes --force"] {
        assert_refused(&site, command, &["127.0.0.1:2379"]);
    }
    site.ctrl_ok("rollback --prefix cluster");
    assert_eq!(store(&etcd).editions("cluster").await.unwrap().len(), 3);
}

#[tokio::test]
async fn in_namespace_stale_cluster_of_same_name_in_default_etcd_is_not_written() {
    if ran_in_own_network() {
        return;
    }
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    let mut default_etcd = site.command("etcd");
    default_etcd.args(["--data-dir", "default-etcd"]).stdout(Stdio::null()).stderr(Stdio::null());
    let _default_etcd = Process::start(&mut default_etcd, "install etcd");
    let load = async || (site.ctrl("--ldms_config cluster.yaml").code == Some(0)).then_some(());
    eventually("the default etcd has the cluster", TIMEOUT, load).await;
    let maestro = site.configured_maestro(&["--cluster", "etcd.yaml", "--prefix", "cluster"]).await;
    for command in ["--ldms_config cluster.yaml", "drain agg-1", "delete --yes", "rollback"] {
        assert_refused(&site, &format!("--prefix cluster {command}"), &[&maestro.address, "127.0.0.1:2379"]);
    }
    assert_refused(&site, "--ldms_config cluster.yaml", &[&etcd.endpoint(), "127.0.0.1:2379", "--cluster"]);

    // A spare instance with other options is not a second cluster.
    let spare = site.maestro(&WITH_ETCD);
    spare.until_waiting().await;
    site.ctrl_ok("pause");
    assert!(is_paused(&maestro).await);
}

#[tokio::test]
async fn lost_cluster_can_be_loaded_through_another_address_of_its_etcd() {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    let first = site.configured_maestro(&WITH_ETCD).await;
    let copy = site.path("state/maestro/cluster.json");
    eventually("maestro has a copy", TIMEOUT, async || copy.exists().then_some(())).await;
    assert_eq!(first.end("TERM").await, Some(0));
    site.ctrl_ok("--cluster etcd.yaml delete cluster --yes");
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_condition("CONFIG_UNREADABLE").await;
    site.write_etcd_yaml("alias.yaml", &[etcd.endpoint().replace("127.0.0.1", "localhost")], "");
    site.ctrl_ok(&format!("--cluster alias.yaml --address {} --ldms_config cluster.yaml", maestro.address));
}

#[tokio::test]
async fn in_namespace_unresponsive_address_does_not_fall_back_to_default_etcd() {
    if ran_in_own_network() {
        return;
    }
    let absent = FreePort::reserve();
    let finished = Site::without_daemons().ctrl(&format!("--address {} drain agg-1", absent.endpoint()));
    assert_eq!(finished.code, Some(1), "{finished:?}");
    assert!(finished.stderr.contains(&absent.endpoint()) && !finished.stderr.contains("etcd"), "{finished:?}");
}

/// As under the sandbox of `maestro.service` in a system container.
#[tokio::test]
async fn in_namespace_drain_works_if_maestro_sees_another_boot_id() {
    let site = Site::without_daemons();
    site.write_text("boot_id", "11111111-2222-3333-4444-555555555555\n");
    let sandbox = site.shell_with_own_mounts();
    let mut maestro =
        site.maestro_with_setup(sandbox, "mount --bind boot_id /proc/sys/kernel/random/boot_id", &WITH_FILE);
    maestro.until("it has its configuration", |status| status.configuration.daemons > 0).await;
    site.ctrl_ok(&format!("--address {} drain sampler-1", maestro.address));
    assert_eq!(maestro.status().await.unwrap().drained[0].daemons.folded(), "sampler-1");
}

#[tokio::test]
async fn in_namespace_drain_is_not_written_if_maestro_uses_another_state_directory() {
    let site = Site::without_daemons();
    for directory in ["state", "volume"] {
        std::fs::create_dir(site.path(directory)).unwrap();
    }
    let container = site.shell_with_own_mounts();
    let mut maestro = site.maestro_with_setup(container, "mount --bind volume state", &WITH_FILE);
    maestro.until("it has its configuration", |status| status.configuration.daemons > 0).await;
    let drain = format!("--address {} drain sampler-1", maestro.address);
    let state = site.path("state");
    let named = [&maestro.address, state.to_str().unwrap()];
    assert_refused(&site, &drain, &named);

    // maestro has run on the host before.
    assert!(Command::new("cp").arg("-a").args([site.path("volume/."), site.path("state")]).status().unwrap().success());
    assert_refused(&site, &drain, &named);
    assert!(!site.state_file("json").with_extension("drained").exists());
}

#[tokio::test]
async fn drain_that_the_running_maestro_does_not_apply_is_a_failure() {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.configured_maestro(&WITH_ETCD).await;
    let others = [("sampler-[1-8]", "sampler-[9]"), ("NETWORK.[1-8]", "NETWORK.[9]")];
    site.save_unchecked(&etcd, &others).await;
    maestro.until_condition("CONFIG_HELD_BACK").await;
    let finished = site.ctrl("--cluster etcd.yaml drain sampler-9");
    assert_eq!((finished.code, finished.stdout.as_str()), (Some(1), ""), "{finished:?}");
    assert!(has_line_with(&finished.stderr, &["sampler-9", "`maestro_ctrl status`"]), "{finished:?}");
}
