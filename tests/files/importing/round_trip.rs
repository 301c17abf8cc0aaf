//! Tests that the files which maestro generates survive an import unchanged.

use std::collections::BTreeMap;

use super::{imported, startup_files};
use crate::{read, references, text_of};

/// Removes the offsets that maestro added to updaters that have none in `before`.
fn without_new_offsets(file: &str, before: &str) -> String {
    let line = |line: &str| match line.rsplit_once(" offset=") {
        Some((rest, _)) if line.starts_with("updtr_add ") && before.lines().any(|line| line == rest) => rest.to_owned(),
        _ => line.to_owned(),
    };
    file.lines().map(line).collect::<Vec<_>>().join("\n")
}

/// Returns the words of each line. Omits the comment on a replaced offset, because an import sees only the offset in use.
/// Sorts the options of a `config`, because an import turns them into a mapping.
fn comparable(file: &str) -> Vec<Vec<&str>> {
    let words = file.lines().filter(|line| !line.starts_with("# Updater updtr_")).map(|line| {
        let mut words: Vec<&str> = line.split(' ').collect();
        if words[0] == "config" {
            words[1..].sort_unstable();
        }
        words
    });
    words.collect()
}

#[test]
fn generated_files_round_trip_through_import() {
    let references = references().into_iter().map(|case| format!("tests/fixtures/python-maestro/{case}/input.yaml"));
    for name in references.chain(["config/orion.yaml", "config/advertise.yaml"].map(str::to_owned)) {
        let files = startup_files(&read(&name, &text_of(&name)));
        let texts: Vec<(&str, &str)> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
        let (yaml, remarks) = imported(&texts);
        let expected = ["`offset`", "`${HOSTNAME}` is not defined", "`${LDMS_COMPONENT_ID}` is not defined"];
        let others = remarks
            .iter()
            .filter(|remark| remark.is_missing() || !expected.iter().any(|text| remark.text.contains(text)));
        assert_eq!(others.count(), 0, "{name}: {remarks:#?}");
        let again = startup_files(&read(&name, &yaml));
        for (file, text) in &files {
            let again = again.get(file).map(|again| without_new_offsets(again, text));
            assert_eq!(again.as_deref().map(comparable), Some(comparable(text)), "{name}: {file}\n{yaml}");
        }
        assert_eq!(again.len(), files.len(), "{name}");
    }
}

#[test]
fn default_ids_stay_out_of_the_imported_file() {
    let yaml = "
daemons: [ { names: 'node-[1-3]', hosts: 'h-[1-3]', endpoints: [ { ports: 411, maestro_comm: true } ] } ]
samplers: [ { daemons: 'node-[1-3]', plugins: [ { name: meminfo, interval: 1s, config: { producer: 'host-[1-3]' } } ] } ]";
    let files = startup_files(&read("site.yaml", yaml));
    let texts: Vec<(&str, &str)> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
    let (imported, _) = imported(&texts);
    assert!(!imported.to_lowercase().contains("component_id"), "{imported}");
    let ids = |files: &BTreeMap<String, String>| -> Vec<String> {
        let words = files.values().flat_map(|text| text.split_whitespace());
        words.filter(|word| word.starts_with("component_id=${LDMS_COMPONENT_ID}+")).map(str::to_owned).collect()
    };
    assert_eq!((ids(&files).len(), ids(&startup_files(&read("again.yaml", &imported)))), (3, ids(&files)));
}
