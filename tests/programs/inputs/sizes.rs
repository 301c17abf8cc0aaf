//! Size limits on the files and pipes that a user names.

use std::assert_matches;
use std::fs::File;

use super::CLUSTER;
use crate::sandbox::Sandbox;

/// Enough address space for one input of the maximum size, but not for an unbounded read.
const MEGABYTES: usize = 1_500;

fn sandbox_with_huge_file() -> Sandbox {
    let sandbox = Sandbox::new();
    File::create(sandbox.path("huge")).unwrap().set_len(50 << 30).unwrap();
    sandbox
}

#[test]
fn endless_and_huge_configurations_are_rejected() {
    let sandbox = sandbox_with_huge_file();
    sandbox.write("includes.conf", "listen xprt=sock port=411\ninclude huge\n");
    sandbox.write("sources.sh", ". ./huge\nldmsd -x sock:411\n");
    sandbox.write("a.service", "[Service]\nExecStart=ldmsd -x sock:411\n");
    for command in [
        "maestro_ctrl --check --ldms_config /dev/zero",
        "maestro_ctrl --check --ldms_config huge",
        "maestro_ctrl --check --ldms_config <(yes '# comment')",
        "maestro --listen off --ldms_config huge",
        "maestro_ctrl import /dev/zero",
        "yes | maestro_ctrl import -",
        "maestro_ctrl import includes.conf",
        "maestro_ctrl import sources.sh",
        "mkdir a.service.d && ln -s ../huge a.service.d/x.conf && maestro_ctrl import a.service",
    ] {
        sandbox.run_bounded(MEGABYTES, command).assert(1, &["256 MiB"]);
    }
}

#[test]
fn endless_and_huge_settings_are_rejected() {
    let sandbox = sandbox_with_huge_file();
    sandbox.write("etcd.yaml", "cluster: c\nmembers: [ { host: 127.0.0.1, port: 1 } ]\nca: /dev/zero\n");
    for command in [
        "maestro_ctrl --cluster /dev/zero dump",
        "maestro_ctrl --cluster etcd.yaml dump",
        "chmod 600 huge && maestro_ctrl import --auth ovis --conf $PWD/huge --live 127.0.0.1:1",
    ] {
        sandbox.run_bounded(MEGABYTES, command).assert(1, &["16 MiB"]);
    }
}

#[tokio::test]
async fn reload_rejects_huge_file() {
    let sandbox = Sandbox::new();
    File::create(sandbox.path("c.yaml")).unwrap().set_len((256 << 20) + 1).unwrap();
    let event = maestro::config_store::read_file(&sandbox.path("c.yaml")).await;
    assert_matches!(event, maestro::config_store::FileEvent::Unreadable(reason) if reason.contains("256 MiB"));
}

#[test]
#[ignore = "slow; `tests/run.sh --all` runs it"]
fn dense_file_below_limit_is_rejected_before_exhausting_memory() {
    let sandbox = Sandbox::new();
    sandbox.write("list.yaml", format!("[{}]", "a,".repeat(20_000_000)));
    sandbox
        .run_bounded(MEGABYTES, "maestro_ctrl --check --ldms_config list.yaml")
        .assert(1, &["list.yaml:1:1: error: ", "8,000,000"]);
    for (item, count) in [("1,", 4_500_000), ("{},", 3_000_000), ("\"]\":1,", 2_000_000)] {
        sandbox.write("c.json", format!("{{\"x-a\":[{}]}}", item.repeat(count)));
        sandbox.run_bounded(MEGABYTES, "maestro_ctrl --check --ldms_config c.json").assert(1, &["3,000,000"]);
    }
    sandbox.write("script.sh", format!("{}\n", "a;".repeat(1_000)).repeat(20_000));
    sandbox.run_bounded(MEGABYTES, "maestro_ctrl import script.sh").assert(1, &["script.sh:", "words and lines"]);
}

#[test]
fn named_pipe_is_read_once() {
    let sandbox = Sandbox::new();
    sandbox.write("c.yaml", CLUSTER);
    let command = "mkfifo -m 644 pipe; cat c.yaml > pipe & timeout 30 maestro_ctrl --check --ldms_config pipe";
    sandbox.run(command).assert(0, &[]);
}
