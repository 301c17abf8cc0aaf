//! The versions of LDMS that maestro tells apart, and what each of them does.

use super::{Numbering, Response};

/// A line of LDMS releases. It determines command numbers, reply formats and defects
/// ([`crate::ldmsd::protocol::versions`]).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum LdmsVersion {
    /// The development line.
    Main,
    /// LDMS 4.5.
    #[default]
    #[value(name = "4.5")]
    V45,
    /// LDMS 4.4.
    #[value(name = "4.4")]
    V44,
}

impl LdmsVersion {
    pub const ALL: [LdmsVersion; 3] = [LdmsVersion::V44, LdmsVersion::V45, LdmsVersion::Main];

    /// Identifies a daemon with the numbering of 4.5 by its response to `strgp_pi_stats`, which 4.5 does not implement.
    /// The version number does not show it, because the development branch calls itself 4.5.1.N.
    pub(crate) fn from_probe(response: &Response) -> LdmsVersion {
        if response.code == libc::ENOSYS { LdmsVersion::V45 } else { LdmsVersion::Main }
    }

    /// Returns the family of command and attribute numbers.
    pub fn numbering(self) -> Numbering {
        match self {
            LdmsVersion::Main | LdmsVersion::V45 => Numbering::V45,
            LdmsVersion::V44 => Numbering::V44,
        }
    }
}

/// Each `match` names all versions, so that a new one does not compile until it has been measured.
impl LdmsVersion {
    /// Returns whether the first metric set that is pushed to a daemon crashes it ([`super::operations::deadly`]).
    pub(crate) fn crashes_on_push(self) -> bool {
        match self {
            LdmsVersion::Main => true,
            LdmsVersion::V44 | LdmsVersion::V45 => false,
        }
    }

    /// Returns whether a storing daemon can crash if a set is deleted during its fetch ([`super::operations::deadly`]).
    pub(crate) fn deletion_can_crash_store(self) -> bool {
        match self {
            LdmsVersion::Main => true,
            LdmsVersion::V44 | LdmsVersion::V45 => false,
        }
    }

    /// Returns whether deleting sets that several aggregators fetch can deadlock a daemon
    /// ([`super::operations::deletions`]).
    pub(crate) fn deletions_can_deadlock(self) -> bool {
        match self {
            LdmsVersion::Main => true,
            LdmsVersion::V44 | LdmsVersion::V45 => false,
        }
    }

    /// Returns whether a daemon never frees a set that is deleted during a lookup.
    pub(crate) fn lookup_can_leak_set(self) -> bool {
        match self {
            LdmsVersion::Main => true,
            LdmsVersion::V44 | LdmsVersion::V45 => false,
        }
    }

    /// Returns whether a daemon keeps the entry of a deleted set whose name another producer's copy holds
    /// ([`super::operations::moving`]).
    pub(crate) fn keeps_contested_entries(self) -> bool {
        match self {
            LdmsVersion::V45 => true,
            LdmsVersion::V44 | LdmsVersion::Main => false,
        }
    }

    /// Returns whether `start` waits for a hung plugin ([`super::operations::blocking`]).
    pub(crate) fn start_can_block(self) -> bool {
        match self {
            LdmsVersion::V44 | LdmsVersion::Main => true,
            LdmsVersion::V45 => false,
        }
    }

    /// Returns whether `strgp_pi_stats` reports the rows that a store has sent ([`super::operations::stores`]).
    pub(crate) fn reports_sent_rows(self) -> bool {
        match self {
            LdmsVersion::Main => true,
            LdmsVersion::V44 | LdmsVersion::V45 => false,
        }
    }

    /// Returns what `store_time_stats` reports ([`super::operations::arrival`]).
    pub(crate) fn store_statistics(self) -> StoreStatistics {
        match self {
            LdmsVersion::V44 => StoreStatistics::ByPolicy,
            LdmsVersion::V45 => StoreStatistics::MayCrash,
            LdmsVersion::Main => StoreStatistics::BySet,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StoreStatistics {
    /// One total for each storage policy, whatever the number of metric sets.
    ByPolicy,
    BySet,
    /// The query can crash the daemon.
    MayCrash,
}

impl From<Numbering> for LdmsVersion {
    /// Returns the release with this numbering. The development branch shares the numbering of 4.5.
    fn from(numbering: Numbering) -> LdmsVersion {
        match numbering {
            Numbering::V44 => LdmsVersion::V44,
            Numbering::V45 => LdmsVersion::V45,
        }
    }
}
