//! Records what an aggregator has failed to deliver. After a reconnection or a move, no daemon shows that any more.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Checkpoint;
use crate::util::{Name, NameSet};

/// Keeps an entry below 1 MiB, even with names of the maximum length. A trial finds the other producers again.
const MAX_PRODUCERS: usize = 1_000;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BlockedPaths {
    /// The producers whose fetch has hung, and that have yet to be moved.
    pub stuck: NameSet,
    /// The producers that other members deliver instead, each with the neighbor that the aggregator could not reach.
    pub bypassed: BTreeMap<Name, Name>,
}

impl BlockedPaths {
    pub(crate) fn new<'a>(
        stuck: impl Iterator<Item = &'a Name>,
        bypassed: impl Iterator<Item = (&'a Name, &'a Name)>,
    ) -> BlockedPaths {
        BlockedPaths {
            stuck: stuck.take(MAX_PRODUCERS).cloned().collect(),
            bypassed: bypassed.take(MAX_PRODUCERS).map(|(producer, peer)| (producer.clone(), peer.clone())).collect(),
        }
    }
}

impl Checkpoint {
    pub(crate) fn blocked_paths(&self, aggregator: &Name) -> Option<&BlockedPaths> {
        self.blocked.get(aggregator)
    }

    /// Writes nothing if the paths are recorded already.
    pub(crate) fn record_blocked_paths(&mut self, aggregator: &Name, paths: BlockedPaths) {
        let paths = Some(paths).filter(|paths| *paths != BlockedPaths::default());
        if paths.as_ref() != self.blocked_paths(aggregator) {
            self.set_blocked_paths(aggregator, paths);
            self.write_daemon(aggregator);
        }
    }

    pub(super) fn set_blocked_paths(&mut self, aggregator: &Name, paths: Option<BlockedPaths>) {
        match paths {
            Some(paths) => self.blocked.insert(aggregator.clone(), paths),
            None => self.blocked.remove(aggregator),
        };
    }
}
