//! Tests two clusters that share one aggregator, each managed by its own maestro.

use maestro::ldmsd::Verb;
use maestro::ldmsd::observation::{ObservedPolicy, ObservedUpdater};
use maestro::simulation::testbed::eventually;

use crate::site::{Site, TIMEOUT};

/// The second cluster: `top` collects `sampler-8`. Its storage policy and store have the same names as those of the
/// first cluster.
const SECOND: &str = "
daemons:
  - { names: sampler-8, hosts: NETWORK.8, endpoints: [ { names: sampler-8-ep, ports: 10001, maestro_comm: true } ] }
  - { names: top, hosts: NETWORK.31, endpoints: [ { names: top-ep, ports: 10201, maestro_comm: true } ] }
aggregators: [ { daemons: top, peers: [ { daemons: sampler-8, updaters: [ { interval: 2s } ] } ] } ]
samplers: [ { daemons: sampler-8, plugins: [ meminfo ] } ]
plugins: { meminfo: { interval: 2s }, csv: { plugin: store_csv, config: { path: /elsewhere } } }
stores: { memory: { daemons: top, plugin: csv, container: second, schema: meminfo } }
";

#[tokio::test]
async fn clusters_share_an_aggregator_without_interfering() {
    let site = Site::start().await;
    site.write("first.yaml", &[("sampler-[1-8]", "sampler-[1-7]"), ("NETWORK.[1-8]", "NETWORK.[1-7]")]);
    site.write_text("second.yaml", &SECOND.replace("NETWORK", &site.network()));
    let mut maestros = Vec::new();
    for file in ["first.yaml", "second.yaml"] {
        maestros.push(site.maestro(&["--ldms_config", file]));
        maestros.last_mut().unwrap().until_healthy().await;
    }
    for restarted in [false, true] {
        let wanted = [("load", "^agg-[0-9]+-ep$"), ("memory", "^agg-[0-9]+-ep$"), ("second_memory", "^sampler-8-ep$")];
        eventually("each policy stores from its own producers", TIMEOUT, async || {
            let policies: Vec<ObservedPolicy> = site.query("top", Verb::StrgpStatus).await;
            let stored = policies.iter().map(|one| (&*one.name, one.producers.join(" ")));
            stored.eq(wanted.map(|(name, producers)| (name, producers.to_owned()))).then_some(())
        })
        .await;
        eventually("each updater fetches from its own producers", TIMEOUT, async || {
            let updaters: Vec<ObservedUpdater> = site.query("top", Verb::UpdtrStatus).await;
            // The name of a replaced updater has a numeric suffix.
            let is_named = |one: &ObservedUpdater, name| one.name.split('.').next() == Some(name);
            let fetched = |name| updaters.iter().find(|one| is_named(one, name)).map(|one| one.producers.len());
            ((fetched("updtr_1"), fetched("second_updtr_0")) == (Some(3), Some(1))).then_some(())
        })
        .await;
        site.until_stable().await;
        if !restarted {
            site.sim_command("restart", &["top"]);
        }
    }
}
