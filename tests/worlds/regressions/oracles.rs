//! Scenarios in which maestro is right, and which an oracle that demands too much rejects.

use crate::configuration::initial_states::judge_initial_state;
use crate::configuration::initial_states::judge_maestros_own_state;
use crate::failover::standby::judge_standbys;
use crate::harness::ldmsd_defects::LdmsdDefect;
use crate::harness::replay::replay;
use crate::harness::scenario_text::from_text;
use crate::harness::timeline::judge_timeline;

#[test]
fn no_failover_is_due_without_etcd() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: two-groups-current }
        version: V44
        variant: Aliased
        latencies: 86509136
        three_instances: true
        faults:
          - { at: 21.933579, until: 50.038088, fault: { Peer: EtcdDown } }
          - { at: 42.977236, until: 49.234936, fault: Hanging, on: [agg-b-2] }
          - { at: 49.87809, until: 84.490105, fault: Dead, on: [top] }
          - { at: 66.399907, fault: Toggled, on: [alpha-4] }
          - { at: 67.901986, until: 70.037458, fault: { Peer: { Stop: { instance: 3, resigns: false } } } }
          - { at: 72.481622, fault: { Meddling: 651 }, on: [agg-b-2] }
        healed: 110.354588
        "#,
    );
}

#[test]
fn overlapping_drains_may_cost_a_reconnection() {
    replay(
        judge_timeline,
        r#"
        cluster: Uneven
        version: Main
        variant: Sets
        latencies: 65563124
        by_sets: true
        faults:
          - { at: 47.654658, until: 55.246886, fault: Drained, on: [l1-agg-2] }
          - { at: 57.0676, fault: Drained, on: [l1-agg-3] }
          - { at: 72.371389, fault: Toggled, on: [small-3] }
          - { at: 89.150971, until: 105.327847, fault: { Refusing: updtr_start }, on: [l1-agg-2] }
        healed: 110.470519
        "#,
    );
}

#[test]
fn removed_producer_that_was_started_by_name_may_stay_on_the_development_branch() {
    replay(
        judge_initial_state,
        r#"
        version: Main
        latencies: 1
        first:
          - peers: 2
            port: 10003
            reconnect: "1s"
            rail: 1
            updaters:
              - { interval: "2s", mode: push, producers: "node-[2-3]-ep", perm: "0770", sets: [[meminfo, schema]] }
            store:
              library: store_sos
              container: c2
              selection: "regex : '^m', decomposition : /d.json"
              flush: "10s"
              perm: "0750"
              path: "/two"
            plugins: [[meminfo, "2s", "0s"], [meminfo, "2s", "0s"]]
            schema: other
            config: "'schema=SCHEMA'"
            environment: "A=2"
          - { drained: null, standby: false }
        steps:
          - { Pass: { interrupted: [sampler-1, 6] } }
          - Reconfigure:
              - peers: 3
                splits_last_peer: true
                port: 10003
                reconnect: "1s"
                unreported_option: "perm : '0770'"
                updaters:
                  - { interval: "2s", mode: pull, producers: ".*-[13]-ep$", sets: [["^node", inst], [v, schema]] }
                  - { interval: "1s", offset: "0s", mode: pull, perm: "0750", sets: [[meminfo, schema]] }
                plugins: [[meminfo, "2s", "50ms"]]
                schema: meminfo
                config: "'instance=x schema=SCHEMA'"
                advertises: "3s"
                environment: "B=1"
              - { drained: aggregator-1, standby: false }
          - { Wait: { us: 100 } }
          - { Foreign: [sampler-1, "prdcr_subscribe regex=.* stream=op"] }
          - { Foreign: [sampler-1, "advertiser_del name=adv-agg-1"] }
          - RestartWithCheckpoint:
              - peers: 4
                port: 10002
                reconnect: "1s"
                rail: 1
                updaters:
                  - { interval: "2s", mode: onchange, producers: "node-[2-3]-ep", perm: "0770", sets: [] }
                  - { interval: "1s", mode: push, perm: "0770", sets: [[".*", inst]] }
                subscribes: true
                listener: "^node"
                store: { library: store_csv, selection: "schema : vmstat", flush: "5s", perm: "0770", path: "/one" }
                plugins: [[meminfo, "1s", "50ms"]]
                schema: meminfo
                config: "'instance=x schema=SCHEMA'"
                environment: "A=1"
              - { drained: aggregator-2, standby: false }
          - { Foreign: [aggregator-1, "prdcr_listen_stop name=listen"] }
          - { Foreign: [sampler-1, "prdcr_stop name=node-2-ep"] }
          - { Foreign: [aggregator-1, "strgp_stop name=op-policy"] }
          - { RestartWithCheckpoint: [null, { drained: aggregator-2, standby: true }] }
          - { Foreign: [aggregator-1, "prdcr_listen_stop name=op-listen"] }
          - { Foreign: [aggregator-1, "strgp_prdcr_add name=policy regex=^node"] }
          - { Foreign: [aggregator-1, "prdcr_start name=adv"] }
          - { Wait: { us: 100 } }
          - { Foreign: [aggregator-1, "updtr_match_del name=updtr_1 regex=.* match=inst"] }
          - OtherAggregatorFails
          - { Foreign: [aggregator-1, "prdcr_start name=node-1-ep"] }
          - { Foreign: [aggregator-1, "strgp_del name=op-policy"] }
          - { Foreign: [aggregator-1, "term name=vmstat"] }
          - { RestartWithCheckpoint: [null, { drained: aggregator-1, standby: false }] }
          - { Foreign: [aggregator-1, "advertiser_del name=adv"] }
        last:
          - peers: 4
            splits_last_peer: true
            port: 10002
            reconnect: "2s"
            rail: 2
            unreported_option: "perm : '0750'"
            updaters:
              - { interval: "2s", offset: "100ms", mode: pull, sets: [[meminfo, schema]] }
              - { interval: "2s", offset: "100ms", mode: auto, perm: "0750", sets: [] }
            subscribes: true
            listener: ""
            store:
              library: store_sos
              container: c1
              selection: "regex : '^m', decomposition : /d.json"
              flush: "10s"
              path: "/two"
            plugins: [[vmstat, "2s", "50ms"], [meminfo, "2s", "0s"]]
            schema: other
            config: "'instance=x schema=SCHEMA'"
            advertises: "1s"
            environment: "A=1"
          - { drained: null, standby: true }
        last_maestro: NewWithCheckpoint
        "#,
    );
}

#[test]
fn producer_that_no_updater_selects_need_not_be_collected_after_a_crash() {
    replay(
        judge_maestros_own_state,
        r#"
        version: Main
        latencies: 1
        first:
          - peers: 4
            splits_last_peer: true
            port: 10003
            reconnect: "1s"
            rail: 1
            unreported_option: "cache_ip : true"
            updaters:
              - interval: "1s"
                offset: "0s"
                mode: auto
                producers: "node-[2-3]-ep"
                sets: [["^node", inst], [v, schema]]
              - interval: "1s"
                offset: "0s"
                mode: onchange
                producers: "node-[2-3]-ep"
                sets: [["^node", inst], [v, schema]]
            listener: ""
            store:
              library: store_csv
              container: c2
              selection: "regex : '^m', decomposition : /d.json"
              perm: "0770"
              path: "/one"
            plugins: [[meminfo, "1s", "0s"], [meminfo, "1s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
            environment: "A=2"
          - { drained: null, standby: false }
        steps:
          - { Pass: { interrupted: [aggregator-1, 6] } }
          - { Pass: { interrupted: null } }
          - { Pass: { interrupted: [aggregator-1, 3] } }
          - { Pass: { interrupted: null } }
        last:
          - peers: 2
            port: 10002
            reconnect: "1s"
            rail: 2
            unreported_option: "cache_ip : true"
            updaters: [{ interval: "2s", mode: pull, perm: "0750", sets: [[meminfo, schema]] }]
            listener: "^node"
            store:
              library: store_csv
              container: c2
              selection: "schema : vmstat"
              flush: "10s"
              perm: "0750"
              path: "/two"
            plugins: [[meminfo, "2s", "0s"], [vmstat, "1s", "0s"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
            advertises: "3s"
            environment: "A=1"
          - { drained: aggregator-1, standby: true }
        last_maestro: Same
        "#,
    );
}

#[test]
fn producer_that_no_updater_selects_need_not_be_collected_on_4_5() {
    replay(
        judge_maestros_own_state,
        r#"
        version: V45
        latencies: 1
        first:
          - peers: 3
            splits_last_peer: true
            port: 10002
            reconnect: "1s"
            rail: 1
            unreported_option: "perm : '0750'"
            updaters:
              - interval: "2s"
                offset: "100ms"
                mode: pull
                producers: "node-[2-3]-ep"
                perm: "0750"
                sets: [[".*", inst]]
              - { interval: "1s", mode: onchange, producers: ".*-[13]-ep$", perm: "0750", sets: [[meminfo, schema]] }
            listener: "^node"
            plugins: [[vmstat, "2s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
            environment: "B=1"
          - { drained: null, standby: true }
        steps:
          - Reconfigure:
              - peers: 3
                port: 10002
                reconnect: "2s"
                unreported_option: "perm : '0770'"
                updaters:
                  - { interval: "2s", mode: push, producers: ".*-[13]-ep$", perm: "0770", sets: [[meminfo, schema]] }
                  - { interval: "1s", mode: auto, perm: "0770", sets: [[".*", inst]] }
                subscribes: true
                plugins: [[meminfo, "2s", "50ms"]]
                schema: meminfo
                config: "'instance=x schema=SCHEMA'"
                environment: "A=1"
              - { drained: aggregator-1, standby: false }
          - { Pass: { interrupted: [aggregator-1, 15] } }
          - Reconfigure:
              - peers: 2
                port: 10003
                reconnect: "2s"
                rail: 2
                unreported_option: "cache_ip : true"
                updaters:
                  - interval: "2s"
                    offset: "0s"
                    mode: onchange
                    producers: ".*-[13]-ep$"
                    sets: [["^node", inst], [v, schema]]
                listener: "^node"
                store:
                  library: store_sos
                  container: c2
                  selection: "schema : vmstat"
                  flush: "5s"
                  perm: "0770"
                  path: "/two"
                plugins: [[vmstat, "2s", "0s"], [meminfo, "2s", "0s"]]
                schema: meminfo
                config: "{ schema : SCHEMA }"
                environment: "A=2"
              - { drained: aggregator-2, standby: true }
          - Reconfigure:
              - peers: 4
                splits_last_peer: true
                port: 10003
                reconnect: "1s"
                unreported_option: "cache_ip : true"
                updaters:
                  - { interval: "2s", offset: "100ms", mode: pull, producers: ".*-[13]-ep$", sets: [[".*", inst]] }
                plugins: [[meminfo, "2s", "50ms"]]
                schema: other
                config: "{ schema : SCHEMA }"
                advertises: "1s"
                environment: "A=2"
              - { drained: aggregator-2, standby: true }
          - { Pass: { interrupted: [aggregator-1, 10] } }
          - { Wait: { us: 1200000 } }
          - { Pass: { interrupted: null } }
          - { DaemonRestarts: aggregator-1 }
          - { Pass: { interrupted: null } }
        last:
          - peers: 3
            splits_last_peer: true
            port: 10002
            reconnect: "1s"
            rail: 1
            updaters:
              - { interval: "1s", offset: "100ms", mode: push, perm: "0750", sets: [] }
              - { interval: "1s", mode: pull, sets: [[meminfo, schema]] }
            subscribes: true
            plugins: [[vmstat, "2s", "0s"], [vmstat, "2s", "50ms"]]
            schema: other
            config: "'instance=x schema=SCHEMA'"
            environment: "A=1"
          - { drained: aggregator-1, standby: true }
        last_maestro: Same
        "#,
    );
}

#[test]
fn rows_of_the_heavy_sampler_may_be_reported_as_other_columns() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Sets
        latencies: 4
        three_instances: true
        max_daemons_per_step: 3
        slow: { l2-agg-1: 1.261093, sampler-2: 0.482704, sampler-5: 0.148364 }
        faults:
          - { at: 51.540001, until: 53.056667, fault: { Peer: { CutFromEtcd: 3 } } }
          - { at: 52.349285, until: 83.472298, fault: Drained, on: [l3-agg] }
          - { at: 71.11063, until: 71.760204, fault: { Peer: { Stop: { instance: 3, resigns: false } } } }
          - { at: 80.073274, fault: Drained, on: [l3-agg] }
          - { at: 82.685781, until: 83.91005, fault: { Peer: { Pause: 1 } } }
          - { at: 85.917552, until: 87.934452, fault: { Peer: { Stop: { instance: 1, resigns: false } } } }
          - { at: 86.726699, until: 104.494982, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
          - { at: 88.392185, fault: Drained, on: [l1-agg-3] }
          - { at: 103.843748, until: 108.750616, fault: { Peer: { CutFromEtcd: 2 } } }
        healed: 110.050552
        "#,
    );
}

#[test]
fn removed_producer_that_was_started_by_name_may_stay_and_is_counted() {
    let judgement = judge_initial_state(&from_text(
        r#"
        version: V45
        latencies: 1
        first:
          - peers: 2
            port: 10003
            reconnect: "1s"
            unreported_option: "perm : '0750'"
            updaters: [{ interval: "1s", offset: "100ms", mode: onchange, sets: [[meminfo, schema]] }]
            plugins: [[vmstat, "2s", "0s"], [meminfo, "2s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
            environment: "A=1"
          - { drained: aggregator-2, standby: false }
        steps:
          - { Wait: { us: 1200000 } }
          - OtherAggregatorFails
          - { Foreign: [aggregator-1, "prdcr_start name=node-1-ep"] }
        last:
          - peers: 2
            splits_last_peer: true
            port: 10003
            reconnect: "1s"
            rail: 1
            unreported_option: "cache_ip : true"
            updaters: [{ interval: "2s", offset: "0s", mode: pull, producers: "node-[2-3]-ep", sets: [[".*", inst]] }]
            listener: "^node"
            plugins: [[meminfo, "1s", "50ms"], [vmstat, "2s", "50ms"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
            advertises: "3s"
            environment: "A=2"
          - { drained: null, standby: false }
        last_maestro: NewWithCheckpoint
        "#,
    ));
    judgement.assert_passes();
    assert!(judgement.ldmsd_defects.contains_key(&LdmsdDefect::UndeletableProducer));
}

#[test]
fn failover_beside_drains_starts_at_once() {
    replay(
        judge_timeline,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Peers
        latencies: 97823679
        three_instances: true
        standby: true
        max_daemons_per_step: 3
        max_handovers: 2
        faults:
          - { at: 8.072562, until: 90.987519, fault: Drained, on: [l1-agg-2] }
          - { at: 29.020083, until: 65.069987, fault: { OutOfReach: { refuses: false } }, on: [sampler-1] }
          - { at: 34.18951, fault: { BrokenBatch: 675 }, on: [l2-agg-2] }
          - { at: 37.996862, until: 121.22767, fault: Drained, on: [l1-agg-3] }
          - { at: 50.327332, fault: { SampleEvery: 1 } }
          - { at: 69.050293, until: 137.2918, fault: Drained, on: [l2-agg-2] }
          - { at: 73.928245, until: 75.459534, fault: Hanging, on: [l1-agg-1] }
          - { at: 81.235626, until: 81.695101, fault: { OutOfReach: { refuses: true } }, on: [l2-agg-1] }
        healed: 95.0
        "#,
    );
}

#[test]
fn standby_takes_over_at_once_during_the_start() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: three-levels-current }
        version: V44
        variant: Advertise
        latencies: 27601697
        standby: true
        slow: { l1-agg-2: 0.900961 }
        faults:
          - { at: 1.680862, until: 37.75201, fault: Dead, on: [l2-agg-1] }
        healed: 95.0
        "#,
    );
}

#[test]
fn survivor_with_a_reported_mismatch_owes_no_rows() {
    replay(
        judge_initial_state,
        r#"
        version: V45
        latencies: 77898902
        first:
          -
            peers: 3
            splits_last_peer: true
            port: 10003
            reconnect: "2s"
            unreported_option: "perm : '0770'"
            updaters: [{ interval: "2s", offset: "0s", mode: push, perm: "0770", sets: [[meminfo, schema]] }]
            plugins: [[meminfo, "1s", "0s"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
            advertises: "3s"
          - { drained: aggregator-1, standby: true }
        steps:
          - { Pass: { interrupted: [sampler-1, 515] } }
          - { Pass: { interrupted: [sampler-1, 529] } }
          - { Pass: { interrupted: null } }
          - { Pass: { interrupted: [sampler-1, 745] } }
        last:
          -
            peers: 3
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "1s", offset: "100ms", mode: auto, producers: "node-[2-3]-ep", sets: [] }]
            store:
              library: store_sos
              container: c2
              selection: "schema : meminfo"
              flush: "5s"
              perm: "0750"
              path: "/two"
            plugins: [[vmstat, "2s", "50ms"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
          - { drained: null, standby: false }
        last_maestro: Same
        "#,
    );
}
