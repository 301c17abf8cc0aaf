//! Property test: importing the generated files of a cluster gives a cluster whose daemons do the same.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::parse::read_cluster_with;
use maestro::import::Remark;
use proptest::prelude::*;
use regex::Regex;

use super::{imported, startup_files};
use crate::{generated, read};

fn attribute<'l>(line: &'l str, key: &str) -> &'l str {
    line.split(' ').find_map(|word| word.strip_prefix(key)?.strip_prefix('=')).unwrap()
}

/// Returns the sorted words of a line, without the defaults that maestro fills in.
fn written_words(line: &str) -> BTreeSet<&str> {
    let is_filled_in = |word: &str| {
        word.starts_with("component_id=${LDMS_COMPONENT_ID}")
            || (line.starts_with("updtr_add ") && word.starts_with("offset="))
    };
    line.split(' ').filter(|word| !is_filled_in(word)).collect()
}

/// Returns what a file makes its daemon do. An updater counts by what it pulls, because import renames updaters and
/// simplifies their expressions.
fn behavior(file: &str) -> BTreeSet<String> {
    let lines = |verb: &'static str| file.lines().filter(move |line| line.split(' ').next() == Some(verb));
    let others = file.lines().filter(|line| !line.is_empty() && !line.starts_with('#') && !line.starts_with("updtr_"));
    let mut behavior: BTreeSet<String> = others.map(|line| format!("{:?}", written_words(line))).collect();
    for updater in lines("updtr_add") {
        let own = |verb| lines(verb).filter(|line| attribute(line, "name") == attribute(updater, "name"));
        let unnamed = |line| written_words(line).into_iter().filter(|word| !word.starts_with("name=")).collect();
        let settings: BTreeSet<Vec<&str>> = own("updtr_match_add").chain([updater]).map(unnamed).collect();
        for producer in lines("prdcr_add").map(|line| attribute(line, "name")) {
            if own("updtr_prdcr_add").any(|line| Regex::new(attribute(line, "regex")).unwrap().is_match(producer)) {
                behavior.insert(format!("{producer} is pulled with {settings:?}"));
            }
        }
    }
    behavior
}

/// Returns the behavior of each daemon by its first address, because import may give the daemon another name.
fn behaviors(files: &BTreeMap<String, String>) -> BTreeMap<Option<&str>, BTreeSet<String>> {
    files.values().map(|file| (file.lines().find(|line| line.starts_with("listen ")), behavior(file))).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn import_is_valid_and_reports_what_it_changes(yaml in generated::yaml()) {
        let cluster = read_cluster_with("generated.yaml", &yaml, &|_| true).0;
        prop_assume!(cluster.is_some());
        let files = startup_files(&cluster.unwrap());
        let texts: Vec<(&str, &str)> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
        let (written, remarks) = imported(&texts);
        let again = startup_files(&read("imported.yaml", &written));
        if !remarks.iter().any(Remark::is_missing) {
            prop_assert_eq!(behaviors(&again), behaviors(&files), "{}", written);
        }
    }
}
