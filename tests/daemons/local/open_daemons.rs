//! Root starts no daemon without authentication unless the file says so. An ordinary user does.

use std::fs;

use maestro::report::catalog::events::supervision::{LdmsdAdopted, LdmsdExited};
use maestro::report::catalog::host::AggregatorsNotStarted;
use maestro::simulation::testbed::{TIMEOUT, eventually};
use nix::unistd::geteuid;

use super::AGGREGATES;
use super::supervisor::{Machine, is_alive};

const ACCEPTED: &str = "    default_auth: none\n";
const CURES: [&str; 2] = ["`auth: munge`", "`default_auth: none`"];

#[tokio::test]
async fn local_needs_the_authentication_of_each_endpoint_only_as_root() {
    let second_endpoint = "maestro_comm: True, auth: munge }\n      - { ports: 10009 }";
    for (default, control, is_open) in [
        ("", "maestro_comm: True }", true),
        ("", second_endpoint, true),
        ("", "maestro_comm: True, auth: munge }", false),
        ("", "maestro_comm: True, auth: none }", false),
        ("    default_auth: munge\n", second_endpoint, false),
    ] {
        let machine = Machine::new();
        machine.replace(ACCEPTED, default);
        machine.replace("maestro_comm: True }", control);
        let mut supervisor = machine.supervise(&[]);
        if is_open && geteuid().is_root() {
            assert_eq!(supervisor.exit_code().await, Some(1));
            assert!(CURES.iter().all(|cure| supervisor.log().contains(cure)), "{}", supervisor.log());
            assert!(machine.starts("agg").is_empty() && machine.starts("sampler-1").is_empty());
        } else {
            machine.until_up(&["agg", "sampler-1"]).await;
        }
    }
}

#[tokio::test]
async fn maestro_leaves_a_refused_aggregator_running_and_adopts_it_after_the_edit() {
    let machine = Machine::new();
    machine.append(AGGREGATES);
    let mut first = machine.maestro_that_starts_aggregators();
    let pid = machine.until_up(&["agg"]).await["agg"];
    first.signal("TERM");
    assert_eq!(first.exit_code().await, Some(0));

    // The command line would not get this default.
    machine.replace("default_auth: none", "default_auth: munge");
    let second = machine.maestro_that_starts_aggregators();
    if geteuid().is_root() {
        second.until_event(&AggregatorsNotStarted::CODE, &["agg", "default_auth"]).await;
        assert!(second.events(&LdmsdAdopted::CODE, &[]).is_empty());
        machine.replace("default_auth: munge", "default_auth: none");
    }
    second.until_entry(LdmsdAdopted { daemon: "agg".into(), pid, is_outdated: false }).await;
    assert!(is_alive(pid) && machine.starts("agg").len() == 1);
}

#[tokio::test]
async fn root_does_not_fall_back_to_a_file_without_authentication() {
    let machine = Machine::new();
    machine.replace("[10002]\", xprt: sock, maestro_comm: True", "[10002]\", xprt: sock");
    let mut supervisor = machine.supervise(&[]);
    eventually("the file is saved", TIMEOUT, async || fs::metadata(machine.path("files/sampler-1.conf.good")).ok())
        .await;
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));

    machine.replace("[10002]\", xprt: sock", "[10002]\", xprt: sock, auth: munge");
    machine.set_startup_script("sampler-1", r#"if grep -q munge "$site/files/$name.conf"; then exit 22; fi"#);
    let supervisor = machine.supervise(&[]);
    eventually("the third start", TIMEOUT, async || (machine.starts("sampler-1").len() > 3).then_some(())).await;
    supervisor.until_event(&LdmsdExited::CODE, &["sampler-1"]).await;
    let conf = fs::read_to_string(machine.path("files/sampler-1.conf")).unwrap();
    assert_eq!(conf.contains("munge"), geteuid().is_root(), "{conf}");
}
