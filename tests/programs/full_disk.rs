//! Tests a full disk under a store, which ldmsd itself does not detect.

use std::fs;
use std::path::Path;

use crate::site::{Site, WITH_FILE};

#[tokio::test]
async fn in_namespace_full_disk_is_reported_until_space_is_freed() {
    let site = Site::start().await;
    let disk = site.path("disk");
    fs::create_dir(&disk).unwrap();
    site.write("cluster.yaml", &[("/nowhere", disk.to_str().unwrap())]);
    // A small tmpfs in a private mount namespace, which disappears when maestro exits.
    let shell = site.shell_with_own_mounts();
    let mut maestro = site.maestro_with_setup(shell, "mount -t tmpfs -o size=64k tmpfs disk", &WITH_FILE);
    maestro.until_healthy().await;
    let seen_by_maestro = format!("/proc/{}/root{}/all", maestro.process.id(), disk.display());
    let container = Path::new(&seen_by_maestro);
    fs::create_dir(container).unwrap();
    fs::write(container.join("meminfo"), vec![b'1'; 1 << 20]).unwrap_err();
    assert_eq!(maestro.until_condition("DISK_FULL").await.names.folded(), "top");
    let address = maestro.address.clone();
    let of_node = |command| site.maestro_ctrl(&["--address", &address, command, "sampler-1"]).stdout;
    assert!(of_node("status").starts_with("CRITICAL"), "{}", of_node("status"));
    fs::remove_file(container.join("meminfo")).unwrap();
    maestro.until_cleared("DISK_FULL").await;
    assert!(of_node("events").contains("[DISK_FULL resolved]"), "{}", of_node("events"));
    maestro.until("the loss is unknown", |status| status.gaps.uncounted == 1).await;
}
