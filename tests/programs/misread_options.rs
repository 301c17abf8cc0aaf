//! `check --strict` fails for what ldmsd would refuse or misread, and passes what works.

use crate::sandbox::Sandbox;

const CLUSTER: &str = r#"
daemons:
  - { names: &cpu "c[1-4]", hosts: *cpu, endpoints: &ep [ { ports: 411, maestro_comm: true, auth: munge } ] }
  - { names: &gpu "g[1-2]", hosts: *gpu, endpoints: *ep }
  - { names: agg, hosts: agg, endpoints: *ep }
aggregators:
  - daemons: agg
    peers:
      - daemons: [ *cpu, *gpu ]
        updaters: [ { interval: 5s } ]
samplers: [ { daemons: "c[1-4],g[1-2]", plugins: [ meminfo ] } ]
plugins:
  meminfo: { interval: 5s, config: { schema: meminfo } }
  store_csv: { config: [ { path: /data } ] }
stores:
  memory: { daemons: agg, plugin: store_csv, container: site, schema: meminfo }
"#;

/// Returns whether the edited file passes, and the diagnostics.
fn check(old: &str, new: &str) -> (bool, String) {
    assert!(CLUSTER.contains(old), "{old}");
    let sandbox = Sandbox::new();
    sandbox.write("c.yaml", CLUSTER.replacen(old, new, 1));
    let run = sandbox.run("maestro_ctrl check --strict c.yaml");
    (run.code == Some(0), run.stderr)
}

#[test]
fn mistake_fails_with_what_to_write() {
    for (old, new, advice) in [
        ("/data", "/data, rolltype: 2", "add `rollover`"),
        ("/data", "/data, bufer: 0", "remove `bufer`"),
        ("/data }", "/data }, { container: site, schema: meminfo, bufer: 0 }", "one `config` of plugin"),
        ("container: site", "container: site, decomposition: as_is", r#"`{ "type": "as_is" }`"#),
        ("{ schema", "{ producer: $ME, schema", "`${NAME}`"),
        ("{ schema", "{ instance: $ME/meminfo, schema", "`${NAME}`"),
        ("{ schema", "{ producer: $(hostname), schema", "`${NAME}`"),
        ("{ schema", "{ component_id: '${ID:-7}', schema", "`${NAME}`"),
        ("[ *cpu, *gpu ]", "*cpu,*gpu", "9:22: error: an alias"),
    ] {
        let (passes, text) = check(old, new);
        assert!(!passes && text.contains(advice), "{new}: {text}");
    }
}

#[test]
fn working_file_passes_without_a_remark() {
    for (old, new) in [
        ("/data", "/data, rolltype: 2, rollover: 0, altheader: 1"),
        ("/data }", "/data }, { container: site, schema: meminfo, buffer: 0 }"),
        ("{ schema", "{ producer: '${ME}', instance: '${ME}/meminfo', schema"),
        (
            "*ep }",
            "[ { ports: 411, maestro_comm: true }, { names: 'g[1-2]-any', ports: 412, hosts: 0.0.0.0 } ], default_auth: none }",
        ),
        ("{ interval: 5s }", "{ interval: 1s }"),
    ] {
        assert_eq!(check(old, new), (true, String::new()), "{new}");
    }
    let (_, text) = check("container: site", "container: site, decomposition: /etc/ldms/as_is");
    assert!(!text.contains("path of a file"), "{text}");
}

#[test]
fn plugin_that_is_faster_than_all_its_updaters_gets_a_note() {
    let (passes, text) = check("interval: 5s, config", "interval: 2s, config");
    assert!(passes && text.contains("note: `meminfo` samples every 2s, but `agg` fetches it only every 5s"), "{text}");
    for updaters in ["{ interval: 5s }, { interval: 1m }", "{ interval: 10s, mode: auto }"] {
        let (passes, text) = check("{ interval: 5s }", updaters);
        assert!(passes && !text.contains("samples every"), "{text}");
    }
}
