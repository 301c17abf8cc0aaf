//! Locates the binaries that cargo builds from `examples/`.

use std::path::{Path, PathBuf};

/// Returns the path of an example binary, for an integration test or a benchmark that cargo runs.
pub fn example(name: &str) -> PathBuf {
    let program = std::env::var_os("CARGO_BIN_EXE_maestro").expect("cargo names the programs for a test");
    Path::new(&program).with_file_name("examples").join(name)
}
