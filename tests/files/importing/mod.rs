//! Tests the import of ldmsd configuration files as a cluster configuration.

mod generated;
mod golden;
mod handwritten;
mod kept;
mod scripts;

use std::collections::BTreeMap;
use std::sync::Arc;

use maestro::config::model::Cluster;
use maestro::config::parse;
use maestro::desired::startup::StartupFiles;
use maestro::import::RemarkKind::{self, Note, Omitted};
use maestro::import::{ConfigurationFile, Remark, import};

use crate::{read, references, text_of};

/// The generated ldmsd configuration files, without their header comment.
fn startup_files(cluster: &Cluster) -> BTreeMap<String, String> {
    let cluster = Arc::new(cluster.clone());
    let files = StartupFiles::of(&cluster);
    let file = |name| {
        files.file(name).unwrap().lines().filter(|line| !line.starts_with("# ldmsd ")).collect::<Vec<_>>().join("\n")
    };
    cluster.daemons.keys().map(|name| (format!("{}.conf", name.file_stem()), file(name))).collect()
}

/// Imports all `files`, and returns the YAML and the remarks.
fn imported(files: &[(&str, &str)]) -> (String, Vec<Remark>) {
    imported_from(files, &files.iter().map(|(path, _)| *path).collect::<Vec<_>>())
}

/// Imports the paths in `given`, which may refer to other entries of `files`.
fn imported_from(files: &[(&str, &str)], given: &[&str]) -> (String, Vec<Remark>) {
    let file = |(path, text): &(&str, &str)| ConfigurationFile { path: (*path).into(), text: (*text).into() };
    let find = |path: &str, _: &str| {
        let path = path.trim_start_matches("./");
        let (prefix, suffix) = path.split_once('*').unwrap_or((path, ""));
        let is_match = |other: &str| match path.contains('*') {
            true => other.starts_with(prefix) && other.ends_with(suffix),
            false => other == path,
        };
        let found: Vec<ConfigurationFile> = files.iter().filter(|(other, _)| is_match(other)).map(file).collect();
        if found.is_empty() { Err(format!("{path} was not found")) } else { Ok(found) }
    };
    let given: Vec<ConfigurationFile> = files.iter().filter(|(path, _)| given.contains(path)).map(file).collect();
    let (cluster, remarks) = import(&given, &[], &find).unwrap();
    (parse::write(&cluster), remarks)
}

/// Whether a remark has these places (separated by spaces) and this kind, and mentions all the names.
fn is_remark(remark: &Remark, places: &str, kind: RemarkKind, names: &[&str]) -> bool {
    remark.locations.iter().map(ToString::to_string).eq(places.split(' '))
        && remark.kind == kind
        && names.iter().all(|name| remark.text.contains(name))
}

/// Asserts the complete list of remarks, each by the arguments of [`is_remark`].
#[track_caller]
fn assert_remarks(remarks: &[Remark], expected: &[(&str, RemarkKind, &[&str])]) {
    assert_eq!(remarks.len(), expected.len(), "{remarks:#?}");
    for (remark, (places, kind, names)) in remarks.iter().zip(expected) {
        assert!(is_remark(remark, places, *kind, names), "expected {places} {kind:?} {names:?}, found {remark:?}");
    }
}

#[track_caller]
fn assert_has_remark(remarks: &[Remark], places: &str, kind: RemarkKind, names: &[&str]) {
    let is_found = remarks.iter().any(|remark| is_remark(remark, places, kind, names));
    assert!(is_found, "expected {places} {kind:?} {names:?} in {remarks:#?}");
}

/// Removes the offsets that maestro added to updaters that have none in `before`.
fn without_new_offsets(file: &str, before: &str) -> String {
    let line = |line: &str| match line.rsplit_once(" offset=") {
        Some((rest, _)) if line.starts_with("updtr_add ") && before.lines().any(|line| line == rest) => rest.to_owned(),
        _ => line.to_owned(),
    };
    file.lines().map(line).collect::<Vec<_>>().join("\n")
}

/// Returns the words of each line. Omits the comment on a replaced offset, because an import sees only the offset in use.
/// Sorts the options of a `config`, because an import turns them into a mapping.
fn comparable(file: &str) -> Vec<Vec<&str>> {
    let words = file.lines().filter(|line| !line.starts_with("# Updater updtr_")).map(|line| {
        let mut words: Vec<&str> = line.split(' ').collect();
        if words[0] == "config" {
            words[1..].sort_unstable();
        }
        words
    });
    words.collect()
}

#[test]
fn generated_files_round_trip_through_import() {
    let references = references().into_iter().map(|case| format!("tests/fixtures/python-maestro/{case}/input.yaml"));
    for name in references.chain(["config/orion.yaml", "config/advertise.yaml"].map(str::to_owned)) {
        let files = startup_files(&read(&name, &text_of(&name)));
        let texts: Vec<(&str, &str)> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
        let (yaml, remarks) = imported(&texts);
        let expected = ["`offset`", "`${HOSTNAME}` is not defined", "`${LDMS_COMPONENT_ID}` is not defined"];
        let others = remarks
            .iter()
            .filter(|remark| remark.is_missing() || !expected.iter().any(|text| remark.text.contains(text)));
        assert_eq!(others.count(), 0, "{name}: {remarks:#?}");
        let again = startup_files(&read(&name, &yaml));
        for (file, text) in &files {
            let again = again.get(file).map(|again| without_new_offsets(again, text));
            assert_eq!(again.as_deref().map(comparable), Some(comparable(text)), "{name}: {file}\n{yaml}");
        }
        assert_eq!(again.len(), files.len(), "{name}");
    }
}

/// A sampler configuration as in the LDMS quick start guide. Its port is on the command line.
fn sampler(number: usize) -> (String, String) {
    let text = format!(
        "# Meminfo Sampler Plugin using 1 second sampling interval
load name=meminfo
config name=meminfo producer=host{number} instance=host{number}/meminfo component_id={number} schema=meminfo \\
       job_set=host{number}/jobinfo perm=0755   # one for each host
start name=meminfo interval=1000000 offset=0
"
    );
    (format!("etc/sampler-{number}.conf"), text)
}

/// An aggregator of ten hosts, in LDMS 4.3 syntax.
fn aggregator(number: usize) -> (String, String) {
    let producers = (number * 10 - 9..=number * 10).map(|host| {
        format!("prdcr_add name=host{host} host=host{host} type=active xprt=sock port=10444 interval=20000000\nprdcr_start name=host{host}\n")
    });
    let updater = "updtr_add name=all interval=1000000 offset=100000\nupdtr_prdcr_add name=all regex=host.*\nupdtr_start name=all\n";
    let text = format!("listen xprt=sock port=10445\n{}{updater}", producers.collect::<String>());
    (format!("etc/agg{number}.conf"), text)
}

#[test]
fn forty_handwritten_files_become_a_short_yaml_file() {
    let files: Vec<(String, String)> = (1..=36).map(sampler).chain((1..=4).map(aggregator)).collect();
    let files: Vec<(&str, &str)> = files.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
    let (yaml, remarks) = imported(&files);
    let expected = "daemons:
- names: &host host[1-36]
  hosts: *host
  endpoints:
  - names: *host
    ports: 10444
    xprt: sock
    maestro_comm: true
  environment:
    LDMS_COMPONENT_ID: '[1-36]'
    LDMS_JOB_SET: host[1-36]/jobinfo
- names: &host-2 host[37-40]
";
    assert!(yaml.starts_with(expected), "{yaml}");
    assert!(yaml.contains("- daemons: *agg\n"), "{yaml}");
    assert!(yaml.lines().count() < 70, "{yaml}");
    assert_remarks(
        &remarks,
        &[
            ("etc/agg1.conf etc/agg2.conf etc/agg3.conf etc/agg4.conf", Note, &["`hosts`"]),
            ("etc/agg4.conf:14 etc/agg4.conf:16 etc/agg4.conf:18 etc/agg4.conf:20", Note, &[]),
        ],
    );
    read("imported.yaml", &yaml);
}

#[test]
fn shared_sampler_file_applies_to_every_producer_without_a_file() {
    let sampler = "default_auth plugin=munge\nlisten xprt=sock port=10444\nload name=meminfo\nconfig name=meminfo \
                   producer=${HOSTNAME} instance=${HOSTNAME}/meminfo component_id=${MYCOMPID}\nstart name=meminfo interval=1s\n";
    let (path, text) = aggregator(1);
    let (yaml, mut remarks) = imported(&[("samplerd.conf", sampler), (&path, &text)]);
    assert!(yaml.contains("- names: &host host[1-10]\n"), "{yaml}");
    assert!(yaml.contains("samplers:\n- daemons: *host\n  plugins:\n  - meminfo\n"), "{yaml}");
    assert!(yaml.contains("    auth: munge\n"), "{yaml}");
    remarks.retain(|remark| remark.locations.iter().any(|place| &*place.file == "samplerd.conf"));
    assert_remarks(
        &remarks,
        &[
            ("samplerd.conf", Note, &["`${HOSTNAME}`", "`environment`"]),
            ("samplerd.conf", Note, &["`${MYCOMPID}`", "`environment`"]),
            ("samplerd.conf", Note, &["host[1-10]"]),
        ],
    );
}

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

const AGGREGATOR: &str = "prdcr_add name=node-1 host=node-1 port=411 xprt=sock type=active reconnect=20s
prdcr_start name=node-1
updtr_add name=all interval=10s offset=200ms
updtr_prdcr_add name=all regex=.*
updtr_start name=all
";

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

/// The configuration file of an aggregator that writes to a store.
fn storing(host: &str, updater: &str, path: &str, policy: &str) -> String {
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
fn localhost_in_any_spelling_means_the_daemons_host() {
    for localhost in ["localhost", "LOCALHOST", "localhost.localdomain", "127.0.0.1", "127.0.1.1", "::1"] {
        let own = AGGREGATOR.replace("host=node-1", &format!("host={localhost}"));
        let of = |host: &str| format!("listen xprt=sock port=412 host={host}\n{own}");
        let (yaml, _) = imported(&[("a.conf", &of("login-1")), ("b.conf", &of("login-2"))]);
        let hosts: Vec<String> = read("imported.yaml", &yaml).daemons.values().map(|one| one.host.clone()).collect();
        assert_eq!(hosts.iter().filter(|host| *host == "login-1").count(), 2, "{localhost}: {hosts:?}");
    }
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
fn options_that_differ_between_groups_are_kept_per_group() {
    let sampler = "option -m 1M -l /var/log/node-1.log\nlisten xprt=sock port=411 host=node-1\nload name=meminfo\nstart name=meminfo interval=1s\n";
    let aggregator = format!("option -m 2G -P 8\nlisten xprt=sock port=412 host=agg-1\n{AGGREGATOR}");
    let other = sampler.replace("node-1", "node-2");
    let (yaml, remarks) = imported(&[("node-1.conf", sampler), ("node-2.conf", &other), ("agg-1.conf", &aggregator)]);
    assert!(yaml.contains("set_memory: 1M\n") && yaml.contains("set_memory: 2G\n"), "{yaml}");
    assert!(yaml.contains("worker_threads: 8\n") && !yaml.contains("log_file"), "{yaml}");
    assert_remarks(&remarks, &[("node-1.conf node-2.conf", Note, &["`log_file`"])]);
}

#[test]
fn files_with_same_name_are_separate_daemons() {
    let sampler = "load name=meminfo\nconfig name=meminfo producer=${HOSTNAME}\nstart name=meminfo interval=1s\n";
    for paths in [["test.1", "test.2"], ["a/samp.conf", "b/samp.conf"]] {
        let (yaml, _) = imported(&paths.map(|path| (path, sampler)));
        assert_eq!(read("imported.yaml", &yaml).daemons.len(), 2, "{yaml}");
    }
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

#[test]
fn advertiser_may_be_named_after_its_aggregator() {
    let aggregator = "listen xprt=sock port=412 host=agg\nprdcr_listen_add name=all\nprdcr_listen_start name=all\n";
    let sampler = "listen xprt=sock port=411 host=n1\nload name=meminfo\nstart name=meminfo interval=1s\n\
                   advertiser_add name=agg xprt=sock host=agg port=412 reconnect=10s\nadvertiser_start name=agg\n";
    let (yaml, _) = imported(&[("agg.conf", aggregator), ("n1.conf", sampler)]);
    assert!(startup_files(&read("imported.yaml", &yaml))["n1.conf"].contains("\nadvertiser_start "), "{yaml}");
}

#[test]
fn secret_on_the_command_line_wins_over_the_variable() {
    for options in ["-a ovis -A conf=/option", "-A conf=/option -a ovis"] {
        let script = format!("#!/bin/sh\nexport LDMS_AUTH_FILE=/variable\nldmsd -x sock:412 {options} -c agg.conf\n");
        let (yaml, _) = imported_from(&[("start.sh", &script), ("agg.conf", AGGREGATOR)], &["start.sh"]);
        assert!(yaml.contains("conf: /option") && !yaml.contains("conf: /variable"), "{yaml}");
    }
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

#[test]
fn listener_on_all_addresses_belongs_to_the_host_of_its_daemon() {
    let sampler = "listen xprt=sock port=411 host=h\nlisten xprt=sock port=412\n";
    let aggregator = "prdcr_add name=p host=h port=412 xprt=sock type=active reconnect=1s\nprdcr_start name=p\n";
    let (yaml, _) = imported(&[("node.conf", sampler), ("agg.conf", aggregator)]);
    assert_eq!(read("imported.yaml", &yaml).daemons.len(), 2, "{yaml}");
}

#[test]
fn second_listener_on_localhost_is_omitted_unless_it_is_generated_again() {
    for (plugin, is_omitted) in [("slurm_sampler", false), ("meminfo", true)] {
        let text = format!(
            "listen xprt=sock port=411 host=n1\nlisten xprt=sock port=411 host=localhost\nload name={plugin}\n\
             config name={plugin} producer=n1 instance=n1/{plugin}\n"
        );
        let (yaml, remarks) = imported(&[("n1.conf", &text)]);
        assert_eq!(remarks.iter().any(Remark::is_missing), is_omitted, "{remarks:?}");
        assert_eq!(startup_files(&read("site.yaml", &yaml))["n1.conf"].contains("host=localhost"), !is_omitted);
    }
}

#[test]
fn listener_on_a_second_network_is_marked_as_omitted() {
    let omissions = |first: &str| {
        let file = format!("listen xprt=sock port=411 {first}\nlisten xprt=sock port=411 host=fast\n");
        Vec::from_iter(imported(&[("node.conf", &file)]).1.into_iter().filter(Remark::is_missing))
    };
    assert_remarks(&omissions("host=slow"), &[("node.conf:2", RemarkKind::Omitted, &["`fast`"])]);
    assert_eq!(omissions(""), []);
}
