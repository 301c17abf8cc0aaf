//! Tests the files that maestro reads and writes.
//!
//! - `reading`: LDMS YAML in its three dialects.
//! - `diagnostics`: the errors and warnings for invalid files.
//! - `yaml_keys`: the ldmsd command for each YAML key, as documented in the guide.
//! - `startup_files`: generated ldmsd configuration files, compared with those of the Python maestro.
//! - `one_file`: the file of a single daemon.
//! - `long_hostlists`: names that fold badly.
//! - `offsets`: the updater offsets that maestro chooses where a file omits them.
//! - `replaced_times`: the written times that maestro replaces.
//! - `slurm_listener`: the additional listener for Slurm.
//! - `importing`: conversion of ldmsd configuration files and startup scripts to YAML.
//! - `yaml_round_trip` and `etcd_layout`: round trips of a cluster through YAML and through etcd keys.
//! - `fuzzed`: robustness against corrupt files and messages.

mod diagnostics;
mod etcd_layout;
mod fuzzed;
mod generated;
mod importing;
mod long_hostlists;
mod offsets;
mod one_file;
mod reading;
mod replaced_times;
mod slurm_listener;
mod startup_files;
mod yaml_keys;
mod yaml_round_trip;

use std::fs;
use std::path::Path;

use maestro::config::model::Cluster;
use maestro::config::parse::{self, read_cluster_with};

/// Reads a file, given its path relative to the repository root.
fn text_of(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path))
        .unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Parses a YAML file, assuming that all secret files exist.
#[track_caller]
fn read(name: &str, yaml: &str) -> Cluster {
    let (cluster, diagnostics) = read_cluster_with(name, yaml, &|_| true);
    cluster.unwrap_or_else(|| panic!("{}\n{yaml}", parse::report(&diagnostics)))
}

/// Parses the example configuration that a user contributed.
fn users_example() -> Cluster {
    read("ldms.yaml", &text_of("tests/fixtures/user-example/ldms.yaml"))
}

/// The names of the reference configurations, which have recorded output from the Python maestro.
fn references() -> Vec<String> {
    let folder = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/python-maestro")).unwrap();
    let folders = folder.map(Result::unwrap).filter(|entry| entry.path().is_dir());
    let names: Vec<String> = folders.map(|entry| entry.file_name().into_string().unwrap()).collect();
    assert!(names.len() >= 13, "{names:?}");
    names
}

/// Parses the reference configuration with this name.
#[track_caller]
fn reference(name: &str) -> Cluster {
    read(name, &text_of(&format!("tests/fixtures/python-maestro/{name}/input.yaml")))
}
