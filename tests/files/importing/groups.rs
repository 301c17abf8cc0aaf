//! Tests which aggregators `import` puts into one group.

use maestro::config::parse;
use maestro::import::Remark;
use maestro::import::RemarkKind::Note;

use super::{AGGREGATOR, assert_has_remark, imported};
use crate::read;

/// The configuration file of an aggregator that writes to a store.
pub(super) fn storing(host: &str, updater: &str, path: &str, policy: &str) -> String {
    let node = host.replace("agg", "node");
    let collects = AGGREGATOR.replace("node-1", &node).replace("name=all", &format!("name={updater}"));
    format!(
        "listen xprt=sock port=412 host={host}\n{collects}load name=store_csv\nconfig name=store_csv path={path}\n\
         strgp_add name={policy} plugin=store_csv container=c schema=meminfo\nstrgp_start name={policy}\n"
    )
}

#[test]
fn aggregators_form_a_group_despite_per_host_updater_and_policy_names() {
    let groups = |updater: &str, path: &str, policy: &str| {
        let of = |host: &str| {
            storing(host, &updater.replace('@', host), &path.replace('@', host), &policy.replace('@', host))
        };
        let (yaml, remarks) = imported(&[("agg-1.conf", &of("agg-1")), ("agg-2.conf", &of("agg-2"))]);
        let aggregators = yaml.split_once("\naggregators:\n").unwrap().1.split("\n\n").next().unwrap().to_owned();
        // Remarks on single lines are about the producers, whose daemons have no files here.
        let is_of_whole_file =
            |remark: &Remark| remark.is_missing() || remark.locations.iter().any(|place| place.line == 0);
        let remarks: Vec<Remark> = remarks.into_iter().filter(is_of_whole_file).collect();
        (aggregators.matches("- daemons: ").count(), remarks)
    };
    assert_eq!(groups("all_@", "/data", "mem"), (1, Vec::new()));
    assert_eq!(groups("all", "/data", "mem_@"), (1, Vec::new()));
    let (count, remarks) = groups("all", "/data/@", "mem");
    assert_eq!(count, 2);
    assert_has_remark(&remarks, "agg-1.conf", Note, &["`agg-2`", "`path=/data/agg-1`", "`store_csv`"]);
}

#[test]
fn aggregators_with_same_producers_form_group_unless_started_twice() {
    let aggregator = |started: &str| {
        let add = "prdcr_add name=node-@ host=node-@ port=411 xprt=sock type=active reconnect=20s\n";
        let updater = AGGREGATOR.split_once("updtr_add").unwrap().1;
        let started: String = started.split(',').map(|node| format!("prdcr_start name=node-{node}\n")).collect();
        format!("{}{}{started}updtr_add{updater}", add.replace('@', "1"), add.replace('@', "2"))
    };
    for ([one, other], count) in [(["1", "2"], 1), (["1,2", "3"], 1), (["1,2", "2"], 2)] {
        let (yaml, remarks) = imported(&[("agg-1.conf", &aggregator(one)), ("agg-2.conf", &aggregator(other))]);
        let groups = yaml.split_once("\naggregators:\n").unwrap().1.matches("- daemons: ").count();
        assert_eq!(groups, count, "{one} {other}: {yaml}");
        let is_idle = remarks.iter().any(|remark| remark.text.contains("`node-"));
        assert_eq!(is_idle, count > 1, "{one} {other}: {remarks:?}");
    }
}

#[test]
fn store_is_identified_by_library_name_in_ldmsd_dump() {
    let file = storing("agg-1", "all", "/data", "mem").replace("load name=store_csv", "load name=csv plugin=store_csv");
    let (yaml, remarks) = imported(&[("agg-1.conf", &file.replace("config name=store_csv", "config name=csv"))]);
    assert!(yaml.contains("    plugin: csv\n") && yaml.contains("path: /data\n"), "{remarks:?}\n{yaml}");
}

#[test]
fn aggregators_form_a_group_only_if_the_same_sets_are_selected_downstream() {
    let collector = |source: &str, sets: &str| {
        format!(
            "listen xprt=sock port=411
prdcr_add name={source} host={source} port=411 xprt=sock type=active reconnect=1s
prdcr_start name={source}
updtr_add name=all interval=1s
updtr_prdcr_add name=all regex=.*
updtr_match_add name=all regex={sets} match=inst
updtr_start name=all
"
        )
    };
    for (right, is_one_group) in [("n1", true), ("n2", false)] {
        let texts = [collector("n1", ".*"), collector("n2", ".*"), collector("agg1", "n1"), collector("agg2", right)];
        let paths = ["agg1.conf", "agg2.conf", "left.conf", "right.conf"];
        let (yaml, _) = imported(&Vec::from_iter(paths.into_iter().zip(texts.iter().map(String::as_str))));
        let cluster = parse::read_cluster("imported.yaml", &yaml).0.unwrap();
        assert_eq!(cluster.groups.values().any(|group| group.aggregators.len() == 2), is_one_group, "{yaml}");
    }
}

#[test]
fn standby_stays_in_the_group_of_its_failover_peer() {
    let pair = |own: &str, peer: &str| {
        format!("listen xprt=sock port=412 host={own}\nfailover_config host={peer} port=412 xprt=sock interval=1s\n")
    };
    let active = pair("agg-1", "agg-2") + AGGREGATOR;
    let (yaml, _) = imported(&[("agg-1.conf", &active), ("agg-2.conf", &pair("agg-2", "agg-1"))]);
    let cluster = read("imported.yaml", &yaml);
    assert_eq!(Vec::from_iter(cluster.groups.values().map(|group| group.aggregators.len())), [2], "{yaml}");
}
