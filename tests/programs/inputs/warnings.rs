//! `--check` on YAML that went through a word processor, or uses the notation of another tool.

use maestro::simulation::testbed::Finished;
use maestro::simulation::testbed::golden::compare;

use super::CLUSTER;
use crate::sandbox::{Sandbox, assert_no_control_characters};

#[track_caller]
fn check_with(old: &str, new: &str) -> Finished {
    assert!(CLUSTER.contains(old), "{old}");
    Sandbox::new().check(&CLUSTER.replacen(old, new, 1))
}

/// Each case replaces a text, and expects a diagnostic that starts with `c.yaml:{place}` and names a key or character.
/// The wording is in `tests/golden/files/check/{golden}.txt`.
#[track_caller]
fn assert_diagnostics(golden: &str, code: i32, cases: &[(&str, &str, &str, &str)]) {
    let mut wording = Vec::new();
    for (old, new, place, name) in cases {
        let outcome = check_with(old, new);
        outcome.assert(code, &[&format!("c.yaml:{place}"), name]);
        wording.push(outcome.stderr + &outcome.stdout);
    }
    compare(&format!("files/check/{golden}.txt"), &wording.join("\n"));
}

#[test]
#[rustfmt::skip]
fn typographic_characters_get_a_warning() {
    assert_diagnostics("typography", 0, &[
        ("/data", "“/data”", "14:45: warning: ", "`“`"),
        ("container: site", "container: ‘site’", "16:51: warning: ", "`‘`"),
        ("node-[1-4]", "„node-[1-4]“", "2:19: warning: ", "`„`"),
        ("RACK: r1", "“RACK”: r1", "6:7: warning: ", "`“`"),
        ("{ path: /data }", "'path=«/data»'", "14:43: warning: ", "`«`"),
        ("{ path: /data }", "'path=/data\u{a0}buffer=0'", "14:48: warning: ", "U+00A0"),
        ("/data", "/da\u{200b}ta", "14:48: warning: ", "U+200B"),
        ("node-[1-4]", "node–[1-4]", "2:23: warning: ", "`–`"),
    ]);
}

#[test]
fn warning_does_not_show_a_password() {
    let outcome = check_with("path: /data", "password: “hunter2”");
    outcome.assert(0, &["c.yaml:14:49: warning: ", "`“`"]);
    assert!(!outcome.stderr.contains("hunter2"), "{}", outcome.stderr);
}

#[test]
#[rustfmt::skip]
fn ranges_of_other_tools_get_a_warning() {
    assert_diagnostics("ranges", 0, &[
        ("node-[1-4]", "node-[1-4]!node-3", "2:29: warning: ", "`node-[1-2,4]`"),
        ("r1", "'[2-8/2]'", "6:14: warning: ", "[2,4,6,8]"),
        ("r1", "r{1..4}", "6:14: warning: ", "[1-4]"),
        ("r1", "r[4-1]", "6:14: warning: ", "`[4-1]`"),
        ("meminfo: { interval: 1s", "meminfo: { interval: 1s, config: { component_id: '[1:4]' }", "13:53: warning: ", "[1-4]"),
    ]);
}

#[test]
#[rustfmt::skip]
fn invalid_host_names_get_a_warning() {
    assert_diagnostics("names", 0, &[
        ("node-[1-4]", "n$(id)[1-4]", "2:20: warning: ", "`$`"),
        ("node-[1-4]", "n[1-3],*", "2:26: warning: ", "`*`"),
        ("node-[1-4]", "n[1-3],-rf", "2:26: warning: ", "`-`"),
        ("node-[1-4]", "<!channel>[1-4]", "2:19: warning: ", "`<`"),
        ("node-[1-4]", r#""n\e[1-4]""#, "2:12: warning: ", r"`\u{1b}`"),
    ]);
}

#[test]
fn store_without_a_required_container_gets_a_warning() {
    assert_diagnostics("container", 0, &[("container: site, ", "", "16:48: warning: ", "`container`")]);
}

#[test]
fn ordinary_values_get_no_warning() {
    for (old, new) in [
        ("r1", "l’étage"),
        ("r1", "'[2001:470::1]:80'"),
        ("r1", "cpu[a-z]+"),
        ("r1", "r[1-2]"),
        ("RACK: r1", "RACK:\tr1"),
        ("node-[1-4]", "nœud_[1-4].site/x"),
        ("daemons:", "x-notes: “unused”\ndaemons:"),
    ] {
        let outcome = check_with(old, new);
        assert_eq!((outcome.code, outcome.stderr.as_str()), (Some(0), ""), "{new}");
    }
}

#[test]
fn many_warnings_do_not_hide_an_error() {
    let unknown_keys: String = (0..1_100).map(|number| format!("unknown_{number}: 1\n")).collect();
    let yaml = CLUSTER.replace("interval: 1s }\n", "interval: soon }\n") + &unknown_keys;
    Sandbox::new().check(&yaml).assert(1, &["c.yaml:13:24: error: "]);
}

#[test]
#[rustfmt::skip]
fn syntax_errors_name_the_fix() {
    assert_diagnostics("syntax", 1, &[
        ("[ meminfo ] }", "[ meminfo }", "11:33: error: ", "`]`"),
        ("[ meminfo ] }", "&p [ meminfo }", "11:36: error: ", "`]`"),
        ("auth: munge }", "auth: munge", "4:18: error: ", "`}`"),
        ("ports: 411", "ports: [411-414]", "4:27: error: ", "\"[411-414]\""),
        ("names: agg,", "names: “agg-[1-2]”,", "7:", "\""),
    ]);
}

#[test]
fn error_shows_its_line_in_a_file_with_carriage_returns() {
    let yaml = CLUSTER.replace("ports: 411", "ports: none").replace('\n', "\r");
    Sandbox::new().check(&yaml).assert(1, &["c.yaml:4:27: error: ", " 4 |     endpoints: [ { ports: none"]);
}

#[test]
fn diagnostics_escape_control_characters() {
    for (old, new) in [("plugin: csv", r#"plugin: "\e]0;x\a""#), ("schema: meminfo", r#"schema: x, "a\u009b\r": 1"#)] {
        let outcome = check_with(old, new);
        assert!(outcome.stderr.contains(r"\u{"), "{}", outcome.stderr);
        assert_no_control_characters(&outcome.stderr);
    }
}

#[test]
fn invalid_hostlist_of_peers_is_the_only_error() {
    let outcome =
        Sandbox::new().check(&CLUSTER.replace("{ daemons: *nodes, updaters", "{ daemons: 'node-[1-', updaters"));
    outcome.assert(1, &["unclosed `[`"]);
    assert_eq!(outcome.stderr.matches("error:").count(), 1, "{}", outcome.stderr);
}

#[test]
fn strict_check_fails_exactly_for_options_that_every_node_rejects() {
    let cases = [
        ("name: filesingle", 1, "`conf`"),
        ("name: filesingle, config: 'conf=/etc/single'", 0, ""),
        ("name: filesingle, config: '${OPTIONS}'", 0, ""),
        ("name: json_stream_sampler, config: { heap_sz: 1024 }", 1, "`stream`"),
        ("name: vmstat, config: { perm: 999 }", 1, "`perm=999`"),
        ("name: vmstat, config: { perm: 0o640, uid: nobody-here }", 0, ""),
    ];
    for (plugin, code, named) in cases {
        let auth = "{ plugin: munge, conf: /nonexistent/unused.conf }";
        check_strictly(&format!(
            "daemons: [ {{ names: n, hosts: n, endpoints: [ {{ ports: 411, maestro_comm: true, auth: {auth} }} ] }} ]\n\
             samplers: [ {{ daemons: n, plugins: [ {{ {plugin}, interval: 1s }} ] }} ]\n"
        ))
        .assert(code, &[named]);
    }
}

fn check_strictly(yaml: &str) -> Finished {
    let sandbox = Sandbox::new();
    sandbox.write("c.yaml", yaml);
    sandbox.run("maestro_ctrl --ldms_config c.yaml --check --strict")
}

#[test]
fn group_with_very_many_advertising_connections_gets_a_note() {
    let yaml = r#"
daemons:
  - { names: "n-[1-1000]", hosts: "n-[1-1000]", endpoints: [ { ports: 411, maestro_comm: true, auth: munge } ] }
  - { names: "a-[1-64]", hosts: "a-[1-64]", endpoints: [ { names: "a-[1-64]", ports: 411, maestro_comm: true, auth: munge } ] }
samplers: [ { daemons: "n-[1-1000]", plugins: [ { name: meminfo, interval: 2s } ], advertise: { to: "a-[1-64]" } } ]
aggregators: [ { daemons: "a-[1-64]", prdcr_listen: [ { updaters: [ { interval: 2s } ] } ] } ]
"#;
    check_strictly(yaml).assert(0, &["c.yaml:5:", "note: ", "64000 connections", "1000 open files"]);
    assert_eq!(check_strictly(&yaml.replace("1-64", "1-8")).stderr, "");
}

#[test]
fn offsets_that_rule_out_exact_moves_get_a_note_with_ones_that_work() {
    let yaml = r#"
daemons: [ { names: "d-[1-5]", hosts: "h-[1-5]", endpoints: [ { ports: 411, maestro_comm: true, auth: munge } ] } ]
samplers: [ { daemons: "d-[1-2]", plugins: [ { name: meminfo, interval: 2s } ] } ]
aggregators:
  - { daemons: "d-[3-4]", peers: [ { daemons: "d-[1-2]", updaters: [ { interval: 2s, offset: 400ms } ] } ] }
  - { daemons: d-5, peers: [ { daemons: "d-[3-4]", updaters: [ { interval: 2s, offset: 800ms } ] } ] }
"#;
    check_strictly(yaml).assert(0, &["c.yaml:6:", "note: ", "200ms for `d-[3-4]`", "400ms for `d-5`"]);
    for exact in [yaml.replace("800ms", "600ms"), yaml.replace("400ms", "200ms").replace("800ms", "400ms")] {
        assert_eq!(check_strictly(&exact).stderr, "");
    }
}

#[test]
fn daemons_that_are_open_by_omission_get_a_note() {
    let open = CLUSTER.replace("ports: 412, maestro_comm: true, auth: munge", "ports: 412, maestro_comm: true");
    check_strictly(&open).assert(0, &["c.yaml:7:", "note: ", "`agg` as root", "`auth: munge`", "`default_auth: none`"]);
    for accepted in [CLUSTER, &open.replace("hosts: agg,", "hosts: agg, default_auth: none,")] {
        assert_eq!(check_strictly(accepted).stderr, "");
    }
}

#[test]
fn collected_daemon_without_plugins_gets_a_note() {
    let yaml = r#"
daemons: [ { names: "d-[1-3]", hosts: "h-[1-3]", endpoints: [ { ports: 411, maestro_comm: true } ] } ]
samplers: [ { daemons: d-1, plugins: [ { name: meminfo, interval: 2s } ] } ]
aggregators: [ { daemons: d-3, peers: [ { daemons: "d-[1-2]", updaters: [ { interval: 2s } ] } ] } ]
"#;
    check_strictly(yaml).assert(0, &["c.yaml:4:", "note: ", "`d-2`", "`samplers`"]);
}

#[test]
fn push_towards_a_plugin_of_the_site_gets_a_note() {
    let yaml = r#"
daemons: [ { names: "d-[1-2]", hosts: "h-[1-2]", endpoints: [ { ports: 411, maestro_comm: true } ] } ]
samplers: [ { daemons: d-1, plugins: [ { name: site_power, interval: 2s } ] } ]
aggregators: [ { daemons: d-2, peers: [ { daemons: d-1, updaters: [ { interval: 2s, mode: push } ] } ] } ]
"#;
    check_strictly(yaml).assert(0, &["c.yaml:4:", "note: ", "`mode: onchange`"]);
}

#[test]
fn offset_that_auto_mode_ignores_gets_a_note() {
    let yaml = r#"
daemons: [ { names: "d-[1-2]", hosts: "h-[1-2]", endpoints: [ { ports: 411, maestro_comm: true } ] } ]
samplers: [ { daemons: d-1, plugins: [ { name: meminfo, interval: 2s } ] } ]
aggregators: [ { daemons: d-2, peers: [ { daemons: d-1, updaters: [ { interval: 2s, mode: auto, offset: 1s } ] } ] } ]
"#;
    check_strictly(yaml).assert(0, &["c.yaml:4:", "note: ", "LDMSD_UPDTR_OFFSET_INCR"]);
}

#[test]
fn comma_list_with_an_item_for_each_daemon_gets_a_note() {
    let yaml = |list: &str| {
        format!(
            "daemons:\n  - {{ names: 'top-[1-2]', hosts: 'h-[1-2]', endpoints: [ {{ ports: 411 }} ],\n      environment: {{ DIR: '{list}' }} }}\n"
        )
    };
    let notes = |list| crate::sandbox::Sandbox::new().check(&yaml(list)).stderr.matches("c.yaml:3:27: note: ").count();
    assert_eq!(["top-1,top-2", "top-[1-2]", "a,b,c"].map(notes), [1, 0, 0]);
}
