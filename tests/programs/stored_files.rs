//! `dump N` returns a file as it was loaded.

use crate::site::{SLOWER, Site};

#[tokio::test]
async fn dump_with_a_number_prints_that_file_with_its_comments() {
    let site = Site::without_daemons();
    let _etcd = site.start_etcd().await;
    let with_password = site.yaml(&[("path: /nowhere", "path: /nowhere, pwd: hunter"), ("store_csv", "store_amqp")]);
    let files = [format!("# first\n{with_password}"), format!("# second\n{}", site.yaml(&[SLOWER]))];
    for file in &files {
        site.write_text("cluster.yaml", file);
        site.ctrl_ok("--cluster etcd.yaml load cluster.yaml --max-removed 100");
    }
    for (number, file) in (1..).zip(&files) {
        let dumped = site.ctrl(&format!("--cluster etcd.yaml dump {number}"));
        assert_eq!((dumped.code, &dumped.stdout), (Some(0), file));
        assert_eq!(dumped.stderr.contains("password"), file.contains("hunter"), "{dumped:?}");
    }
    assert!(!site.ctrl_ok("--cluster etcd.yaml dump").contains("# second"));
    let missing = site.ctrl("--cluster etcd.yaml dump 3");
    assert!(missing.code == Some(1) && missing.stderr.contains("available: 1, 2"), "{missing:?}");
}
