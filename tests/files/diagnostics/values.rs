//! Tests invalid values: durations, ports, permissions, keywords and regular expressions.

use super::{assert_each_reported_once, diagnostics};

#[test]
#[rustfmt::skip]
fn durations() {
    assert_each_reported_once("values/durations", &[
        ("- interval: 1s", "- interval: 1 sec", "20:23: error", &["`interval`", "`sec`", "`1.5s`"]),
        ("- interval: 1s", "- interval: '1,5s'", "20:23: error", &["`interval`", "`,5s`", "`1.5s`"]),
        ("- interval: 1s", "- interval: soon", "20:23: error", &["`interval`", "`soon`", "`1.5s`"]),
        ("- interval: 1s", "- interval: 60", "20:23: error", &["`interval: 60`", "`60s`", "60 microseconds"]),
        ("- interval: 1s", "- interval: 0.9ms", "20:23: error", &["`interval`", "`1s`", "900 us"]),
        ("interval: 1s }", "interval:1s }", "25:30: error", &["`interval:`", "`interval: …`"]),
        ("- interval: 1s", "- interval: 1.5", "20:23: error", &["`interval`", "`1.5`", "`1.5s`"]),
        ("- interval: 1s", "- interval: -1s", "20:23: error", &["`interval`", "`1s`", "-1000000 us"]),
        ("- interval: 1s", "- interval: 0", "20:23: error", &["`interval`", "`1s`", "0 us"]),
        ("interval: 1s }", "interval: 0ms }", "25:40: error", &["`interval`", "`1s`", "0 us"]),
        ("interval: 1s }", "interval: 1w }", "25:40: error", &["`interval`", "`w`", "`1.5s`"]),
        ("reconnect: 1s", "reconnect: 1x", "18:20: error", &["`reconnect`", "`x`", "`1.5s`"]),
        ("container: c", "container: c, flush: never", "28:75: error", &["`flush`", "`never`", "`1.5s`"]),
        ("- interval: 1s", "- interval: 1s\n            offset: 600ms", "21:21: error", &["`offset`", "`interval`", "600000 us", "1000000 us"]),
        ("interval: 1s }", "interval: 1s, offset: -2s }", "25:52: error", &["`offset`", "-2000000 us"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn ports_and_transports() {
    assert_each_reported_once("values/ports", &[
        ("ports: 10002", "ports: 70000", "6:16: error", &["`70000`"]),
        ("ports: 10002", "ports: 0", "6:16: error", &["`0`"]),
        ("ports: 10002", "ports: http", "6:16: error", &["`http`"]),
        ("ports: 10002", "ports: 10002\n        xprt: socks", "7:15: error", &["`socks`", "`sock`"]),
        ("ports: 10002", "ports: 10002\n        xprt: rdma", "7:15: error", &["`sock`", "`rdma`", "`maestro_comm: false`"]),
        ("[ meminfo1 ]", "[ meminfo1 ]\n    advertise: { hosts: node-9, port: ten, reconnect: 1s }", "24:39: error", &["`port`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn options_of_ldmsd() {
    assert_each_reported_once("values/ldmsd-options", &[
        ("    endpoints:\n", "    default_quota: lots\n    endpoints:\n", "4:20: error", &["`default_quota`", "`lots`"]),
        ("    endpoints:\n", "    log_levels: { store: loud }\n    endpoints:\n", "4:17: error", &["`log_levels`", "`store=loud`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn values_with_spaces() {
    assert_each_reported_once("values/spaces", &[
        ("[ 'path=/data/${STORE}' ]", "[ { path: /the data } ]", "26:45: error", &["`path`", "`/the data`"]),
        ("    endpoints:\n", "    environment: { SITE: the lab }\n    endpoints:\n", "4:26: warning", &["`SITE=the lab`"]),
    ]);
}

#[test]
fn keywords_are_case_insensitive() {
    let clean = diagnostics("ports: 10002", "ports: 10002\n        xprt: Sock\n        auth: None");
    assert_eq!(clean, diagnostics("ports: 10002", "ports: 10002"));
    for (old, new) in [
        ("reconnect: 1s", "reconnect: 1s\n        type: Active"),
        ("- interval: 1s", "- interval: 1s\n            mode: Pull\n            sets: [ { regex: m, field: Schema } ]"),
    ] {
        assert_eq!(diagnostics(old, new), [], "{new}");
    }
}

#[test]
#[rustfmt::skip]
fn permissions() {
    assert_each_reported_once("values/permissions", &[
        ("reconnect: 1s", "reconnect: 1s\n        perm: rwx", "19:15: error", &["`perm`", "`rwx`", "`rw-r-----`"]),
        ("reconnect: 1s", "reconnect: 1s\n        perm: rw-rw-rwz", "19:15: error", &["`perm`", "`rw-rw-rwz`", "`rw-r-----`"]),
        ("reconnect: 1s", "reconnect: 1s\n        perm: 0888", "19:15: error", &["`perm`", "`0888`", "`rw-r-----`"]),
        ("reconnect: 1s", "reconnect: 1s\n        perm: 0x1ff", "19:15: error", &["`perm`", "`0x1ff`", "`rw-r-----`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn keywords() {
    assert_each_reported_once("values/keywords", &[
        ("maestro_comm: true", "maestro_comm: maybe", "7:23: error", &["`maestro_comm`", "`true`"]),
        ("reconnect: 1s", "reconnect: 1s\n        cache_ip: always", "19:19: error", &["`cache_ip`", "`true`"]),
        ("reconnect: 1s", "reconnect: 1s\n        type: actve", "19:15: error", &["`actve`", "`active`"]),
        ("- interval: 1s", "- interval: 1s\n            mode: poll", "21:19: error", &["`poll`", "`pull`"]),
        ("- interval: 1s", "- interval: 1s\n            mode: static", "21:19: error", &["`static`", "`onchange`"]),
        ("- interval: 1s", "- interval: 1s\n            sets: [ { regex: a, field: schemas } ]", "21:40: error", &["`schemas`", "`schema`"]),
        ("    peers:\n", "    prdcr_listen: [ { name: l, type: bridge } ]\n    peers:\n", "16:38: error", &["`bridge`", "`active`", "`passive`"]),
        ("maestro_comm: true", "maestro_comm: true\n        auth: { name: x, plugin: ovsi }", "8:34: error", &["`ovsi`", "`ovis`"]),
        ("maestro_comm: true", "maestro_comm: true\n        auth: { name: x, plugin: kerberos }", "8:34: warning", &["`kerberos`", "`munge`"]),
        ("hosts: node-9", "hosts: node-9\n    environment: [ A=1, B ]", "10:25: error", &["`B`", "`- NAME=value`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn regular_expressions() {
    assert_each_reported_once("values/regexes", &[
        ("- interval: 1s", "- interval: 1s\n            producers: 'node-(1|2'", "21:30: error", &["`node-(1|2`", "`)`"]),
        ("- interval: 1s", "- interval: 1s\n            sets: [ { regex: 'mem[a-z', field: inst } ]", "21:34: error", &["`]`"]),
        ("    peers:\n", "    subscribe: [ { stream: s, regex: '*' } ]\n    peers:\n", "16:39: error", &["`*`", "`.*`"]),
        ("    peers:\n", "    prdcr_listen: [ { name: l, regex: 'node-\\' } ]\n    peers:\n", "16:45: error", &["`node-\\`"]),
        ("schema: meminfo", "regex: '(a', decomposition: /d", "28:45: error", &["`)`"]),
    ]);
}

#[test]
#[rustfmt::skip]
fn weights_and_drains() {
    assert_each_reported_once("values/weights", &[
        ("hosts: node-9", "hosts: node-9\n    weight: 0", "10:13: error", &["`weight`", "`0`"]),
        ("hosts: node-9", "hosts: node-9\n    weight: half", "10:13: error", &["`weight`", "`half`"]),
        ("hosts: node-9", "hosts: node-9\n    drained: agg-[2-3]", "10:14: error", &["`drained`", "`agg-3`", "`true`", "`agg-[1-2]`"]),
        ("hosts: node-9", "hosts: node-9\n    drained: treu", "10:14: error", &["`drained`", "`treu`", "`true`"]),
        ("hosts: node-9", "hosts: node-9\n    drained: true", "10:14: warning", &["`agg-[1-2]`"]),
        ("hosts: node-[1-4]", "hosts: node-[1-4]\n    weight: 2", "4:13: warning", &["`weight`", "`sampler-[1-4]`"]),
    ]);
}
