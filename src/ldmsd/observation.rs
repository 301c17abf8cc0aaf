//! The observed state of one ldmsd, reduced to what the controller needs for its decisions.
//!
//! The state is parsed from status replies ([`crate::ldmsd::protocol::status_replies`]). Permission bits, plugin
//! configurations and subscriptions are missing, because daemons do not report them.

mod dstat;
mod plugins;
mod policies;
mod producers;
mod updaters;

use std::collections::BTreeMap;

use litemap::LiteMap;

pub use self::dstat::Dstat;
pub use self::plugins::{NewestSample, ObservedPlugin, ObservedSet, PluginSets, PublishedSet};
pub use self::policies::ObservedPolicy;
pub use self::producers::{ObservedListener, ObservedProducer, ObservedProducerSet, ProducerState};
pub use self::updaters::{ObservedUpdater, UpdaterMatch, UpdaterMatches};
pub use super::status::{SetAccess, SetState, UpdateHint};
use super::{Build, LdmsVersion, Numbering};
use crate::util::Name;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Observation {
    pub build: Build,
    /// All producers, including those that advertised themselves.
    pub producers: BTreeMap<Name, ObservedProducer>,
    pub listeners: BTreeMap<Name, ObservedListener>,
    pub updaters: BTreeMap<Name, ObservedUpdater>,
    pub policies: BTreeMap<Name, ObservedPolicy>,
    /// The loaded plugins, by instance name, except for maestro's write meter.
    pub plugins: LiteMap<Name, ObservedPlugin>,
    /// Known only for aggregators, and for a daemon with a write meter.
    pub dstat: Option<Box<Dstat>>,
    /// The metric sets that the daemon itself publishes, by name. Known only for daemons that sample.
    pub published: LiteMap<String, PublishedSet>,
    /// The startup settings. Known only for daemons whose configuration specifies any of them.
    pub at_start: StartupSettings,
}

/// The settings that were fixed when a daemon started, as far as the daemon reports them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StartupSettings {
    /// The memory for metric sets.
    pub memory_kb: Option<i64>,
    pub worker_threads: Option<usize>,
    pub storage_threads: Option<usize>,
}

impl Observation {
    /// Returns the LDMS version of a daemon that uses this numbering.
    pub fn ldms_version(&self, numbering: Numbering) -> LdmsVersion {
        if self.build.line.numbering() == numbering { self.build.line } else { numbering.into() }
    }

    /// Returns whether the daemon stores, and needs `term` upstream and `strgp_stop` to avoid its fetches.
    pub(crate) fn is_fragile_store(&self) -> bool {
        self.build.line.has_fragile_stores() && !self.policies.is_empty()
    }
}
