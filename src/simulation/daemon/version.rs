//! The version that a simulated daemon reports.

pub use crate::ldmsd::LdmsVersion;

impl LdmsVersion {
    /// Returns the reply to `version`, which from 4.5 on is marked as simulated.
    pub(crate) fn version_text(self) -> &'static str {
        match self {
            LdmsVersion::Main => {
                r#"{ "LDMSD Version":"4.5.1.333-simulated",  "LDMS Protocol Version": "4.2.0.0",  "LDMSD Plugin Interface Version": "3.2.2.0",  "git-SHA": "" }"#
            }
            LdmsVersion::V45 => {
                r#"{ "LDMSD Version":"4.5.4-simulated",  "LDMS Protocol Version": "4.2.0.0",  "LDMSD Plugin Interface Version": "3.2.2.0",  "git-SHA": "" }"#
            }
            LdmsVersion::V44 => "LDMS Version: 4.2.0.0\nLDMSD Version: 3.2.2.0",
        }
    }
}
