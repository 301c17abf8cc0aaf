//! Tests that `import` says what it has left out or guessed.

use maestro::import::RemarkKind::{Note, Omitted};

use super::{AGGREGATOR, assert_has_remark, assert_remarks, imported};

#[test]
fn unsupported_settings_are_listed_with_their_position() {
    let (_, remarks) = imported(&[(
        "a.conf",
        "listen xprt=sock port=411 host=a
load name=store_csv
config name=store_csv path=/d
prdcr_add name=n1 host=n1 port=411 xprt=sock reconnect=1s type=active
prdcr_add name=n2 host=n2 port=411 xprt=sock reconnect=1s type=active
strgp_add name=m plugin=store_csv container=c schema=meminfo
strgp_prdcr_add name=m regex=n1
strgp_metric_add name=m metric=MemFree
strgp_start name=m
failover_config host=b port=411 xprt=sock interval=1s peer_name=b
prdcr_star name=n1
prdcr_start name=n2
option -F -v ERROR
include /etc/more.conf
failover_start
",
    )]);
    assert_remarks(
        &remarks,
        &[
            ("a.conf", Note, &["`n1`"]),
            ("a.conf:4 a.conf:5", Note, &[]),
            ("a.conf:11", Omitted, &["`prdcr_star`"]),
            ("a.conf:13", Note, &["`-F`"]),
            ("a.conf:14", Omitted, &["/etc/more.conf"]),
            ("a.conf:15", Note, &["`failover_stop`"]),
        ],
    );
}

#[test]
fn command_substitution_is_reported_and_not_truncated() {
    let text = "env HOSTNAME=$(hostname -s)
listen xprt=sock port=411 host=${HOSTNAME}-mgmt
load name=meminfo
config name=meminfo producer=${HOSTNAME} instance=${HOSTNAME}/meminfo component_id=`cat /etc/nid | cut -c 2-`
start name=meminfo interval=60s
";
    let (yaml, remarks) = imported(&[("node.conf", text)]);
    assert!(yaml.contains("hosts: node\n") && !yaml.contains("hostname") && !yaml.contains("cut"), "{yaml}");
    assert_remarks(
        &remarks,
        &[
            ("node.conf", Note, &["`${HOSTNAME}`"]),
            ("node.conf", Note, &["`hosts`"]),
            ("node.conf:1", Omitted, &["$(hostname -s)"]),
            ("node.conf:4", Omitted, &["`cat /etc/nid | cut -c 2-`"]),
        ],
    );
}

#[test]
fn every_omission_is_reported() {
    let text =
        "listen xprt=sock port=412 host=agg-1\nupdtr_add name=all interval=1s offset=100ms\nupdtr_start name=all\n";
    let (_, remarks) = imported(&[("agg.conf", text)]);
    assert_remarks(&remarks, &[("agg.conf:2", Omitted, &["`all`"])]);

    let text = "listen xprt=sock port=412 host=agg-1\nload name=store_jsondump\n\
                config name=store_jsondump path=/data stream=jobs\n";
    let (yaml, remarks) = imported(&[("agg.conf", text)]);
    assert!(yaml.contains("path=/data stream=jobs\n"), "{yaml}");
    assert_remarks(&remarks, &[]);
}

#[test]
fn updtr_start_attributes_have_no_effect_in_a_file() {
    let text = AGGREGATOR.replace("updtr_start name=all", "updtr_start name=all interval=4s");
    let (yaml, remarks) = imported(&[("agg.conf", &text)]);
    assert!(yaml.contains("interval: 10s\n"), "{yaml}");
    assert_has_remark(&remarks, "agg.conf:5", Note, &["`interval`", "`updtr_start`", "`updtr_add`"]);
}

#[test]
fn every_undefined_variable_is_named() {
    let file = "env DEFINED=${BASE}/x\nload name=meminfo\nconfig name=meminfo instance=${HOSTNAME}/${DEFINED}\n\
                start name=meminfo interval=${EVERY}\n";
    let (_, remarks) = imported(&[("node.conf", file)]);
    let is_named =
        |name: &str| remarks.iter().any(|remark| remark.to_string().contains(&format!("${{{name}}}` is not defined")));
    assert_eq!(["BASE", "HOSTNAME", "EVERY", "DEFINED"].map(is_named), [true, true, true, false]);
}
