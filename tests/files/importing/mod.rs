//! Tests the import of ldmsd configuration files as a cluster configuration.

mod daemons;
mod generated;
mod golden;
mod groups;
mod handwritten;
mod kept;
mod launchers;
mod ldmsd_rules;
mod remarks;
mod round_trip;
mod scripts;

use std::collections::BTreeMap;
use std::sync::Arc;

use maestro::config::model::Cluster;
use maestro::config::parse;
use maestro::desired::startup::StartupFiles;
use maestro::import::{ConfigurationFile, Remark, RemarkKind, import};

/// The generated ldmsd configuration files, without their header comment.
fn startup_files(cluster: &Cluster) -> BTreeMap<String, String> {
    let cluster = Arc::new(cluster.clone());
    let files = StartupFiles::of(&cluster);
    let file = |name| {
        files.file(name).unwrap().lines().filter(|line| !line.starts_with("# ldmsd ")).collect::<Vec<_>>().join("\n")
    };
    cluster.daemons.keys().map(|name| (format!("{}.conf", name.file_stem()), file(name))).collect()
}

/// Imports all `files`, and returns the YAML and the remarks.
fn imported(files: &[(&str, &str)]) -> (String, Vec<Remark>) {
    imported_from(files, &files.iter().map(|(path, _)| *path).collect::<Vec<_>>())
}

/// Imports the paths in `given`, which may refer to other entries of `files`.
fn imported_from(files: &[(&str, &str)], given: &[&str]) -> (String, Vec<Remark>) {
    let file = |(path, text): &(&str, &str)| ConfigurationFile { path: (*path).into(), text: (*text).into() };
    let find = |path: &str, _: &str| {
        let path = path.trim_start_matches("./");
        let (prefix, suffix) = path.split_once('*').unwrap_or((path, ""));
        let is_match = |other: &str| match path.contains('*') {
            true => other.starts_with(prefix) && other.ends_with(suffix),
            false => other == path,
        };
        let found: Vec<ConfigurationFile> = files.iter().filter(|(other, _)| is_match(other)).map(file).collect();
        if found.is_empty() { Err(format!("{path} was not found")) } else { Ok(found) }
    };
    let given: Vec<ConfigurationFile> = files.iter().filter(|(path, _)| given.contains(path)).map(file).collect();
    let (cluster, remarks) = import(&given, &[], &find).unwrap();
    (parse::write(&cluster), remarks)
}

/// Whether a remark has these places (separated by spaces) and this kind, and mentions all the names.
fn is_remark(remark: &Remark, places: &str, kind: RemarkKind, names: &[&str]) -> bool {
    remark.locations.iter().map(ToString::to_string).eq(places.split(' '))
        && remark.kind == kind
        && names.iter().all(|name| remark.text.contains(name))
}

/// Asserts the complete list of remarks, each by the arguments of [`is_remark`].
#[track_caller]
fn assert_remarks(remarks: &[Remark], expected: &[(&str, RemarkKind, &[&str])]) {
    assert_eq!(remarks.len(), expected.len(), "{remarks:#?}");
    for (remark, (places, kind, names)) in remarks.iter().zip(expected) {
        assert!(is_remark(remark, places, *kind, names), "expected {places} {kind:?} {names:?}, found {remark:?}");
    }
}

#[track_caller]
fn assert_has_remark(remarks: &[Remark], places: &str, kind: RemarkKind, names: &[&str]) {
    let is_found = remarks.iter().any(|remark| is_remark(remark, places, kind, names));
    assert!(is_found, "expected {places} {kind:?} {names:?} in {remarks:#?}");
}

const AGGREGATOR: &str = "prdcr_add name=node-1 host=node-1 port=411 xprt=sock type=active reconnect=20s
prdcr_start name=node-1
updtr_add name=all interval=10s offset=200ms
updtr_prdcr_add name=all regex=.*
updtr_start name=all
";
