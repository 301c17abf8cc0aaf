//! Tests a working instance and its spare while etcd denies them access.

use maestro::simulation::testbed::{Etcd, eventually};

use crate::http::get;
use crate::site::{Maestro, REACTION_TIME, Site, TIMEOUT, WITH_ETCD, WITH_FILE};

const DENIED: &str = "ETCD_UNREACHABLE";

fn write_password(site: &Site, etcd: &Etcd, password: &str) {
    site.write_etcd_yaml("etcd.yaml", &[etcd.endpoint()], &format!("user: maestro\npassword: {password}\n"));
}

/// Returns the working instance and its spare.
async fn start_pair(site: &Site, etcd: &Etcd) -> (Maestro, Maestro) {
    write_password(site, etcd, "opensesame");
    let arguments = [&WITH_ETCD[..], &["--prefix", "orion"]].concat();
    assert_eq!(site.maestro_ctrl(&[&arguments[..], &WITH_FILE].concat()).code, Some(0));
    let mut working = site.maestro(&arguments);
    working.until_healthy().await;
    let spare = site.maestro(&arguments);
    spare.until_waiting().await;
    (working, spare)
}

fn is_ready(maestro: &Maestro) -> bool {
    get(&maestro.address, "/readyz", "").0.starts_with("HTTP/1.0 200 ")
}

async fn until_ready(maestro: &Maestro, wanted: bool) {
    eventually("/readyz changes", TIMEOUT, async || (is_ready(maestro) == wanted).then_some(())).await;
}

#[tokio::test]
async fn changed_password_is_reported_until_a_reload_and_one_instance_manages() {
    let site = Site::start().await;
    let etcd = Etcd::start_with_authentication().await;
    let (mut working, spare) = start_pair(&site, &etcd).await;
    etcd.administrator().await.user_change_password("maestro", "barley").await.unwrap();
    write_password(&site, &etcd, "barley");
    let denial = working.until_condition(DENIED).await;
    assert!(denial.what.contains("denied access"), "{denial:?}");
    until_ready(&spare, false).await;
    eventually("the spare warns", TIMEOUT, async || (spare.count_in_log(DENIED) > 0).then_some(())).await;

    spare.process.signal("HUP");
    until_ready(&spare, true).await;
    working.until_waiting().await;
    until_ready(&working, false).await;

    working.process.signal("HUP");
    until_ready(&working, true).await;
    working.until_cleared(DENIED).await;
}

#[tokio::test]
async fn revoked_role_is_reported_until_it_is_granted_again() {
    let site = Site::start().await;
    let etcd = Etcd::start_with_authentication().await;
    let (mut working, spare) = start_pair(&site, &etcd).await;
    etcd.administrator().await.user_revoke_role("maestro", "orion").await.unwrap();
    working.until_condition(DENIED).await;
    until_ready(&spare, false).await;
    etcd.administrator().await.user_grant_role("maestro", "orion").await.unwrap();
    until_ready(&spare, true).await;
    working.until_cleared(DENIED).await;
}

#[tokio::test]
async fn spare_stays_ready_during_an_outage() {
    let site = Site::start().await;
    let mut etcd = Etcd::start_with_authentication().await;
    let (mut working, spare) = start_pair(&site, &etcd).await;
    etcd.stop();
    let outage = working.until_condition(DENIED).await;
    assert!(outage.what.contains("unreachable"), "{outage:?}");
    tokio::time::sleep(REACTION_TIME).await;
    assert!(is_ready(&spare));
}
