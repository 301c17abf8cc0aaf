//! `import` reads a file as ldmsd runs it, or says that it does not.

use maestro::config::model::UpdaterMode;
use maestro::import::Remark;

use super::{AGGREGATOR, imported};
use crate::read;

fn is_incomplete(path: &str, text: &str) -> bool {
    imported(&[(path, text)]).1.iter().any(Remark::is_missing)
}

#[test]
fn output_of_the_parser_of_ldms_keeps_its_modes() {
    let fixtures = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/python-maestro")).unwrap();
    let mut checked = 0;
    for files in fixtures.filter_map(|case| std::fs::read_dir(case.unwrap().path().join("conf-current")).ok()) {
        for text in files.map(|file| std::fs::read_to_string(file.unwrap().path()).unwrap()) {
            if text.contains("auto_interval=True") {
                let cluster = read("imported.yaml", &imported(&[("agg.conf", &text)]).0);
                let modes: Vec<_> =
                    cluster.groups.values().flat_map(|group| &group.updaters).map(|each| each.mode).collect();
                assert!(modes.iter().all(|mode| *mode == UpdaterMode::Auto), "{text}");
                checked += modes.len();
            }
        }
    }
    assert!(checked > 10, "{checked}");
}

#[test]
fn word_that_ldmsd_rejects_is_an_omission() {
    for words in ["push=false", "auto_interval=1", "push=true auto_interval=true"] {
        assert!(is_incomplete("agg.conf", &AGGREGATOR.replace("offset=200ms", words)), "{words}");
    }
    for (word, is_rejected) in [("SCHEMA", false), ("Inst", false), ("name", true)] {
        let text = format!("{AGGREGATOR}updtr_match_add name=all regex=a match={word}\n");
        assert_eq!(is_incomplete("agg.conf", &text), is_rejected, "{word}");
    }
}

#[test]
fn command_that_removes_something_is_an_omission() {
    for (command, changes_data) in
        [("updtr_prdcr_del name=all regex=1", true), ("prdcr_stop name=node-1", true), ("logrotate", false)]
    {
        assert_eq!(is_incomplete("agg.conf", &format!("{AGGREGATOR}{command}\n")), changes_data, "{command}");
    }
}

#[test]
fn interval_of_a_start_counts_only_if_a_script_sends_it() {
    let commands =
        |interval| AGGREGATOR.replace("updtr_start name=all", &format!("updtr_start name=all interval={interval}"));
    let script = |interval| {
        format!(
            "#!/bin/bash\nldmsd -x sock:411\nldmsd_controller -x sock -h localhost -p 411 <<END\n{}END\n",
            commands(interval)
        )
    };
    assert!(is_incomplete("start.sh", &script("1s")));
    assert!(is_incomplete("start.sh", &script("10s\nupdtr_match_add name=all regex=a")), "the updater is running");
    assert!(!is_incomplete("start.sh", &script("10000000")));
    assert!(!is_incomplete("agg.conf", &commands("1s")));
}

#[test]
fn later_producer_beside_advertisers_is_an_omission() {
    let later = "prdcr_add name=node-2 host=node-2 port=411 xprt=sock type=active reconnect=20s\n";
    let listener = "prdcr_listen_add name=l\nprdcr_listen_start name=l\n";
    assert!(is_incomplete("agg.conf", &format!("{listener}{AGGREGATOR}{later}")));
    assert!(!is_incomplete("agg.conf", &format!("{listener}{later}{AGGREGATOR}")));
}

#[test]
fn subscription_before_a_producer_is_an_omission() {
    let subscription = "prdcr_subscribe regex=.* stream=io\n";
    assert!(is_incomplete("agg.conf", &format!("{subscription}{AGGREGATOR}")));
    assert!(!is_incomplete("agg.conf", &format!("{AGGREGATOR}{subscription}")));
}

#[test]
fn later_bridge_leaves_the_expression_alone() {
    let bridge = "bridge_add name=top host=top port=411 xprt=sock reconnect=20s\n";
    let (yaml, _) = imported(&[("agg.conf", &format!("{AGGREGATOR}{bridge}"))]);
    assert!(!yaml.contains("^node-1$"), "{yaml}");
}
