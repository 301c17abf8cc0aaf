//! Checks that `maestro_ctrl events --follow` prints each event exactly once.

use std::fs::{File, read_to_string};

use maestro::simulation::testbed::{Process, eventually};

use crate::site::{Site, TIMEOUT, has_line_with};

#[tokio::test]
async fn events_are_printed_once_as_they_occur() {
    let (site, maestro) = Site::with_maestro().await;
    let mut follow = site.command(env!("CARGO_BIN_EXE_maestro_ctrl"));
    // The address comes from the environment, as an operator sets it once.
    follow.env("MAESTRO_ADDRESS", &maestro.address).args(["events", "--follow", "--warnings"]);
    follow.stdout(File::create(site.path("shown")).unwrap());
    let _following = Process::start(&mut follow, "cargo builds it for this test");
    for lost in ["agg-1", "top"] {
        site.sim_command("kill", &[lost]);
        eventually("its loss is shown", TIMEOUT, async || {
            let shown = read_to_string(site.path("shown")).unwrap();
            let parts = [&format!(" {lost} "), "[AGGREGATOR_DOWN]"];
            let count = shown.lines().filter(|line| has_line_with(line, &parts)).count();
            assert!(count <= 1, "{shown}");
            (count == 1).then_some(())
        })
        .await;
    }
}
