//! Tests the etcd credentials in etcd.yaml, and that errors about missing credentials name the fix.

use std::collections::BTreeSet;

use maestro::simulation::testbed::{Etcd, tls_file};

use crate::site::{Site, WITH_ETCD, WITH_FILE, has_line_with};

#[tokio::test]
async fn user_requires_password_and_maestro_fails_fast_on_bad_credentials() {
    let site = Site::without_daemons();
    let etcd = Etcd::start_with_authentication().await;
    let endpoint = etcd.endpoint();
    // The reasons are etcd's own messages.
    let no_user = "user name is empty";
    for (login, reason) in [
        ("user: maestro\npassword: opensesame\n", None),
        ("user: maestro\npassword: hunter2\n", Some("authentication failed, invalid user ID or password")),
        ("", Some(no_user)),
    ] {
        site.write_etcd_yaml("etcd.yaml", &[etcd.endpoint()], login);
        let load = site.maestro_ctrl(&[&WITH_ETCD[..], &WITH_FILE, &["--prefix", "orion"]].concat());
        assert_eq!(load.code, Some(i32::from(reason.is_some())), "{load:?}");
        assert!(reason.is_none_or(|reason| has_line_with(&load.stderr, &[&endpoint, reason])), "{load:?}");
        assert!(!load.stderr.contains("hunter2"), "{load:?}");
    }
    let mut maestro = site.maestro(&[&WITH_ETCD[..], &["--prefix", "orion"]].concat());
    assert_eq!(maestro.process.exit_code_within(crate::site::TIMEOUT).await, Some(1));
    assert!(has_line_with(&maestro.log(), &[&endpoint, no_user]), "{}", maestro.log());
}

#[tokio::test]
async fn tls_requires_correct_files() {
    let site = Site::without_daemons();
    let (secured, plain) = (Etcd::start_with_tls().await, Etcd::start().await);
    let ours = [("ca", "ca.pem"), ("cert", "client.pem"), ("key", "client.key")];
    let load = |etcd: &Etcd, files: &[(&str, &str)]| {
        let line = |(key, name): &(&str, &str)| format!("{key}: {}\n", tls_file(name).display());
        site.write_etcd_yaml("etcd.yaml", &[etcd.endpoint()], &files.iter().map(line).collect::<String>());
        site.maestro_ctrl(&[&WITH_ETCD[..], &WITH_FILE].concat())
    };
    let loaded = load(&secured, &ours);
    assert_eq!(loaded.code, Some(0), "{loaded:?}");

    let mut messages = BTreeSet::new();
    for (etcd, files, named) in [
        (&secured, &[][..], &["TLS", "`ca`", "etcd.yaml"][..]),
        (&secured, &[("ca", "other-ca.pem")], &["certificate", "`ca`"]),
        (&secured, &ours[..1], &["`cert`", "`key`", "etcd.yaml"]),
        (&secured, &ours[..2], &["etcd.yaml:", "`cert`", "`key`"]),
        (&secured, &ours[1..], &["etcd.yaml:", "`cert`", "`key`", "`ca`"]),
        (&secured, &[ours[0], ("cert", "client.key"), ours[2]], &["client.key", "certificate"]),
        (&secured, &[ours[0], ours[1], ("key", "client.pem")], &["client.pem", "private key"]),
        (&secured, &[ours[0], ours[1], ("key", "server.key")], &["client.pem", "`cert`", "`key`"]),
        (&plain, &ours[..1], &["TLS", "`ca`", "etcd.yaml"]),
    ] {
        let failed = load(etcd, files);
        assert!(failed.code == Some(1) && has_line_with(&failed.stderr, named), "{files:?}: {failed:?}");
        let message = failed.stderr.replace(&etcd.endpoint(), "");
        assert!(messages.insert(message), "{files:?} gets the message of another error: {failed:?}");
    }
}
