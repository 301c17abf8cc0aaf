//! Tests the recipes with which Slurm drains samplers.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use maestro::simulation::testbed::eventually;

use crate::sandbox::Sandbox;
use crate::site::{Maestro, Site, TIMEOUT, WITH_FILE};

/// Returns the reason of each drained sampler.
fn drains(site: &Site, maestro: &Maestro) -> BTreeMap<String, String> {
    let nodes = site.ctrl_json(&format!("--address {} nodes --drained --json", maestro.address));
    let text = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
    nodes
        .as_array()
        .unwrap()
        .iter()
        .map(|node| (text(&node["name"]), text(&node["out_of_service"]["reason"])))
        .collect()
}

#[tokio::test]
async fn script_follows_sinfo_and_leaves_other_drains_alone() {
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    site.ctrl_ok(&format!("--address {} drain sampler-[2,8] --reason DIMM", maestro.address));
    let sandbox = Sandbox::new();
    let drained_after = |sinfo: &str| {
        sandbox.stub("sinfo", sinfo);
        let run = sandbox.run(&format!("\"$REPOSITORY\"/config/slurm-drains.sh --address {}", maestro.address));
        assert_eq!(run.code == Some(0), sinfo != "exit 1", "{run:?}");
        let (ours, others): (Vec<_>, Vec<_>) =
            drains(&site, &maestro).into_iter().partition(|(_, reason)| reason != "DIMM");
        assert_eq!(others.len(), 2, "{others:?}");
        ours.into_iter().map(|(name, _)| name).collect::<Vec<_>>()
    };
    // A node appears once for each of its partitions, and maestro does not know `login-1`.
    let both = ["sampler-1", "sampler-3"];
    assert_eq!(drained_after("printf '%s\\n' login-1 sampler-1 sampler-1 sampler-2 sampler-3"), both);
    assert_eq!(drained_after("exit 1"), both);
    assert_eq!(drained_after("echo sampler-3"), ["sampler-3"]);
    assert_eq!(drained_after("true"), [""; 0]);
}

#[tokio::test]
async fn script_renews_its_own_drains_for_a_week() {
    const HOUR_MS: u64 = 3_600_000;
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    for (sampler, reason, time) in [(1, "down in Slurm", "1h"), (2, "DIMM", "1h"), (3, "down in Slurm", "48h")] {
        let name = format!("sampler-{sampler}");
        let drained =
            site.maestro_ctrl(&["--address", &maestro.address, "drain", &name, "--reason", reason, "--for", time]);
        assert_eq!(drained.code, Some(0), "{drained:?}");
    }
    let sandbox = Sandbox::new();
    sandbox.stub("sinfo", "printf '%s\\n' sampler-1 sampler-2 sampler-3");
    sandbox.run(&format!("\"$REPOSITORY\"/config/slurm-drains.sh --address {}", maestro.address)).assert(0, &[]);
    let now_ms = UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    let hours_left =
        |node: &serde_json::Value| (node["out_of_service"]["until_ms"].as_u64().unwrap() - now_ms).div_ceil(HOUR_MS);
    let hours = eventually("a drain is renewed", TIMEOUT, async || {
        let nodes = site.ctrl_json(&format!("--address {} nodes --drained --json", maestro.address));
        Some(Vec::from_iter(nodes.as_array().unwrap().iter().map(hours_left))).filter(|hours| hours[0] > 1)
    });
    assert_eq!(hours.await, [7 * 24, 1, 48]);
}
