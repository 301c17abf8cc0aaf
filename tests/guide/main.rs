//! Tests the README and the guide: their commands run, their links resolve, and their quoted messages exist.

mod commands;
mod facts;
mod links;
mod readme;
mod reference;

use std::fs;
use std::path::{Path, PathBuf};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The path and text of the READMEs, of every guide page, and of the pages for contributors.
fn pages() -> Vec<(PathBuf, String)> {
    let files =
        ["src/guide", "src/contributing"].into_iter().flat_map(|folder| fs::read_dir(root().join(folder)).unwrap());
    let pages = files.map(|entry| entry.unwrap().path()).filter(|path| path.extension().is_some_and(|end| end == "md"));
    let folders = ["", "config", "tests/bench", "tests/fixtures", "tests/worlds", "tests/worlds/real"];
    let readmes = folders.map(|folder| root().join(folder).join("README.md"));
    pages.chain(readmes).map(|path| (path.clone(), fs::read_to_string(path).unwrap())).collect()
}
