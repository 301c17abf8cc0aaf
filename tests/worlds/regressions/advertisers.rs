//! Advertising samplers, and the listeners that accept them.

use crate::configuration::initial_states::judge_initial_state;
use crate::dry_run::takeover::judge_takeover;
use crate::failover::standby::judge_standbys;
use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;
use crate::reporting::status::judge_status;

#[test]
fn aggregator_with_a_foreign_listener_takes_over() {
    replay(
        judge_initial_state,
        r#"
        version: V44
        latencies: 86278513
        first:
          -
            peers: 4
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "2s", offset: "100ms", mode: pull, perm: "0770", sets: [[".*", inst]] }]
            plugins: [[vmstat, "1s", "50ms"], [meminfo, "1s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
          - { drained: aggregator-2, standby: false }
        steps:
          - { Foreign: [aggregator-1, "prdcr_listen_add name=listen regex=^x"] }
        last:
          -
            peers: 3
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "100ms", mode: pull, perm: "0770", sets: [[".*", inst]] }]
            listener: "^node"
            plugins: [[meminfo, "2s", "50ms"], [meminfo, "2s", "0s"]]
            schema: other
            config: "'schema=SCHEMA'"
            advertises: "1s"
          - { drained: aggregator-1, standby: false }
        last_maestro: NewWithCheckpoint
        "#,
    );
}

#[test]
fn aggregator_whose_peers_the_file_lacks_stores_under_the_configured_name() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Peers
        latencies: 9210371
        origin: GeneratedFiles
        earlier:
          Drawn:
            peers: 4
            splits_last_peer: true
            port: 10002
            reconnect: "1s"
            updaters:
              - { interval: "1s", offset: "100ms", mode: push, perm: "0770", sets: [["^node", inst], [v, schema]] }
            listener: ""
            plugins: [[meminfo, "1s", "0s"], [meminfo, "2s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
        later:
          Drawn:
            peers: 2
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "2s", mode: onchange, producers: "node-[2-3]-ep", sets: [[".*", inst]] }]
            store:
              library: store_csv
              container: c1
              selection: "regex : '^m', decomposition : /d.json"
              flush: "5s"
              path: "/two"
            plugins: [[meminfo, "1s", "0s"], [vmstat, "1s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
            advertises: "3s"
        "#,
    );
}

#[test]
fn sampler_that_is_removed_before_it_advertises_is_not_collected() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: Main
        variant: Advertise
        latencies: 29670243
        faults:
          - { at: 1.768499, fault: Toggled, on: [sampler-6] }
        healed: 95.0
        "#,
    );
}

#[test]
fn removed_sampler_with_another_host_name_is_recognized_by_its_sets() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Aliased
        latencies: 44378805
        standby: true
        faults:
          - { at: 0.622171, fault: Toggled, on: [sampler-6] }
        healed: 95.0
        "#,
    );
}

#[test]
fn aggregator_whose_peers_the_file_lacks_collects_nothing_twice() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Peers
        latencies: 50740356
        origin: GeneratedFiles
        earlier:
          Drawn:
            peers: 4
            splits_last_peer: true
            port: 10003
            reconnect: "2s"
            updaters:
              -
                interval: "2s"
                offset: "100ms"
                mode: auto
                producers: ".*-[13]-ep$"
                perm: "0750"
                sets: [[meminfo, schema]]
            listener: "^node"
            plugins: [[meminfo, "1s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
        later:
          Drawn:
            peers: 2
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "2s", mode: onchange, sets: [] }]
            plugins: [[meminfo, "1s", "50ms"], [vmstat, "1s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
            advertises: "3s"
        "#,
    );
}

#[test]
fn restart_of_a_producer_is_dropped_once_it_delivers() {
    replay(
        judge_status,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Aliased
        latencies: 50216077
        faults:
          - { at: 41.363477, fault: Hanging, on: [l3-agg] }
          - { at: 100.018005, fault: Hanging, on: [sampler-2] }
          - { at: 128.632026, fault: Hanging, on: [l2-agg-1] }
          - { at: 129.575535, fault: Dead, on: [l1-agg-1] }
          - { at: 195.901674, fault: Hanging, on: [sampler-3] }
        healed: 220.0
        "#,
    );
}

#[test]
fn retired_producer_does_not_suspend_boosts_again_and_again() {
    replay(
        judge_initial_state,
        r#"
        version: V45
        latencies: 85088531
        first:
          -
            peers: 2
            port: 10002
            reconnect: "1s"
            updaters:
              -
                interval: "1s"
                offset: "0s"
                mode: auto
                producers: ".*-[13]-ep$"
                perm: "0750"
                sets: [[".*", inst]]
            store: { library: store_sos, selection: "regex : '^m', decomposition : /d.json", flush: "5s", path: "/two" }
            plugins: [[vmstat, "2s", "50ms"]]
            schema: meminfo
            config: "'instance=x schema=SCHEMA'"
          - { drained: aggregator-2, standby: true }
        steps:
          - { Foreign: [sampler-1, "env A=9"] }
          - { Foreign: [sampler-1, "advertiser_start name=adv host=agg-1 xprt=sock port=10101 reconnect=1s"] }
          - { Wait: { us: 20000 } }
        last:
          -
            peers: 4
            splits_last_peer: true
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "2s", mode: push, perm: "0770", sets: [[meminfo, schema]] }]
            listener: "^node"
            plugins: [[meminfo, "2s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
          - { drained: null, standby: true }
        last_maestro: NewWithoutCheckpoint
        "#,
    );
}
