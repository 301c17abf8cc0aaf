//! Edits that reach several daemons at once.

use crate::configuration::initial_states::judge_initial_state;
use crate::configuration::initial_states::judge_maestros_own_state;
use crate::harness::replay::replay;

#[test]
fn drained_store_that_has_seen_earlier_metrics_is_reported() {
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

#[test]
fn reload_avoids_the_ticks_of_an_outdated_updater() {
    replay(
        judge_initial_state,
        r#"
        version: Main
        latencies: 70369883
        first:
          -
            peers: 4
            port: 10003
            reconnect: "2s"
            updaters:
              -
                interval: "1s"
                offset: "100ms"
                mode: pull
                producers: ".*-[13]-ep$"
                perm: "0770"
                sets: [[meminfo, schema]]
            plugins: [[meminfo, "1s", "50ms"]]
            schema: other
            config: "'schema=SCHEMA'"
          - { drained: aggregator-1, standby: false }
        steps:
          -
            Reconfigure:
              -
                peers: 3
                splits_last_peer: true
                port: 10003
                reconnect: "1s"
                rail: 1
                unreported_option: "perm : '0770'"
                updaters: [{ interval: "2s", mode: pull, producers: ".*-[13]-ep$", perm: "0770", sets: [] }]
                subscribes: true
                listener: "^node"
                plugins: [[vmstat, "1s", "50ms"], [vmstat, "2s", "50ms"]]
                schema: meminfo
                config: "'schema=SCHEMA'"
                environment: "A=2"
              - { drained: aggregator-2, standby: false }
          - { Pass: { interrupted: [aggregator-1, 470] } }
          -
            Reconfigure:
              -
                peers: 2
                port: 10003
                reconnect: "2s"
                rail: 1
                updaters:
                  -
                    interval: "2s"
                    offset: "0s"
                    mode: onchange
                    producers: ".*-[13]-ep$"
                    sets: [[meminfo, schema]]
                store: { library: store_sos, selection: "schema : vmstat", flush: "5s", path: "/one" }
                plugins: [[meminfo, "1s", "0s"]]
                schema: meminfo
                config: "'instance=x schema=SCHEMA'"
                advertises: "3s"
                environment: "A=2"
              - { drained: aggregator-2, standby: true }
          - { Pass: { interrupted: null } }
        last:
          - null
          - { drained: aggregator-2, standby: false }
        last_maestro: NewWithCheckpoint
        "#,
    );
}

#[test]
fn plugin_is_unloaded_between_the_ticks_of_a_removed_policy() {
    replay(
        judge_initial_state,
        r#"
        version: Main
        latencies: 33507396
        first:
          -
            peers: 3
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "0s", mode: pull, perm: "0770", sets: [[".*", inst]] }]
            subscribes: true
            store: { library: store_csv, selection: "schema : meminfo", flush: "10s", perm: "0770", path: "/one" }
            plugins: [[meminfo, "1s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
          - { drained: null, standby: true }
        steps:
          - OtherAggregatorFails
          - { Pass: { interrupted: [aggregator-1, 944] } }
          -
            Reconfigure:
              -
                peers: 2
                splits_last_peer: true
                port: 10002
                reconnect: "2s"
                rail: 2
                unreported_option: "perm : '0770'"
                updaters:
                  - { interval: "2s", offset: "100ms", mode: pull, producers: ".*-[13]-ep$", perm: "0770", sets: [] }
                subscribes: true
                plugins: [[vmstat, "2s", "50ms"]]
                schema: meminfo
                config: "{ schema : SCHEMA }"
                advertises: "3s"
                environment: "B=1"
              - { drained: null, standby: true }
          - { Pass: { interrupted: null } }
        last:
          - null
          - { drained: aggregator-2, standby: false }
        last_maestro: NewWithCheckpoint
        "#,
    );
}

#[test]
fn removed_subscription_is_no_external_change() {
    replay(
        judge_maestros_own_state,
        r#"
        version: V44
        latencies: 42544391
        first:
          -
            peers: 2
            port: 10002
            reconnect: "1s"
            unreported_option: "perm : '0750'"
            updaters: [{ interval: "2s", mode: push, perm: "0750", sets: [["^node", inst], [v, schema]] }]
            plugins: [[vmstat, "2s", "0s"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
          - { drained: null, standby: false }
        steps:
          - { Pass: { interrupted: null } }
          - { Pass: { interrupted: [aggregator-1, 696] } }
          - { Wait: { us: 1200000 } }
          -
            RestartWithCheckpoint:
              -
                peers: 4
                splits_last_peer: true
                port: 10003
                reconnect: "2s"
                unreported_option: "cache_ip : true"
                updaters:
                  -
                    interval: "1s"
                    offset: "0s"
                    mode: onchange
                    producers: ".*-[13]-ep$"
                    perm: "0770"
                    sets: [[".*", inst]]
                  -
                    interval: "2s"
                    offset: "100ms"
                    mode: pull
                    producers: "node-[2-3]-ep"
                    sets: [["^node", inst], [v, schema]]
                listener: ""
                store:
                  library: store_sos
                  container: c2
                  selection: "regex : '^m', decomposition : /d.json"
                  flush: "10s"
                  perm: "0750"
                  path: "/one"
                plugins: [[meminfo, "1s", "0s"], [vmstat, "1s", "50ms"]]
                schema: other
                config: "{ schema : SCHEMA }"
                advertises: "1s"
              - { drained: aggregator-2, standby: true }
          - { Pass: { interrupted: [aggregator-1, 272] } }
          -
            Reconfigure:
              -
                peers: 2
                port: 10003
                reconnect: "2s"
                unreported_option: "perm : '0750'"
                updaters:
                  -
                    interval: "1s"
                    offset: "0s"
                    mode: auto
                    producers: "node-[2-3]-ep"
                    perm: "0770"
                    sets: [[".*", inst]]
                  - { interval: "2s", offset: "0s", mode: pull, sets: [["^node", inst], [v, schema]] }
                subscribes: true
                plugins: [[vmstat, "2s", "50ms"]]
                schema: meminfo
                config: "'schema=SCHEMA'"
                advertises: "3s"
              - { drained: null, standby: true }
        last:
          -
            peers: 3
            port: 10003
            reconnect: "1s"
            updaters:
              - { interval: "2s", offset: "0s", mode: onchange, producers: "node-[2-3]-ep", sets: [[meminfo, schema]] }
            plugins: [[vmstat, "1s", "0s"], [vmstat, "1s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
            environment: "A=1"
          - { drained: null, standby: true }
        last_maestro: Same
        "#,
    );
}
