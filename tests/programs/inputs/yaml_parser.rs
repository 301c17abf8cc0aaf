//! `maestro_ctrl` in the place of LDMS's `ldmsd_yaml_parser`, and generated files for LDMS 4.4.

use std::fs;

use super::CLUSTER;
use crate::sandbox::Sandbox;

/// The command that `ldmsd -y c.yaml -n node-2` runs.
const AS_LDMSD_CALLS_IT: &str = "ldmsd_yaml_parser --ldms_config c.yaml --daemon_name node-2";

/// Returns a sandbox with `yaml` as `c.yaml`, and with the link `ldmsd_yaml_parser` in `PATH`.
fn with_parser(yaml: &str) -> Sandbox {
    let sandbox = Sandbox::new();
    sandbox.write("c.yaml", yaml);
    sandbox.run(r#"mkdir bin && ln -s "$(command -v maestro_ctrl)" bin/ldmsd_yaml_parser"#).assert(0, &[]);
    sandbox
}

/// Returns the cluster with its meminfo plugin under the instance name `mem`.
fn with_instance_name() -> String {
    CLUSTER.replace("[ meminfo ]", "[ mem ]").replace("meminfo: { interval", "mem: { name: meminfo, interval")
}

#[test]
fn options_of_the_python_parser_are_accepted() {
    let sandbox = with_parser(CLUSTER);
    let expected = sandbox.run(AS_LDMSD_CALLS_IT).stdout;
    assert!(expected.contains("\nstart name=meminfo "), "{expected}");
    assert_eq!(sandbox.run("ldmsd_yaml_parser -y c.yaml -n node-2 -l INFO").stdout, expected);
    for (number, option) in ["-p", "--output_path", "--generate_config_path"].into_iter().enumerate() {
        sandbox.run(&format!("ldmsd_yaml_parser -y c.yaml {option} out{number} --log_level critical")).assert(0, &[]);
        assert_eq!(fs::read_to_string(sandbox.path(&format!("out{number}/node-2.conf"))).unwrap(), expected);
    }
}

#[test]
fn warnings_about_the_whole_cluster_are_not_repeated_on_each_node() {
    let sandbox =
        with_parser(&CLUSTER.replace("[ { interval: 1s } ]", "[ { interval: 1s, producers: [ { regex: absent } ] } ]"));
    sandbox.run("maestro_ctrl generate c.yaml --output out").assert(0, &["will collect nothing"]);
    let output = sandbox.run("maestro_ctrl generate c.yaml --daemon_name node-2");
    assert!(output.stdout.contains("\nstart name=meminfo ") && output.stderr.is_empty(), "{}", output.stderr);
}

#[test]
fn daemon_is_found_by_its_full_host_name() {
    let sandbox = with_parser(CLUSTER);
    let expected = sandbox.run(AS_LDMSD_CALLS_IT).stdout;
    assert_eq!(sandbox.run("maestro_ctrl -y c.yaml -n host-2.example.org").stdout, expected);
    sandbox.run("maestro_ctrl -y c.yaml -n 'host-[1-2]'").assert(1, &["several daemons", "node-[1-2]"]);
}

#[test]
fn unwritable_setting_affects_only_its_daemons_and_fails_a_strict_check() {
    let sandbox = with_parser(&CLUSTER.replace("RACK: r1", "RACK: rack one"));
    sandbox.run("ldmsd_yaml_parser -y c.yaml -n agg").assert(0, &[]);
    sandbox.run(AS_LDMSD_CALLS_IT).assert(1, &["rack one"]);
    sandbox.run("maestro_ctrl -y c.yaml --check").assert(0, &["warning: node-[1-4] would not start", "rack one"]);
    sandbox.run("maestro_ctrl -y c.yaml --check --strict").assert(1, &["--strict"]);
    sandbox.write("c.yaml", CLUSTER);
    sandbox.run("maestro_ctrl -y c.yaml --check --strict").assert(0, &[]);
}

#[test]
fn log_level_hides_the_warnings_about_the_file() {
    let sandbox = with_parser(&CLUSTER.replace("RACK: r1", "RACK: rack one"));
    sandbox.run("maestro_ctrl check c.yaml -l warning").assert(0, &["warning: "]);
    let outcome = sandbox.run("maestro_ctrl check c.yaml -l error");
    assert_eq!((outcome.code, outcome.stderr.as_str()), (Some(0), ""));
}

#[test]
fn check_names_a_daemon_that_the_python_programs_put_on_another_host() {
    let yaml = CLUSTER.replace("node-[1-4]", "node-[1-12]").replace("host-[1-4]", "host-[01-12]");
    Sandbox::new().check(&yaml).assert(0, &["`node-10` on `host-10`", "`host-02`"]);
}

#[test]
fn file_may_name_ten_thousand_hosts_one_by_one() {
    let hosts: Vec<String> = (1..=10_000).map(|number| format!("x{number:05}c0.cluster.example.org")).collect();
    let yaml = CLUSTER.replace("node-[1-4]", "node-[00001-10000]").replace("host-[1-4]", &hosts.join(","));
    Sandbox::new().check(&yaml).assert(0, &[]);
}

#[test]
fn nothing_about_maestro_is_reported_when_generating() {
    for endpoint in ["ports: 411", "ports: 411, xprt: rdma, maestro_comm: true, auth: { plugin: ovis, conf: /absent }"]
    {
        let sandbox = with_parser(&CLUSTER.replace("ports: 411, maestro_comm: true, auth: munge", endpoint));
        assert!(sandbox.run("maestro_ctrl -y c.yaml --check").stderr.contains("maestro"));
        let outcome = sandbox.run("maestro_ctrl -y c.yaml -n node-2");
        assert_eq!((outcome.code, outcome.stderr.as_str()), (Some(0), ""));
    }
}

#[test]
fn parser_reports_warnings_only_on_request() {
    let sandbox = with_parser(&CLUSTER.replace("schema: meminfo", "schema: memnfo"));
    assert_eq!(sandbox.run(AS_LDMSD_CALLS_IT).stderr, "");
    sandbox.run(&format!("{AS_LDMSD_CALLS_IT} -l WARNING")).assert(0, &["warning", "memnfo"]);
    sandbox.run("maestro_ctrl -y c.yaml -n node-2 -l warning").assert(0, &["warning", "memnfo"]);
}

#[test]
fn error_about_another_daemon_yields_no_configuration() {
    let sandbox = with_parser(&CLUSTER.replace("plugin: csv,", "plugin: cvs,"));
    let outcome = sandbox.run(&format!("{AS_LDMSD_CALLS_IT} -L parser.log"));
    assert_eq!((outcome.code, outcome.stdout.as_str(), outcome.stderr.as_str()), (Some(1), "", ""));
    assert!(fs::read_to_string(sandbox.path("parser.log")).unwrap().starts_with("c.yaml:16:"));
}

#[test]
fn files_for_4_4_load_libraries_and_omit_what_4_4_lacks() {
    let yaml = with_instance_name().replace("    environment:", "    default_quota: 1M\n    environment:");
    let sandbox = with_parser(&yaml);
    let outcome = sandbox.run("maestro_ctrl -y c.yaml -p out --ldms-version 4.4");
    outcome.assert(0, &["warning: `option --default_quota 1048576` is omitted", "node-[1-4]", "requires LDMS 4.5"]);
    let sampler = fs::read_to_string(sandbox.path("out/node-2.conf")).unwrap();
    assert!(sampler.contains("\nconfig name=meminfo producer=node-2 instance=node-2/meminfo "), "{sampler}");
    assert!(!sampler.contains("\noption"), "{sampler}");
    let aggregator = fs::read_to_string(sandbox.path("out/agg.conf")).unwrap();
    assert!(aggregator.contains("\nstrgp_add name=memory plugin=store_csv "), "{aggregator}");
}

#[test]
fn parser_writes_for_the_version_of_the_ldmsd_that_runs_it() {
    let sandbox = with_parser(&with_instance_name());
    // A copy of bash stands in for ldmsd. Run as `ldmsd -h`, it prints the usage text from its startup file.
    sandbox.write("usage.sh", r#"[ -n "$BASH_EXECUTION_STRING" ] || printf '    %s   help\n' $OPTIONS"#);
    sandbox.run("cp $(command -v bash) ldmsd").assert(0, &[]);
    for (options, set) in [("-F -x", "node-2/meminfo "), ("-m -x", "node-2/mem ")] {
        let ldmsd = format!("BASH_ENV=usage.sh OPTIONS='{options}' ./ldmsd -c 'sh -c \"{AS_LDMSD_CALLS_IT}\"; true'");
        let file = sandbox.run(&ldmsd).stdout;
        assert!(file.contains(set), "{options}: {file}");
    }
}
