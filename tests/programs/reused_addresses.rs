//! Tests which daemon maestro takes an ldmsd for, when the host name that led to it no longer resolves.

use std::fs;

use maestro::ldmsd::Verb;
use maestro::simulation::testbed::eventually;
use serde_json::Value;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::site::{Maestro, Site, TIMEOUT};

const SAMPLER_PORT: u16 = 10001;

/// Lets each name `cloud-N` resolve to the address of the simulated sampler with the second number.
fn write_hosts(site: &Site, names: &[(u8, u8)]) {
    let lines = names.iter().map(|(name, sampler)| format!("{}.{sampler} cloud-{name}\n", site.network()));
    // A bind mount follows the file, so it must not be replaced.
    fs::write(site.path("hosts"), String::from_iter(lines)).unwrap();
}

/// Starts a maestro that knows the samplers by name, and configures two of them.
async fn start_maestro(site: &Site) -> Maestro {
    site.write("by-name.yaml", &[("NETWORK.[1-8]", "cloud-[1-8]")]);
    site.write_text("nsswitch", "passwd: files\ngroup: files\nhosts: files\n");
    write_hosts(site, &[(1, 1), (2, 2)]);
    let setup = "mount --bind hosts /etc/hosts && mount --bind nsswitch /etc/nsswitch.conf";
    let arguments = ["--ldms_config", "by-name.yaml", "--debug"];
    let maestro = site.maestro_with_setup(site.shell_with_own_mounts(), setup, &arguments);
    site.until("two samplers sample", |reports| {
        ["sampler-1", "sampler-2"].iter().all(|name| reports[*name].own_sets == 2)
    })
    .await;
    maestro
}

/// Restarts the first sampler with other host names, and returns the list of the sets that maestro gives it.
async fn sets_after_restart(site: &Site, names: &[(u8, u8)]) -> String {
    site.sim_command("kill", &["sampler-1"]);
    write_hosts(site, names);
    site.sim_command("start", &["sampler-1"]);
    eventually("it samples", TIMEOUT, async || (site.reports()["sampler-1"].own_sets == 2).then_some(())).await;
    site.query::<Value>("sampler-1", Verb::PlugnSets).await.to_string()
}

#[tokio::test]
async fn in_namespace_reused_address_is_managed_only_under_its_new_name() {
    let site = Site::start().await;
    let mut maestro = start_maestro(&site).await;
    let sets = sets_after_restart(&site, &[(2, 2), (8, 1)]).await;
    assert!(sets.contains("sampler-8/meminfo") && !sets.contains("sampler-1/"), "{sets}");
    let down = maestro
        .until("sampler-8 is up", |status| status.samplers.up.folded() == "sampler-2,sampler-8")
        .await
        .samplers
        .down;
    assert!(down.iter().any(|entry| entry.daemons.iter().any(|name| name == "sampler-1")), "{down:?}");
}

#[tokio::test]
async fn in_namespace_restarted_sampler_is_configured_while_its_name_does_not_resolve() {
    let site = Site::start().await;
    let _maestro = start_maestro(&site).await;
    // In the second case, a cache still knows another name.
    for names in [&[][..], &[(2, 2)]] {
        let sets = sets_after_restart(&site, names).await;
        assert!(sets.contains("sampler-1/meminfo"), "{names:?}: {sets}");
    }
}

#[tokio::test]
async fn in_namespace_sampler_that_has_not_restarted_waits_for_no_other_name() {
    let site = Site::start().await;
    let mut maestro = start_maestro(&site).await;
    site.until_stable().await;
    write_hosts(&site, &[(2, 2)]);
    site.sim_command("fault", &["sampler-1", "cut"]);
    maestro.until("the connection is lost", |status| status.samplers.up.folded() == "sampler-2").await;
    site.sim_command("fault", &["sampler-1", "off"]);
    maestro.until("it is back", |status| status.samplers.up.folded() == "sampler-[1-2]").await;
    // A stall of the host can delay one survey.
    assert!(maestro.log().matches("may be another one").count() <= 1, "{}", maestro.log());
}

#[tokio::test]
async fn in_namespace_connection_to_a_previous_address_stays_if_the_new_one_leads_to_the_same_ldmsd() {
    let site = Site::start().await;
    let _maestro = start_maestro(&site).await;
    sets_after_restart(&site, &[]).await;
    let second_address = TcpListener::bind((format!("{}.99", site.network()), SAMPLER_PORT)).await.unwrap();
    write_hosts(&site, &[(1, 99)]);
    // The aggregators resolve no `cloud-N`, so the connection is maestro's.
    let (mut incoming, _) = timeout(TIMEOUT, second_address.accept()).await.unwrap().unwrap();
    let mut sampler = TcpStream::connect((format!("{}.1", site.network()), SAMPLER_PORT)).await.unwrap();
    let visit = timeout(TIMEOUT, copy_bidirectional(&mut incoming, &mut sampler)).await;
    assert!(visit.is_ok(), "maestro has replaced its connection");
}

#[tokio::test]
async fn in_namespace_previous_address_is_left_if_the_new_one_leads_to_another_ldmsd() {
    let site = Site::start().await;
    let _maestro = start_maestro(&site).await;
    sets_after_restart(&site, &[]).await;
    write_hosts(&site, &[(1, 3)]);
    site.until("the ldmsd at the new address samples", |reports| reports["sampler-3"].own_sets == 2).await;
}
