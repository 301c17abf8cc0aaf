//! The documentation, the systemd unit and the dashboard that the packages install.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use pulldown_cmark::{Event, Options, Parser, Tag};

use crate::page::root;

fn markdown_files(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(markdown_files(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            files.push(path);
        }
    }
    files
}

#[test]
fn installed_documentation_has_the_readme_and_no_broken_link() {
    let directory = tempfile::tempdir().unwrap();
    let docs = directory.path().canonicalize().unwrap();
    assert!(Command::new(root().join("config/package.sh")).arg("docs").arg(&docs).status().unwrap().success());
    let pages = markdown_files(&docs);
    assert!(pages.contains(&docs.join("README.md")), "{pages:?}");
    let mut broken = Vec::new();
    for page in pages {
        for event in Parser::new_ext(&fs::read_to_string(&page).unwrap(), Options::ENABLE_TABLES) {
            let Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) = event else { continue };
            let target = page.parent().unwrap().join(dest_url.split('#').next().unwrap());
            if !dest_url.contains("://") && !target.canonicalize().is_ok_and(|target| target.starts_with(&docs)) {
                broken.push(format!("{}: {dest_url}", page.strip_prefix(&docs).unwrap().display()));
            }
        }
    }
    assert!(broken.is_empty(), "these links lead to files that config/package.sh does not install: {broken:#?}");
}

/// By default, systemd kills the caller, so the `--notify` program cannot start where the filter lacks `pidfd_open`.
#[test]
fn service_fails_filtered_system_calls_instead_of_killing() {
    let unit = fs::read_to_string(root().join("config/maestro.service")).unwrap();
    let section =
        unit.lines().skip_while(|line| *line != "[Service]").skip(1).take_while(|line| !line.starts_with('['));
    // The last assignment takes effect.
    let error = section.filter_map(|line| line.strip_prefix("SystemCallErrorNumber=")).last();
    assert!(matches!(error, Some("EPERM" | "ENOSYS")), "{error:?}");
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
