//! The examples on the manual's page about stores run and cause no warnings.

use maestro::ldmsd::Verb;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;
use serde_yaml::Mapping;

use crate::harness::problems::problems;
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, use_variants};

/// Returns each example as a complete file: the page's first YAML block, merged with one of the later blocks.
fn examples() -> Vec<String> {
    let page = include_str!("../../../src/guide/stores.md");
    let blocks = page.split("```yaml\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let mut blocks = blocks.map(|block| serde_yaml::from_str::<Mapping>(block).unwrap());
    let cluster = blocks.next().unwrap();
    blocks
        .map(|block| serde_yaml::to_string(&cluster.clone().into_iter().chain(block).collect::<Mapping>()).unwrap())
        .collect()
}

#[test]
fn examples_pass_the_check_without_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("example.yaml");
    for example in examples() {
        std::fs::write(&file, &example).unwrap();
        let mut check = std::process::Command::new(env!("CARGO_BIN_EXE_maestro_ctrl"));
        let output = check.arg("--ldms_config").arg(&file).arg("--check").output().unwrap();
        assert!(output.status.success(), "{example}");
        assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{example}");
    }
}

#[test]
fn examples_load_their_stores_and_are_ok() {
    use_variants(&[Variant::Aliased]);
    let libraries = ["store_csv", "store_sos", "store_kafka", "blob_stream_writer"];
    assert_eq!(examples().len(), libraries.len());
    for (example, library) in examples().iter().zip(libraries) {
        let mut world = running_world(LdmsVersion::V45, example);
        let plugins = world.query(&name("top"), Verb::PlugnStatus).unwrap();
        assert!(plugins.contains(library), "{plugins}");
        assert_eq!((world.verdict().0, problems(&world)), (Verdict::Ok, vec![]), "{library}");
        world.assert_converges();
    }
}
