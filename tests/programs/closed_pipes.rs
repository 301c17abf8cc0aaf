//! Checks that a closed pipe or unwritable output does not interrupt a command.

use std::fs::File;
use std::io;

use crate::site::{SLOWER, Site, store};

/// Runs `maestro_ctrl` with both output streams on a pipe whose reader has exited.
fn exit_code_without_reader(site: &Site, line: &str) -> Option<i32> {
    let (reader, writer) = io::pipe().unwrap();
    drop(reader);
    site.ctrl_command(line).stdout(writer.try_clone().unwrap()).stderr(writer).status().unwrap().code()
}

#[tokio::test]
async fn commands_complete_and_keep_exit_status_when_pipe_is_closed() {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.write("slower.yaml", &[SLOWER]);
    site.write_text("node.conf", "listen xprt=sock port=411 host=node\n");
    for (command, expected) in [
        ("--ldms_config cluster.yaml", 0),
        ("--ldms_config slower.yaml --diff --exit-code", 2),
        ("--ldms_config slower.yaml --debug", 0),
        ("rollback", 0),
        ("--ldms_config cluster.yaml --check", 0),
        ("--daemon_name agg-1", 0),
        ("--generate-config-path generated", 0),
        ("import node.conf", 0),
        ("drain agg-1", 0),
        ("pause agg-2", 0),
        ("drain no-such-daemon", 1),
        ("history", 0),
        ("dump", 0),
        ("events", 0),
        ("status", 2),
        ("status --no-such-option", 3),
        ("--help", 0),
    ] {
        let line = format!("--cluster etcd.yaml --prefix cluster {command}");
        assert_eq!(exit_code_without_reader(&site, &line), Some(expected), "{command}");
    }
    assert_eq!(store(&etcd).editions("cluster").await.unwrap().len(), 3, "the rollback is a third configuration");
    assert_eq!(site.ctrl_json("--cluster etcd.yaml undrain agg-1 --json")["changed"]["names"], "agg-1");
    assert_eq!(exit_code_without_reader(&site, "--cluster etcd.yaml delete cluster --yes"), Some(0));
    assert!(store(&etcd).clusters().await.unwrap().is_empty());
}

#[tokio::test]
async fn output_to_a_full_disk_is_an_error_after_the_work_is_done() {
    let site = Site::without_daemons();
    let etcd = site.start_etcd().await;
    site.load();
    let full = File::create("/dev/full").unwrap();
    let output = site.ctrl_command("--cluster etcd.yaml delete cluster --yes").stdout(full).output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(store(&etcd).clusters().await.unwrap().is_empty());
}
