//! Checks that the maestro of an ordinary user neither displaces the service nor receives the commands of root.
//!
//! Only root can start a process as another user, so `tests/run.sh` runs these tests only as root.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::process::Command;

use crate::site::{Maestro, Site, TIMEOUT, WITH_FILE, WITHOUT_SECOND, ran_in_own_network};

const USER: u32 = 65534;

/// Returns a site with a state directory for [`USER`], and copies of the programs that this user can reach.
async fn shared_site() -> Site {
    let site = Site::start().await;
    fs::set_permissions(site.path(""), Permissions::from_mode(0o755)).unwrap();
    fs::create_dir(site.path("home")).unwrap();
    chown(site.path("home"), Some(USER), None).unwrap();
    for (name, program) in
        [("maestro", env!("CARGO_BIN_EXE_maestro")), ("maestro_ctrl", env!("CARGO_BIN_EXE_maestro_ctrl"))]
    {
        fs::copy(program, site.path(name)).unwrap();
        fs::set_permissions(site.path(name), Permissions::from_mode(0o755)).unwrap();
    }
    site
}

fn as_user(site: &Site, program: &str) -> Command {
    let mut command = site.command(site.path(program));
    command.uid(USER).gid(USER).env("XDG_STATE_HOME", site.path("home"));
    command
}

fn maestro_of_user(site: &Site) -> Maestro {
    site.spawn_maestro(as_user(site, "maestro"), &[&WITH_FILE[..], &["--listen", "127.0.0.1:4411"]].concat())
}

#[tokio::test]
#[ignore = "needs root"]
async fn in_namespace_service_works_whichever_maestro_has_started_first() {
    if ran_in_own_network() {
        return;
    }
    let site = shared_site().await;
    let mut user = maestro_of_user(&site);
    user.until_healthy().await;
    // While it is stopped, the process behaves like an earlier release, which never gives way.
    user.process.signal("STOP");
    let mut service = site.maestro(&WITH_FILE);
    let warning = service.until_condition("FILE_USED_BY_OTHER_USER").await;
    assert!(warning.what.contains("nobody"), "{warning:?}");
    let exists = |copy: &String| std::path::Path::new(copy).exists();
    service.until("the configuration is copied", |status| status.configuration.copy.as_ref().is_some_and(exists)).await;
    site.ctrl_ok("drain agg-2");
    site.until_placed(WITHOUT_SECOND).await;

    user.process.signal("CONT");
    assert_eq!(user.process.exit_code_within(TIMEOUT).await, Some(1));
    service.until_cleared("FILE_USED_BY_OTHER_USER").await;
    assert_eq!(maestro_of_user(&site).process.exit_code_within(TIMEOUT).await, Some(1));
    site.until_placed(WITHOUT_SECOND).await;
}

#[tokio::test]
#[ignore = "needs root"]
async fn in_namespace_root_selects_the_maestro_of_a_user_only_by_its_address() {
    if ran_in_own_network() {
        return;
    }
    let site = shared_site().await;
    let mut user = maestro_of_user(&site);
    user.until_healthy().await;
    for line in ["status", "drain agg-2", "--ldms_config cluster.yaml drain agg-2"] {
        let refused = site.ctrl(line);
        assert!(refused.code != Some(0) && refused.stderr.contains("--address 127.0.0.1:4411"), "{refused:?}");
    }
    site.ctrl_ok("--address 127.0.0.1:4411 pause sampler-1");
    user.until_condition("DAEMON_PAUSED").await;
    assert!(as_user(&site, "maestro_ctrl").args(["drain", "agg-2"]).output().unwrap().status.success());
    site.until_placed(WITHOUT_SECOND).await;
}

#[tokio::test]
#[ignore = "needs root"]
async fn in_namespace_stopped_service_is_critical_for_a_user_who_cannot_read_its_etcd_file() {
    if ran_in_own_network() {
        return;
    }
    let site = shared_site().await;
    fs::create_dir_all(site.path("etc/maestro")).unwrap();
    site.write_text("etc/maestro/options", "MAESTRO_OPTIONS=\"--cluster /etc/maestro/etcd.yaml --prefix site\"\n");
    site.write_etcd_yaml("etc/maestro/etcd.yaml", &["127.0.0.1:2379".to_owned()], "");
    fs::set_permissions(site.path("etc/maestro/etcd.yaml"), Permissions::from_mode(0o640)).unwrap();
    let script =
        format!("mount --bind etc /etc && setpriv --reuid {USER} --regid {USER} --clear-groups ./maestro_ctrl status");
    let output = site.command("unshare").args(["--mount", "sh", "-c", &script]).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.code() == Some(2) && text.contains("/etc/maestro/etcd.yaml"), "{output:?}");
}
