//! Histories after which a daemon keeps a wrong state.

use crate::configuration::initial_states::judge_initial_state;
use crate::configuration::initial_states::judge_maestros_own_state;
use crate::harness::replay::replay;

#[test]
#[ignore = "its policy keeps the metrics of its first set, and nothing reports that before the failover"]
fn drained_store_that_has_seen_earlier_metrics_can_take_over() {
    replay(
        judge_initial_state,
        r#"
        version: V45
        latencies: 78171347
        first:
          -
            peers: 2
            splits_last_peer: true
            port: 10003
            reconnect: "1s"
            updaters:
              - { interval: "2s", offset: "100ms", mode: onchange, perm: "0750", sets: [["^node", inst], [v, schema]] }
            plugins: [[vmstat, "2s", "50ms"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
          - { drained: null, standby: false }
        steps:
          - { Pass: { interrupted: null } }
        last:
          -
            peers: 3
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "1s", offset: "0s", mode: push, sets: [[meminfo, schema]] }]
            store:
              library: store_csv
              container: c1
              selection: "schema : meminfo"
              flush: "10s"
              perm: "0750"
              path: "/one"
            plugins: [[meminfo, "1s", "0s"], [meminfo, "1s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
          - { drained: aggregator-2, standby: false }
        last_maestro: NewWithCheckpoint
        "#,
    );
}

#[test]
#[ignore = "the checkpoint predates the producers, and ldmsd does not report their `perm`"]
fn permission_of_a_killed_maestro_is_reverted_with_its_edit() {
    replay(
        judge_maestros_own_state,
        r#"
        version: V44
        latencies: 7660001
        first:
          -
            peers: 4
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "1s", offset: "100ms", mode: onchange, sets: [] }]
            plugins: [[vmstat, "1s", "0s"], [meminfo, "1s", "0s"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
          - { drained: null, standby: true }
        steps:
          -
            RestartWithCheckpoint:
              -
                peers: 3
                port: 10002
                reconnect: "2s"
                rail: 2
                unreported_option: "perm : '0770'"
                updaters:
                  - { interval: "1s", offset: "100ms", mode: onchange, sets: [[meminfo, schema]] }
                  -
                    interval: "2s"
                    offset: "100ms"
                    mode: onchange
                    producers: "node-[2-3]-ep"
                    perm: "0770"
                    sets: []
                subscribes: true
                listener: ""
                plugins: [[vmstat, "1s", "50ms"], [vmstat, "2s", "50ms"]]
                schema: meminfo
                config: "'schema=SCHEMA'"
                advertises: "1s"
              - { drained: null, standby: true }
          - { Wait: { us: 1200000 } }
          -
            Reconfigure:
              -
                peers: 3
                splits_last_peer: true
                port: 10003
                reconnect: "2s"
                unreported_option: "perm : '0750'"
                updaters: [{ interval: "2s", mode: onchange, perm: "0770", sets: [[".*", inst]] }]
                subscribes: true
                plugins: [[meminfo, "1s", "0s"]]
                schema: meminfo
                config: "{ schema : SCHEMA }"
                environment: "B=1"
              - { drained: null, standby: true }
        last:
          - null
          - { drained: null, standby: false }
        last_maestro: NewWithCheckpoint
        "#,
    );
}
