//! Takeovers of running daemons that change between `peers` and `advertise`, or have objects of their own.

use crate::configuration::initial_states::judge_initial_state;
use crate::dry_run::takeover::judge_takeover;
use crate::harness::replay::replay;

#[test]
fn takeover_of_hand_written_peers_by_advertisers_doubles_nothing() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Peers
        latencies: 1
        origin: HandWrittenFiles
        earlier:
          Drawn:
            peers: 2
            port: 10002
            reconnect: "1s"
            updaters:
              - { interval: "2s", offset: "100ms", mode: push, perm: "0770", sets: [["^node", inst], [v, schema]] }
            plugins: [[vmstat, "2s", "0s"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
        later:
          Drawn:
            peers: 3
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "2s", offset: "100ms", mode: pull, sets: [[".*", inst]] }]
            listener: ""
            plugins: [[meminfo, "2s", "50ms"]]
            schema: other
            config: "'instance=x schema=SCHEMA'"
            advertises: "3s"
        "#,
    );
}

#[test]
fn takeover_of_generated_peers_by_advertisers_doubles_nothing() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Peers
        latencies: 1
        origin: GeneratedFiles
        earlier:
          Drawn:
            peers: 2
            port: 10002
            reconnect: "2s"
            updaters:
              - interval: "1s"
                offset: "0s"
                mode: onchange
                producers: ".*-[13]-ep$"
                perm: "0770"
                sets: [[meminfo, schema]]
            plugins: [[vmstat, "1s", "50ms"], [meminfo, "1s", "50ms"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
        later:
          Drawn:
            peers: 4
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "1s", mode: auto, sets: [] }]
            listener: ""
            plugins: [[meminfo, "2s", "0s"], [meminfo, "1s", "50ms"]]
            schema: other
            config: "{ schema : SCHEMA }"
            advertises: "3s"
        "#,
    );
}

#[test]
fn listener_for_peers_that_advertise_doubles_nothing() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Peers
        latencies: 1
        origin: HandWrittenFiles
        earlier:
          Drawn:
            peers: 4
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "1s", mode: pull, sets: [[".*", inst]] }]
            plugins: [[vmstat, "1s", "0s"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
            advertises: "3s"
        later:
          Drawn:
            peers: 3
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "1s", offset: "0s", mode: pull, perm: "0750", sets: [[".*", inst]] }]
            listener: "^node"
            plugins: [[meminfo, "2s", "50ms"], [vmstat, "2s", "50ms"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
            advertises: "1s"
        "#,
    );
}

#[test]
fn listener_for_peers_with_two_updaters_doubles_nothing() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Peers
        latencies: 1
        origin: HandWrittenFiles
        earlier:
          Drawn:
            peers: 3
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "2s", offset: "0s", mode: pull, perm: "0750", sets: [["^node", inst], [v, schema]] }]
            plugins: [[meminfo, "2s", "0s"], [vmstat, "1s", "50ms"]]
            schema: other
            config: "'schema=SCHEMA'"
            advertises: "3s"
        later:
          Drawn:
            peers: 4
            splits_last_peer: true
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "2s", mode: push, producers: "node-[2-3]-ep", perm: "0770", sets: [] }]
            listener: ""
            plugins: [[vmstat, "2s", "50ms"], [meminfo, "1s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
            advertises: "1s"
        "#,
    );
}

#[test]
fn takeover_of_hand_written_updaters_for_advertisers_doubles_nothing() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Advertise
        latencies: 64383683
        origin: HandWrittenFiles
        earlier:
          Edited:
            - ["200ms", "200ms, producers: [ { regex: '-[1-5]' } ]"]
            - ["hosts: \"a-[1-3]\",", "hosts: \"a-[1-3]\", drained: agg-3,"]
        later: { Edited: [] }
        "#,
    );
}

#[test]
fn end_of_the_advertised_producers_is_predicted() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Peers
        latencies: 1
        origin: EarlierMaestro
        earlier:
          Drawn:
            peers: 3
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "2s", offset: "0s", mode: auto, perm: "0750", sets: [[meminfo, schema]] }]
            listener: "^node"
            plugins: [[meminfo, "1s", "0s"]]
            schema: other
            config: "'instance=x schema=SCHEMA'"
            advertises: "3s"
        later:
          Drawn:
            peers: 2
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "2s", offset: "0s", mode: pull, sets: [[".*", inst]] }]
            listener: ""
            plugins: [[vmstat, "1s", "0s"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
        "#,
    );
}

#[test]
fn data_of_a_former_advertiser_is_predicted() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Peers
        latencies: 1
        origin: EarlierMaestro
        earlier:
          Drawn:
            peers: 4
            splits_last_peer: true
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "2s", offset: "100ms", mode: pull, producers: "node-[2-3]-ep", sets: [] }]
            plugins: [[vmstat, "1s", "0s"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
            advertises: "1s"
        later:
          Drawn:
            peers: 2
            splits_last_peer: true
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "0s", mode: pull, perm: "0750", sets: [[meminfo, schema]] }]
            listener: ""
            plugins: [[meminfo, "1s", "50ms"], [meminfo, "1s", "50ms"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
        "#,
    );
}

#[test]
fn data_of_a_former_advertiser_is_predicted_with_new_ports() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Peers
        latencies: 1
        origin: EarlierMaestro
        earlier:
          Drawn:
            peers: 4
            port: 10003
            reconnect: "2s"
            updaters: [{ interval: "1s", offset: "0s", mode: pull, perm: "0770", sets: [] }]
            plugins: [[vmstat, "1s", "50ms"], [meminfo, "1s", "50ms"]]
            schema: other
            config: "{ schema : SCHEMA }"
            advertises: "1s"
        later:
          Drawn:
            peers: 2
            splits_last_peer: true
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "2s", mode: auto, sets: [["^node", inst], [v, schema]] }]
            listener: ""
            plugins: [[meminfo, "2s", "0s"]]
            schema: meminfo
            config: "'schema=SCHEMA'"
        "#,
    );
}

#[test]
fn aggregator_with_advertisers_of_uncollected_daemons_is_not_shared() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Peers
        latencies: 11600351
        origin: GeneratedFiles
        earlier:
          Drawn:
            peers: 2
            splits_last_peer: true
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "0s", mode: pull, sets: [[meminfo, schema]] }]
            listener: ""
            plugins: [[meminfo, "2s", "0s"], [vmstat, "2s", "50ms"]]
            schema: other
            config: "{ schema : SCHEMA }"
            advertises: "3s"
        later:
          Drawn:
            peers: 2
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "0s", mode: push, perm: "0770", sets: [[".*", inst]] }]
            plugins: [[vmstat, "2s", "0s"], [meminfo, "1s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
            advertises: "1s"
        "#,
    );
}

#[test]
fn producer_that_a_hand_written_updater_holds_can_take_over() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Peers
        latencies: 58187411
        origin: HandWrittenFiles
        earlier:
          Drawn:
            peers: 4
            port: 10002
            reconnect: "1s"
            updaters: [{ interval: "1s", offset: "100ms", mode: push, perm: "0770", sets: [[meminfo, schema]] }]
            plugins: [[meminfo, "2s", "50ms"]]
            schema: other
            config: "{ schema : SCHEMA }"
        later:
          Drawn:
            peers: 2
            splits_last_peer: true
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "2s", offset: "0s", mode: pull, sets: [[meminfo, schema]] }]
            plugins: [[vmstat, "1s", "0s"]]
            schema: meminfo
            config: "'instance=x schema=SCHEMA'"
        "#,
    );
}

#[test]
fn updaters_for_new_advertisers_are_predicted() {
    replay(
        judge_takeover,
        r#"
        version: Main
        variant: Advertise
        latencies: 27688228
        origin: GeneratedFiles
        earlier: { Edited: [["200ms", "200ms, producers: [ { regex: '-[1-5]' } ]"]] }
        later: { Edited: [] }
        "#,
    );
}

#[test]
fn sets_of_a_hand_written_updater_may_survive_a_move() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Aliased
        latencies: 35220461
        origin: HandWrittenFiles
        earlier: { Edited: [] }
        later:
          Edited:
            - ["200ms", "200ms, sets: [ { regex: loadavg, field: schema } ]"]
            - ["hosts: \"a-[1-3]\",", "hosts: \"a-[1-3]\", drained: agg-3,"]
        "#,
    );
}

#[test]
fn former_advertisers_without_sets_are_predicted() {
    replay(
        judge_takeover,
        r#"
        version: V44
        variant: Peers
        latencies: 16894185
        origin: EarlierMaestro
        earlier:
          Drawn:
            peers: 3
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "2s", offset: "100ms", mode: pull, producers: "node-[2-3]-ep", sets: [] }]
            listener: ""
            plugins: [[vmstat, "1s", "0s"], [vmstat, "2s", "50ms"]]
            schema: other
            config: "'instance=x schema=SCHEMA'"
            advertises: "3s"
        later:
          Drawn:
            peers: 3
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "2s", mode: pull, sets: [] }]
            plugins: [[vmstat, "2s", "0s"], [vmstat, "2s", "50ms"]]
            schema: other
            config: "'schema=SCHEMA'"
        "#,
    );
}

#[test]
fn former_advertiser_is_stopped_although_its_sets_vanish() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Peers
        latencies: 48849080
        origin: GeneratedFiles
        earlier:
          Drawn:
            peers: 2
            port: 10003
            reconnect: "1s"
            updaters: [{ interval: "1s", mode: onchange, sets: [[meminfo, schema]] }]
            listener: "^node"
            store:
              library: store_sos
              container: c2
              selection: "regex : '^m', decomposition : /d.json"
              flush: "5s"
              path: "/two"
            plugins: [[vmstat, "1s", "0s"]]
            schema: other
            config: "'schema=SCHEMA'"
            advertises: "1s"
        later:
          Drawn:
            peers: 4
            splits_last_peer: true
            port: 10002
            reconnect: "1s"
            updaters:
              -
                interval: "2s"
                offset: "0s"
                mode: auto
                producers: ".*-[13]-ep$"
                perm: "0770"
                sets: [[meminfo, schema]]
              - { interval: "1s", mode: auto, perm: "0770", sets: [[meminfo, schema]] }
            plugins: [[meminfo, "1s", "50ms"], [vmstat, "1s", "50ms"]]
            schema: other
            config: "'instance=x schema=SCHEMA'"
        "#,
    );
}

#[test]
fn listener_for_leftover_advertisers_is_predicted() {
    replay(
        judge_takeover,
        r#"
        version: V45
        variant: Peers
        latencies: 96676808
        origin: HandWrittenFiles
        earlier:
          Drawn:
            peers: 4
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "2s", mode: push, producers: ".*-[13]-ep$", sets: [[meminfo, schema]] }]
            plugins: [[vmstat, "1s", "0s"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
            advertises: "1s"
        later:
          Drawn:
            peers: 4
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "2s", offset: "100ms", mode: onchange, perm: "0770", sets: [] }]
            listener: "^node"
            plugins: [[vmstat, "1s", "50ms"], [meminfo, "2s", "0s"]]
            schema: other
            config: "{ schema : SCHEMA }"
        "#,
    );
}

#[test]
fn former_peers_are_stopped_on_a_drained_aggregator() {
    replay(
        judge_initial_state,
        r#"
        version: V44
        latencies: 25384630
        first:
          -
            peers: 2
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "2s", mode: auto, producers: ".*-[13]-ep$", perm: "0770", sets: [[".*", inst]] }]
            listener: "^node"
            plugins: [[meminfo, "2s", "50ms"]]
            schema: other
            config: "'instance=x schema=SCHEMA'"
          - { drained: aggregator-1, standby: false }
        steps:
          - { Wait: { us: 1200000 } }
        last:
          -
            peers: 3
            port: 10002
            reconnect: "2s"
            updaters: [{ interval: "2s", mode: onchange, perm: "0750", sets: [[meminfo, schema]] }]
            subscribes: true
            listener: ""
            plugins: [[vmstat, "1s", "0s"], [meminfo, "2s", "50ms"]]
            schema: meminfo
            config: "{ schema : SCHEMA }"
            advertises: "3s"
          - { drained: aggregator-2, standby: true }
        last_maestro: NewWithoutCheckpoint
        "#,
    );
}
