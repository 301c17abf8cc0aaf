//! Plugins that a daemon rejects, or that change while maestro watches them.

use crate::configuration::initial_states::judge_initial_state;
use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;
use crate::reporting::truth::judge_truth;

#[test]
fn plugin_with_a_refused_config_is_reported_after_a_lost_checkpoint() {
    replay(
        judge_initial_state,
        r#"
        version: V45
        latencies: 1
        first:
          - peers: 3
            splits_last_peer: true
            port: 10003
            reconnect: "2s"
            rail: 1
            unreported_option: "perm : '0750'"
            updaters: [{ interval: "1s", mode: auto, sets: [] }]
            listener: ""
            plugins: [[meminfo, "2s", "0s"], [meminfo, "1s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
          - { drained: null, standby: true }
        steps:
          - { RestartWithCheckpoint: [null, { drained: null, standby: true }] }
          - { Foreign: [sampler-1, "load name=net plugin=store_csv"] }
          - { Wait: { us: 100 } }
          - RestartWithoutCheckpoint
          - { Wait: { us: 100 } }
          - { Foreign: [sampler-1, "prdcr_stop name=node-2-ep"] }
          - { Wait: { us: 20000 } }
          - { Foreign: [sampler-1, "stop name=vmstat"] }
          - { Foreign: [sampler-1, "updtr_prdcr_add name=updtr_0.1 regex=node"] }
          - { Foreign: [sampler-1, "strgp_start name=policy"] }
          - { Foreign: [aggregator-1, "prdcr_start_regex regex=^node-1-ep$"] }
          - { DaemonRestarts: sampler-1 }
          - { Foreign: [sampler-1, "load name=op-plugin plugin=store_csv"] }
          - { Foreign: [sampler-1, "strgp_prdcr_add name=policy regex=^node"] }
          - { Foreign: [aggregator-1, "prdcr_listen_del name=listen"] }
          - RestartWithoutCheckpoint
        last:
          - peers: 4
            splits_last_peer: true
            port: 10002
            reconnect: "1s"
            unreported_option: "cache_ip : true"
            updaters:
              - interval: "2s"
                offset: "0s"
                mode: auto
                producers: ".*-[13]-ep$"
                perm: "0770"
                sets: [["^node", inst], [v, schema]]
            subscribes: true
            listener: ""
            store: { library: store_csv, container: c2, selection: "schema : meminfo", perm: "0770", path: "/one" }
            plugins: [[meminfo, "2s", "50ms"]]
            schema: other
            config: "'instance=x schema=SCHEMA'"
            advertises: "1s"
            environment: "A=1"
          - { drained: null, standby: false }
        last_maestro: NewWithoutCheckpoint
        "#,
    );
}

#[test]
fn plugin_whose_library_another_client_has_loaded_is_reported() {
    replay(
        judge_initial_state,
        r#"
        version: V45
        latencies: 1
        first:
          - peers: 2
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "0s", mode: pull, sets: [[meminfo, schema]] }]
            plugins: [[vmstat, "2s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
          - { drained: aggregator-1, standby: false }
        steps:
          - { Foreign: [sampler-1, "load name=vmstat plugin=vmstat"] }
        last:
          - null
          - { drained: aggregator-1, standby: true }
        last_maestro: NewWithCheckpoint
        "#,
    );
}

#[test]
fn late_change_of_an_interval_is_no_clock_error() {
    replay(
        judge_initial_state,
        r#"
        version: Main
        latencies: 77261268
        first:
          -
            peers: 2
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "2s", offset: "100ms", mode: pull, perm: "0750", sets: [] }]
            plugins: [[vmstat, "2s", "0s"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
          - { drained: null, standby: true }
        steps:
          -
            Reconfigure:
              -
                peers: 2
                splits_last_peer: true
                port: 10003
                reconnect: "2s"
                rail: 1
                unreported_option: "perm : '0770'"
                updaters: [{ interval: "1s", mode: pull, perm: "0750", sets: [] }]
                store: { library: store_sos, container: c2, selection: "schema : vmstat", perm: "0770", path: "/one" }
                plugins: [[meminfo, "2s", "50ms"], [meminfo, "2s", "50ms"]]
                schema: other
                config: "'schema=SCHEMA'"
                environment: "A=2"
              - { drained: aggregator-1, standby: true }
          - { Wait: { us: 1200000 } }
        last:
          -
            peers: 3
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "2s", offset: "0s", mode: push, producers: ".*-[13]-ep$", sets: [[".*", inst]] }]
            store:
              library: store_sos
              container: c2
              selection: "schema : vmstat"
              flush: "5s"
              perm: "0750"
              path: "/one"
            plugins: [[vmstat, "1s", "50ms"], [vmstat, "1s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
          - { drained: aggregator-2, standby: false }
        last_maestro: Same
        "#,
    );
}

#[test]
fn stopped_plugin_is_restarted_soon_after_its_repair() {
    replay(
        judge_truth,
        r#"
        version: V45
        variant: Peers
        latencies: 2896014
        three_instances: false
        background: NodesAreOff
        change: { PluginFails: meminfo }
        from_start: false
        interval_s: 10
        keeps_maestro: false
        remedy: RestartNodes
        jobs: []
        "#,
    );
}

#[test]
fn refused_restart_of_a_plugin_is_reported_only_while_it_lasts() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: basic-current }
        version: Main
        variant: Aliased
        latencies: 92105190
        three_instances: true
        faults:
          - { at: 88.002808, until: 107.064688, fault: { Refusing: start }, on: [sampler-1] }
          - { at: 103.996967, fault: { SampleEvery: 2 } }
        healed: 110.0
        "#,
    );
}

#[test]
fn plugin_that_is_rejected_once_has_not_stopped() {
    replay(
        judge_initial_state,
        r#"
        version: Main
        latencies: 26887854
        first:
          -
            peers: 3
            port: 10002
            reconnect: "2s"
            updaters:
              - { interval: "2s", offset: "100ms", mode: pull, perm: "0750", sets: [["^node", inst], [v, schema]] }
            plugins: [[meminfo, "2s", "0s"], [vmstat, "2s", "0s"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
          - { drained: aggregator-1, standby: true }
        steps:
          - { Pass: { interrupted: null } }
        last:
          -
            peers: 3
            splits_last_peer: true
            port: 10002
            reconnect: "1s"
            updaters:
              - { interval: "1s", mode: onchange, producers: "node-[2-3]-ep", perm: "0750", sets: [[meminfo, schema]] }
            store:
              library: store_csv
              container: c2
              selection: "schema : meminfo"
              flush: "10s"
              perm: "0770"
              path: "/two"
            plugins: [[vmstat, "2s", "0s"], [meminfo, "2s", "50ms"]]
            schema: other
            config: "{ schema : SCHEMA }"
          - { drained: aggregator-1, standby: false }
        last_maestro: NewWithCheckpoint
        "#,
    );
}
