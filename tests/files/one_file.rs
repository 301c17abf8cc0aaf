//! The file of one daemon, as `ldmsd -y` asks for it, depends only on what concerns that daemon.

use std::sync::Arc;

use maestro::config::model::Cluster;
use maestro::config::parse::read_cluster_with;
use maestro::desired::startup::StartupFiles;
use maestro::ldmsd::Numbering;
use proptest::prelude::*;

use crate::{generated, reference, references};

fn assert_same_alone_as_with_all(cluster: Cluster) {
    let cluster = Arc::new(cluster);
    for version in [Numbering::V44, Numbering::V45] {
        let all = StartupFiles::of(&cluster).for_version(version);
        for name in cluster.daemons.keys() {
            assert_eq!(StartupFiles::of_daemon(&cluster, name).for_version(version).file(name), all.file(name));
        }
    }
}

#[test]
fn reference_file_is_the_same_alone_as_with_all_others() {
    references().iter().for_each(|case| assert_same_alone_as_with_all(reference(case)));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn arbitrary_file_is_the_same_alone_as_with_all_others(yaml in generated::yaml()) {
        let (cluster, _) = read_cluster_with("generated.yaml", &yaml, &|_| true);
        prop_assume!(cluster.is_some());
        assert_same_alone_as_with_all(cluster.unwrap());
    }
}
