//! Producers that are stopped without need.

use crate::configuration::initial_states::judge_initial_state;
use crate::dry_run::takeover::judge_takeover;
use crate::failover::standby::judge_standbys;
use crate::harness::replay::replay;
use crate::reporting::truth::steady_losses::judge_steady_loss;

#[test]
#[ignore = "the mechanism is not traced"]
fn takeover_with_a_new_listener_stops_no_working_producer() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Peers
        latencies: 81142431
        origin: HandWrittenFiles
        earlier:
          Drawn:
            peers: 2
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "1s", mode: onchange, perm: "0770", sets: [] }]
            plugins: [[meminfo, "1s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
            advertises: "3s"
        later:
          Drawn:
            peers: 4
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "1s", offset: "100ms", mode: onchange, perm: "0750", sets: [[meminfo, schema]] }]
            listener: ""
            plugins: [[meminfo, "2s", "0s"], [vmstat, "2s", "50ms"]]
            schema: other
            config: "{ schema : SCHEMA }"
            advertises: "1s"
        "#,
    );
}

#[test]
#[ignore = "its slow fetches are taken for a dead connection"]
fn slow_store_keeps_its_connections() {
    replay(
        judge_steady_loss,
        r#"
        version: Main
        variant: Aliased
        latencies: 86773462
        interval_s: 2
        strain: { SlowStore: 156 }
        jobs:
          - { on: node-1, from: 20, to: 32, tasks: 1 }
          - { on: node-4, from: 50, to: 51, tasks: 4 }
        "#,
    );
}

#[test]
#[ignore = "the mechanism is not traced"]
fn edit_after_a_failover_stops_no_working_producer() {
    replay(
        judge_initial_state,
        r#"
        version: V44
        latencies: 47464276
        first:
          -
            peers: 4
            port: 10003
            reconnect: "1s"
            updaters:
              -
                interval: "2s"
                offset: "0s"
                mode: pull
                producers: ".*-[13]-ep$"
                sets: [["^node", inst], [v, schema]]
            store: { library: store_csv, selection: "schema : vmstat", flush: "10s", perm: "0770", path: "/two" }
            plugins: [[meminfo, "1s", "50ms"], [vmstat, "2s", "0s"]]
            schema: meminfo
            config: "'instance=x schema=SCHEMA'"
          - { drained: aggregator-2, standby: false }
        steps: [OtherAggregatorFails]
        last:
          - null
          - { drained: null, standby: false }
        last_maestro: Same
        "#,
    );
}

#[test]
#[ignore = "the mechanism is not traced"]
fn restart_of_maestro_during_a_hang_costs_nothing_more() {
    replay(
        judge_standbys,
        r#"
        cluster: { Fixture: three-levels-current }
        version: Main
        variant: Aliased
        latencies: 26178399
        standby: true
        faults:
          - { at: 37.832344, until: 71.332271, fault: Hanging, on: [l1-agg-1] }
          - { at: 51.09812, until: 53.153516, fault: MaestroDown }
        healed: 110.0
        "#,
    );
}
