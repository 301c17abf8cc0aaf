//! The version of a daemon ([`crate::ldmsd::protocol::daemon`]).

#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize)]
pub struct DaemonVersion {
    /// The version of ldmsd. Releases before 4.5.2 report the version of their plugin interface instead.
    #[serde(rename = "LDMSD Version")]
    pub ldmsd: Option<String>,
}

impl DaemonVersion {
    /// Parses the response to `version`, which is JSON, or lines of text before 4.5.2.
    pub fn parse(text: &str) -> DaemonVersion {
        let of_line = |line: &str| Some(line.strip_prefix("LDMSD Version:")?.trim().to_owned());
        serde_json::from_str(text).unwrap_or_else(|_| DaemonVersion { ldmsd: text.lines().find_map(of_line) })
    }
}
