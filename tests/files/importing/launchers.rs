//! Tests the import of the units, scripts and command lines that start an ldmsd.

use maestro::import::RemarkKind::{Note, Omitted};

use super::{AGGREGATOR, assert_has_remark, assert_remarks, imported, imported_from};
use crate::read;

#[test]
fn command_line_authentication_applies_to_addresses() {
    let aggregator = "option -x sock:10445 -a munge
prdcr_add name=n1 host=n1 port=10444 xprt=sock type=active reconnect=1s
prdcr_start name=n1
";
    let sampler =
        "load name=meminfo\nconfig name=meminfo producer=n1 instance=n1/meminfo\nstart name=meminfo interval=1s\n";
    let (yaml, _) = imported(&[("agg.conf", aggregator), ("n1.conf", sampler)]);
    assert_eq!(yaml.matches("    auth: munge\n").count(), 2, "{yaml}");
}

#[test]
fn file_that_a_given_script_starts_counts_once() {
    let unit = "[Unit]\nDescription=x\n[Service]\nEnvironmentFile=ldmsd.env\nExecStart=/sbin/ldmsd -x sock:$PORT -c agg.conf\n";
    let files = [
        ("agg.conf", AGGREGATOR),
        ("start.sh", "#!/bin/sh\nDIR=.\nnohup ldmsd -x sock:412 -c $DIR/agg.conf &\n"),
        ("ldmsd.env", "PORT=412\n"),
        ("ldmsd.service", unit),
        ("README", "How to start it\n"),
    ];
    let alone = imported_from(&files, &["start.sh"]);
    assert!(alone.0.contains("ports: 412\n") && alone.0.contains("interval: 10s\n"), "{}", alone.0);
    assert_eq!(imported_from(&files, &["agg.conf", "start.sh"]), alone);
    let of_unit = imported_from(&files, &["agg.conf", "ldmsd.env", "ldmsd.service"]).0;
    assert_eq!(of_unit.replace("  environment:\n    PORT: 412\n", ""), alone.0);
    let (yaml, remarks) = imported_from(&files, &["README", "ldmsd.env", "start.sh"]);
    assert_eq!(yaml, alone.0);
    assert_has_remark(&remarks, "README ldmsd.env", Omitted, &[]);
}

#[test]
fn ldmsd_started_with_yaml_is_imported_from_that_yaml() {
    let yaml = "daemons:
- { names: agg, hosts: agg, endpoints: [ { ports: 412, maestro_comm: true } ] }
- { names: node-1, hosts: node-1, endpoints: [ { names: node-1, ports: 411, maestro_comm: true } ] }
aggregators:
- { daemons: agg, peers: [ { endpoints: node-1, reconnect: 5s, updaters: [ { interval: 7s } ] } ] }
";
    let files = [("c.yaml", yaml), ("start.sh", "ldmsd -y c.yaml -n agg &"), ("nameless.sh", "ldmsd -y c.yaml")];
    let (written, remarks) = imported_from(&files, &["start.sh"]);
    assert!(written.contains("interval: 7s\n") && written.contains("reconnect: 5s\n"), "{remarks:?}\n{written}");
    let (_, remarks) = imported_from(&files, &["nameless.sh"]);
    assert_has_remark(&remarks, "nameless.sh:1", Omitted, &["`-n NAME`"]);
    assert_remarks(&imported_from(&files, &["c.yaml"]).1, &[("c.yaml", Omitted, &["maestro_ctrl check"])]);
}

#[test]
fn systemd_unit_applies_to_each_instance_or_host_with_a_file() {
    let unit = |file: &str| format!("[Service]\nEnvironment=FILE={file}\nExecStart=/usr/sbin/ldmsd -c ${{FILE}}\n");
    let sampler = |host: &str| {
        format!("listen xprt=sock port=411 host={host}\nload name=meminfo\nstart name=meminfo interval=1s\n")
    };
    let (one, other) = (sampler("a"), sampler("b"));
    let files = |units: &[(&str, &str)]| {
        let files =
            [("etc/node-a.conf", &*one), ("etc/node-b.conf", &*other)].iter().chain(units).copied().collect::<Vec<_>>();
        let (yaml, remarks) = imported(&files);
        let hosts: Vec<String> = read("imported.yaml", &yaml).daemons.values().map(|one| one.host.clone()).collect();
        assert_eq!((hosts, remarks.is_empty()), (vec!["a".to_owned(), "b".to_owned()], true), "{remarks:?}\n{yaml}");
    };
    let of_instance = unit("etc/node-%i.conf");
    files(&[("ldmsd@.service", &of_instance)]);
    files(&[("ldmsd@a.service", &of_instance), ("ldmsd@b.service", &of_instance)]);
    files(&[(
        "ldmsd.service",
        &format!("Environment=X=/var/%i\n{}", unit("etc/%H.conf")).replacen("Environment", "[Unit]\nEnvironment", 1),
    )]);
    files(&[("node-a.service", &unit("etc/%N.conf")), ("node-b@x.service", &unit("etc/%p.conf"))]);
}

#[test]
fn unresolved_unit_settings_are_reported() {
    let unit = "[Service]\nEnvironmentFile=/etc/ldms/site.env\nEnvironment=HOSTNAME=%H\n\
                ExecStart=/sbin/ldmsd -x ${XPRT}:${PORT} -a ${AUTH} -c ${FILE}\n";
    let (yaml, remarks) = imported(&[("ldmsd.sampler.service", unit)]);
    assert!(!yaml.contains('$') && yaml.contains("hosts: ldmsd.sampler\n"), "{yaml}");
    assert_has_remark(&remarks, "ldmsd.sampler.service:2", Note, &["/etc/ldms/site.env"]);
    assert_has_remark(&remarks, "ldmsd.sampler.service:4", Omitted, &["`${AUTH}`"]);
}

#[test]
fn script_that_only_writes_files_defines_no_daemon() {
    let script = "#!/bin/sh\ncat > samp.conf <<EOF\nload name=meminfo\nEOF\nmake test\n";
    let (_, remarks) = imported_from(&[("write.sh", script)], &["write.sh"]);
    assert_remarks(&remarks, &[("write.sh", Omitted, &[])]);
}

#[test]
fn secret_on_the_command_line_wins_over_the_variable() {
    for options in ["-a ovis -A conf=/option", "-A conf=/option -a ovis"] {
        let script = format!("#!/bin/sh\nexport LDMS_AUTH_FILE=/variable\nldmsd -x sock:412 {options} -c agg.conf\n");
        let (yaml, _) = imported_from(&[("start.sh", &script), ("agg.conf", AGGREGATOR)], &["start.sh"]);
        assert!(yaml.contains("conf: /option") && !yaml.contains("conf: /variable"), "{yaml}");
    }
}
