//! Tests a full disk under a store, which ldmsd itself does not detect.

use std::fs;
use std::path::Path;

use crate::site::{Site, WITH_FILE};

#[tokio::test]
async fn full_disk_is_reported_until_space_is_freed() {
    let site = Site::without_daemons();
    let disk = site.path("disk");
    fs::create_dir(&disk).unwrap();
    site.write("cluster.yaml", &[("/nowhere", disk.to_str().unwrap())]);
    // A small tmpfs in a private mount namespace, which disappears when maestro exits.
    let mut shell = site.command("unshare");
    shell.args(["--map-root-user", "--mount", "sh"]);
    let mut maestro = site.maestro_with_setup(shell, "mount -t tmpfs -o size=64k tmpfs disk", &WITH_FILE);
    maestro.until("it is at work", |status| !status.groups.is_empty()).await;
    let seen_by_maestro = format!("/proc/{}/root{}/all", maestro.process.id(), disk.display());
    let container = Path::new(&seen_by_maestro);
    fs::create_dir(container).unwrap();
    fs::write(container.join("meminfo"), vec![b'1'; 1 << 20]).unwrap_err();
    assert_eq!(maestro.until_condition("DISK_FULL").await.names.folded(), "top");
    fs::remove_file(container.join("meminfo")).unwrap();
    maestro.until_cleared("DISK_FULL").await;
}
