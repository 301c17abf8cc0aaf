//! Tests aggregators that crash or hang and then recover.

use std::time::SystemTime;

use maestro::report::status::Status;

use crate::site::{DEFAULT_PLACEMENT, SLOW_INTERVALS, Site, WITH_FILE, WITHOUT_SECOND, condition};

#[tokio::test]
async fn failover_and_failback_lose_no_data_of_unmoved_producers() {
    let site = Site::of(&SLOW_INTERVALS).await;
    let _maestro = site.maestro(&WITH_FILE);
    site.until_placed(DEFAULT_PLACEMENT).await;
    site.until_samples(16).await;
    let before = SystemTime::now();
    site.sim_command("kill", &["agg-2"]);
    site.until_placed(WITHOUT_SECOND).await;
    site.until_samples(32).await;
    site.sim_command("start", &["agg-2"]);
    site.until_placed(DEFAULT_PLACEMENT).await;
    site.until_samples(32).await;
    for set in site.gaps_since(before) {
        let stays = !["sampler-4", "sampler-5", "sampler-6"].contains(&&*set.sampler);
        assert_eq!(set.collectors.len(), if stays { 1 } else { 2 }, "{set:?}");
        assert!(set.missed == 0 || !stays, "{set:?}");
    }
}

#[tokio::test]
async fn hung_aggregator_is_marked_down_after_deadline() {
    let site = Site::start().await;
    let _maestro = site.maestro(&[&WITH_FILE[..], &["--probe-deadline", "700ms"]].concat());
    site.until_placed(DEFAULT_PLACEMENT).await;
    site.sim_command("pause", &["agg-1", "sampler-8"]);
    let has_all =
        |reports: &crate::site::Reports| reports["agg-2"].collects.len() + reports["agg-3"].collects.len() >= 7;
    site.until("the others collect all", has_all).await;
    // The aggregator resumes with all its producers, which the other aggregators have taken over.
    site.sim_command("resume", &["agg-1", "sampler-8"]);
    site.until_placed(DEFAULT_PLACEMENT).await;
}

#[tokio::test]
async fn port_that_a_sampler_cannot_open_is_the_cause_of_its_missing_producer() {
    let site = Site::start().await;
    let _occupant = std::net::TcpListener::bind(format!("{}.1:10002", site.network())).unwrap();
    let second = "- { names: 'sampler-[1-8]-ep', ports: 10002 }\n      - names: 'sampler-[1-8]-control'";
    let endpoints = ("endpoints: *sampler-endpoints", "endpoints: 'sampler-[1-8]-ep'");
    site.write("cluster.yaml", &[("- names: &sampler-endpoints \"sampler-[1-8]-ep\"", second), endpoints]);
    let mut maestro = site.maestro(&WITH_FILE);
    let names_the_port = |status: &Status| {
        condition(status, "PRODUCERS_NOT_COLLECTED")
            .is_some_and(|found| found.advice.contains("could not open the port"))
    };
    let status = maestro.until("the cause is the port", names_the_port).await;
    assert_eq!(status.awaiting_restart.folded(), "sampler-1");
}
