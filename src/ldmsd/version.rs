//! The versions of LDMS that maestro tells apart, and what each of them does.

use super::Numbering;

/// A line of LDMS releases. It determines command numbers, reply formats and defects
/// ([`crate::ldmsd::protocol::versions`]).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum LdmsVersion {
    /// The development branch.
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

    /// Returns whether a storing daemon can lose a re-created set whose plugin was unloaded during a fetch, and crash if a
    /// policy stops during one ([`super::operations::deadly`]).
    pub(crate) fn has_fragile_stores(self) -> bool {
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
