//! Generates configurations of a small site that vary in every setting an operator can edit.

use std::fmt::Write;

use maestro::config::model::Cluster;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use serde::{Deserialize, Serialize};

use crate::harness::clusters::read;
use crate::harness::replay::{changed, without_each};
use crate::harness::scenario_text::is_default;

/// One combination of the settings that an operator can edit.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ConfigVariant {
    peers: usize,
    /// Whether the last of the peers has an entry of its own, with an updater of its own.
    #[serde(skip_serializing_if = "is_default")]
    splits_last_peer: bool,
    port: u16,
    reconnect: &'static str,
    #[serde(skip_serializing_if = "is_default")]
    rail: Option<u32>,
    /// A producer option, in YAML, that ldmsd does not report in its status.
    #[serde(skip_serializing_if = "is_default")]
    unreported_option: &'static str,
    updaters: Vec<UpdaterVariant>,
    #[serde(skip_serializing_if = "is_default")]
    subscribes: bool,
    /// The listener's `regex`, which may be empty.
    #[serde(skip_serializing_if = "is_default")]
    listener: Option<&'static str>,
    #[serde(skip_serializing_if = "is_default")]
    store: Option<StoreVariant>,
    /// The library, the interval and the offset of the instances `mem` and `net`.
    plugins: Vec<(&'static str, &'static str, &'static str)>,
    schema: &'static str,
    config: &'static str,
    #[serde(skip_serializing_if = "is_default")]
    advertises: Option<&'static str>,
    #[serde(skip_serializing_if = "is_default")]
    environment: Option<&'static str>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct UpdaterVariant {
    interval: &'static str,
    #[serde(skip_serializing_if = "is_default")]
    offset: Option<&'static str>,
    mode: &'static str,
    #[serde(skip_serializing_if = "is_default")]
    producers: Option<&'static str>,
    #[serde(skip_serializing_if = "is_default")]
    perm: Option<&'static str>,
    sets: Vec<(&'static str, &'static str)>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct StoreVariant {
    library: &'static str,
    #[serde(skip_serializing_if = "is_default")]
    container: Option<&'static str>,
    selection: &'static str,
    #[serde(skip_serializing_if = "is_default")]
    flush: Option<&'static str>,
    #[serde(skip_serializing_if = "is_default")]
    perm: Option<&'static str>,
    path: &'static str,
}

/// Plugin options as a mapping, as a line, and as a line that samplers reject because it names no producer.
const CONFIGS: [&str; 5] =
    ["{ schema : SCHEMA }", "{ schema : SCHEMA }", "'schema=SCHEMA'", "'schema=SCHEMA'", "'instance=x schema=SCHEMA'"];
/// Two aggregators share the producers. The tests inspect this aggregator and [`SAMPLER`].
pub(crate) const AGGREGATOR: &str = "aggregator-1";
pub(crate) const OTHER_AGGREGATOR: &str = "aggregator-2";
pub(crate) const SAMPLER: &str = "sampler-1";

pub(crate) fn variant() -> impl Strategy<Value = ConfigVariant> {
    let updater = (
        select(vec!["1s", "2s"]),
        select(vec![None, Some("0s"), Some("100ms")]),
        select(vec!["pull", "pull", "auto", "push", "onchange"]),
        select(vec![
            vec![],
            vec![(".*", "inst")],
            vec![("meminfo", "schema")],
            vec![("^node", "inst"), ("v", "schema")],
        ]),
        perm(),
        select(vec![None, None, Some("node-[2-3]-ep"), Some(".*-[13]-ep$")]),
    );
    let updater = updater.prop_map(|(interval, offset, mode, sets, perm, producers)| UpdaterVariant {
        interval,
        offset,
        mode,
        producers,
        sets,
        perm,
    });
    let store = (
        select(vec!["store_csv", "store_sos"]),
        select(vec![None, Some("c1"), Some("c2")]),
        select(vec!["schema : meminfo", "schema : vmstat", "{ regex : '^m', decomposition : /d.json }"]),
        select(vec![None, Some("5s"), Some("10s")]),
        select(vec!["/one", "/two"]),
        perm(),
    );
    let store = store.prop_map(|(library, container, selection, flush, path, perm)| StoreVariant {
        library,
        container,
        selection: selection.trim_start_matches("{ ").trim_end_matches(" }"),
        flush,
        perm,
        path,
    });
    let plugin = (select(vec!["meminfo", "vmstat"]), select(vec!["1s", "2s"]), select(vec!["0s", "50ms"]));
    (
        (
            2_usize..=4,
            any::<bool>(),
            select(vec![10_002_u16, 10_003]),
            select(vec!["1s", "2s"]),
            option::of(1_u32..3),
            select(vec!["", "perm : '0750'", "perm : '0770'", "cache_ip : true"]),
        ),
        proptest::collection::vec(updater, 1..3),
        any::<bool>(),
        option::of(select(vec!["", "^node"])),
        option::of(store),
        proptest::collection::vec(plugin, 1..3),
        (select(vec!["meminfo", "other"]), select(CONFIGS.to_vec())),
        option::of(select(vec!["1s", "3s"])),
        select(vec![None, Some("A=1"), Some("A=2"), Some("B=1")]),
    )
        .prop_map(
            |(
                (peers, splits_last_peer, port, reconnect, rail, unreported_option),
                updaters,
                subscribes,
                listener,
                store,
                plugins,
                (schema, config),
                advertises,
                environment,
            )| ConfigVariant {
                peers,
                splits_last_peer,
                port,
                reconnect,
                rail,
                unreported_option,
                updaters,
                subscribes,
                listener,
                store,
                plugins,
                schema,
                config,
                advertises,
                environment,
            },
        )
}

fn perm() -> impl Strategy<Value = Option<&'static str>> {
    select(vec![None, Some("0750"), Some("0770")])
}

impl ConfigVariant {
    /// Returns the configurations that lack one optional setting of this one.
    pub(crate) fn smaller(&self) -> Vec<ConfigVariant> {
        let omissions: [fn(&mut ConfigVariant); 8] = [
            |variant| variant.splits_last_peer = false,
            |variant| variant.rail = None,
            |variant| variant.unreported_option = "",
            |variant| variant.subscribes = false,
            |variant| variant.listener = None,
            |variant| variant.store = None,
            |variant| variant.advertises = None,
            |variant| variant.environment = None,
        ];
        let mut smaller: Vec<ConfigVariant> = omissions.iter().map(|omit| changed(self, omit)).collect();
        smaller.extend(without_each(self, |variant| &mut variant.updaters));
        smaller.retain(|variant| !variant.updaters.is_empty() && variant.yaml() != self.yaml());
        smaller
    }

    pub(crate) fn cluster(&self) -> Cluster {
        read(&self.yaml())
    }

    pub(crate) fn yaml_with_one_aggregator(&self) -> String {
        self.yaml().replace("aggregator-[1-2]", "aggregator-1").replace("agg-[1-2]", "agg-1")
    }

    pub(crate) fn yaml(&self) -> String {
        let mut yaml = "daemons :\n".to_owned();
        let environment = self.environment.map_or_default(|words| words.replace('=', " : "));
        for (name, host, count, port) in [("sampler", "node", 4, self.port), ("aggregator", "agg", 2, 10_101)] {
            write!(
                yaml,
                r#"  - names : "{name}-[1-{count}]"
    hosts : "{host}-[1-{count}]"
    environment : {{ {environment} }}
    endpoints :
      - {{ names : "{host}-[1-{count}]-control", ports : 411, maestro_comm : true }}
      - {{ names : "{host}-[1-{count}]-ep", ports : {port} }}
      - {{ names : "{host}-[1-{count}]-more", ports : 20000, auth : {{ name : quiet, plugin : none }} }}
"#
            )
            .unwrap();
        }
        let (peers, reconnect) = (self.peers - usize::from(self.splits_last_peer), self.reconnect);
        write!(
            yaml,
            r#"aggregators :
  - daemons : "aggregator-[1-2]"
    peers :
      - daemons : "sampler-[1-{peers}]"
        endpoints : "node-[1-{peers}]-ep"
        reconnect : {reconnect}
        type : active
{}        {}
        updaters :
"#,
            self.rail.map_or_default(|rail| format!("        rail : {rail}\n")),
            self.unreported_option
        )
        .unwrap();
        for updater in &self.updaters {
            let offset = updater.offset.map_or_default(|offset| format!(", offset : {offset}"));
            let sets: Vec<String> =
                updater.sets.iter().map(|(regex, field)| format!("{{ regex : '{regex}', field : {field} }}")).collect();
            let (interval, mode, sets) = (updater.interval, updater.mode, sets.join(", "));
            let perm = updater.perm.map_or_default(|perm| format!(", perm : '{perm}'"));
            let producers = updater.producers.map_or_default(|names| format!(", producers : '{names}'"));
            writeln!(
                yaml,
                "          - {{ interval : {interval}{offset}{perm}{producers}, mode : {mode}, sets : [ {sets} ] }}"
            )
            .unwrap();
        }
        if self.splits_last_peer {
            let last = self.peers;
            writeln!(yaml, "      - {{ endpoints : 'node-{last}-ep', updaters : [ {{ interval : 4s }} ] }}").unwrap();
        }
        if self.subscribes {
            yaml.push_str("    subscribe : [ { stream : s, regex : '.*' }, { message_tag : t } ]\n");
        }
        if let Some(regex) = self.listener {
            let regex = if regex.is_empty() { String::new() } else { format!(", regex : '{regex}'") };
            writeln!(yaml, "    prdcr_listen : [ {{ name : listen, reconnect : 1s{regex} }} ]").unwrap();
        }
        yaml.push_str("samplers :\n  - daemons : \"sampler-[1-4]\"\n    plugins : [ mem, net ]\n");
        if let Some(reconnect) = self.advertises {
            let what = "{ names : \"sampler-[1-4]\", hosts : \"agg-[1-2]\", port : 10101, auth : { name : quiet, plugin : none }, reconnect : ";
            writeln!(yaml, "    advertise : {what}{reconnect} }}").unwrap();
        }
        yaml.push_str("plugins :\n");
        for (instance, number) in [("mem", 0), ("net", 1)] {
            let (library, interval, offset) = self.plugins[number.min(self.plugins.len() - 1)];
            let config = self.config.replace("SCHEMA", self.schema);
            writeln!(
                yaml,
                "  {instance} : {{ name : {instance}, plugin : {library}, interval : {interval}, offset : {offset}, \
                 config : [ {config} ] }}"
            )
            .unwrap();
        }
        if let Some(store) = &self.store {
            let StoreVariant { library, path, selection, .. } = store;
            let container = store.container.map(|container| format!("    container : {container}\n"));
            let flush = store.flush.map(|flush| format!("    flush : {flush}\n"));
            let perm = store.perm.map(|perm| format!("    perm : '{perm}'\n"));
            let selection: String = selection.split(", ").map(|line| format!("    {line}\n")).collect();
            write!(
                yaml,
                "  csv : {{ name : csv, plugin : {library}, config : [ {{ path : {path} }} ] }}\n\
                 stores :\n  policy :\n    daemons : \"aggregator-[1-2]\"\n    plugin : csv\n{}{}{}{selection}",
                container.unwrap_or_default(),
                flush.unwrap_or_default(),
                perm.unwrap_or_default()
            )
            .unwrap();
        }
        yaml
    }
}
