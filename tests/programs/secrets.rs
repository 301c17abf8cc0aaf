//! Tests the handling of daemon secrets and of passwords in files, and where they may appear.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;

use maestro::simulation::testbed::FreePort;
use nix::unistd::geteuid;

use crate::site::{DEFAULT_PLACEMENT, REACTION_TIME, Site, WITH_ETCD, WITH_FILE};

const PASSWORD: (&str, &str) = ("schema: meminfo } ]", "schema: meminfo, password: hunter2 } ]");

#[tokio::test]
async fn wrong_secret_affects_one_daemon_is_reported_once_and_can_be_fixed() {
    let mut site = Site::without_daemons();
    let write_secret = |site: &Site, word: &str| {
        site.write_text("top.conf", &format!("secretword={word}\n"));
        std::fs::set_permissions(site.path("top.conf"), Permissions::from_mode(0o600)).unwrap();
    };
    let file = site.path("top.conf");
    let auth = format!("ports: 10201\n        auth: {{ name: top, plugin: ovis, conf: {} }}", file.display());
    site.write("cluster.yaml", &[("ports: 10201", &auth)]);
    write_secret(&site, "correct-horse-battery");
    site.simulate().await;

    // The daemon keeps the original secret, but maestro now reads a different one.
    write_secret(&site, "staple-staple-staple");
    let maestro = site.maestro(&WITH_FILE);
    site.until("the others are at work", |reports| reports["agg-1"].ready_sets == 6).await;
    let event = maestro.until_event_of("AGGREGATOR_DOWN", "top").await;
    assert!(event.text.contains("secret"), "{event:?}");
    tokio::time::sleep(REACTION_TIME).await;
    assert_eq!(maestro.count_in_log("AGGREGATOR_DOWN"), 1, "{}", maestro.log());
    write_secret(&site, "correct-horse-battery");
    site.until_placed(DEFAULT_PLACEMENT).await;
}

#[test]
fn password_file_readable_by_others_gets_one_warning() {
    let site = Site::without_daemons();
    let unused_endpoint = FreePort::reserve().endpoint();
    site.write_etcd_yaml("etcd.yaml", &[unused_endpoint], "user: maestro\npassword: hunter2\n");
    site.write("cluster.yaml", &[PASSWORD]);
    for (mode, warnings) in [(0o644, 1), (0o600, 0)] {
        for file in ["etcd.yaml", "cluster.yaml"] {
            std::fs::set_permissions(site.path(file), Permissions::from_mode(mode)).unwrap();
        }
        let output = site.maestro_ctrl(&[&WITH_ETCD[..], &WITH_FILE].concat()).stderr;
        for file in ["etcd.yaml", "cluster.yaml"] {
            let remedy = format!("chmod {} {file}", if geteuid().is_root() { "o-r" } else { "600" });
            assert_eq!(output.matches(&remedy).count(), warnings, "{output}");
        }
    }
}
