//! The output of both programs without running daemons: for valid and invalid input, with and without etcd.

use maestro::simulation::testbed::FreePort;
use maestro::simulation::testbed::golden::compare;

use super::transcript::Transcript;
use crate::site::{MISTYPED, SLOWER, Site};

const MAESTRO: &str = env!("CARGO_BIN_EXE_maestro");

/// Text replacements that introduce two errors into `cluster.yaml`.
const CONFIG_ERRORS: [(&str, &str); 2] =
    [("container: all, schema: meminfo", "contanier: all, schema: meminfo"), ("daemons: *samplers", "daemons: nobody")];

const AGGREGATOR: &str = "listen xprt=sock port=10101 host=a
include producers-*.conf
updtr_add name=all interval=1s offset=200ms
updtr_prdcr_add name=all regex=.*
updtr_start name=all
frobnicate name=x
";

const PRODUCER: &str = "prdcr_add name=n1 host=n1 port=411 xprt=sock type=active reconnect=1s
prdcr_start name=n1
";

/// Two daemons on hosts other than this machine.
const ELSEWHERE: &str = "daemons:
  - names: far-[1-2]
    hosts: 198.51.100.[4-5]
    endpoints: [ { names: 'far-[1-2]-e', ports: 411, xprt: sock, maestro_comm: true } ]
";

#[test]
fn output_without_etcd() {
    let site = Site::without_daemons();
    let mut transcript = Transcript::of(&site);
    let port = FreePort::reserve();
    let absent = port.endpoint();
    site.write_etcd_yaml("etcd.yaml", &[port.endpoint()], "");

    transcript.chapter("wrong usage");
    let wrong = [
        "",
        "--no-such-option",
        "--ldms_config",
        "--cluster etcd.yaml",
        "--ldms_config cluster.yaml --check --diff",
        "--ldms_config cluster.yaml --check --max-removed 3",
        "--ldms_config cluster.yaml --max-removed 101",
        "--ldms_config cluster.yaml --verbose",
        "--ldms_config cluster.yaml --local_path x",
        "--local --generate-config-path x",
        "--ldms_config cluster.yaml --check history",
        "check",
        "stauts",
        "status --watch --json",
        "drain",
        "events --since soon",
        "rollback first",
        "apply -f cluster.yaml",
        "import",
    ];
    transcript.ctrl_each(&wrong, "");
    let wrong = [
        "--no-such-option",
        "cluster.yaml",
        "--ldms_config cluster.yaml --prefix cluster",
        "--timeout soon",
        "--timeout 0",
        "--probe-interval 5",
        "--probe-deadline 0s",
        "--return-delay 1000y",
        "--member-lease 1s",
        "--listen nowhere",
        "--rebalance bytes",
        "--max-removed 101",
        "--log-level loud",
        // The options are valid with hyphens or underscores. Only the file is missing.
        "--ldms-config missing.yaml --log_level DEBUG --probe_deadline=1s --timeout 2.5 --listen off",
    ];
    transcript.run_each(MAESTRO, &wrong, "");

    transcript.chapter("a YAML that is right, is missing, and has two mistakes");
    transcript.ctrl("--check --ldms_config cluster.yaml");
    transcript.ctrl("--check --ldms-config missing.yaml");
    site.write("cluster.yaml", &CONFIG_ERRORS);
    transcript.ctrl_each(&["--check", "--cluster etcd.yaml"], "--ldms_config cluster.yaml");
    transcript.run_each(MAESTRO, &["--ldms_config cluster.yaml"], "--listen off");
    site.write("cluster.yaml", &[]);

    transcript.chapter("files for daemons");
    transcript.ctrl_each(&["--daemon_name top", "--daemon_name samplr-1"], "--ldms_config cluster.yaml");
    for path in ["conf", "conf", "cluster.yaml"] {
        transcript.ctrl(&format!("--ldms_config cluster.yaml --generate-config-path {path}"));
    }
    site.write("unfit.yaml", &[("container: all, schema: meminfo", "container: 'for all', schema: meminfo")]);
    transcript.ctrl("--ldms_config unfit.yaml --generate-config-path unfit");
    site.write_text("elsewhere.yaml", ELSEWHERE);
    let with_ldmsd = ["--local --ldmsd /bin/true", "--local --ldmsd missing"];
    transcript.ctrl_each(&with_ldmsd, "--local_path files --ldms_config elsewhere.yaml");

    transcript.chapter("import");
    site.write_text("a.conf", AGGREGATOR);
    site.write_text("producers-1.conf", PRODUCER);
    for arguments in
        ["a.conf", "a.conf --output new.yaml", "a.conf --output new.yaml", "a.conf --output new.yaml --force"]
    {
        transcript.ctrl(&format!("import {arguments}"));
    }
    transcript.ctrl("--check --ldms_config new.yaml");
    transcript.ctrl_each(&["import missing.conf", &format!("import --live {absent}")], "");

    transcript.chapter("no etcd there");
    let with_etcd = [
        "--ldms_config cluster.yaml",
        "--ldms_config cluster.yaml --diff",
        "--generate-config-path conf",
        "dump",
        "history",
        "rollback",
        "delete cluster --yes",
        "drain agg-2",
        "undrain agg-2",
    ];
    transcript.ctrl_each(&with_etcd, "--cluster etcd.yaml");
    let with_maestro = ["status", "status agg-1", "status --json", "plan", "events"];
    transcript.ctrl_each(&with_maestro, &format!("--cluster etcd.yaml --address {absent}"));
    site.write_text("wrong.yaml", "members:\n  - host: 127.0.0.1\n    prot: 2379\n");
    transcript.ctrl_each(&["dump --cluster wrong.yaml", "dump --cluster missing.yaml"], "");
    compare("programs/answers.txt", transcript.text());
}

#[tokio::test]
async fn output_with_etcd() {
    let site = Site::without_daemons();
    let _etcd = site.start_etcd().await;
    let mut transcript = Transcript::of(&site);
    let with_etcd = "--cluster etcd.yaml";
    let nothing_there = ["dump", "history", "rollback", "delete", "--generate-config-path conf", "drain agg-2"];
    transcript.ctrl_each(&nothing_there, with_etcd);
    site.write("slower.yaml", &[SLOWER, ("schema: meminfo } ]", "schema: meminfo, password: hunter2 } ]")]);
    site.write("mistyped.yaml", &MISTYPED);
    for arguments in [
        "--ldms_config cluster.yaml --diff",
        "--ldms_config cluster.yaml",
        "--ldms_config cluster.yaml",
        "rollback",
        "--ldms_config slower.yaml",
        "--ldms_config slower.yaml --prefix cluster --diff --verbose",
        "--ldms_config slower.yaml --prefix cluster",
        "--ldms_config mistyped.yaml --prefix cluster --diff --exit-code",
        "--ldms_config mistyped.yaml --prefix cluster",
        "--ldms_config mistyped.yaml --prefix cluster --max-removed 100",
        "history --json",
        "rollback 7",
        "rollback --diff",
        "rollback",
        "history",
        "dump",
        "drain agg-2",
        "undrain agg-2",
        "drain agg-7",
    ] {
        transcript.ctrl(&format!("{arguments} {with_etcd}"));
    }
    transcript.ctrl_each(&["status", "status agg-2", "plan", "events"], with_etcd);
    transcript.ctrl(&format!("--ldms_config slower.yaml --prefix second {with_etcd}"));
    transcript.run_each(MAESTRO, &[with_etcd, "--cluster etcd.yaml --prefix third"], "--listen off");
    for arguments in ["delete cluster", "delete other --yes", "delete cluster --yes"] {
        transcript.ctrl(&format!("{arguments} {with_etcd}"));
    }
    compare("programs/answers-with-etcd.txt", transcript.text());
}
