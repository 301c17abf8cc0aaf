//! Files: those that people write and maestro reads, and those that maestro writes.
//!
//! - `reading`: LDMS YAML in its three dialects. `mistakes`: what an operator is told who makes one.
//! - `yaml_keys`: the command that each key of the YAML becomes, as the guide says.
//! - `startup_files`: the configuration files of ldmsds, beside those of the Python program.
//! - `importing`: such files, and scripts that start ldmsds, become a YAML.
//! - `yaml_written` and `etcd_layout`: a cluster as YAML, and as the keys in etcd, reads as the same cluster.
//! - `fuzzed`: damaged files and messages do no harm.

#![expect(clippy::unwrap_used, clippy::expect_used, reason = "what fails in a test fails the test")]

#[path = "../golden/compare.rs"]
#[expect(unreachable_pub, reason = "it belongs to several test programs")]
mod compare;
mod etcd_layout;
mod fuzzed;
mod generated;
mod importing;
mod mistakes;
mod reading;
mod startup_files;
mod yaml_keys;
mod yaml_written;

use std::fs;
use std::path::Path;

use maestro::cluster::Cluster;
use maestro::spec::{self, read_cluster_with};

/// The text of a file of the repository.
fn text_of(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path))
        .unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Reads a YAML as on a host that has all the secret files.
#[track_caller]
fn read(name: &str, yaml: &str) -> Cluster {
    let (cluster, diagnostics) = read_cluster_with(name, yaml, &|_| true);
    cluster.unwrap_or_else(|| panic!("{}\n{yaml}", spec::report(&diagnostics)))
}

/// The cluster of a configuration that a user has sent.
fn users_example() -> Cluster {
    read("ldms.yaml", &text_of("tests/fixtures/user-example/ldms.yaml"))
}

/// The names of the configurations of which there are recordings of the Python program.
fn references() -> Vec<String> {
    let folder = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/reference")).unwrap();
    let folders = folder.map(Result::unwrap).filter(|entry| entry.path().is_dir());
    let names: Vec<String> = folders.map(|entry| entry.file_name().into_string().unwrap()).collect();
    assert!(names.len() >= 13, "{names:?}");
    names
}

/// The cluster of one of them.
#[track_caller]
fn reference(name: &str) -> Cluster {
    read(name, &text_of(&format!("tests/fixtures/reference/{name}/input.yaml")))
}
