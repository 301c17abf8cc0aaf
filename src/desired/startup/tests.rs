//! Tests the parts of the startup files that cannot be compared with the output of the Python maestro.

use super::*;
use crate::config::model::AuthDomain;
use crate::config::parse;

/// Reads a cluster from YAML in which `ENDPOINT` stands for the rest of an endpoint.
fn cluster(yaml: &str) -> Cluster {
    parse::parse_valid(&yaml.replace("ENDPOINT", "xprt: sock, maestro_comm: true"))
}

fn text(cluster: &Cluster, daemon: &str) -> String {
    StartupFiles::of(&Arc::new(cluster.clone())).file(&Name::from(daemon)).unwrap()
}

/// Returns the commands with one of these verbs.
fn lines(cluster: &Cluster, daemon: &str, verbs: &[&str]) -> Vec<String> {
    let text = text(cluster, daemon);
    text.lines().filter(|line| verbs.contains(&line.split(' ').next().unwrap())).map(str::to_owned).collect()
}

/// Returns a cluster whose aggregators `a-1` to `a-3` accept advertisers, and have some of twelve nodes as peers.
fn advertising(collected: &str, advertise: &str) -> Cluster {
    cluster(&format!(
        "daemons:
  - {{ names: 'node-[1-12]', hosts: 'h-[1-12]', endpoints: [{{ names: 'ep-[1-12]', ports: 10001, ENDPOINT }}] }}
  - {{ names: 'a-[1-3]', hosts: 'b-[1-3]', endpoints: [{{ names: 'a-ep-[1-3]', ports: 10101, ENDPOINT }}] }}
aggregators:
  - daemons: 'a-[1-3]'
    prdcr_listen: [{{ name: l, reconnect: 1s }}]
    peers: [{{ daemons: 'node-[1-12]', endpoints: '{collected}', reconnect: 1s, type: active, updaters: [] }}]
    subscribe: [{{ stream: jobs, regex: '.*' }}]
samplers:
  - {{ daemons: 'node-[1-12]', plugins: [m], advertise: {advertise} }}
plugins: {{ m: {{ name: meminfo, interval: 1s, config: [{{ schema: meminfo }}] }} }}
"
    ))
}

/// Returns the name, host and port of each node's advertisers.
fn advertisers_of(cluster: &Cluster) -> Vec<String> {
    let mut all = Vec::new();
    for number in 1..=12 {
        for line in lines(cluster, &format!("node-{number}"), &["advertiser_add"]) {
            let words: Vec<&str> = line.split(' ').collect();
            all.push(format!("{number}: {} {} {}", words[1], words[2], words[4]));
        }
    }
    all
}

#[test]
fn advertisers_fill_up_what_the_aggregators_collect_already() {
    let cluster = advertising("ep-[1-4]", "{ names: 'node-[5-12]', to: 'a-ep-[1-3]', reconnect: 2s }");
    assert_eq!(
        advertisers_of(&cluster),
        [
            "5: name=node-5-b-1 host=b-1 port=10101",
            "6: name=node-6-b-1 host=b-1 port=10101",
            "7: name=node-7-b-2 host=b-2 port=10101",
            "8: name=node-8-b-2 host=b-2 port=10101",
            "9: name=node-9-b-2 host=b-2 port=10101",
            "10: name=node-10-b-3 host=b-3 port=10101",
            "11: name=node-11-b-3 host=b-3 port=10101",
            "12: name=node-12-b-3 host=b-3 port=10101",
        ]
    );
    // a-1 collects node-1 and node-2, and each other aggregator collects one node.
    assert_eq!(lines(&cluster, "a-1", &["prdcr_start"]), ["prdcr_start name=ep-1", "prdcr_start name=ep-2"]);
    assert_eq!(
        lines(&cluster, "a-3", &["prdcr_listen_add", "prdcr_listen_start"]),
        ["prdcr_listen_add name=l reconnect=1000000", "prdcr_listen_start name=l"]
    );
}

#[test]
fn advertisers_are_named_as_in_the_yaml() {
    let names = |advertise: &str| {
        let lines = lines(&advertising("ep-1", advertise), "node-10", &["advertiser_start"]);
        lines.into_iter().map(|line| line.replace("advertiser_start name=", "")).collect::<Vec<_>>()
    };
    assert_eq!(names("{ names: 'ep-[2-12]', to: 'a-ep-[1-3]', reconnect: 2s }"), ["ep-10-b-3"]);
    assert_eq!(names("{ names: 'own-[21-32]', to: 'a-ep-[1-3]', reconnect: 2s }"), ["own-30-b-3"]);
    assert_eq!(names("{ hosts: 'b-3', port: 10101, reconnect: 2s }"), ["node-10-b-3"]);
}

#[test]
fn targets_that_are_not_aggregators_are_kept() {
    let cluster = advertising("ep-1", "{ hosts: 'b-[2-3],elsewhere', port: 10101, xprt: rdma, reconnect: 2s }");
    assert_eq!(
        lines(&cluster, "node-2", &["advertiser_add"]),
        [
            "advertiser_add name=node-2-b-2 host=b-2 xprt=rdma port=10101 type=advertiser reconnect=2000000",
            "advertiser_add name=node-2-elsewhere host=elsewhere xprt=rdma port=10101 type=advertiser reconnect=2000000",
        ]
    );
}

#[test]
fn targets_on_one_host_are_distinguished_by_port() {
    let advertise = "[{ hosts: elsewhere, port: 1, reconnect: 1s }, { hosts: 'elsewhere', port: 2, reconnect: 1s }]";
    let mut cluster = advertising("ep-1", advertise);
    // One entry with both targets, as `to` can give it.
    let group = cluster.samplers.values_mut().next().unwrap();
    let second = group.advertisers.pop().unwrap();
    group.advertisers[0].targets.extend(second.targets);
    assert_eq!(
        lines(&cluster, "node-2", &["advertiser_start"]),
        ["advertiser_start name=node-2-elsewhere-1", "advertiser_start name=node-2-elsewhere-2"]
    );
}

#[test]
fn daemon_advertised_twice_to_a_group_is_collected_once() {
    let to = "to: 'a-ep-[1-3]', reconnect: 1s";
    let cluster = advertising("ep-1", &format!("[{{ names: 'node-[2-12]', {to} }}, {{ names: 'ep-[2-12]', {to} }}]"));
    assert_eq!(lines(&cluster, "node-2", &["advertiser_add"]).len(), 1);
}

#[test]
fn daemons_that_advertise_to_subscribers_have_the_stream_service() {
    let cluster = advertising("ep-1", "{ names: 'node-[2-12]', to: 'a-ep-[1-3]', reconnect: 1s }");
    assert_eq!(lines(&cluster, "node-12", &["stream_enable"]), ["stream_enable"]);
}

#[test]
fn listeners_are_unique_and_control_endpoint_comes_first() {
    let yaml = "
daemons:
  - names: n
    hosts: h
    environment: { SITE: here }
    log_level: INFO
    quota: 1M
    endpoints:
      - { names: a-data, ports: 10002, xprt: sock, auth: { name: ovis1, plugin: ovis, conf: /etc/secret } }
      - { names: b-all, ports: 10003, xprt: sock, bind_all: true }
      - { names: c-twice, ports: 10001, xprt: sock }
      - { names: d-rdma, ports: 10001, xprt: rdma }
      - { names: e-control, ports: 10001, ENDPOINT }
";
    let head = "# Generated by maestro_ctrl --generate-config-path: changes made here are lost
# ldmsd n, on h

# Daemon settings
env SITE=here
log_level level=INFO
option --default_quota 1048576
auth_add name=ovis1 plugin=ovis conf=/etc/secret
listen xprt=sock port=10001 host=h
listen xprt=sock port=10002 auth=ovis1 host=h
listen xprt=sock port=10003
listen xprt=rdma port=10001 host=h
";
    assert_eq!(text(&cluster(yaml), "n"), head);
}

#[test]
fn unwritable_configuration_is_an_error_that_names_its_owner() {
    let failure = |cluster: &Cluster, daemon: &str| {
        StartupFiles::of(&Arc::new(cluster.clone())).file(&daemon.into()).unwrap_err()
    };
    let blank = |of: &str, verb, word: &str| StartupError::Line {
        of: of.into(),
        verb,
        error: LineError::Blank(word.to_owned()),
    };
    let mut cluster = advertising("ep-[1-4]", "{ names: 'node-[5-12]', to: 'a-ep-[1-3]', reconnect: 1s }");
    assert_eq!(failure(&cluster, "nobody"), StartupError::Unknown("nobody".into()));

    let node = cluster.daemons.get_mut(&Name::from("node-7")).unwrap();
    node.options.insert("worker_thread".into(), "4".into());
    let error = OptionError::Unknown { option: "worker_thread".into(), meant: Some("worker_threads") };
    assert_eq!(failure(&cluster, "node-7"), StartupError::Option { daemon: "node-7".into(), error });
    cluster.daemons.get_mut(&Name::from("node-3")).unwrap().host = "two words".into();
    assert_eq!(failure(&cluster, "a-2"), blank("a-2", Verb::PrdcrAdd, "host=two words"));
    cluster.daemons.get_mut(&Name::from("node-3")).unwrap().host = "h-3".into();

    let node = cluster.daemons.get_mut(&Name::from("node-8")).unwrap();
    node.environment.insert("SITE".into(), "our site".into());
    assert_eq!(failure(&cluster, "node-8"), blank("node-8", Verb::Env, "SITE=our site"));
    let node = cluster.daemons.get_mut(&Name::from("node-9")).unwrap();
    node.endpoints[0].auth = AuthDomain::new("ovis", "ovis", [("conf".into(), "/our secret".into())].into());
    assert_eq!(failure(&cluster, "node-9"), blank("node-9", Verb::AuthAdd, "conf=/our secret"));
    let plugin = cluster.plugins.get_mut(&Name::from("m")).unwrap();
    plugin.config = vec![PluginConfig::Attributes([("schema".into(), vec!["mem info".into()])].into())];
    assert_eq!(failure(&cluster, "node-9"), blank("node-9", Verb::Config, "schema=mem info"));
}

#[test]
fn aggregator_load_follows_weight_and_drain() {
    let yaml = |a_1: &str, a_2: &str| {
        format!(
            "daemons:
  - {{ names: 'node-[1-12]', hosts: 'h-[1-12]', endpoints: [{{ names: 'ep-[1-12]', ports: 10001, ENDPOINT }}] }}
  - {{ names: a-1, hosts: b-1, {a_1} endpoints: [{{ names: a-ep-1, ports: 10101, ENDPOINT }}] }}
  - {{ names: 'a-[2-3]', hosts: 'b-[2-3]', {a_2} endpoints: [{{ names: 'a-ep-[2-3]', ports: 10101, ENDPOINT }}] }}
aggregators:
  - {{ daemons: 'a-[1-3]', peers: [{{ endpoints: 'ep-[1-12]', reconnect: 1s, updaters: [] }}] }}
"
        )
    };
    let loads = |a_1: &str, a_2: &str| {
        let cluster = cluster(&yaml(a_1, a_2));
        ["a-1", "a-2", "a-3"].map(|aggregator| lines(&cluster, aggregator, &["prdcr_start"]).len())
    };
    assert_eq!(loads("", ""), [4, 4, 4]);
    assert_eq!(loads("weight: 2,", ""), [6, 3, 3]);
    assert_eq!(loads("", "weight: 50%,"), [6, 3, 3]);
    assert_eq!(loads("drained: true,", ""), [0, 6, 6]);
    assert_eq!(loads("weight: 2,", "drained: a-3,"), [8, 4, 0], "one of its entry");
    assert_eq!(loads("drained: true,", "drained: true,"), [4, 4, 4], "no other can collect");
}

#[test]
fn drained_aggregator_gets_no_advertisers() {
    let mut cluster = advertising("ep-[1-4]", "{ names: 'node-[5-12]', to: 'a-ep-[1-3]', reconnect: 2s }");
    cluster.daemons.get_mut(&Name::from("a-2")).unwrap().drained = true;
    let advertisers = advertisers_of(&cluster);
    assert_eq!(advertisers.len(), 8);
    assert!(advertisers.iter().all(|advertiser| !advertiser.contains("host=b-2")), "{advertisers:#?}");
}

/// Returns the commands for authentication of a sampler and its aggregator, whose endpoints have `auth`.
fn authentication(auth: &str) -> Vec<String> {
    let cluster = cluster(&format!(
        "daemons:
  - {{ names: 'n,m', hosts: 'n,m', endpoints: [{{ names: 'n,m', ports: 1, ENDPOINT{auth} }}] }}
  - {{ names: a, hosts: a, endpoints: [{{ names: a, ports: 1, ENDPOINT{auth} }}] }}
aggregators: [{{ daemons: a, prdcr_listen: [{{ name: l }}], peers: [{{ daemons: n, updaters: [{{ interval: 1s }}] }}] }}]
samplers: [{{ daemons: m, plugins: [{{ name: meminfo, interval: 1s }}], advertise: [{{ to: a }}] }}]"
    ));
    let verbs = ["auth_add", "listen", "prdcr_add", "advertiser_add"];
    let verb_and_auth = |line: String| {
        let words = line.split(' ').enumerate().filter(|(index, word)| *index == 0 || word.starts_with("auth="));
        words.map(|(_, word)| word).collect::<Vec<_>>().join(" ")
    };
    ["m", "a"].into_iter().flat_map(|daemon| lines(&cluster, daemon, &verbs)).map(verb_and_auth).collect()
}

#[test]
fn only_a_written_auth_none_turns_authentication_off() {
    assert_eq!(authentication(""), ["listen", "advertiser_add", "listen", "prdcr_add"]);
    let off = [
        "auth_add",
        "listen auth=none",
        "advertiser_add auth=none",
        "auth_add",
        "listen auth=none",
        "prdcr_add auth=none",
    ];
    assert_eq!(authentication(", auth: none"), off);
}

#[test]
fn listener_on_all_addresses_serves_the_other_endpoints_on_its_port() {
    for (first, second) in [("maestro_comm: true", "bind_all: true"), ("bind_all: true, ENDPOINT", "xprt: sock")] {
        let cluster = cluster(&format!(
            "daemons: [{{ names: n, hosts: n, endpoints: [{{ names: e1, ports: 1, {first} }}, {{ names: e2, hosts: fast, ports: 1, {second} }}] }}]"
        ));
        assert_eq!(lines(&cluster, "n", &["listen"]), ["listen xprt=sock port=1"]);
    }
}

#[test]
fn plugin_that_cannot_be_written_stops_only_its_own_daemons() {
    let cluster = cluster(
        "daemons: [{ names: 'n-[1-2],gpu', hosts: 'n-[1-2],gpu', endpoints: [{ ports: 1, ENDPOINT }] }]
samplers: [{ daemons: 'n-[1-2]', plugins: [meminfo] }, { daemons: gpu, plugins: [vmstat] }]
plugins:
  meminfo: { interval: 1s, config: [{ schema: 'mem perm=0644' }] }
  vmstat: { interval: 1s, config: [{ name: vm }] }",
    );
    assert!(lines(&cluster, "n-1", &["config"])[0].contains(" schema=mem perm=0644"));
    let files = StartupFiles::of(&Arc::new(cluster));
    let failing: Vec<Vec<&Name>> = files.failures().into_iter().map(|(_, daemons)| daemons).collect();
    assert_eq!(failing, [[&Name::from("gpu")]]);
}
