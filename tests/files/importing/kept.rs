//! Tests that `import` keeps selections, hosts and authentication, merges updaters, and omits search paths.

use std::fmt::Write;
use std::ops::RangeInclusive;

use maestro::import::Remark;
use maestro::import::RemarkKind::{Note, Omitted};

use super::{assert_has_remark, imported, imported_from, startup_files};
use crate::read;

/// An aggregator with an updater for each node, whose interval `interval_of` gives.
fn updater_for_each(nodes: RangeInclusive<usize>, interval_of: impl Fn(usize) -> &'static str) -> String {
    let mut text = String::new();
    for node in nodes {
        let (host, interval) = (format!("n{node:05}.site"), interval_of(node));
        writeln!(text, "prdcr_add name={host} host={host} port=411 xprt=sock type=active reconnect=2s").unwrap();
        writeln!(text, "prdcr_start_regex regex={host}\nupdtr_add name=u{node} interval={interval} offset=1s").unwrap();
        writeln!(text, "updtr_prdcr_add name=u{node} regex={host}\nupdtr_start name=u{node}").unwrap();
    }
    text
}

#[test]
fn aggregators_with_an_updater_for_each_node_form_one_group() {
    for updaters in [1, 2] {
        let interval_of = |node: usize| ["10s", "20s"][node % updaters];
        let (first, second) = (updater_for_each(1..=4, interval_of), updater_for_each(5..=8, interval_of));
        let (yaml, remarks) = imported(&[("agg1.conf", &first), ("agg2.conf", &second)]);
        let cluster = read("imported.yaml", &yaml);
        assert_eq!(Vec::from_iter(cluster.groups.values().map(|group| group.updaters.len())), [updaters], "{yaml}");
        assert!(!remarks.iter().any(Remark::is_missing), "{remarks:#?}");
    }
}

#[test]
fn work_grows_with_the_number_of_nodes() {
    let allocations = |nodes| {
        let file = updater_for_each(1..=nodes, |_| "10s");
        allocation_counter::measure(|| drop(imported(&[("agg.conf", &file)]))).count_total
    };
    let (few, many) = (allocations(100), allocations(1_000));
    assert!(many < 12 * few, "{few}, {many}");
}

#[test]
fn selection_follows_a_producer_that_is_renamed() {
    let aggregator = |name: &str, interval: &str| {
        format!(
            "prdcr_add name={name} host=n1 port=411 xprt=sock type=active reconnect=2s\nprdcr_start name={name}\n\
             prdcr_add name=n2 host=n2 port=411 xprt=sock type=active reconnect=2s\nprdcr_start name=n2\n\
             updtr_add name=u interval={interval} offset=1s\nupdtr_prdcr_add name=u regex=^{}\nupdtr_start name=u\n",
            &name[..2]
        )
    };
    let (yaml, _) = imported(&[("left.conf", &aggregator("alpha", "10s")), ("right.conf", &aggregator("beta", "20s"))]);
    let files = startup_files(&read("imported.yaml", &yaml));
    assert!(files["right.conf"].contains("regex=^alpha$"), "{}", files["right.conf"]);
}

#[test]
fn second_host_of_an_endpoint_is_reported() {
    let producer = |host| format!("prdcr_add name=n1 host={host} port=411 xprt=sock type=active reconnect=2s\n");
    let (_, remarks) = imported(&[
        ("n1.conf", "listen xprt=sock port=411\n"),
        ("left.conf", &producer("n1.eth")),
        ("right.conf", &producer("n1.ib")),
    ]);
    assert_has_remark(&remarks, "right.conf:1", Omitted, &["`n1.eth`", "`n1.ib`"]);
}

#[test]
fn listener_keeps_its_authentication_when_a_producer_has_another() {
    let producer = "prdcr_add name=n1 host=n1 port=411 xprt=sock type=active reconnect=2s";
    let (plain, munged) = (producer.to_owned(), format!("default_auth plugin=munge\n{producer}"));
    for (listener, reported) in [("", "left.conf:2"), ("default_auth plugin=munge\n", "right.conf:1")] {
        let sampler = format!("{listener}listen xprt=sock port=411 host=n1\n");
        let (yaml, remarks) = imported(&[("n1.conf", &sampler), ("left.conf", &munged), ("right.conf", &plain)]);
        let file = &startup_files(&read("imported.yaml", &yaml))["n1.conf"];
        assert_eq!(file.contains("munge"), listener.contains("munge"), "{file}");
        assert_has_remark(&remarks, reported, Omitted, &["`n1`", "authentication"]);
    }
}

#[test]
fn aggregators_that_name_a_host_of_one_of_them_form_one_group() {
    let policy = "load name=store_csv\nconfig name=store_csv path=/data\n\
                  strgp_add name=s plugin=store_csv container=c schema=meminfo\n\
                  strgp_prdcr_add name=s regex=n00001.site\nstrgp_start name=s\n";
    let [first, second] = [1..=2, 3..=4].map(|nodes| updater_for_each(nodes, |_| "10s") + policy);
    let (yaml, _) = imported(&[("agg1.conf", &first), ("agg2.conf", &second)]);
    let cluster = read("imported.yaml", &yaml);
    assert_eq!(Vec::from_iter(cluster.groups.values().map(|group| group.aggregators.len())), [2], "{yaml}");
}

#[test]
fn invalid_expression_survives_a_merge_for_the_check_to_report() {
    let file = updater_for_each(1..=2, |_| "10s").replace("name=u2 regex=n00002.site", "name=u2 regex=n[2");
    let (yaml, _) = imported(&[("agg.conf", &file)]);
    assert!(yaml.contains("n[2"), "{yaml}");
}

#[test]
fn path_that_a_store_reads_itself_is_imported() {
    let unit = "[Service]\nEnvironment=ARCHIVE_PATH=/archive\nExecStart=/usr/sbin/ldmsd -x sock:411:top -c top.conf\n";
    let file = "load name=store_csv\nconfig name=store_csv path=/data rename_template=%{ARCHIVE_PATH}/%B\n\
                strgp_add name=all plugin=store_csv container=c schema=meminfo\nstrgp_start name=all\n";
    let (yaml, _) = imported_from(&[("ldmsd.service", unit), ("top.conf", file)], &["ldmsd.service"]);
    assert!(yaml.contains("ARCHIVE_PATH: /archive"), "{yaml}");
}

#[test]
fn search_paths_stay_in_the_unit_unless_a_command_uses_them() {
    let unit = "[Service]\nEnvironment=LDMSD_PLUGIN_LIBPATH=/opt/old PATH=/opt/bin DATA_PATH=/data ID=7\n\
                Environment=LDMSD_CRAY_NVIDIA_PLUGIN_LIBPATH=/opt/nvidia\n\
                ExecStart=/usr/sbin/ldmsd -x sock:411:n1 -c n1.conf\n";
    let file =
        "load name=filesingle\nconfig name=filesingle conf=${DATA_PATH}/list\nstart name=filesingle interval=1s\n";
    let (yaml, remarks) = imported_from(&[("ldmsd.service", unit), ("n1.conf", file)], &["ldmsd.service"]);
    let cluster = read("imported.yaml", &yaml);
    let variables = cluster.daemons.values().flat_map(|daemon| daemon.environment.keys());
    assert_eq!(Vec::from_iter(variables), ["DATA_PATH", "ID", "LDMSD_CRAY_NVIDIA_PLUGIN_LIBPATH"]);
    assert_has_remark(&remarks, "ldmsd.service:4", Note, &["`LDMSD_PLUGIN_LIBPATH`, `PATH`"]);
    assert!(!remarks.iter().any(Remark::is_missing), "{remarks:#?}");
}

#[test]
fn file_without_a_command_gets_a_note() {
    for text in ["", "# nothing yet\n"] {
        let (_, remarks) = imported(&[("n1.conf", text)]);
        assert_has_remark(&remarks, "n1.conf", Note, &["no command"]);
        assert!(!remarks.iter().any(Remark::is_missing), "{remarks:#?}");
    }
}
