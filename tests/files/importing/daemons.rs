//! Tests which daemons and addresses `import` finds in files.

use maestro::import::Remark;
use maestro::import::RemarkKind::{Note, Omitted};

use super::{AGGREGATOR, assert_remarks, imported, startup_files};
use crate::read;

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
fn advertiser_may_be_named_after_its_aggregator() {
    let aggregator = "listen xprt=sock port=412 host=agg\nprdcr_listen_add name=all\nprdcr_listen_start name=all\n";
    let sampler = "listen xprt=sock port=411 host=n1\nload name=meminfo\nstart name=meminfo interval=1s\n\
                   advertiser_add name=agg xprt=sock host=agg port=412 reconnect=10s\nadvertiser_start name=agg\n";
    let (yaml, _) = imported(&[("agg.conf", aggregator), ("n1.conf", sampler)]);
    assert!(startup_files(&read("imported.yaml", &yaml))["n1.conf"].contains("\nadvertiser_start "), "{yaml}");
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
    assert_remarks(&omissions("host=slow"), &[("node.conf:2", Omitted, &["`fast`"])]);
    assert_eq!(omissions(""), []);
}
