//! `status` follows the conventions for Nagios checks.

use std::assert_matches;

use maestro::simulation::testbed::FreePort;

use crate::site::{Site, WITH_FILE, numbers_in};

#[test]
fn usage_error_is_unknown_with_a_line_on_standard_output() {
    let site = Site::without_daemons();
    for line in [
        "status --tolerate 2%",
        "status --bogus",
        "--bogus status",
        "--prefix drain status --watch --json",
        "status --address mgmt-1",
        "status --cluster missing.yaml",
    ] {
        let finished = site.ctrl(line);
        assert_eq!(finished.code, Some(3), "{line}: {finished:?}");
        assert!(finished.stdout.starts_with("UNKNOWN: ") && finished.stdout.lines().count() == 1, "{finished:?}");
    }
    assert_eq!(site.ctrl("status --help").code, Some(0));
    assert_eq!(site.ctrl("--prefix status drain --bogus").code, Some(2), "only status is a check");
}

#[test]
fn missing_maestro_is_critical_with_json_too() {
    let absent = FreePort::reserve();
    assert_eq!(Site::without_daemons().ctrl(&format!("status --json --address {}", absent.endpoint())).code, Some(2));
}

#[tokio::test]
async fn hung_maestro_is_critical_before_check_nrpe_gives_up() {
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    maestro.process.signal("STOP");
    let finished = site.ctrl(&format!("status --address {}", maestro.address));
    let stated_timeout_s = numbers_in(&finished.stdout);
    assert_matches!(stated_timeout_s[..], [1..10], "{finished:?}");
    assert!(finished.code == Some(2) && finished.stdout.starts_with("CRITICAL: "), "{finished:?}");
}

#[tokio::test]
async fn pipe_character_in_reason_does_not_start_performance_data() {
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    let ctrl = |line: &str| site.ctrl(&format!("--address {} {line}", maestro.address)).stdout;
    ctrl("drain sampler-1 --reason DIMM|ticket");
    assert!(ctrl("status").contains("DIMM¦ticket"));
    assert!(!ctrl("status sampler-1").contains('|'));
    assert!(ctrl("status --json").contains("DIMM|ticket"));
}
