//! `events` says why a node had no data in a period.

use std::time::Duration;

use maestro::simulation::testbed::eventually;

use crate::site::{Site, TIMEOUT, WITH_FILE};

#[tokio::test]
async fn outage_downstream_is_found_by_its_period_after_maestro_was_killed() {
    let (site, maestro) = Site::with_maestro().await;
    site.sim_command("kill", &["top"]);
    maestro.until_event("AGGREGATOR_DOWN").await;
    let copy = maestro.status().await.unwrap().configuration.copy.unwrap();
    let saved = async || {
        std::fs::read_to_string(copy.replace(".json", ".events")).ok().filter(|all| all.contains("AGGREGATOR_DOWN"))
    };
    eventually("the event is saved", TIMEOUT, saved).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let time = humantime::format_rfc3339_seconds(std::time::SystemTime::now()).to_string();
    maestro.end("KILL").await;
    site.sim_command("start", &["top"]);
    let mut maestro = site.maestro(&WITH_FILE);
    maestro.until_healthy().await;

    let events = |since, until| {
        site.maestro_ctrl(&["--address", &maestro.address, "events", "sampler-1", "--since", since, "--until", until])
            .stdout
    };
    assert!(events(&time, &time).contains("!! aggregator top is down"), "{}", events(&time, &time));
    assert!(events("3d", "2d").contains("Z\nThe record is complete since "), "{}", events("3d", "2d"));
}

#[tokio::test]
async fn time_without_maestro_is_an_incident_of_every_node() {
    let (site, maestro) = Site::with_maestro().await;
    maestro.end("TERM").await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    let time = humantime::format_rfc3339_seconds(std::time::SystemTime::now()).to_string();
    tokio::time::sleep(Duration::from_secs(1)).await;
    let mut maestro = site.maestro(&WITH_FILE);
    maestro.until_healthy().await;

    let events = site
        .maestro_ctrl(&["--address", &maestro.address, "events", "sampler-1", "--since", &time, "--until", &time])
        .stdout;
    assert!(events.contains("[MAESTRO_STOPPING]") && events.contains("[MAESTRO_STARTING]"), "{events}");
}
