//! The LDMS versions that the simulator supports.

use crate::ldmsd::Numbering;

/// The LDMS version that a daemon simulates. It determines command numbers, reply formats and defects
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
    /// Returns the family of command and attribute numbers.
    pub fn numbering(self) -> Numbering {
        match self {
            LdmsVersion::Main | LdmsVersion::V45 => Numbering::V45,
            LdmsVersion::V44 => Numbering::V44,
        }
    }

    /// Returns the reply to `version`, which from 4.5 on is marked as simulated. On the development branch it includes
    /// the build number, which maestro uses to detect a defect.
    pub(crate) fn version_text(self) -> &'static str {
        match self {
            LdmsVersion::Main => {
                r#"{ "LDMSD Version":"4.5.1.210-simulated",  "LDMS Protocol Version": "4.2.0.0",  "LDMSD Plugin Interface Version": "3.2.2.0",  "git-SHA": "" }"#
            }
            LdmsVersion::V45 => {
                r#"{ "LDMSD Version":"4.5.3-simulated",  "LDMS Protocol Version": "4.2.0.0",  "LDMSD Plugin Interface Version": "3.2.2.0",  "git-SHA": "" }"#
            }
            LdmsVersion::V44 => "LDMS Version: 4.2.0.0\nLDMSD Version: 3.2.2.0",
        }
    }
}
