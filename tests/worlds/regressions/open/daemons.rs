//! Histories after which a daemon crashes, or keeps a wrong configuration.

use crate::configuration::initial_states::judge_initial_state;
use crate::configuration::initial_states::judge_maestros_own_state;
use crate::harness::replay::replay;

#[test]
#[ignore = "after an interrupted `load`, maestro sends a fatal `term`"]
fn interrupted_load_of_a_store_crashes_no_daemon() {
    replay(
        judge_initial_state,
        r#"
        version: V44
        latencies: 1
        first:
          - peers: 2
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "1s", offset: "0s", mode: pull, perm: "0770", sets: [["^node", inst], [v, schema]] }]
            plugins: [[meminfo, "2s", "50ms"], [meminfo, "2s", "50ms"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
            environment: "A=2"
          - { drained: aggregator-1, standby: true }
        steps:
          - { Pass: { interrupted: null } }
          - RestartWithCheckpoint:
              - peers: 3
                splits_last_peer: true
                port: 10003
                reconnect: "2s"
                rail: 1
                unreported_option: "perm : '0750'"
                updaters:
                  - interval: "2s"
                    offset: "100ms"
                    mode: push
                    producers: "node-[2-3]-ep"
                    sets: [["^node", inst], [v, schema]]
                  - { interval: "1s", offset: "0s", mode: auto, perm: "0770", sets: [["^node", inst], [v, schema]] }
                store: { library: store_sos, container: c1, selection: "schema : meminfo", flush: "5s", path: "/two" }
                plugins: [[meminfo, "2s", "50ms"]]
                schema: meminfo
                config: "{ schema : SCHEMA }"
                environment: "A=2"
              - { drained: aggregator-1, standby: false }
          - { Pass: { interrupted: [aggregator-1, 1] } }
        last:
          - null
          - { drained: aggregator-1, standby: true }
        last_maestro: NewWithoutCheckpoint
        "#,
    );
}

#[test]
#[ignore = "after an interrupted `load`, maestro sends a fatal `term`"]
fn interrupted_first_configuration_crashes_no_daemon() {
    replay(
        judge_initial_state,
        r#"
        version: V44
        latencies: 1
        first:
          - peers: 3
            port: 10003
            reconnect: "2s"
            updaters:
              - interval: "1s"
                offset: "0s"
                mode: pull
                producers: ".*-[13]-ep$"
                perm: "0750"
                sets: [[".*", inst]]
            store: { library: store_sos, container: c2, selection: "schema : meminfo", flush: "5s", path: "/two" }
            plugins: [[meminfo, "1s", "0s"], [meminfo, "1s", "50ms"]]
            schema: other
            config: "'schema=SCHEMA'"
            environment: "A=2"
          - { drained: aggregator-2, standby: true }
        steps:
          - { Pass: { interrupted: [aggregator-1, 5] } }
        last:
          - null
          - { drained: null, standby: false }
        last_maestro: NewWithCheckpoint
        "#,
    );
}

#[test]
#[ignore = "two restarts are taken for crashes, and the policy is never retried"]
pub(crate) fn two_restarts_disable_no_policy() {
    replay(
        judge_initial_state,
        r#"
        version: V45
        latencies: 1
        first:
          - peers: 3
            port: 10003
            reconnect: "2s"
            updaters:
              - { interval: "1s", offset: "100ms", mode: push, producers: ".*-[13]-ep$", sets: [[meminfo, schema]] }
            store:
              library: store_sos
              selection: "regex : '^m', decomposition : /d.json"
              flush: "10s"
              perm: "0750"
              path: "/two"
            plugins: [[vmstat, "1s", "50ms"], [vmstat, "2s", "0s"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
          - { drained: aggregator-1, standby: false }
        steps:
          - { Pass: { interrupted: null } }
          - { DaemonRestarts: aggregator-1 }
          - { Pass: { interrupted: [sampler-1, 4] } }
          - { DaemonRestarts: aggregator-1 }
        last:
          - null
          - { drained: aggregator-2, standby: false }
        last_maestro: Same
        "#,
    );
}

#[test]
#[ignore = "two restarts are taken for crashes, and the policy is never retried"]
fn two_restarts_disable_no_policy_on_4_4() {
    replay(
        judge_initial_state,
        r#"
        version: V44
        latencies: 1
        first:
          - peers: 3
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "0s", mode: pull, producers: "node-[2-3]-ep", sets: [[".*", inst]] }]
            store: { library: store_sos, selection: "schema : meminfo", flush: "10s", perm: "0750", path: "/one" }
            plugins: [[vmstat, "2s", "50ms"], [vmstat, "2s", "0s"]]
            schema: other
            config: "'schema=SCHEMA'"
          - { drained: aggregator-1, standby: false }
        steps:
          - { Pass: { interrupted: null } }
          - { DaemonRestarts: aggregator-1 }
          - { Pass: { interrupted: null } }
          - { DaemonRestarts: aggregator-1 }
        last:
          - null
          - { drained: aggregator-2, standby: true }
        last_maestro: Same
        "#,
    );
}

#[test]
#[ignore = "maestro keeps starting a plugin that has refused its `config`, and reports no rejection"]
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
#[ignore = "maestro repeats a `load` that has no effect, and reports no rejection"]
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
#[ignore = "maestro has not recorded the options that it sent just before it stopped"]
fn config_that_changes_while_maestro_is_down_is_applied() {
    replay(
        judge_maestros_own_state,
        r#"
        version: V45
        latencies: 87364555
        first:
          - peers: 3
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "1s", mode: onchange, perm: "0750", sets: [] }]
            plugins: [[vmstat, "2s", "0s"], [vmstat, "2s", "50ms"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
          - { drained: aggregator-2, standby: false }
        steps:
          - { Pass: { interrupted: null } }
          - Reconfigure:
              - peers: 3
                port: 10003
                reconnect: "2s"
                rail: 2
                updaters:
                  - { interval: "2s", mode: pull, sets: [["^node", inst], [v, schema]] }
                  - { interval: "2s", offset: "0s", mode: push, perm: "0750", sets: [] }
                subscribes: true
                listener: ""
                store: { library: store_csv, selection: "schema : meminfo", flush: "5s", path: "/one" }
                plugins: [[meminfo, "2s", "50ms"]]
                schema: other
                config: "{ schema : SCHEMA }"
                environment: "B=1"
              - { drained: null, standby: false }
        last:
          - peers: 4
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "1s", mode: pull, sets: [[meminfo, schema]] }]
            plugins: [[meminfo, "1s", "50ms"]]
            schema: other
            config: "'instance=x schema=SCHEMA'"
          - { drained: aggregator-1, standby: true }
        last_maestro: NewWithCheckpoint
        "#,
    );
}
