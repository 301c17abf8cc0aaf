//! Storage policies ([`crate::ldmsd::protocol::policies`]).

use std::collections::BTreeMap;

use super::quantity::interval_us;
use super::request::{Attributes, Outcome, Reply, errno, regular_expression};
use super::sets::MetricSet;
use super::stores::{Row, accepts_row};
use super::{Action, Daemon, LdmsVersion, SECOND_US};
use crate::ldmsd::Attribute;

#[derive(Debug)]
pub(super) struct Policy {
    pub(super) plugin_instance: String,
    container: Option<String>,
    schema: Option<String>,
    regex: Option<String>,
    decomposition: Option<String>,
    /// The metrics that the decomposition needs. ldmsd reads its file only once.
    decomposed_metrics: Vec<String>,
    flush_us: i64,
    running: bool,
    /// Whether `store_time_stats` was queried for this policy by name. That leaks a reference, so the policy can no
    /// longer be deleted (measured on all versions).
    has_leaked_reference: bool,
    /// The regular expressions for producer names, the newest first.
    producers: Vec<String>,
    metrics: Vec<String>,
    /// The digest of the first set that the policy has accepted.
    digest: Option<u64>,
    /// How many samples have been stored, by set instance name.
    rows: BTreeMap<String, u64>,
    /// The number of rows sent to a Kafka broker.
    sent_rows: u64,
    /// When a row last refreshed librdkafka's statistics, in seconds, and the number of sent rows at that time.
    sender_stats: Option<(u64, u64)>,
}

/// A sample that a storage policy has stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredRow {
    pub policy: String,
    pub container: String,
    /// The digest of the set, and the size of its values if each element of an array takes a column.
    pub layout: (u64, Option<u32>),
    pub instance: String,
    pub sampled_us: u64,
}

/// Returns whether a set has all `wanted` metrics. The names of real metrics are not simulated, and count as present.
fn has_metrics(names: &[String], wanted: &[String]) -> bool {
    wanted.iter().all(|metric| !metric.starts_with("metric_") || names.contains(metric))
}

impl Policy {
    fn check_stopped(&self) -> Result<(), Reply> {
        if self.running {
            let text = "Configuration changes cannot be made while the storage policy is running.";
            return Err(Reply::error(errno::EBUSY, text));
        }
        Ok(())
    }

    /// Handles a set that has been looked up. Without a decomposition, the first matching set fills an empty metric
    /// list, even if no sample is ever stored.
    pub(super) fn attach(&mut self, producer: &str, set: &MetricSet) {
        if self.digest.is_some() || self.decomposition.is_some() || !self.stores(producer, &set.schema) {
            return;
        }
        let names = set.metric_names();
        if self.metrics.is_empty() {
            self.metrics.clone_from(&names);
        }
        if has_metrics(&names, &self.metrics) {
            self.digest = Some(set.digest());
        }
    }

    fn stores(&self, producer: &str, schema: &str) -> bool {
        let matches = |text: &String, value: &str| regular_expression(text).is_ok_and(|regex| regex.is_match(value));
        self.running
            && (self.schema.as_deref() == Some(schema) || self.regex.as_ref().is_some_and(|text| matches(text, schema)))
            && (self.producers.is_empty() || self.producers.iter().any(|text| matches(text, producer)))
    }
}

fn invalid(text: impl Into<String>) -> Reply {
    Reply::error(errno::EINVAL, text)
}

/// Returns the refusal of `strgp_prdcr_add` for an invalid expression. ldmsd takes the code of `regcomp` for an errno.
fn misread_as_errno(code: i32) -> Reply {
    const NAMES: [&str; 12] =
        ["", "EPERM", "ENOENT", "ESRCH", "EINTR", "EIO", "ENXIO", "E2BIG", "ENOEXEC", "EBADF", "ECHILD", "EAGAIN"];
    let name = usize::try_from(code).ok().and_then(|code| NAMES.get(code)).unwrap_or(&"");
    match code {
        errno::ENOENT => Reply::error(code, MISSING),
        errno::EACCES => Reply::error(code, "Permission denied."),
        _ => Reply::error(code, format!("Error {code} {name}")),
    }
}

const SENDER_STATS_INTERVAL_S: u64 = 10;
const MISSING: &str = "The storage policy specified does not exist.";

impl Daemon {
    /// Returns whether any storage policy is running.
    pub(crate) fn stores(&self) -> bool {
        self.policies.values().any(|policy| policy.running)
    }

    /// Returns whether a policy is bound to other metrics than those of a set.
    pub fn refuses(&self, policy: &str, set: &MetricSet) -> bool {
        self.policies.get(policy).is_some_and(|policy| {
            policy.digest.is_some_and(|digest| digest != set.digest())
                || !has_metrics(&set.metric_names(), &policy.metrics)
        })
    }

    /// Returns whether a producer has a ready set of a schema that no running policy accepts.
    pub fn has_unbound_set(&self, producer: &str, schema: &str) -> bool {
        let sets = self.producers.get(producer).into_iter().flat_map(|own| own.sets.values());
        let is_accepted = |set: &MetricSet| {
            self.policies.values().any(|policy| policy.stores(producer, schema) && policy.digest == Some(set.digest()))
        };
        sets.filter(|set| set.state.is_exported() && set.copy.schema == schema).any(|set| !is_accepted(&set.copy))
    }

    fn policy_mut(&mut self, attributes: &Attributes, verb: &str, missing: &str) -> Result<&mut Policy, Reply> {
        let name = attributes.require(Attribute::Name, format!("The attribute 'name' is required by {verb}."))?;
        self.policies.get_mut(name).ok_or_else(|| Reply::error(errno::ENOENT, missing))
    }

    /// Adds a policy. Every refusal deletes a stopped policy of that name (measured on all versions).
    pub(super) fn strgp_add(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by strgp_add.")?;
        self.add_policy(name, attributes).inspect_err(|_| {
            self.policies.retain(|existing, policy| existing != name || policy.running);
        })
    }

    fn add_policy(&mut self, name: &str, attributes: &Attributes) -> Outcome {
        let v44 = self.imitation == LdmsVersion::V44;
        let plugin = attributes.require(Attribute::Plugin, "The attribute 'plugin' is required by strgp_add.")?;
        if v44 {
            attributes.require(Attribute::Container, "The attribute 'container' is required by strgp_add.")?;
        }
        let schema = attributes.get(Attribute::Schema);
        let regex = attributes.get(Attribute::Regex);
        let decomposition = attributes.get(Attribute::Decomposition);
        match (schema, regex) {
            (Some(_), Some(_)) => return Err(invalid("The attributes 'schema' and 'regex' are mutually exclusive.")),
            (None, None) => return Err(invalid("The attribute 'schema' or 'regex' is required by strgp_add.")),
            (None, Some(_)) if decomposition.is_none() => {
                return Err(invalid("The attributes 'decomposition' is required when 'regex' is used."));
            }
            _ => {}
        }
        if !self.plugins.get(plugin).is_some_and(|plugin| plugin.is_store() || v44) {
            return Err(Reply::error(errno::ENOENT, format!("The plugin {plugin} does not exist. Forgot load?\n")));
        }
        let flush = attributes.get(Attribute::Flush);
        let flush_us = flush.map_or(Some(0), interval_us).ok_or_else(|| {
            let text = format!("The specified flush interval, \"{}\", is invalid.", flush.unwrap_or_default());
            Reply::error(errno::ENOENT, text)
        })?;
        if self.policies.contains_key(name) {
            return Err(Reply::error(errno::EEXIST, format!("The strgp {name} already exists.")));
        }
        if let Some(Err(error)) = regex.map(regular_expression) {
            return Err(Reply::error(error.code, format!("Regular expression error: 22{}\n", error.text)));
        }
        if let Some(path) = decomposition.filter(|path| self.conditions.missing_files.contains(*path)) {
            let cause = format!("cannot open file: unable to open {path}: No such file or directory");
            return Err(invalid(format!("decomposer: json parser error: line -1 column: -1 {cause}")));
        }
        let own = |text: Option<&str>| text.map(str::to_owned);
        let policy = Policy {
            plugin_instance: plugin.to_owned(),
            container: own(attributes.get(Attribute::Container)),
            schema: own(schema),
            regex: own(regex),
            decomposition: own(decomposition),
            decomposed_metrics: decomposition
                .and_then(|path| self.conditions.static_decompositions.get(path).cloned())
                .unwrap_or_default(),
            flush_us,
            running: false,
            has_leaked_reference: false,
            producers: Vec::new(),
            metrics: Vec::new(),
            digest: None,
            rows: BTreeMap::new(),
            sent_rows: 0,
            sender_stats: None,
        };
        self.store_residue.record_use(plugin);
        self.policies.insert(name.to_owned(), policy);
        Ok(Reply::ok())
    }

    pub(super) fn strgp_del(&mut self, attributes: &Attributes) -> Outcome {
        let policy = self.policy_mut(attributes, "strgp_del", MISSING)?;
        if policy.running || policy.has_leaked_reference {
            return Err(Reply::error(errno::EBUSY, "The storage policy is in use."));
        }
        if let Some(name) = attributes.get(Attribute::Name) {
            self.policies.remove(name);
        }
        Ok(Reply::ok())
    }

    pub(super) fn strgp_start(&mut self, attributes: &Attributes) -> Outcome {
        let policy = self.policy_mut(attributes, "strgp_start", "The storage policy does not exist.")?;
        if policy.running {
            return Err(Reply::error(errno::EBUSY, "The storage policy is already running."));
        }
        policy.running = true;
        let name = attributes.get(Attribute::Name).unwrap_or_default();
        if let Some(policy) = self.policies.get_mut(name) {
            // The policy meets the producers in the order of their names, and the sets of each in the order of theirs.
            for (producer, own) in &self.producers {
                let ready = own.sets.values().filter(|set| set.state.is_exported());
                ready.for_each(|set| policy.attach(producer, &set.copy));
            }
        }
        Ok(Reply::ok())
    }

    /// Stops a policy. Unlike for producers and updaters, this is refused if the policy is already stopped.
    pub(super) fn strgp_stop(&mut self, attributes: &Attributes) -> Outcome {
        let policy = self.policy_mut(attributes, "strgp_stop", "The storage policy does not exist.")?;
        if !policy.running {
            return Err(Reply::error(errno::EBUSY, "The storage policy is not running."));
        }
        policy.running = false;
        let (instance, container, schema) =
            (policy.plugin_instance.clone(), policy.container.clone(), policy.schema.clone());
        if let (Some(plugin), Some(container), Some(schema)) = (self.plugins.get(&instance), container, schema) {
            self.store_residue.record_stop(plugin.library_name(), &container, &schema);
        }
        Ok(Reply::ok())
    }

    /// Reports how many samples each policy has stored: as a total on 4.4, and otherwise per metric set.
    pub(super) fn store_time_stats(&mut self, attributes: &Attributes) -> Outcome {
        let wanted = attributes.get(Attribute::Name);
        if let Some(name) = wanted {
            let missing = || Reply::error(errno::ENOENT, format!("strgp '{name}' doesn't exist."));
            self.policies.get_mut(name).ok_or_else(missing)?.has_leaked_reference = true;
        }
        let entries = self.policies.iter().filter(|(name, _)| wanted.is_none_or(|wanted| wanted == *name));
        // The development branch omits a policy without sets.
        let is_listed =
            |policy: &Policy| self.imitation != LdmsVersion::Main || (policy.running && !policy.rows.is_empty());
        let entries = entries.filter(|(_, policy)| is_listed(policy)).map(|(name, policy)| {
            if self.imitation == LdmsVersion::V44 {
                return format!(
                    r#""{name}":{{"min":1.0,"max":9.5,"avg":3.5,"cnt":{}}}"#,
                    policy.rows.values().sum::<u64>()
                );
            }
            let sets = policy.rows.iter().filter(|_| policy.running).map(|(set, rows)| {
                let stages = format!(r#""decomp":{{"min":0.0,"count":0}},"commit":{{"min":3.5,"count":{rows}}}"#);
                format!(r#""{set}":{{"stage_stats":{{{stages}}}}}"#)
            });
            format!(r#""{name}":{{"sets":{{{}}}}}"#, sets.collect::<Vec<_>>().join(","))
        });
        let policies = format!("{{{}}}", entries.collect::<Vec<_>>().join(","));
        Ok(Reply::text(if self.imitation == LdmsVersion::Main {
            format!(r#"{{"strgp":{policies}}}"#)
        } else {
            policies
        }))
    }

    /// Reports librdkafka's statistics, which only `store_avro_kafka` provides.
    pub(super) fn strgp_pi_stats(&self, attributes: &Attributes) -> Outcome {
        let name = attributes.get(Attribute::Name).unwrap_or_default();
        let Some(policy) = self.policies.get(name) else {
            return Err(Reply::error(errno::ENOENT, format!("strgp '{name}' doesn't exist.")));
        };
        if self.plugins.get(&policy.plugin_instance).is_none_or(|plugin| plugin.library_name() != "store_avro_kafka") {
            let text = format!("strgp's plugin '{}' doesn't provide statistics.", policy.plugin_instance);
            return Err(Reply::error(errno::EOPNOTSUPP, text));
        }
        let fields = policy.sender_stats.map(|(time, sent)| format!(r#""time":{time},"txmsgs":{sent}"#));
        Ok(Reply::text(format!("{{{}}}", fields.unwrap_or_default())))
    }

    pub(super) fn strgp_prdcr_add(&mut self, attributes: &Attributes) -> Outcome {
        let regex = attributes.require(Attribute::Regex, "The attribute 'regex' is required by strgp_prdcr_add.")?;
        let policy = self.policy_mut(attributes, "strgp_prdcr_add", MISSING)?;
        policy.check_stopped()?;
        regular_expression(regex).map_err(|error| misread_as_errno(error.code))?;
        policy.producers.insert(0, regex.to_owned());
        Ok(Reply::ok())
    }

    pub(super) fn strgp_prdcr_del(&mut self, attributes: &Attributes) -> Outcome {
        let regex = attributes.require(Attribute::Regex, "The attribute 'regex' is required by strgp_prdcr_del.")?;
        let policy = self.policy_mut(attributes, "strgp_prdcr_del", MISSING)?;
        policy.check_stopped()?;
        let found = policy.producers.iter().position(|text| text == regex);
        let found =
            found.ok_or_else(|| Reply::error(errno::ENOENT, "The specified regex does not match any condition."))?;
        policy.producers.remove(found);
        Ok(Reply::ok())
    }

    pub(super) fn strgp_metric_add(&mut self, attributes: &Attributes) -> Outcome {
        let metric =
            attributes.require(Attribute::Metric, "The attribute 'metric' is required by strgp_metric_add.")?;
        let policy = self.policy_mut(attributes, "strgp_metric_add", MISSING)?;
        policy.check_stopped()?;
        if policy.metrics.iter().any(|present| present == metric) {
            return Err(Reply::error(errno::EEXIST, "The specified metric is already present."));
        }
        policy.metrics.push(metric.to_owned());
        Ok(Reply::ok())
    }

    pub(super) fn strgp_metric_del(&mut self, attributes: &Attributes) -> Outcome {
        let metric =
            attributes.require(Attribute::Metric, "The attribute 'metric' is required by strgp_metric_del.")?;
        let policy = self.policy_mut(attributes, "strgp_metric_del", MISSING)?;
        policy.check_stopped()?;
        let found = policy.metrics.iter().position(|present| present == metric);
        let found = found.ok_or_else(|| Reply::error(errno::ENOENT, "The specified metric was not found."))?;
        policy.metrics.remove(found);
        Ok(Reply::ok())
    }

    pub(super) fn strgp_status(&self, attributes: &Attributes) -> Outcome {
        let name = attributes.get(Attribute::Name);
        if let Some(name) = name.filter(|name| !self.policies.contains_key(*name)) {
            return Err(Reply::error(errno::ENOENT, format!("strgp '{name}' doesn't exist.")));
        }
        let policies = self.policies.iter().filter(|(key, _)| name.is_none_or(|name| name == *key));
        Ok(Reply::list(policies.map(|(name, policy)| self.policy_status(name, policy))))
    }

    fn policy_status(&self, name: &str, policy: &Policy) -> String {
        let quoted = |texts: &[String]| texts.iter().map(|text| format!("\"{text}\"")).collect::<Vec<_>>().join(",");
        let or_dash = |text: &Option<String>| text.clone().unwrap_or_else(|| "-".to_owned());
        let library = self.plugins.get(&policy.plugin_instance).map_or("-", |plugin| plugin.library_name());
        format!(
            r#"{{"name":"{name}","container":"{}","schema":"{}","regex":"{}","plugin":"{library}","flush":"{}.{:06}","state":"{}","decomp":"{}","producers":[{}],"metrics":[{}]}}"#,
            // As C prints a null pointer.
            policy.container.as_deref().unwrap_or("(null)"),
            or_dash(&policy.schema),
            or_dash(&policy.regex),
            policy.flush_us.unsigned_abs() / SECOND_US,
            policy.flush_us.unsigned_abs() % SECOND_US,
            if policy.running { "RUNNING" } else { "STOPPED" },
            or_dash(&policy.decomposition),
            quoted(&policy.producers),
            quoted(&policy.metrics),
        )
    }

    /// Stores a sample. Without a decomposition, only sets with the same metrics as the first one are stored.
    pub(super) fn store_sample(&mut self, producer: &str, set: &MetricSet, now_us: u64) {
        let plugins = &self.plugins;
        for (name, policy) in self.policies.iter_mut().filter(|(_, policy)| policy.stores(producer, &set.schema)) {
            let Some(plugin) = plugins.get(&policy.plugin_instance) else { continue };
            if policy.decomposition.is_none()
                && self.ignored_copies.iter().any(|(from, name)| from == producer && *name == set.instance)
            {
                continue;
            }
            let row = Row {
                container: policy.container.as_deref().unwrap_or_default(),
                schema: &set.schema,
                is_decomposed: policy.decomposition.is_some(),
                is_flushed: policy.flush_us != 0,
            };
            if self.store_residue.half_configured.contains(&policy.plugin_instance) {
                return self.actions.push(Action::Exit { reason: "store_csv got a row after a rejected rollover" });
            }
            if self.store_residue.opens_no_file.contains(&policy.plugin_instance) {
                continue;
            }
            match accepts_row(&self.store_residue, plugin.facts, plugin.is_configured(), &row) {
                Ok(true) => {}
                Ok(false) => continue,
                Err(reason) => return self.actions.push(Action::Exit { reason }),
            }
            let (library, container) = (plugin.library_name(), row.container);
            if library == "store_csv"
                && self.conditions.writable_containers.as_ref().is_some_and(|own| !own.contains(container))
            {
                return self.actions.push(Action::Exit { reason: "store_csv could not create a container" });
            }
            if library == "store_sos"
                && policy.digest == Some(set.digest())
                && self.conditions.sos_containers.as_mut().is_some_and(|all| all.insert(container.to_owned()))
            {
                self.actions.push(Action::CreatedContainer(container.to_owned()));
                if (192..=205).contains(&policy.metrics.len()) {
                    return self.actions.push(Action::Exit { reason: "a new SOS container got about 200 metrics" });
                }
            }
            // SOS cannot write a row that lacks the metrics of its indexes.
            if library == "store_sos" && policy.metrics.len() == 1 && policy.metrics[0] == "component_id" {
                continue;
            }
            policy.sent_rows += u64::from(!self.conditions.lacks_broker);
            let now_s = now_us / SECOND_US;
            if policy.sender_stats.is_none_or(|(time_s, _)| now_s >= time_s + SENDER_STATS_INTERVAL_S) {
                policy.sender_stats = Some((now_s, policy.sent_rows));
            }
            if self.conditions.fatal_policies.contains(name) && policy.rows.contains_key(&set.instance) {
                return self.actions.push(Action::Exit { reason: "a fatal storage policy got its second sample" });
            }
            let is_accepted = match &policy.decomposition {
                Some(_) => has_metrics(&set.metric_names(), &policy.decomposed_metrics),
                None => policy.digest == Some(set.digest()),
            };
            if is_accepted && library == "store_csv" {
                if self.conditions.has_full_disk && row.is_decomposed {
                    return self.actions.push(Action::Exit { reason: "decomposed CSV met a full disk" });
                }
                if self.conditions.has_full_disk {
                    *policy.rows.entry(set.instance.clone()).or_default() += 1;
                    continue;
                }
                // The shortest row that is possible: one digit and one comma for each value.
                self.store_residue.written_bytes += 2 * policy.metrics.len() as u64;
            }
            if is_accepted {
                let expands = self.store_residue.expands_arrays(&policy.plugin_instance, row.container, row.schema);
                let row = StoredRow {
                    policy: name.clone(),
                    container: row.container.to_owned(),
                    layout: (set.digest(), expands.then_some(set.data_size_bytes)),
                    instance: set.instance.clone(),
                    sampled_us: set.sampled_us,
                };
                self.actions.push(Action::Stored(row));
                *policy.rows.entry(set.instance.clone()).or_default() += 1;
            }
        }
    }
}
