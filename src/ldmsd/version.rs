//! The versions of LDMS that maestro tells apart.

use super::Numbering;

/// A line of LDMS releases. It determines command numbers, reply formats and defects
/// ([`crate::ldmsd::protocol::versions`]).
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum LdmsVersion {
    /// The development line.
    Main,
    /// LDMS 4.5.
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

impl From<Numbering> for LdmsVersion {
    /// Returns the release with this numbering. The development branch shares the numbering of 4.5.
    fn from(numbering: Numbering) -> LdmsVersion {
        match numbering {
            Numbering::V44 => LdmsVersion::V44,
            Numbering::V45 => LdmsVersion::V45,
        }
    }
}
