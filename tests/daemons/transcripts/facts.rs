//! Reduces replies to the facts that are the same in every run: no times, sizes, addresses or transient states.

use maestro::ldmsd::codec::WireAttribute;
use maestro::ldmsd::status::SetInfo;
use maestro::ldmsd::{Response, Verb};
use serde_json::{Map, Value, json};

use super::placeholders::Placeholders;

/// The queries that make up the state of a daemon, together with its directory.
pub(super) const STATE_QUERIES: [Verb; 8] = [
    Verb::PlugnStatus,
    Verb::PlugnSets,
    Verb::PrdcrStatus,
    Verb::PrdcrSetStatus,
    Verb::PrdcrListenStatus,
    Verb::UpdtrStatus,
    Verb::UpdtrMatchList,
    Verb::StrgpStatus,
];

/// The beginnings of the keys whose values change from run to run.
const VOLATILE_KEYS: [&str; 9] = [
    "libpath",
    "timestamp.",
    "duration.",
    "outstanding count",
    "oversampled count",
    "compute_time",
    "set_load",
    "daemon_start",
    "daemon_uptime",
];

/// A longer list of metrics is that of a whole metric set, which depends on the kernel.
const MAX_LISTED_METRICS: usize = 20;

/// Returns the state of a daemon that has crashed or hangs.
pub(super) fn down() -> Value {
    json!({ "daemon": "down" })
}

/// Returns the state of a daemon. `responses` are those to [`STATE_QUERIES`].
pub(super) fn state(placeholders: &Placeholders, responses: &[Response], directory: &[SetInfo]) -> Value {
    let mut state = Map::new();
    for (verb, response) in STATE_QUERIES.iter().zip(responses) {
        let facts = if response.is_ok() { json_facts(placeholders, *verb, response) } else { response.code.into() };
        state.insert(verb.word().to_owned(), facts);
    }
    let sets = directory.iter().map(|set| {
        let hint = set.update_hint.map_or("none".to_owned(), |hint| {
            format!("{}:{}", hint.interval_us, hint.offset_us.map_or_default(|us| us.to_string()))
        });
        let perm = format!("{:o}", set.access.mode);
        (set.name.clone(), json!({ "schema": set.schema, "origin": set.origin, "perm": perm, "hint": hint }))
    });
    state.insert("directory".to_owned(), sets.collect());
    state.retain(|_, facts| *facts != json!({}));
    state.into()
}

/// Returns the facts of a reply. `counters` are the responses to `cfg_cntr` before and after the command.
pub(super) fn reply(placeholders: &Placeholders, verb: Verb, response: &Response, counters: [&Response; 2]) -> Value {
    let mut reply = json!({ "code": response.code });
    if counters[0].config_counter() != counters[1].config_counter() {
        reply["counted"] = true.into();
    }
    let is_json = response.attributes.iter().any(|attribute| attribute.id == WireAttribute::JSON);
    let text = placeholders.with_placeholders(response.text().trim());
    // The text after `dlerror` has the path of the installation.
    let text = text.split("dlerror").next().unwrap_or_default();
    let key = if is_json { "json" } else { "text" };
    match verb {
        // The first text has the build number. On 4.4, the second is uninitialized memory.
        Verb::Version | Verb::FailoverStop if response.is_ok() => {}
        Verb::StoreTimeStats if response.is_ok() => reply[key] = json_facts(placeholders, verb, response),
        _ if is_json => reply[key] = json_facts(placeholders, verb, response),
        _ if text.is_empty() => {}
        _ => reply[key] = text.into(),
    }
    reply
}

/// Of statistics, only the parts that maestro reads and that do not change with time are facts.
fn json_facts(placeholders: &Placeholders, verb: Verb, response: &Response) -> Value {
    let Ok(value) = response.json::<Value>() else { return placeholders.with_placeholders(&response.text()).into() };
    let fields = value.as_object().into_iter().flatten();
    match verb {
        Verb::ThreadStats => fields
            .filter(|(key, _)| ["worker_threads", "storage threads"].contains(&key.as_str()))
            .map(|(key, threads)| (key.clone(), json!(threads.as_array().map(Vec::len))))
            .collect(),
        Verb::SetStats => json!({ "active_count": value["active_count"], "mem_total_kb": value["mem_total_kb"] }),
        Verb::StoreTimeStats => {
            let policies = value.get("strgp").unwrap_or(&value).as_object().into_iter().flatten();
            policies.map(|(policy, _)| policy.as_str()).collect()
        }
        _ => normalized(placeholders, "", value),
    }
}

/// Also turns a list of named objects into a map, so that a difference has a path such as `prdcr_status/p/state`.
fn normalized(placeholders: &Placeholders, key: &str, value: Value) -> Value {
    let name_of = |item: &Value| {
        let name = ["inst_name", "name", "plugin"].iter().find_map(|key| item.get(key)?.as_str())?;
        let producer = item.get("producer").and_then(Value::as_str).map(|producer| format!(" from {producer}"));
        Some(placeholders.with_placeholders(&format!("{name}{}", producer.unwrap_or_default())))
    };
    match value {
        // On any host, vmstat has more metrics than this, and meminfo has fewer.
        Value::Array(items) if key == "metrics" && items.len() > 100 => "all of vmstat".into(),
        Value::Array(items) if key == "metrics" && items.len() > MAX_LISTED_METRICS => "all".into(),
        Value::Array(items) => {
            let names: Option<Vec<String>> = items.iter().map(name_of).collect();
            let items = items.into_iter().map(|item| normalized(placeholders, "", item));
            match names {
                Some(names) => names.into_iter().zip(items).collect(),
                None => items.collect(),
            }
        }
        Value::Object(fields) => fields
            .into_iter()
            .filter(|(key, _)| !["name", "inst_name", "producer"].contains(&key.as_str()))
            .filter(|(key, _)| !VOLATILE_KEYS.iter().any(|volatile| key.starts_with(volatile)))
            .map(|(key, value)| (key.clone(), normalized(placeholders, &key, value)))
            .collect(),
        // An advertised producer has the ephemeral port of its connection, and is told apart by its name.
        Value::Number(port) if key == "port" => match port.as_u64() {
            Some(65_535) => port.into(),
            port => port.and_then(|port| placeholders.placeholder_of(port)).unwrap_or("<other>").into(),
        },
        Value::String(text) => match (key, text.as_str()) {
            ("host", host) if placeholders.is_host(host) => "<host>".into(),
            ("state", "CONNECTING") => "DISCONNECTED".into(),
            ("state", "LOOKUP") => "START".into(),
            ("state", "UPDATING") => "READY".into(),
            _ => placeholders.with_placeholders(&text).into(),
        },
        other => other,
    }
}
