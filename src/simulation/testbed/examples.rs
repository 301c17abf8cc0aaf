//! Locates the binaries that cargo builds from `examples/`.

use std::path::{Path, PathBuf};

/// Returns the path of an example binary. The calling test or benchmark is in `target/debug/deps`, and the examples are
/// in `target/debug/examples`.
pub fn example(name: &str) -> PathBuf {
    let own = std::env::current_exe().expect("a running program has a path");
    own.parent().and_then(Path::parent).expect("cargo's directory").join("examples").join(name)
}
