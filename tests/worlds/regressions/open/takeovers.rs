//! Takeovers of running daemons that double rows, or differ from their preview.

use crate::dry_run::takeover::judge_takeover;
use crate::harness::replay::replay;

#[test]
#[ignore = "after a change from `peers` to `advertise`, the old producers keep running"]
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
#[ignore = "after a change from `peers` to `advertise`, the old producers keep running"]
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
#[ignore = "after a change from `peers` to `advertise`, the old producers keep running"]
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
#[ignore = "after a change from `peers` to `advertise`, the old producers keep running"]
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
#[ignore = "two aggregators keep fetching the same advertisers; the mechanism is not traced"]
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
#[ignore = "the preview is wrong about a change between `advertise` and `peers`"]
pub(crate) fn end_of_the_advertised_producers_is_predicted() {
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
#[ignore = "the preview is wrong about a change between `advertise` and `peers`"]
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
#[ignore = "the preview is wrong about a change between `advertise` and `peers`"]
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
