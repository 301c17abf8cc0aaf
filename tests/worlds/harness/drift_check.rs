//! Compares the state that a daemon reports with its desired state, independently of maestro's own comparison.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::{MatchField, MessagingService, UpdaterMode};
use maestro::desired::{DaemonConfig, Run};
use maestro::ldmsd::{Attribute, Command, Numbering, Verb};
use maestro::simulation::PosixRegex;
use maestro::simulation::daemon::MetricSet;
use maestro::util::{Interval, Name};
use regex::Regex;
use serde_json::Value;

use super::history::configured_policy;
use super::world::World;

/// A deviation from the desired state, as an object name and a description.
pub(crate) type Fault = (String, String);

/// The daemon under inspection.
pub(crate) struct InspectedDaemon<'w> {
    pub(crate) world: &'w mut World,
    pub(crate) daemon: &'w Name,
}

impl InspectedDaemon<'_> {
    /// Returns a status. A daemon that has died has no objects.
    fn text(&mut self, verb: Verb) -> String {
        self.world.query(self.daemon, verb).unwrap_or_else(|| "[]".to_owned())
    }

    /// Returns the commands that the daemon's current process has executed successfully, in order.
    fn executed(&self) -> &[Command] {
        self.world.executed.get(self.daemon).map_or_default(Vec::as_slice)
    }

    fn sets(&self) -> Vec<MetricSet> {
        let daemon = self.world.network.daemon(self.world.host(self.daemon));
        daemon.map_or_default(|daemon| daemon.directory_sets(self.world.now_us()))
    }

    fn is_v44(&self) -> bool {
        self.world.numbering() == Numbering::V44
    }
}

/// The entries of a status, by name.
type Entries = BTreeMap<String, Value>;

fn query(at: &mut InspectedDaemon<'_>, verb: Verb) -> Entries {
    let list: Vec<Value> = serde_json::from_str(&at.text(verb)).unwrap();
    list.into_iter().map(|entry| (text_of(&entry, "name"), entry)).collect()
}

fn text_of(entry: &Value, key: &str) -> String {
    match &entry[key] {
        Value::String(text) => text.clone(),
        Value::Null => String::new(),
        other => other.to_string(),
    }
}

fn us(interval: &Interval) -> String {
    interval.us().unwrap().to_string()
}

fn executed<'a>(at: &'a InspectedDaemon<'_>, verb: Verb) -> impl Iterator<Item = &'a Command> {
    at.executed().iter().filter(move |command| command.verb == verb)
}

/// Returns the differences between `config` and the daemon's actual state.
pub(crate) fn faults(config: &DaemonConfig, at: &mut InspectedDaemon<'_>) -> Vec<Fault> {
    let mut faults = Vec::new();
    let producers = query(at, Verb::PrdcrStatus);
    let updaters = query(at, Verb::UpdtrStatus);
    let listed: BTreeSet<String> = updaters.values().flat_map(producers_of).collect();
    check_producers(config, &producers, &listed, &mut faults);
    // maestro does not query updaters on a daemon that has none configured.
    if !config.updaters.is_empty() {
        check_updaters(config, &producers, at, &mut faults);
    }
    check_policies(config, at, &mut faults);
    check_plugins(config, at, &mut faults);
    check_advertising(config, &producers, at, &mut faults);
    check_services(config, &producers, at, &mut faults);
    faults
}

/// Returns the names of an updater's producers.
fn producers_of(updater: &Value) -> Vec<String> {
    updater["producers"].as_array().unwrap().iter().map(|producer| text_of(producer, "name")).collect()
}

fn check_producers(config: &DaemonConfig, shown: &Entries, listed: &BTreeSet<String>, faults: &mut Vec<Fault>) {
    for (name, wanted) in &config.producers {
        let mut wrong = |text: String| faults.push((name.to_string(), text));
        let Some(entry) = shown.get(name.as_str()) else {
            wrong("is not there".into());
            continue;
        };
        let mut expected = vec![
            ("host", wanted.host.clone()),
            ("port", wanted.port.to_string()),
            ("transport", wanted.xprt.clone()),
            ("type", "active".into()),
        ];
        // A producer keeps its old interval while it does not use it.
        if text_of(entry, "state") == "DISCONNECTED" {
            expected.push(("reconnect_us", us(&wanted.producer.reconnect)));
        }
        // Compare `rail` only if it is configured. Otherwise the daemon or another maestro may have chosen the value.
        expected.extend(wanted.producer.rail.clone().map(|rail| ("rail", rail)));
        for (key, value) in expected {
            if entry.get(key).is_some() && text_of(entry, key) != value {
                wrong(format!("{key} is {} instead of {value}", entry[key]));
            }
        }
        let state = text_of(entry, "state");
        let runs = !matches!(state.as_str(), "STOPPED" | "STOPPING" | "STANDBY");
        let is_correct = match wanted.run {
            Run::Started => runs,
            Run::Stopped => !runs,
            // A producer that belongs to another client's updater cannot be a standby.
            Run::Standby => runs || listed.contains(name.as_str()),
            Run::Unchanged => true,
        };
        if !is_correct {
            wrong(format!("is {state}, to be {:?}", wanted.run));
        }
    }
    for name in config.to_prune.producers.iter().filter(|name| shown.contains_key(name.as_str())) {
        faults.push((name.to_string(), "is still there".into()));
    }
}

fn check_updaters(config: &DaemonConfig, producers: &Entries, at: &mut InspectedDaemon<'_>, faults: &mut Vec<Fault>) {
    let shown = query(at, Verb::UpdtrStatus);
    let lists = query(at, Verb::UpdtrMatchList);
    let number = Regex::new(r"^updtr_([0-9]+)([_.].*)?$").unwrap();
    let mut by_number: BTreeMap<String, Vec<&Value>> = BTreeMap::new();
    for (name, entry) in &shown {
        if let Some(found) = number.captures(name) {
            by_number.entry(format!("updtr_{}", &found[1])).or_default().push(entry);
        }
    }
    for wanted in &config.updaters {
        let mut wrong = |text: String| faults.push((wanted.name.to_string(), text));
        let found = by_number.remove(wanted.name.as_str()).unwrap_or_default();
        let [entry] = found[..] else {
            wrong(format!("is there {} times", found.len()));
            continue;
        };
        let keeps_zero =
            wanted.mode == UpdaterMode::Auto && wanted.has_default_offset && text_of(entry, "offset") == "0";
        let offset = wanted.offset.as_ref().filter(|_| !keeps_zero).map_or("0".into(), us);
        let (mode, auto) = match wanted.mode {
            UpdaterMode::Pull => ("Pull", "false"),
            UpdaterMode::Auto => ("Pull", "true"),
            UpdaterMode::Push => ("Push on Request", "false"),
            UpdaterMode::OnChange => ("Push on Change", "false"),
        };
        let expected = [
            ("state", "RUNNING".to_owned()),
            ("interval", us(&wanted.interval)),
            ("offset", offset),
            ("sync", "true".into()),
            ("mode", mode.into()),
            ("auto", auto.into()),
        ];
        for (key, value) in expected {
            if text_of(entry, key) != value {
                wrong(format!("{key} is {} instead of {value}", entry[key]));
            }
        }
        let list = lists[&text_of(entry, "name")]["match"].as_array().unwrap();
        let list: BTreeSet<(String, String)> =
            list.iter().map(|entry| (text_of(entry, "selector"), text_of(entry, "regex"))).collect();
        let field = |field| if field == MatchField::Schema { "schema" } else { "inst" };
        let sets = wanted.sets.iter().map(|set| (field(set.field).to_owned(), set.regex.clone())).collect();
        let takes_all = |list: &BTreeSet<(String, String)>| list.is_empty() || list.iter().any(|(_, r)| r == ".*");
        if list != sets && !(takes_all(&list) && takes_all(&sets)) {
            wrong(format!("takes {list:?} instead of {sets:?}"));
        }
        let covers = producers_of(entry);
        let regexes: Vec<PosixRegex> = wanted.producers.iter().map(|text| PosixRegex::new(text).unwrap()).collect();
        for name in config.producers.keys().filter(|name| producers.contains_key(name.as_str())) {
            let is_selected = wanted.only_producers.as_ref().is_none_or(|only| only.contains(name));
            let is_wanted = is_selected && regexes.iter().any(|regex| regex.is_match(name));
            if is_wanted != covers.contains(&name.to_string()) {
                faults.push((name.to_string(), format!("is in {}: {}", wanted.name, !is_wanted)));
            }
        }
    }
    for name in by_number.into_keys() {
        faults.push((name, "is left over".into()));
    }
    let boosts: BTreeSet<&str> = config.boosts.iter().map(|boost| boost.name.as_str()).collect();
    for (name, entry) in shown.iter().filter(|(name, _)| name.starts_with("boost-")) {
        if !boosts.contains(name.as_str()) || text_of(entry, "state") != "RUNNING" {
            faults.push((name.clone(), format!("wanted: {boosts:?}, is {entry}")));
        }
    }
    for name in boosts.into_iter().filter(|name| !shown.contains_key(*name)) {
        faults.push((name.to_owned(), "is not there".into()));
    }
}

fn check_policies(config: &DaemonConfig, at: &mut InspectedDaemon<'_>, faults: &mut Vec<Fault>) {
    let shown = query(at, Verb::StrgpStatus);
    let has_several_lists = at.world.history.has_several_lists();
    // With several lists of metrics, the rows show whether a policy is missing.
    let missing = config.policies.iter().filter(|(name, _)| !has_several_lists && !shown.contains_key(name.as_str()));
    // If two plugins share its schema, a policy waits for their first metric set.
    let awaits_sets = |schema: &str| {
        let plugins = at.world.cluster.plugins.values().filter(|plugin| plugin.schema() == Some(schema));
        let daemons = at.world.hosts.values().filter_map(|host| at.world.network.daemon(host));
        let mut sets = daemons.flat_map(|daemon| daemon.directory_sets(at.world.now_us()));
        plugins.count() > 1 && !at.world.history.shapes.contains_key(schema) && sets.all(|set| set.schema != schema)
    };
    let missing = missing.filter(|(_, wanted)| !wanted.policy.schema.as_deref().is_some_and(awaits_sets));
    faults.extend(missing.map(|(name, _)| (name.to_string(), "is not there".into())));
    for (name, entry) in &shown {
        let mut wrong = |text: String| faults.push((name.to_string(), text));
        let configured = if has_several_lists { configured_policy(name) } else { name };
        let Some(wanted) = config.policies.get(&Name::from(configured)) else { continue };
        let suffix = if wanted.policy.metrics.is_empty() { &name[configured.len()..] } else { "" };
        let policy = &wanted.policy;
        let or = |text: &Option<String>, none: &str| text.clone().unwrap_or_else(|| none.to_owned());
        let flush_us = policy.flush.as_ref().and_then(Interval::us).unwrap_or(0);
        let expected = [
            ("state", "RUNNING".to_owned()),
            ("container", or(&policy.container, "(null)") + suffix),
            ("schema", or(&policy.schema, "-")),
            ("regex", or(&policy.regex, "-")),
            ("decomp", or(&policy.decomposition, "-")),
            ("flush", format!("{}.{:06}", flush_us / 1_000_000, flush_us % 1_000_000)),
        ];
        for (key, value) in expected {
            if text_of(entry, key) != value {
                wrong(format!("{key} is {} instead of {value}", entry[key]));
            }
        }
        let has = |wanted: &str| entry["producers"].as_array().unwrap().iter().any(|regex| regex == wanted);
        if !policy.producers.iter().all(|regex| has(regex)) || (policy.producers.is_empty() && !has(".*")) {
            wrong(format!("stores what comes from {}", entry["producers"]));
        }
        // Attribute this deviation to the plugin, because the policy cannot be fixed until the plugin is.
        if text_of(entry, "plugin") != wanted.library {
            let text = format!("{name} stores with {} instead of {}", entry["plugin"], wanted.library);
            faults.push((wanted.instance.to_string(), text));
        }
    }
    for name in config.to_prune.policies.iter().filter(|name| shown.contains_key(name.as_str())) {
        faults.push((name.to_string(), "is still there".into()));
    }
}

fn check_plugins(config: &DaemonConfig, at: &mut InspectedDaemon<'_>, faults: &mut Vec<Fault>) {
    let shown = query(at, Verb::PlugnStatus);
    let sets = at.sets();
    let published = query_sets(at);
    let v44 = at.is_v44();
    let now_us = at.world.now_us();
    let mut libraries = BTreeSet::new();
    for (instance, wanted) in &config.plugins {
        if v44 && !libraries.insert(&wanted.plugin) {
            faults.push((instance.to_string(), "has a library that 4.4 has given to another instance".into()));
            continue;
        }
        let name = if v44 { wanted.plugin.clone() } else { instance.to_string() };
        let is_store = wanted.schedule.is_none();
        let listed = if v44 && is_store { name.trim_start_matches("store_") } else { &name };
        let mut wrong = |text: String| faults.push((name.clone(), text));
        let Some(entry) = shown.get(listed) else {
            wrong("is not loaded".into());
            continue;
        };
        if !v44 && text_of(entry, "plugin") != wanted.plugin {
            wrong(format!("is {} instead of {}", entry["plugin"], wanted.plugin));
        }
        let Some(schedule) = &wanted.schedule else { continue };
        let instances = published.get(&name).cloned().unwrap_or_default();
        let own = sets.iter().filter(|set| instances.contains(&set.instance));
        let own: Vec<_> = own.collect();
        let interval_us = u64::try_from(schedule.interval.us().unwrap()).unwrap();
        let hint = format!("{interval_us}:{}", schedule.offset.as_ref().map_or("0".into(), us));
        if own.is_empty() {
            wrong("has no set".into());
        }
        for set in own {
            if set.hint.as_ref() != Some(&hint) {
                wrong(format!("samples by {:?} instead of {hint}", set.hint));
            }
            if set.sampled_us + 2 * interval_us < now_us {
                wrong("does not sample".into());
            }
        }
    }
    let wanted_by_library = |library: &str| v44 && config.plugins.values().any(|wanted| wanted.plugin == library);
    for to_prune in &config.to_prune.plugins {
        let name = if v44 { to_prune.library.as_str() } else { to_prune.instance.as_str() };
        let listed = if v44 { name.trim_start_matches("store_") } else { name };
        let is_wanted = config.plugins.contains_key(&to_prune.instance) && !v44;
        // LDMS 4.4 crashes if it unloads this store before its first row, and does not show whether that has come.
        let is_fragile = v44 && to_prune.library == "store_sos";
        // No ldmsd unloads a plugin that a policy uses, and the policies of other clients must stay.
        let uses_it = |(policy, entry): (&String, &Value)| {
            policy.starts_with("op-") && text_of(entry, "plugin") == to_prune.library
        };
        let must_stay = is_fragile || query(at, Verb::StrgpStatus).iter().any(uses_it);
        if shown.contains_key(listed) && !is_wanted && !must_stay && !wanted_by_library(&to_prune.library) {
            faults.push((name.to_owned(), "is still loaded".into()));
        }
    }
}

fn query_sets(at: &mut InspectedDaemon<'_>) -> BTreeMap<String, Vec<String>> {
    let list: Vec<Value> = serde_json::from_str(&at.text(Verb::PlugnSets)).unwrap();
    let names =
        |entry: &Value| entry["sets"].as_array().unwrap().iter().map(|n| n.as_str().unwrap().to_owned()).collect();
    list.iter().map(|entry| (text_of(entry, "plugin"), names(entry))).collect()
}

fn check_advertising(
    config: &DaemonConfig,
    producers: &Entries,
    at: &mut InspectedDaemon<'_>,
    faults: &mut Vec<Fault>,
) {
    for (name, wanted) in &config.advertisers {
        let mut wrong = |text: String| faults.push((name.to_string(), text));
        // A second advertiser stands in if the listener has changed its authentication.
        let second = producers.get(&format!("{name}.auth")).filter(|entry| text_of(entry, "state") != "STOPPED");
        let Some(entry) = second.or(producers.get(name.as_str())) else {
            wrong("is not there".into());
            continue;
        };
        if text_of(entry, "state") == "STOPPED" {
            wrong("is stopped".into());
        }
        let target = &wanted.target;
        let expected = [
            ("type", "advertiser".to_owned()),
            ("host", target.host.clone()),
            ("port", target.port.to_string()),
            ("transport", target.xprt.clone()),
        ];
        // The written value is an upper limit for an advertiser that exists.
        let is_exceeded = |written: &&Interval| text_of(entry, "reconnect_us").parse().ok() > written.us();
        let reconnect = wanted.reconnect.as_ref().filter(is_exceeded).map(|written| ("reconnect_us", us(written)));
        for (key, value) in expected.into_iter().chain(reconnect) {
            if text_of(entry, key) != value {
                wrong(format!("{key} is {} instead of {value}", entry[key]));
            }
        }
    }
    for name in &config.to_prune.advertisers {
        if producers.get(name.as_str()).is_some_and(|entry| text_of(entry, "state") != "STOPPED") {
            faults.push((name.to_string(), "still advertises".into()));
        }
    }
    let listeners = query(at, Verb::PrdcrListenStatus);
    for (name, wanted) in &config.listeners {
        let regex = wanted.regex.as_deref().unwrap_or("-");
        let is_correct = |entry: &Value| text_of(entry, "state") == "running" && text_of(entry, "regex") == regex;
        if !listeners.get(name.as_str()).is_some_and(is_correct) {
            faults.push((name.to_string(), format!("is {:?}", listeners.get(name.as_str()))));
        }
    }
    for name in &config.to_prune.listeners {
        if listeners.get(name.as_str()).is_some_and(|entry| text_of(entry, "state") == "running") {
            faults.push((name.to_string(), "still listens".into()));
        }
    }
}

/// Checks the settings that daemons do not report, using the commands that the daemon has executed.
fn check_services(config: &DaemonConfig, producers: &Entries, at: &InspectedDaemon<'_>, faults: &mut Vec<Fault>) {
    let mut environment = BTreeMap::new();
    for command in executed(at, Verb::Env) {
        let words = command.get(Attribute::String).unwrap_or_default();
        environment.extend(words.split(' ').filter_map(|word| word.split_once('=')));
    }
    for (key, value) in &config.environment {
        if environment.get(key.as_str()) != Some(&value.as_str()) {
            faults.push((key.clone(), format!("is {:?}", environment.get(key.as_str()))));
        }
    }
    let switches = [
        (MessagingService::Streams, Verb::StreamEnable, Verb::StreamDisable),
        (MessagingService::Messages, Verb::MsgEnable, Verb::MsgDisable),
    ];
    for (service, on, off) in switches {
        let is_wanted = config.services.contains(&service);
        let last = at.executed().iter().rfind(|command| command.verb == on || command.verb == off);
        if is_wanted && !at.is_v44() && last.is_none_or(|command| command.verb != on) {
            faults.push((service.to_string(), "is off".into()));
        }
    }
    let done = |verb, attribute, value: &str| executed(at, verb).any(|c| c.get(attribute) == Some(value));
    for name in config.auth_domains.keys().filter(|name| !done(Verb::AuthAdd, Attribute::Name, name)) {
        faults.push((name.to_string(), "is no domain".into()));
    }
    for listen in config.listens.iter().filter(|l| !done(Verb::Listen, Attribute::Port, &l.endpoint.port.to_string())) {
        faults.push((listen.endpoint.port.to_string(), "is not listened on".into()));
    }
    for subscription in &config.subscriptions {
        let attribute = if subscription.stream.is_some() { Attribute::Stream } else { Attribute::MessageTag };
        let source = subscription.sources().next().unwrap_or_default();
        for name in config.producers.keys().filter(|name| producers.contains_key(name.as_str())) {
            let adds = |c: &Command| c.verb == Verb::PrdcrAdd && c.get(Attribute::Name) == Some(name);
            let added = at.executed().iter().rposition(adds).unwrap_or(0);
            let subscribes =
                |command: &Command| command.verb == Verb::PrdcrSubscribe && command.get(attribute) == Some(source);
            if !at.executed()[added..].iter().any(subscribes) {
                faults.push((source.to_owned(), format!("is not subscribed to for {name}")));
            }
        }
    }
}

/// Returns the plugins whose `config` commands since their last `load` differ from the desired configuration.
pub(crate) fn misconfigured(config: &DaemonConfig, at: &InspectedDaemon<'_>) -> Vec<Fault> {
    let mut faults = Vec::new();
    let v44 = at.is_v44();
    let mut libraries = BTreeSet::new();
    for (instance, wanted) in &config.plugins {
        if v44 && !libraries.insert(&wanted.plugin) {
            continue;
        }
        let name = if v44 { wanted.plugin.as_str() } else { instance.as_str() };
        let own = at.executed().iter().filter(|command| command.get(Attribute::Name) == Some(name));
        let mut given = Vec::new();
        for command in own {
            match command.verb {
                Verb::Load => given.clear(),
                Verb::Config => {
                    // This store accepts a further `config`, which replaces its `path`.
                    if wanted.plugin == "store_sos" {
                        given.clear();
                    }
                    let options = command.get(Attribute::String).unwrap_or_default();
                    // The default ID is no part of the configuration.
                    given.push(
                        wanted.default_id.map_or(options.to_owned(), |id| options.replace(&format!("}}+{id}"), "}")),
                    );
                }
                _ => {}
            }
        }
        let is_refused = |config: &String| !config.contains("producer=");
        if given != wanted.configs && !(given.is_empty() && wanted.configs.iter().any(is_refused)) {
            faults.push((name.to_owned(), format!("was given {given:?} instead of {:?}", wanted.configs)));
        }
    }
    faults
}

/// Returns the producers, updaters and storage policies that were last added with a wrong value for an attribute that
/// daemons do not report.
pub(crate) fn wrong_unreported_attributes(config: &DaemonConfig, at: &mut InspectedDaemon<'_>) -> Vec<Fault> {
    let mut faults = Vec::new();
    let updaters = query(at, Verb::UpdtrStatus);
    let policies = query(at, Verb::StrgpStatus);
    let has_rails = !at.is_v44();
    let mut check = |verb: Verb, name: &str, attribute: Attribute, wanted: Option<String>| {
        let Some(added) = executed(at, verb).filter(|c| c.get(Attribute::Name) == Some(name)).last() else {
            return;
        };
        // One rail is the default.
        let is_non_default = |value: &&str| attribute != Attribute::Rail || *value != "1";
        if added.get(attribute).filter(is_non_default) != wanted.as_deref().filter(is_non_default) {
            faults.push((name.to_owned(), format!("was given {added}, to have {attribute} {wanted:?}")));
        }
    };
    for (name, wanted) in &config.producers {
        let producer = &wanted.producer;
        check(Verb::PrdcrAdd, name, Attribute::Perm, producer.perm.map(|perm| perm.to_string()));
        // If `cache_ip` is not configured, maestro chooses the value.
        if let Some(is_cached) = producer.cache_ip {
            check(Verb::PrdcrAdd, name, Attribute::CacheIp, Some(is_cached.to_string()));
        }
        if has_rails {
            check(Verb::PrdcrAdd, name, Attribute::Rail, producer.rail.clone());
        }
    }
    for name in updaters.keys() {
        let of_cluster = name.split('.').next().unwrap_or_default();
        if let Some(wanted) = config.updaters.iter().find(|wanted| wanted.name == of_cluster) {
            check(Verb::UpdtrAdd, name, Attribute::Perm, wanted.perm.map(|perm| perm.to_string()));
        }
    }
    for (name, wanted) in config.policies.iter().filter(|(name, _)| policies.contains_key(name.as_str())) {
        check(Verb::StrgpAdd, name, Attribute::Perm, wanted.policy.perm.map(|perm| perm.to_string()));
    }
    faults
}

/// Returns the objects that other clients created (named `op-*`), with the attributes that only those clients may
/// change.
pub(crate) fn objects_of_other_clients(at: &mut InspectedDaemon<'_>) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    let sections: [(Verb, &[&str]); 5] = [
        (Verb::PrdcrStatus, &["host", "port", "type", "reconnect_us"]),
        (Verb::UpdtrStatus, &["interval", "offset", "sync", "mode", "auto", "state"]),
        (Verb::StrgpStatus, &["container", "schema", "flush", "state", "producers"]),
        (Verb::PlugnStatus, &["plugin", "type"]),
        (Verb::PrdcrListenStatus, &["state", "regex"]),
    ];
    for (verb, keys) in sections {
        for (name, entry) in query(at, verb).into_iter().filter(|(name, _)| name.starts_with("op-")) {
            let mut values: Vec<String> = keys.iter().map(|key| text_of(&entry, key)).collect();
            if verb == Verb::PrdcrStatus {
                values.push((!text_of(&entry, "state").starts_with("STOP")).to_string());
            }
            found.insert(format!("{verb} {name}"), values.join(" "));
        }
    }
    found
}
