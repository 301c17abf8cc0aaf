//! A configuration file that ends its ldmsd does not keep it down.

use std::fs;
use std::time::Duration;

use maestro::simulation::testbed::{TIMEOUT, eventually};

use super::supervisor::{Machine, kill_daemon};

const SAMPLER: &str = "sampler-1";
/// Longer than a fallback runs before the full file is tried again.
const BEYOND_RETRY: Duration = Duration::from_secs(18);

/// Returns a machine whose sampler has the plugins meminfo and vmstat, and runs `failure` if its file has vmstat.
fn machine_with(failure: &str) -> Machine {
    let machine = Machine::new();
    machine.replace("hosts: localhost", "hosts: localhost\n    worker_threads: 3");
    machine.append("samplers: [ { daemons: sampler-1, plugins: [ meminfo, vmstat ] } ]\n");
    machine.append("plugins: { meminfo: { interval: 2s }, vmstat: { interval: 2s } }\n");
    let script = format!(
        r#"grep -c ^load "$site/files/$name.conf" >>"$site/plugins"
        if grep -q vmstat "$site/files/$name.conf"; then {failure}; fi"#
    );
    machine.set_startup_script(SAMPLER, &script);
    machine
}

/// Waits for as many starts of the sampler as `expected` has, and compares the number of plugins in each file.
async fn assert_plugins_at_starts(machine: &Machine, expected: &[usize]) {
    let found = eventually("the sampler has started", TIMEOUT, async || {
        let text = fs::read_to_string(machine.path("plugins")).ok()?;
        let counts: Vec<usize> = text.lines().map(|line| line.parse().unwrap()).collect();
        (counts.len() >= expected.len()).then_some(counts)
    });
    assert_eq!(found.await, expected);
}

async fn kill_sampler(machine: &Machine) {
    kill_daemon(machine.until_up(&[SAMPLER]).await[SAMPLER]);
}

#[tokio::test]
async fn rejected_file_is_tried_once_more_and_then_not_until_it_changes() {
    let machine = machine_with("exit 22");
    let supervisor = machine.supervise(&[]);
    assert_plugins_at_starts(&machine, &[2, 2, 0]).await;
    let conf = fs::read_to_string(machine.path("files/sampler-1.conf")).unwrap();
    assert!(["\nlisten ", "\nenv LABEL=", "worker_threads 3"].iter().all(|kept| conf.contains(kept)), "{conf}");
    assert!(supervisor.log().contains("[LDMSD_FALLBACK]"), "{}", supervisor.log());

    assert_plugins_at_starts(&machine, &[2, 2, 0, 2, 0]).await;
    tokio::time::sleep(BEYOND_RETRY).await;
    kill_sampler(&machine).await;
    assert_plugins_at_starts(&machine, &[2, 2, 0, 2, 0, 0]).await;

    machine.replace("[ meminfo, vmstat ]", "[ meminfo ]");
    kill_sampler(&machine).await;
    assert_plugins_at_starts(&machine, &[2, 2, 0, 2, 0, 0, 1]).await;
}

#[tokio::test]
async fn crash_at_a_late_first_sample_leads_to_the_fallback() {
    let machine = machine_with("sleep 11; exit 1");
    machine.replace("2s", "60s");
    let _supervisor = machine.supervise(&[]);
    assert_plugins_at_starts(&machine, &[2, 2, 0]).await;
}

#[tokio::test]
async fn unmanaged_daemon_boots_with_the_last_file_with_which_it_ran() {
    let machine = machine_with("exit 22");
    machine.replace("[10002]\", xprt: sock, maestro_comm: True", "[10002]\", xprt: sock");
    machine.replace("[ meminfo, vmstat ]", "[ meminfo ]");
    let mut supervisor = machine.supervise(&[]);
    eventually("the file is saved", TIMEOUT, async || fs::metadata(machine.path("files/sampler-1.conf.good")).ok())
        .await;
    supervisor.signal("TERM");
    assert_eq!(supervisor.exit_code().await, Some(0));

    machine.replace("[ meminfo ]", "[ meminfo, vmstat ]");
    let _supervisor = machine.supervise(&[]);
    assert_plugins_at_starts(&machine, &[1, 2, 2, 1]).await;
}

/// Returns a machine whose unmanaged sampler has worked with one plugin and then with two. From now on, the second
/// causes `failure`.
async fn machine_with_two_good_files(failure: &str) -> Machine {
    let machine = machine_with(&format!(r#"if [ -e "$site/broken" ]; then {failure}; fi"#));
    machine.replace("[10002]\", xprt: sock, maestro_comm: True", "[10002]\", xprt: sock");
    machine.replace("2s", "1s");
    for (old, new, saved) in
        [("[ meminfo, vmstat ]", "[ meminfo ]", "good"), ("[ meminfo ]", "[ meminfo, vmstat ]", "good.1")]
    {
        machine.replace(old, new);
        let mut supervisor = machine.supervise(&[]);
        let path = machine.path(&format!("files/sampler-1.conf.{saved}"));
        eventually("the file is saved", TIMEOUT, async || fs::metadata(&path).ok()).await;
        supervisor.signal("TERM");
        assert_eq!(supervisor.exit_code().await, Some(0));
    }
    fs::write(machine.path("broken"), "").unwrap();
    machine
}

#[tokio::test]
async fn file_that_has_worked_gives_way_to_an_older_one_only_after_a_crash() {
    let assert_third_start = async |failure: &str, plugins: usize| {
        let machine = machine_with_two_good_files(failure).await;
        let _supervisor = machine.supervise(&[]);
        assert_plugins_at_starts(&machine, &[1, 2, 2, 2, plugins]).await;
    };
    tokio::join!(assert_third_start("exit 22", 2), assert_third_start("ulimit -c 0; kill -SEGV $$", 1));
}
