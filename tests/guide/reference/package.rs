//! The documentation, the systemd unit and the dashboard that the packages install.

use std::assert_matches;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use regex::Regex;

use crate::root;

/// Links that sites have copied from the alerts and messages of 0.4.0. The anchors of codes are tested with the codes.
const RELEASED_LINKS: [&str; 5] = [
    "src/guide/alerts.html#etcdfullsoon",
    "src/guide/alerts.html#maestrogone",
    "src/guide/failover.html#expected-data-loss",
    "src/guide/stores.html#unlock-a-sos-container",
    "src/guide/troubleshooting.html#restart-a-hung-ldmsd",
];

fn files_with(extension: &str, directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_with(extension, &path));
        } else if path.extension().is_some_and(|actual| actual == extension) {
            files.push(path);
        }
    }
    files
}

#[test]
#[ignore = "needs mdBook; `tests/run.sh --all` runs it"]
fn book_has_every_page_a_search_index_and_the_targets_of_all_links_and_runbooks() {
    // The script would install a missing mdBook.
    let is_installed =
        Command::new("mdbook").arg("--version").output().is_ok() || root().join("target/mdbook/bin/mdbook").exists();
    assert!(is_installed, "run config/book.sh, which installs mdBook");
    let directory = tempfile::tempdir().unwrap();
    let book = directory.path().canonicalize().unwrap();
    assert!(Command::new(root().join("config/book.sh")).arg(&book).status().unwrap().success());
    let read = |path: PathBuf| (path.clone(), fs::read_to_string(path).unwrap());
    let pages: BTreeMap<PathBuf, String> = files_with("html", &book).into_iter().map(read).collect();
    let is_missing = |page: &PathBuf| !book.join(page.strip_prefix(root()).unwrap()).with_extension("html").exists();
    let missing: Vec<PathBuf> = files_with("md", &root().join("src/guide")).into_iter().filter(is_missing).collect();
    assert_eq!(missing, [root().join("src/guide/SUMMARY.md")]);
    assert!(!book.join("config/package.sh").exists() && files_with("rs", &book).is_empty());
    let mut scripts = files_with("js", &book).into_iter().map(read);
    assert!(scripts.any(|(_, text)| text.contains("conditions.html#aggregator_down")), "there is no search index");

    let link = Regex::new(r#"<(?:a|img)\b[^>]* (?:href|src)="([^":]+)""#).unwrap();
    let mut links: Vec<(&Path, &str)> = Vec::new();
    for (page, html) in &pages {
        links.extend(link.captures_iter(html).map(|found| (page.as_path(), found.get(1).unwrap().as_str())));
    }
    let runbook = Regex::new(r#"file:///usr/share/doc/maestro/html/([^"{]+)""#).unwrap();
    let (rules, index) = (include_str!("../../../config/alerts.yaml"), book.join("index.html"));
    links.extend(runbook.captures_iter(rules).map(|found| (index.as_path(), found.get(1).unwrap().as_str())));
    links.extend(RELEASED_LINKS.map(|link| (index.as_path(), link)));
    assert!(links.len() > 400, "only {} links were found", links.len());
    links.retain(|(page, link)| {
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = if file.is_empty() { page.to_path_buf() } else { page.with_file_name(file) };
        let has_anchor = |html: &String| html.contains(&format!(" id=\"{anchor}\""));
        !target.canonicalize().is_ok_and(|target| anchor.is_empty() || pages.get(&target).is_some_and(has_anchor))
    });
    assert!(links.is_empty(), "{links:#?}");
}

#[test]
fn purge_deletes_the_state_and_keeps_collected_data() {
    let directory = tempfile::tempdir().unwrap();
    let lib = directory.path();
    let state = [
        "maestro/orion.json",
        "maestro/orion.marked",
        "maestro/orion.revision",
        "maestro/files/a.checked",
        "maestro/files/a.checkpoint",
        "maestro-local/top.pid",
    ];
    let data = ["maestro/meminfo", "maestro/csv/site/meminfo", "maestro/csv/rows.json"];
    for file in state.iter().chain(&data).chain(&["maestro-local/.maestro-local/a.json"]) {
        fs::create_dir_all(lib.join(file).parent().unwrap()).unwrap();
        fs::write(lib.join(file), "").unwrap();
    }
    let script = include_str!("../../../config/package/postrm").replace("/var/lib", lib.to_str().unwrap());
    let script = script.replace("deb-systemd-helper", "true").replace("systemctl", "true");
    assert!(Command::new("sh").args(["-c", &script, "postrm", "purge"]).output().unwrap().status.success());
    assert_eq!(data.map(|file| lib.join(file).exists()), [true; 3]);
    assert_eq!(state.map(|file| lib.join(file).exists()), [false; 6]);
    assert!(!lib.join("maestro-local").exists());
}

/// By default, systemd kills the caller, so the `--notify` program cannot start where the filter lacks `pidfd_open`.
#[test]
fn service_fails_filtered_system_calls_instead_of_killing() {
    let unit = fs::read_to_string(root().join("config/maestro.service")).unwrap();
    let section =
        unit.lines().skip_while(|line| *line != "[Service]").skip(1).take_while(|line| !line.starts_with('['));
    // The last assignment takes effect.
    let error = section.filter_map(|line| line.strip_prefix("SystemCallErrorNumber=")).last();
    assert_matches!(error, Some("EPERM" | "ENOSYS"));
}

/// `maestro_uncollected_producers` and `maestro_daemons` include drained samplers, which are not a problem.
#[test]
fn dashboard_does_not_count_drained_samplers_as_missing() {
    let text = fs::read_to_string(root().join("config/grafana.json")).unwrap();
    let dashboard: serde_json::Value = serde_json::from_str(&text).unwrap();
    for panel in dashboard["panels"].as_array().unwrap() {
        let (title, queries) = (panel["title"].to_string(), panel["targets"].to_string());
        let counts_drained = queries.contains("maestro_uncollected_producers") || queries.contains("maestro_daemons");
        assert!(!counts_drained || title.contains("including drained"), "{title}: {queries}");
    }
}
