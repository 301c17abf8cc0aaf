//! A change of the YAML file that is not in effect makes the status a `WARNING`, although all data is being collected.

use maestro::report::status::Status;
use maestro::simulation::testbed::{Finished, eventually};

use crate::site::{MISTYPED, Site, TIMEOUT, condition};

/// Checks that a change of `cluster.yaml` causes a warning with this code, until the change is reverted.
async fn assert_warns_until_reverted(change: &[(&str, &str)], code: &str) {
    let (site, mut maestro) = Site::with_maestro().await;
    let status_command = format!("status --address {}", maestro.address);
    let label = format!("[{code}]");

    site.write("cluster.yaml", change);
    maestro.until_condition(code).await;
    // After it has applied a configuration, maestro waits for samples for a moment.
    let is_collected = |finished: &Finished| finished.stdout.starts_with("WARNING: All 8 producers are collected\n");
    let warning = async || Some(site.ctrl(&status_command)).filter(is_collected);
    let text = eventually("the status is a warning without a loss", TIMEOUT, warning).await;
    assert!(text.code == Some(1) && text.stdout.contains(&label), "{text:?}");
    let json = site.ctrl(&format!("{status_command} --json"));
    assert_eq!(json.code, Some(1), "{json:?}");
    let status: Status = serde_json::from_str(&json.stdout).unwrap();
    assert!(condition(&status, code).is_some_and(|found| found.is_warning() && !found.is_harmless), "{json:?}");

    site.write("cluster.yaml", &[]);
    maestro.until_resolved(code).await;
    let is_ok = async || Some(site.ctrl(&status_command)).filter(|finished| finished.code == Some(0));
    let text = eventually("the status is OK again", TIMEOUT, is_ok).await;
    assert!(text.stdout.starts_with("OK: ") && !text.stdout.contains(&label), "{text:?}");
}

#[tokio::test]
async fn yaml_file_that_does_not_parse_is_a_warning() {
    assert_warns_until_reverted(&[("[ meminfo, loadavg ]", "[ meminfo, loadavg")], "CONFIG_INVALID").await;
}

#[tokio::test]
async fn held_back_change_is_a_warning() {
    assert_warns_until_reverted(&MISTYPED, "CONFIG_HELD_BACK").await;
}

#[tokio::test]
async fn daemons_that_do_not_respond_at_their_new_addresses_are_a_warning() {
    assert_warns_until_reverted(&[("ports: 10001", "ports: 10009")], "ADDRESS_CHANGE_PENDING").await;
}
