//! Finds the stored scenarios.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/worlds/regressions");

pub(crate) fn read(name: &str) -> String {
    fs::read_to_string(format!("{DIRECTORY}/{name}")).unwrap()
}

/// Returns the words of the comments `# KEY: WORD…` in a scenario.
pub(crate) fn header(file: &str, key: &str) -> BTreeSet<String> {
    let lines = file.lines().filter_map(|line| line.strip_prefix("# ")?.strip_prefix(key)?.strip_prefix(':'));
    lines.flat_map(str::split_whitespace).map(str::to_owned).collect()
}

/// Returns the name of each scenario, as `FOLDER/NAME.yaml`.
pub(crate) fn names() -> Vec<String> {
    let mut files = files_in(DIRECTORY.as_ref());
    files.sort();
    files.iter().map(|path| path.strip_prefix(DIRECTORY).unwrap().to_str().unwrap().to_owned()).collect()
}

/// Returns the YAML files below a directory.
fn files_in(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_in(&path));
        } else if path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml") {
            files.push(path);
        }
    }
    files
}
