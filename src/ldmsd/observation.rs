//! The observed state of one ldmsd, reduced to what the controller needs for its decisions.
//!
//! The state is parsed from status replies ([`crate::ldmsd::protocol::status_replies`]). Permission bits, plugin
//! configurations and subscriptions are missing, because daemons do not report them.

mod plugins;
mod policies;
mod producers;
mod updaters;

use std::collections::BTreeMap;

use litemap::LiteMap;

pub use self::plugins::{NewestSample, ObservedPlugin, ObservedSet, PluginSets, PublishedSet};
pub use self::policies::ObservedPolicy;
pub use self::producers::{ObservedListener, ObservedProducer, ObservedProducerSet, ProducerState};
pub use self::updaters::{ObservedUpdater, UpdaterMatch, UpdaterMatches};
pub use super::status::{SetAccess, SetState, UpdateHint};
use super::{LdmsVersion, Numbering};
use crate::util::Name;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Observation {
    /// The line of LDMS releases to which the daemon belongs.
    pub ldms: LdmsVersion,
    /// The version that the daemon reports; empty for LDMS 4.4.
    pub version: String,
    /// All producers, including those that advertised themselves.
    pub producers: BTreeMap<Name, ObservedProducer>,
    pub listeners: BTreeMap<Name, ObservedListener>,
    pub updaters: BTreeMap<Name, ObservedUpdater>,
    pub policies: BTreeMap<Name, ObservedPolicy>,
    /// The loaded plugins, by instance name.
    pub plugins: LiteMap<Name, ObservedPlugin>,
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
        if self.ldms.numbering() == numbering { self.ldms } else { numbering.into() }
    }

    /// Returns whether the daemon has `msg_stats`, and survives it after a subscriber has left
    /// ([`super::operations::deadly`]). A build that does not know its version may be too old.
    pub(crate) fn survives_message_statistics(&self) -> bool {
        const FIRST_CORRECTED: [u32; 4] = [4, 5, 1, 164];
        let numbers = self.version.split(['.', '-']).map_while(|number| number.parse::<u32>().ok());
        self.ldms == LdmsVersion::Main && numbers.ge(FIRST_CORRECTED)
    }

    /// Returns whether the daemon stores, and can crash if a metric set is deleted during its fetch.
    pub(crate) fn is_fragile_store(&self) -> bool {
        self.ldms.deletion_can_crash_store() && !self.policies.is_empty()
    }

    /// Returns whether `start` never waits for a hung plugin, and restarts a failed plugin without a preceding `stop`
    /// ([`crate::ldmsd::operations::blocking`]). That is true of the 4.5 releases.
    pub(crate) fn start_is_safe(&self) -> bool {
        // 4.4 reports no version. Builds from a source archive report UNKNOWN, so the version alone is not enough. The
        // development branch, which calls itself 4.5.1.N, changed `start` some weeks before it got `strgp_pi_stats`.
        !self.version.is_empty() && !self.ldms.start_can_block() && !self.version.starts_with("4.5.1.")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_is_safe_on_4_5_releases_even_without_a_version_number() {
        for (version, ldms, is_safe) in [
            ("4.5.1", LdmsVersion::V45, true),
            ("4.5.3.2-348a8", LdmsVersion::V45, true),
            ("UNKNOWN", LdmsVersion::V45, true),
            ("UNKNOWN", LdmsVersion::Main, false),
            ("4.5.1.150-1a2b3", LdmsVersion::V45, false),
            ("", LdmsVersion::V44, false),
        ] {
            let observed = Observation { version: version.to_owned(), ldms, ..Observation::default() };
            assert_eq!(observed.start_is_safe(), is_safe, "{version} {ldms:?}");
        }
    }
}
