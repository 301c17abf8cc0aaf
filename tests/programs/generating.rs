//! The v4 configuration files that `maestro_ctrl --generate-config-path` writes.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};

use crate::site::{Site, WITH_ETCD, WITH_FILE, has_line_with, numbers_in};

const GENERATE: [&str; 2] = ["--generate-config-path", "conf/v4"];

/// Returns the content and inode number of each generated file, by name. Checks that the mode is 0600.
fn files(site: &Site) -> BTreeMap<String, (String, u64)> {
    let file = |entry: fs::DirEntry| {
        let metadata = entry.metadata().unwrap();
        assert_eq!(metadata.mode() & 0o777, 0o600, "{entry:?}");
        (entry.file_name().into_string().unwrap(), (fs::read_to_string(entry.path()).unwrap(), metadata.ino()))
    };
    fs::read_dir(site.path("conf/v4")).unwrap().map(|entry| file(entry.unwrap())).collect()
}

#[tokio::test]
async fn only_changed_files_are_written_and_stale_files_are_kept_and_listed() {
    let site = Site::without_daemons();
    let generate = |from: [&str; 2]| {
        let done = site.maestro_ctrl(&[from, GENERATE].concat());
        assert_eq!((done.code, done.stdout.as_str()), (Some(0), "LDMSD v4 config files generated\n"), "{done:?}");
        done.stderr
    };
    generate(WITH_FILE);
    let first = files(&site);
    // An earlier release of maestro_ctrl made the files world-readable.
    for name in first.keys() {
        fs::set_permissions(site.path("conf/v4").join(name), Permissions::from_mode(0o644)).unwrap();
    }
    site.write("cluster.yaml", &[("container: all, schema: meminfo", "container: memory, schema: meminfo")]);
    generate(WITH_FILE);
    let second = files(&site);
    let changed: Vec<&String> = first.keys().filter(|name| first[*name] != second[*name]).collect();
    assert_eq!(first.len(), 12);
    assert_eq!(changed, ["top.conf"]);

    // Without a YAML file, the cluster configuration is read from etcd.
    let _etcd = site.start_etcd().await;
    site.load();
    fs::rename(site.path("conf/v4/sampler-8.conf"), site.path("conf/v4/sampler-9.conf")).unwrap();
    let stderr = generate(WITH_ETCD);
    assert!(has_line_with(&stderr, &["warning: ", "sampler-9.conf"]), "{stderr}");
    assert!(site.path("conf/v4/sampler-9.conf").exists());
    let summary = stderr.lines().find_map(|line| line.strip_prefix("conf/v4: ")).unwrap();
    assert_eq!(numbers_in(summary), [1, 11], "written and unchanged files: {stderr}");
}

#[test]
fn unwritable_file_is_reported_and_no_partial_file_remains() {
    let site = Site::without_daemons();
    fs::create_dir_all(site.path("conf/v4/agg-2.conf/occupied")).unwrap();
    let failed = site.maestro_ctrl(&[WITH_FILE, GENERATE].concat());
    assert_eq!((failed.code, failed.stdout.as_str()), (Some(1), ""));
    assert!(failed.stderr.contains("conf/v4/agg-2.conf"), "{}", failed.stderr);
    fs::remove_dir_all(site.path("conf/v4/agg-2.conf")).unwrap();
    assert!(files(&site).iter().all(|(name, (text, _))| !name.starts_with('.') && text.ends_with('\n')));
}

#[test]
fn daemon_without_a_file_does_not_affect_the_others() {
    let site = Site::without_daemons();
    site.write("cluster.yaml", &[("container: all, schema: meminfo", "container: 'for all', schema: meminfo")]);
    let failed = site.maestro_ctrl(&[WITH_FILE, GENERATE].concat());
    assert_eq!((failed.code, failed.stdout.as_str()), (Some(1), ""));
    assert!(failed.stderr.contains("No file was written for top"), "{}", failed.stderr);
    let written = files(&site);
    assert_eq!((written.len(), written.contains_key("top.conf")), (11, false));
}
