//! Daemons with a history of other clients, restarts and edits.

use crate::configuration::initial_states::{judge_initial_state, judge_maestros_own_state};
use crate::harness::replay::replay;

#[test]
fn short_history_on_4_4_converges() {
    replay(
        judge_initial_state,
        r#"
        version: V44
        latencies: 1
        first:
          - peers: 2
            port: 10003
            reconnect: "2s"
            unreported_option: "perm : '0750'"
            updaters: [{ interval: "1s", mode: pull, producers: "node-[2-3]-ep", sets: [["^node", inst], [v, schema]] }]
            subscribes: true
            plugins: [[meminfo, "2s", "0s"], [meminfo, "2s", "0s"]]
            schema: meminfo
            config: "'instance=x schema=SCHEMA'"
            advertises: "1s"
            environment: "B=1"
          - { drained: null, standby: false }
        steps:
          - { Foreign: [aggregator-1, "updtr_stop name=updtr_0.1"] }
          - { RestartWithCheckpoint: [null, { drained: null, standby: false }] }
          - { Wait: { us: 1200000 } }
          - Reconfigure:
              - peers: 3
                port: 10003
                reconnect: "2s"
                updaters:
                  - interval: "1s"
                    offset: "0s"
                    mode: onchange
                    producers: ".*-[13]-ep$"
                    sets: [["^node", inst], [v, schema]]
                store:
                  library: store_sos
                  container: c2
                  selection: "regex : '^m', decomposition : /d.json"
                  perm: "0770"
                  path: "/two"
                plugins: [[meminfo, "2s", "50ms"]]
                schema: meminfo
                config: "{ schema : SCHEMA }"
                advertises: "1s"
                environment: "A=2"
              - { drained: null, standby: true }
          - { Pass: { interrupted: [aggregator-1, 10] } }
          - { Foreign: [aggregator-1, "prdcr_listen_del name=listen"] }
          - { Foreign: [aggregator-1, "strgp_add name=op-policy plugin=store_csv container=op schema=meminfo"] }
          - { Foreign: [aggregator-1, "prdcr_subscribe regex=.* stream=op"] }
          - { Wait: { us: 100 } }
        last:
          - null
          - { drained: aggregator-1, standby: false }
        last_maestro: Same
        "#,
    );
}

#[test]
fn long_history_on_4_4_converges() {
    replay(
        judge_initial_state,
        r#"
        version: V44
        latencies: 1
        first:
          - peers: 3
            splits_last_peer: true
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "1s", offset: "0s", mode: pull, producers: ".*-[13]-ep$", perm: "0770", sets: [] }]
            subscribes: true
            plugins: [[meminfo, "1s", "50ms"], [meminfo, "1s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
            advertises: "1s"
            environment: "A=2"
          - { drained: aggregator-1, standby: false }
        steps:
          - Reconfigure:
              - peers: 4
                splits_last_peer: true
                port: 10002
                reconnect: "2s"
                unreported_option: "perm : '0770'"
                updaters: [{ interval: "2s", mode: auto, perm: "0750", sets: [[".*", inst]] }]
                subscribes: true
                listener: ""
                store:
                  library: store_sos
                  container: c1
                  selection: "regex : '^m', decomposition : /d.json"
                  flush: "10s"
                  path: "/two"
                plugins: [[meminfo, "1s", "0s"], [vmstat, "1s", "0s"]]
                schema: meminfo
                config: "'schema=SCHEMA'"
                environment: "A=1"
              - { drained: aggregator-1, standby: true }
          - { DaemonRestarts: aggregator-1 }
          - { Foreign: [sampler-1, "updtr_match_del name=updtr_0_aggregator-1 regex=.* match=inst"] }
          - { RestartWithCheckpoint: [null, { drained: null, standby: true }] }
          - { Foreign: [sampler-1, "load name=op-plugin plugin=meminfo"] }
          - { Wait: { us: 1200000 } }
          - { RestartWithCheckpoint: [null, { drained: null, standby: false }] }
          - OtherAggregatorFails
          - { Foreign: [aggregator-1, "updtr_stop name=updtr_0.1"] }
          - { Wait: { us: 20000 } }
          - { Foreign: [sampler-1, "prdcr_del name=node-3-ep"] }
          - { Pass: { interrupted: [aggregator-1, 10] } }
          - { Foreign: [sampler-1, "prdcr_listen_add name=op-listen regex=^x"] }
        last:
          - null
          - { drained: null, standby: true }
        last_maestro: Same
        "#,
    );
}

#[test]
fn long_history_on_4_5_converges() {
    replay(
        judge_initial_state,
        r#"
        version: V45
        latencies: 1
        first:
          - peers: 4
            port: 10003
            reconnect: "2s"
            rail: 1
            unreported_option: "perm : '0750'"
            updaters:
              - { interval: "2s", offset: "0s", mode: pull, producers: "node-[2-3]-ep", sets: [[meminfo, schema]] }
              - { interval: "2s", offset: "100ms", mode: pull, perm: "0770", sets: [] }
            subscribes: true
            plugins: [[meminfo, "1s", "50ms"], [meminfo, "1s", "50ms"]]
            schema: other
            config: "{ schema : SCHEMA }"
            environment: "A=2"
          - { drained: null, standby: false }
        steps:
          - { Wait: { us: 20000 } }
          - { Wait: { us: 100 } }
          - RestartWithoutCheckpoint
          - { Foreign: [aggregator-1, "updtr_match_del name=op-updtr regex=.* match=schema"] }
          - { Wait: { us: 20000 } }
          - { Pass: { interrupted: [sampler-1, 3] } }
          - { Foreign: [sampler-1, "load name=meminfo plugin=meminfo"] }
          - { Foreign: [aggregator-1, "prdcr_listen_add name=listen"] }
          - OtherAggregatorFails
          - OtherAggregatorFails
          - { Foreign: [aggregator-1, "prdcr_subscribe regex=.* stream=op"] }
          - { Wait: { us: 1200000 } }
          - Reconfigure:
              - peers: 2
                port: 10003
                reconnect: "1s"
                rail: 1
                unreported_option: "perm : '0770'"
                updaters:
                  - { interval: "2s", offset: "0s", mode: push, perm: "0750", sets: [["^node", inst], [v, schema]] }
                subscribes: true
                listener: "^node"
                store:
                  library: store_sos
                  container: c2
                  selection: "regex : '^m', decomposition : /d.json"
                  perm: "0770"
                  path: "/one"
                plugins: [[vmstat, "2s", "0s"]]
                schema: meminfo
                config: "{ schema : SCHEMA }"
              - { drained: null, standby: true }
          - { Foreign: [sampler-1, "term name=csv"] }
          - { Foreign: [aggregator-1, "advertiser_del name=adv-agg-1"] }
          - { Foreign: [sampler-1, "prdcr_del name=node-1-ep"] }
          - { Foreign: [sampler-1, "prdcr_stop name=node-3-ep"] }
          - { Foreign: [sampler-1, "updtr_stop name=updtr_0"] }
          - { Pass: { interrupted: [aggregator-1, 4] } }
          - RestartWithoutCheckpoint
          - { Wait: { us: 1200000 } }
        last:
          - peers: 3
            splits_last_peer: true
            port: 10003
            reconnect: "2s"
            unreported_option: "perm : '0770'"
            updaters:
              - { interval: "1s", mode: pull, perm: "0750", sets: [] }
              - { interval: "2s", offset: "0s", mode: onchange, perm: "0750", sets: [] }
            subscribes: true
            store: { library: store_sos, container: c2, selection: "schema : meminfo", flush: "5s", path: "/two" }
            plugins: [[meminfo, "1s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
            environment: "A=2"
          - { drained: null, standby: true }
        last_maestro: NewWithCheckpoint
        "#,
    );
}

#[test]
fn advertised_producer_of_a_peer_is_retired() {
    replay(
        judge_initial_state,
        r#"
        version: V45
        latencies: 1
        first:
          - peers: 2
            port: 10002
            reconnect: "2s"
            unreported_option: "cache_ip : true"
            updaters:
              - { interval: "1s", offset: "100ms", mode: pull, perm: "0750", sets: [["^node", inst], [v, schema]] }
            subscribes: true
            listener: "^node"
            plugins: [[meminfo, "2s", "50ms"]]
            schema: other
            config: "'schema=SCHEMA'"
            environment: "A=1"
          - { drained: aggregator-1, standby: true }
        steps:
          - { Pass: { interrupted: null } }
          - { Foreign: [sampler-1, "updtr_match_add name=boost-7 regex=meminfo match=schema"] }
          - { Foreign: [aggregator-1, "stop name=mem"] }
          - { Foreign: [sampler-1, "updtr_prdcr_del name=updtr_0_aggregator-1 regex=.*"] }
          - { Foreign: [sampler-1, "strgp_add name=policy plugin=op-plugin container=c1 schema=meminfo"] }
          - { Foreign: [aggregator-1, "term name=net"] }
          - { Foreign: [aggregator-1, "config name=mem producer=op instance=op/mem"] }
          - Reconfigure:
              - peers: 4
                splits_last_peer: true
                port: 10003
                reconnect: "2s"
                rail: 2
                unreported_option: "perm : '0750'"
                updaters:
                  - { interval: "1s", offset: "0s", mode: push, producers: "node-[2-3]-ep", sets: [[meminfo, schema]] }
                plugins: [[meminfo, "2s", "0s"], [vmstat, "1s", "50ms"]]
                schema: meminfo
                config: "'instance=x schema=SCHEMA'"
                advertises: "3s"
                environment: "A=2"
              - { drained: aggregator-1, standby: true }
          - { Foreign: [sampler-1, "stop name=net"] }
          - Reconfigure:
              - peers: 4
                splits_last_peer: true
                port: 10003
                reconnect: "1s"
                unreported_option: "perm : '0750'"
                updaters:
                  - interval: "2s"
                    offset: "0s"
                    mode: pull
                    producers: ".*-[13]-ep$"
                    perm: "0750"
                    sets: [[meminfo, schema]]
                  - interval: "2s"
                    mode: push
                    producers: ".*-[13]-ep$"
                    perm: "0770"
                    sets: [["^node", inst], [v, schema]]
                plugins: [[meminfo, "2s", "0s"]]
                schema: meminfo
                config: "'schema=SCHEMA'"
                advertises: "3s"
              - { drained: null, standby: false }
          - Foreign:
              - aggregator-1
              - "prdcr_add name=node-3-ep host=node-2 port=10003 xprt=sock type=passive reconnect=500000"
          - { DaemonRestarts: sampler-1 }
          - { Foreign: [sampler-1, "prdcr_listen_add name=op-listen"] }
          - { Foreign: [aggregator-1, "config name=csv producer=op instance=op/csv"] }
          - { DaemonRestarts: aggregator-1 }
          - { Wait: { us: 1200000 } }
          - { Pass: { interrupted: null } }
          - { Pass: { interrupted: [sampler-1, 4] } }
          - { Foreign: [sampler-1, "prdcr_start_regex regex=^(node-1-ep|node-2-ep)$"] }
          - { Foreign: [aggregator-1, "strgp_del name=op-policy"] }
          - { Foreign: [sampler-1, "updtr_add name=updtr_0 interval=1000000 offset=100000"] }
          - { Pass: { interrupted: null } }
        last:
          - peers: 4
            port: 10003
            reconnect: "1s"
            unreported_option: "perm : '0750'"
            updaters:
              - { interval: "2s", mode: pull, producers: "node-[2-3]-ep", sets: [[".*", inst]] }
              - interval: "1s"
                offset: "100ms"
                mode: push
                producers: ".*-[13]-ep$"
                sets: [["^node", inst], [v, schema]]
            subscribes: true
            listener: ""
            plugins: [[meminfo, "2s", "0s"], [vmstat, "2s", "50ms"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
          - { drained: null, standby: true }
        last_maestro: Same
        "#,
    );
}

#[test]
fn advertised_producer_of_a_peer_is_retired_after_a_shorter_history() {
    replay(
        judge_initial_state,
        r#"
        version: V45
        latencies: 1
        first:
          - peers: 2
            port: 10002
            reconnect: "2s"
            rail: 1
            unreported_option: "cache_ip : true"
            updaters:
              - { interval: "1s", mode: auto, producers: ".*-[13]-ep$", perm: "0770", sets: [[meminfo, schema]] }
              - { interval: "1s", offset: "100ms", mode: pull, sets: [[meminfo, schema]] }
            listener: "^node"
            plugins: [[vmstat, "2s", "0s"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
            environment: "B=1"
          - { drained: aggregator-1, standby: true }
        steps:
          - { Pass: { interrupted: null } }
          - { Foreign: [sampler-1, "prdcr_listen_del name=listen"] }
          - { Foreign: [aggregator-1, "term name=vmstat"] }
          - Reconfigure:
              - peers: 4
                port: 10003
                reconnect: "2s"
                updaters:
                  - { interval: "1s", offset: "100ms", mode: push, perm: "0750", sets: [] }
                  - interval: "2s"
                    offset: "100ms"
                    mode: pull
                    producers: "node-[2-3]-ep"
                    perm: "0770"
                    sets: [[meminfo, schema]]
                subscribes: true
                store:
                  library: store_sos
                  selection: "regex : '^m', decomposition : /d.json"
                  perm: "0770"
                  path: "/two"
                plugins: [[meminfo, "2s", "0s"]]
                schema: meminfo
                config: "{ schema : SCHEMA }"
                advertises: "3s"
                environment: "B=1"
              - { drained: null, standby: false }
          - Reconfigure:
              - peers: 2
                splits_last_peer: true
                port: 10003
                reconnect: "1s"
                unreported_option: "cache_ip : true"
                updaters:
                  - interval: "1s"
                    offset: "100ms"
                    mode: push
                    producers: ".*-[13]-ep$"
                    perm: "0750"
                    sets: [[meminfo, schema]]
                  - interval: "2s"
                    offset: "0s"
                    mode: auto
                    producers: "node-[2-3]-ep"
                    perm: "0750"
                    sets: [[".*", inst]]
                subscribes: true
                listener: ""
                plugins: [[meminfo, "1s", "50ms"], [vmstat, "1s", "0s"]]
                schema: meminfo
                config: "'schema=SCHEMA'"
                advertises: "1s"
                environment: "A=1"
              - { drained: aggregator-1, standby: false }
          - { Foreign: [sampler-1, "load name=meminfo plugin=meminfo"] }
          - { Foreign: [sampler-1, "prdcr_del name=adv"] }
          - RestartWithoutCheckpoint
          - { Foreign: [sampler-1, "prdcr_del name=node-2-ep"] }
          - { Pass: { interrupted: null } }
          - RestartWithoutCheckpoint
          - { Foreign: [aggregator-1, "prdcr_listen_add name=op-listen regex=^x"] }
        last:
          - null
          - { drained: null, standby: false }
        last_maestro: NewWithoutCheckpoint
        "#,
    );
}

#[test]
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
fn two_restarts_disable_no_policy() {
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
