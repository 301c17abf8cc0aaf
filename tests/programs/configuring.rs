//! Checks that maestro brings unconfigured daemons to a steady state and then changes nothing.

use maestro::ldmsd::Verb;
use maestro::ldmsd::observation::ObservedPolicy;

use crate::site::{AGGREGATORS, DEFAULT_PLACEMENT, Site, WITH_FILE};

#[tokio::test]
async fn empty_cluster_is_configured_and_then_left_alone() {
    let (site, _maestro) = Site::with_maestro().await;
    site.until_placed(DEFAULT_PLACEMENT).await;
    let reports = site.reports();
    assert!(AGGREGATORS.iter().all(|name| reports[*name].producers == 8), "each knows all producers: {reports:#?}");
    site.until_sampled_every("meminfo", 1000).await;
    site.until_sampled_every("loadavg", 1000).await;
    let policies: Vec<ObservedPolicy> = site.query("top", Verb::StrgpStatus).await;
    let running = policies.iter().filter(|policy| policy.running).map(|policy| &*policy.name);
    assert_eq!(running.collect::<Vec<_>>(), ["load", "memory"]);

    let counters = site.until_stable().await;
    site.until_samples(200).await;
    assert_eq!(site.counters().await, counters);
}

#[tokio::test]
async fn aggregators_are_connected_first_under_low_open_file_limit() {
    let site = Site::start().await;
    // maestro reserves 128 file descriptors, and the aggregators need 4. It raises only the soft limit.
    let limited = |limit| site.maestro_with_setup(site.command("sh"), limit, &WITH_FILE);
    let maestro = limited("ulimit -n 135");
    let samples = |reports: &crate::site::Reports| reports.values().filter(|report| report.own_sets == 2).count();
    site.until("the aggregators and three samplers are configured", |reports| {
        samples(reports) == 3 && AGGREGATORS.iter().all(|name| reports[*name].producers == 8)
    })
    .await;
    drop(maestro);
    let _maestro = limited("ulimit -Sn 16");
    site.until("all samplers are configured", |reports| samples(reports) == 8).await;
}
