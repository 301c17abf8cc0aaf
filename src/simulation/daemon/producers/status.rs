//! Reports the state of producers and of their metric sets.

use super::{Producer, ProducerSet, ProducerState, SetState};
use crate::ldmsd::Attribute;
use crate::simulation::daemon::quantity::size_text;
use crate::simulation::daemon::request::{Attributes, Outcome, Reply, errno};
use crate::simulation::daemon::{Daemon, LdmsVersion, SECOND_US};

impl Daemon {
    pub(crate) fn prdcr_status(&self, attributes: &Attributes) -> Outcome {
        let knows_filters = self.imitation == LdmsVersion::Main;
        // Only the lowercase word counts as true.
        let summary = knows_filters && attributes.get(Attribute::Summary) == Some("true");
        let state_filter = if knows_filters { attributes.get(Attribute::State) } else { None };
        let wanted_state = match state_filter {
            None => None,
            Some(text) => {
                let state = ProducerState::ALL.into_iter().find(|state| state.word().eq_ignore_ascii_case(text));
                let invalid = || format!("The given producer state '{text}' is invalid.");
                Some(state.ok_or_else(|| Reply::error(errno::EINVAL, invalid()))?)
            }
        };
        let name = attributes.get(Attribute::Name);
        let status = |(name, producer): (&String, &Producer)| {
            let is_wanted = wanted_state.is_none_or(|state| state == producer.state);
            is_wanted.then(|| self.producer_status(name, producer, summary))
        };
        match name {
            None => Ok(Reply::list(self.producers.iter().filter_map(status))),
            Some(name) => {
                let named = self.producers.get_key_value(name);
                let missing = || Reply::error(errno::ENOENT, format!("prdcr '{name}' doesn't exist."));
                Ok(Reply::list(status(named.ok_or_else(missing)?)))
            }
        }
    }

    fn producer_status(&self, name: &str, producer: &Producer, summary: bool) -> String {
        let mut rail = String::new();
        if self.imitation != LdmsVersion::V44 {
            rail = format!(
                r#""auth":"{}","rail":"{}","quota":"{}","rx_rate":"{}","#,
                producer.auth.as_deref().unwrap_or("DEFAULT"),
                producer.rail,
                size_text(producer.quota_bytes),
                size_text(producer.rx_rate_bytes)
            );
        }
        let listed = if summary { 0 } else { producer.sets.len() };
        let sets: Vec<String> = producer
            .sets
            .iter()
            .take(listed)
            .map(|(instance, set)| {
                format!(
                    r#"{{ "inst_name":"{instance}","schema_name":"{}","state":"{}"}}"#,
                    set.copy.schema,
                    set.state.word()
                )
            })
            .collect();
        format!(
            r#"{{ "name":"{name}","type":"{}","host":"{}","port":{},"transport":"{}",{rail}"reconnect_us":"{}","state":"{}","sets": [{}]}}"#,
            producer.type_text(self.imitation),
            producer.host,
            producer.reported_port(),
            producer.xprt,
            producer.reconnect_us,
            producer.state.word(),
            sets.join(",\n")
        )
    }

    pub(crate) fn prdcr_set_status(&mut self, attributes: &Attributes) -> Reply {
        if let Some(producer) = attributes.get(Attribute::Producer).and_then(|name| self.producers.get_mut(name)) {
            producer.has_leaked_reference = true;
        }
        let (name, instance) = (attributes.get(Attribute::Producer), attributes.get(Attribute::Instance));
        let names: Vec<&str> = match (name, instance) {
            (Some(name), _) => vec![name],
            (None, None) => self.producers.keys().map(String::as_str).collect(),
            (None, Some(instance)) => {
                let offered = self.offered.range((instance.to_owned(), String::new())..);
                offered.take_while(|(offered, _)| offered == instance).map(|(_, producer)| producer.as_str()).collect()
            }
        };
        let schema = attributes.get(Attribute::Schema);
        let producers = names.into_iter().filter_map(|name| self.producers.get_key_value(name));
        let sets = producers.flat_map(|(name, producer)| {
            let is_wanted = |(found, set): &(&String, &ProducerSet)| {
                instance.is_none_or(|instance| instance == *found)
                    && schema.is_none_or(|schema| schema == set.copy.schema)
            };
            let sets = producer.sets.iter().filter(is_wanted);
            sets.map(move |(instance, set)| {
                // Samplers are usually configured so that the producer's name is the first part of the set's.
                let origin = instance.split('/').next().filter(|_| set.state.is_exported()).unwrap_or_default();
                let sampled_us = if set.state == SetState::Start { 0 } else { set.copy.sampled_us };
                format!(
                    r#"{{ "inst_name":"{instance}","schema_name":"{}","state":"{}","origin":"{origin}","producer":"{name}","timestamp.sec":"{}","timestamp.usec":"{}","duration.sec":"0","duration.usec":"0"}}"#,
                    set.copy.schema,
                    set.state.word(),
                    sampled_us / SECOND_US,
                    sampled_us % SECOND_US
                )
            })
        });
        Reply::list(sets)
    }

    pub(crate) fn prdcr_stats(&self) -> Reply {
        let total = self.producers.len();
        let running: Vec<&Producer> = self.running_producers().map(|(_, producer)| producer).collect();
        let counts: String = ProducerState::ALL
            .into_iter()
            .map(|state| {
                let count = match state {
                    ProducerState::Stopped => total - running.len(),
                    _ => running.iter().filter(|producer| producer.state == state).count(),
                };
                format!(" \"{}_count\": {count},\n", state.word().to_ascii_lowercase())
            })
            .collect();
        let sets: usize = running.iter().map(|producer| producer.sets.len()).sum();
        Reply::json(format!("{{ \"prdcr_count\": {total},\n{counts} \"set_count\": {sets},\n \"compute_time\": 1\n}}"))
    }
}
