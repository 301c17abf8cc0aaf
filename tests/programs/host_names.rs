//! Tests the host names under which the HTTP port responds.

use crate::http::get;
use crate::site::{Site, TIMEOUT, WITH_ETCD, WITH_FILE, has_line_with};

#[tokio::test]
async fn added_names_are_accepted_and_other_names_reach_only_the_probes() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    for source in [&WITH_FILE[..], &WITH_ETCD] {
        let names = ["--allow-host", "first.example,Second.example", "--allow-host", "third"];
        let mut maestro = site.maestro(&[source, &names].concat());
        maestro.until_healthy().await;
        for (host, path, code) in [
            ("first.example", "/status", "200"),
            ("second.example:8080", "/metrics", "200"),
            ("third", "/", "200"),
            ("third.example", "/status", "421"),
            ("third.example", "/livez", "200"),
            ("third.example", "/readyz", "200"),
        ] {
            let (head, _) = get(&maestro.address, path, &format!("Host: {host}\r\n"));
            assert!(head.starts_with(&format!("HTTP/1.0 {code} ")), "{host}{path}: {head}");
        }
        maestro.end("TERM").await;
    }
}

#[tokio::test]
async fn value_that_is_not_a_host_name_is_refused() {
    let site = Site::without_daemons();
    for (value, problem) in
        [("http://a.example/", "URL"), ("a.example:4411", "port"), ("*.example", "wildcard"), ("a,,b", "host name")]
    {
        let mut maestro = site.maestro(&[&WITH_FILE[..], &["--allow-host", value]].concat());
        assert!(maestro.process.exit_code_within(TIMEOUT).await.is_some_and(|code| code != 0), "{value}");
        assert!(has_line_with(&maestro.log(), &["--allow-host", problem]), "{}", maestro.log());
    }
}
