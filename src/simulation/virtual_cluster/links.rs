//! Tracks the connections between the daemons, and their subscriptions.

use std::collections::BTreeSet;

use super::VirtualCluster;
use super::silence::End;
use crate::ldmsd::{Attribute, Command, Verb};
use crate::simulation::posix_regex::PosixRegex;

#[derive(Debug, Clone)]
pub(super) struct Link {
    pub(super) collector: String,
    /// The collector's name for the producer.
    pub(super) producer: String,
    pub(super) source: String,
    /// The name of the advertiser, if the source (the daemon that is collected from) opened the connection.
    pub(super) advertiser: Option<String>,
    /// Streams were enabled on the source when the connection was made, so stream subscriptions are active.
    pub(super) with_streams: bool,
    /// Messages were enabled at both ends when the connection was made.
    pub(super) with_messages: bool,
    /// The end that has dropped the connection, if the connection is half-open.
    pub(super) forgotten_by: Option<End>,
}

impl Link {
    pub(super) fn end_at_daemon(&self, name: &str) -> End {
        if self.collector == name { End::Collector } else { End::Source }
    }

    /// Returns both ends, each as the daemon and its producer or advertiser (empty if there is none).
    pub(super) fn ends(&self) -> [(String, String); 2] {
        let advertiser = self.advertiser.clone().unwrap_or_default();
        [(self.collector.clone(), self.producer.clone()), (self.source.clone(), advertiser)]
    }

    /// Returns whether a daemon holds this connection for the named producer or advertiser.
    pub(super) fn belongs_to_producer(&self, daemon: &str, producer: &str) -> bool {
        let is_named = (self.collector == daemon && self.producer == producer)
            || (self.source == daemon && self.advertiser.as_deref() == Some(producer));
        is_named && self.forgotten_by != Some(self.end_at_daemon(daemon))
    }
}

impl VirtualCluster {
    /// Records a command's effect on subscribed message tags. A subscription is lost if the connection was made while
    /// the message service was disabled ([`crate::ldmsd::operations::subscriptions`]). A producer that is added later
    /// has no subscriptions.
    pub(super) fn record_tags(&mut self, collector: &str, command: &Command) {
        let (name, tag) = (command.get(Attribute::Name), command.get(Attribute::MessageTag));
        match (command.verb, name, tag) {
            (Verb::PrdcrDel, Some(producer), _) => {
                self.tags.remove(&(collector.to_owned(), producer.to_owned()));
            }
            (Verb::PrdcrSubscribe, _, Some(tag)) => {
                let Some(regex) = command.get(Attribute::Regex).and_then(|text| PosixRegex::new(text).ok()) else {
                    return;
                };
                let names: Vec<String> = self.daemons[collector].producer_names().map(str::to_owned).collect();
                for producer in names.into_iter().filter(|producer| regex.is_match(producer)) {
                    let is_forgotten =
                        self.link(collector, &producer).is_some_and(|link| !self.links[&link].with_messages);
                    if !is_forgotten {
                        self.tags.entry((collector.to_owned(), producer)).or_default().insert(tag.to_owned());
                    }
                }
            }
            _ => {}
        }
    }

    pub fn gets_streams(&self, collector: &str, producer: &str) -> bool {
        self.link(collector, producer).is_some_and(|id| self.links[&id].with_streams)
    }

    /// Returns the message tags that a collector receives from a producer.
    pub fn active_tags(&self, collector: &str, producer: &str) -> BTreeSet<String> {
        let connected = self.link(collector, producer).is_some_and(|id| self.links[&id].with_messages);
        let tags = self.tags.get(&(collector.to_owned(), producer.to_owned()));
        if connected { tags.cloned().unwrap_or_default() } else { BTreeSet::new() }
    }

    /// Returns the connection ID of a producer or advertiser.
    pub(super) fn link(&self, daemon: &str, producer: &str) -> Option<u64> {
        let candidates = self.links_by_producer.get(&(daemon.to_owned(), producer.to_owned()))?;
        candidates.iter().copied().find(|id| self.links[id].belongs_to_producer(daemon, producer))
    }

    pub(super) fn links_from_source(&self, source: &str) -> Vec<u64> {
        let links = self.links_by_source.get(source).into_iter().flatten().copied();
        links.filter(|id| self.links[id].forgotten_by != Some(End::Source)).collect()
    }

    /// Returns all connections of a daemon, including half-open ones that it has dropped.
    pub(super) fn links_of_daemon(&self, name: &str) -> Vec<u64> {
        let from = self.links_by_producer.range((name.to_owned(), String::new())..);
        let mut links: Vec<u64> =
            from.take_while(|((daemon, _), _)| daemon == name).flat_map(|(_, links)| links.iter().copied()).collect();
        links.sort_unstable();
        links
    }
}
