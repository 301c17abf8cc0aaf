//! Reports how the fetches of each metric set have ended ([`crate::ldmsd::protocol::status_replies`]).

use super::{SetMatch, Updater};
use crate::ldmsd::status::FetchCounts;
use crate::simulation::daemon::producers::{Producer, ProducerState};
use crate::simulation::daemon::request::Reply;
use crate::simulation::daemon::{Daemon, LdmsVersion};

impl Daemon {
    pub(crate) fn update_time_stats(&self) -> Reply {
        let updaters =
            self.updaters.iter().map(|(name, updater)| format!(r#""{name}":{{{}}}"#, self.stats_of(updater)));
        Reply::text(format!("{{{}}}", Vec::from_iter(updaters).join(",")))
    }

    /// Lists each connected producer once for each expression of the match list.
    fn stats_of(&self, updater: &Updater) -> String {
        let mut entries: Vec<Option<&SetMatch>> = updater.matches.iter().map(Some).collect();
        if entries.is_empty() {
            entries.push(None);
        }
        let mut listed = Vec::new();
        for entry in entries {
            for (name, producer) in self.running_producers() {
                if producer.state == ProducerState::Connected && updater.producers.contains(name.as_str()) {
                    listed.push(format!(r#""{name}":{{{}}}"#, self.stats_of_sets(producer, entry)));
                }
            }
        }
        listed.join(",")
    }

    fn stats_of_sets(&self, producer: &Producer, entry: Option<&SetMatch>) -> String {
        let sets = producer.sets.iter();
        let selected =
            sets.filter(|(instance, set)| entry.is_none_or(|entry| entry.selects(instance, &set.copy.schema)));
        let texts = selected.map(|(instance, set)| {
            let FetchCounts { completed, skipped, oversampled } = set.counts;
            let misses = match self.imitation {
                LdmsVersion::V44 => String::new(),
                LdmsVersion::V45 | LdmsVersion::Main => {
                    format!(r#","skipped_cnt":{skipped},"oversampled_cnt":{oversampled}"#)
                }
            };
            format!(r#""{instance}":{{"min":0.000000,"max":0.000000,"avg":0.000000,"cnt":{completed}{misses}}}"#)
        });
        Vec::from_iter(texts).join(",")
    }
}
