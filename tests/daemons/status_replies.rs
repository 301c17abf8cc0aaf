//! Parses status replies that were recorded from real daemons.

use maestro::ldmsd::observation::{
    ObservedListener, ObservedPlugin, ObservedPolicy, ObservedProducer, ObservedUpdater, PluginSets, ProducerState,
    UpdaterMatches,
};
use maestro::ldmsd::status::{CollectedSet, DaemonVersion, SetInfo, SetOrigin, SetState, UpdateHint};
use maestro::ldmsd::{Response, Verb};
use maestro::util::{Name, UpdaterMode};
use serde::de::DeserializeOwned;

use crate::recordings::{Exchange, Recording};

/// The successful responses to a command in a recording, in order.
fn responses(recording: &str, verb: Verb) -> Vec<Response> {
    let recording = Recording::named(recording);
    let has_verb = |exchange: &Exchange| Some(exchange.request.id) == verb.id(recording.numbering());
    let exchanges = recording.exchanges().into_iter().filter(has_verb);
    exchanges.map(|exchange| exchange.response).filter(Response::is_ok).collect()
}

fn read<T: DeserializeOwned>(recording: &str, verb: Verb) -> Vec<T> {
    responses(recording, verb).iter().map(|response| response.json().unwrap()).collect()
}

fn last<T: DeserializeOwned>(recording: &str, verb: Verb) -> T {
    read(recording, verb).pop().unwrap()
}

fn directory(recording: &str) -> Vec<SetInfo> {
    SetInfo::from_directory(&Recording::named(recording).directory()).unwrap()
}

#[test]
fn producers_with_their_sets() {
    let replies: Vec<Vec<ObservedProducer>> = read("updtr", Verb::PrdcrStatus);
    let [bad, node_1, node_2] = replies.last().unwrap().as_slice().as_array().unwrap();
    assert_eq!((bad.name.as_str(), bad.kind.as_str(), bad.state), ("bad", "active", ProducerState::Stopped));
    assert_eq!((node_1.host.as_str(), node_1.port, node_1.xprt.as_str()), ("127.0.0.1", 10412, "sock"));
    assert_eq!(node_1.reconnect_us, Some(2_000_000));
    assert_eq!(node_1.state, ProducerState::Connected);
    assert_eq!(node_1.auth.as_deref(), Some("DEFAULT"));
    let sets: Vec<_> = node_1.sets.iter().map(|set| (set.instance.as_str(), &*set.schema, set.state)).collect();
    let ready = |set, schema| (set, schema, SetState::Ready);
    assert_eq!(sets, [ready("node-1/meminfo", "meminfo"), ready("node-1/meminfo_b", "meminfo")]);
    assert_eq!((node_2.rail, node_2.quota.as_deref(), node_2.rx_rate.as_deref()), (Some(2), Some("1MB"), Some("1GB")));
}

#[test]
fn producers_of_ldms_4_4_have_fewer_fields() {
    let producers: Vec<ObservedProducer> = last("b44-prdcr-updtr-strgp", Verb::PrdcrStatus);
    assert_eq!(producers[0].state, ProducerState::Connected);
    assert_eq!((&producers[0].auth, producers[0].rail, &producers[0].quota), (&None, None, &None));
    let all: Vec<ObservedProducer> = last("b44-prdcr_listen-status", Verb::PrdcrStatus);
    let advertised = all.iter().find(|producer| producer.name == "vm:10432").unwrap();
    assert_eq!(advertised.kind, "advertised");
}

#[test]
fn thousands_of_producers_in_several_records() {
    let producers: Vec<ObservedProducer> = last("large-prdcr_status-multi-record", Verb::PrdcrStatus);
    assert_eq!(producers.len(), 2904);
    assert!(producers.iter().all(|producer| producer.reconnect_us.is_some() && producer.port > 0));
}

#[test]
fn collected_sets_with_timestamps() {
    let sets: Vec<CollectedSet> = last("updtr", Verb::PrdcrSetStatus);
    let set = &sets[0];
    assert_eq!(
        (set.instance.as_str(), set.producer.as_str(), set.state),
        ("node-1/meminfo", "node-1", SetState::Ready)
    );
    assert_eq!((set.timestamp_s, set.timestamp_us), (Some(1_795_328_171), Some(848)));
}

#[test]
fn updaters_with_their_producers_and_matches() {
    let replies: Vec<Vec<ObservedUpdater>> = read("updtr", Verb::UpdtrStatus);
    let [u1, u3, u4] = replies.iter().find_map(|updaters| updaters.as_slice().as_array()).unwrap();
    assert_eq!((u1.interval_us, u1.offset_us), (1_000_000, Some(100_000)));
    assert_eq!((u1.running, u1.mode), (true, UpdaterMode::Pull));
    assert_eq!(u1.producers, ["bad", "node-1", "node-2"].map(Name::from).into());
    assert_eq!(u3.mode, UpdaterMode::Auto);
    assert_eq!((u4.running, u4.mode), (false, UpdaterMode::OnChange));

    let matches: Vec<UpdaterMatches> = last("updtr", Verb::UpdtrMatchList);
    let of_u1: Vec<_> = matches[0].matches.iter().map(|one| (one.regex.as_str(), one.selector.as_str())).collect();
    assert_eq!(of_u1, [("meminfo", "schema"), ("node-1/meminfo", "inst")]);
}

#[test]
fn storage_policies_with_omitted_attributes() {
    let replies: Vec<Vec<ObservedPolicy>> = read("strgp", Verb::StrgpStatus);
    let first = &replies.iter().find(|policies| !policies.is_empty()).unwrap()[0];
    assert_eq!((first.flush_us, &first.regex, &first.decomposition), (Some(10_000_000), &None, &None));
    let two = replies.iter().find(|policies| policies.len() == 2).unwrap();
    assert_eq!((two[0].container.as_deref(), two[0].running), (Some("c1"), true));
    assert_eq!(two[0].producers, [".*"]);
    assert_eq!((&two[1].container, two[1].schema.as_deref()), (&None, Some("vmstat")));
}

#[test]
fn unescaped_names_and_expressions() {
    let listeners: Vec<ObservedListener> = last("status-unescaped-json", Verb::PrdcrListenStatus);
    assert_eq!(listeners[0].regex.as_deref(), Some(r"node\d+\.example"));
    let policies: Vec<ObservedPolicy> = last("status-unescaped-json", Verb::StrgpStatus);
    assert_eq!((policies[0].name.as_str(), policies[0].producers[0].as_str()), ("s\"q", r"n\.x"));
}

#[test]
fn listeners() {
    let replies: Vec<Vec<ObservedListener>> = read("prdcr_listen", Verb::PrdcrListenStatus);
    let states: Vec<_> = replies.iter().flatten().filter(|listener| listener.name == "pl1").collect();
    assert!(states.iter().all(|pl1| pl1.ip.as_deref() == Some("127.0.0.0/8")));
    assert!(states.iter().any(|pl1| pl1.running));
    assert!(!states.last().unwrap().running);
    let old: Vec<ObservedListener> = last("b44-prdcr_listen-status", Verb::PrdcrListenStatus);
    assert_eq!(old.len(), 1);
}

#[test]
fn plugins_of_all_versions() {
    for recording in ["plugn", "b45-plugn"] {
        let plugins: Vec<ObservedPlugin> = read::<Vec<_>>(recording, Verb::PlugnStatus)
            .into_iter()
            .find(|all: &Vec<ObservedPlugin>| all.len() == 2)
            .unwrap();
        assert_eq!((plugins[0].name.as_str(), plugins[0].plugin.as_deref()), ("mem_b", Some("meminfo")));
    }
    let old: Vec<ObservedPlugin> = last("b44-plugn", Verb::PlugnStatus);
    assert_eq!((old[0].name.as_str(), old[0].plugin.as_deref()), ("meminfo", Some("meminfo")));
    let sets: Vec<Vec<PluginSets>> = read("plugn", Verb::PlugnSets);
    assert!(sets.iter().flatten().any(|sampler| sampler.plugin == "meminfo" && sampler.sets == ["node-1/meminfo"]));
}

#[test]
fn config_counter_and_version() {
    let counters: Vec<Option<u64>> = responses("prdcr", Verb::CfgCntr).iter().map(Response::config_counter).collect();
    assert_eq!(counters.last(), Some(&Some(16)));
    let version = |recording| last::<DaemonVersion>(recording, Verb::Version).ldmsd;
    assert_eq!(version("daemon_status"), "4.5.1.210-279bd");
    assert_eq!(version("b45-version"), "4.5.3.2-348a8");
}

#[test]
fn directory_with_sizes_and_hints() {
    for recording in ["dir", "b45-dir", "b44-dir"] {
        let set = directory(recording).into_iter().find(|set| set.name == "node-1/meminfo").unwrap();
        assert_eq!((set.schema.as_str(), set.origin), ("meminfo", SetOrigin::Local), "{recording}");
        assert_eq!(set.data_size_bytes, 544, "{recording}");
        assert_eq!(set.update_hint, Some(UpdateHint { interval_us: 1_000_000, offset_us: Some(0) }), "{recording}");
        assert!(set.timestamp_us > 1_795_000_000_000_000, "{recording}");
    }
    assert!(directory("dir-aggregator").iter().all(|set| set.origin == SetOrigin::Remote));
    assert_eq!(directory("dir-empty"), []);
    assert_eq!(directory("dir-unprivileged-invalid-json").len(), 1);
}
