//! The version of a daemon ([`crate::ldmsd::protocol::daemon`]).

#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize)]
pub struct DaemonVersion {
    /// The version of ldmsd. LDMS 4.4 reports the version of its plugin interface instead.
    #[serde(rename = "LDMSD Version")]
    pub ldmsd: Option<String>,
}

impl DaemonVersion {
    /// Parses the response to `version`, which is JSON, or lines of text on 4.4.
    pub fn parse(text: &str) -> DaemonVersion {
        let of_line = |line: &str| Some(line.strip_prefix("LDMSD Version:")?.trim().to_owned());
        serde_json::from_str(text).unwrap_or_else(|_| DaemonVersion { ldmsd: text.lines().find_map(of_line) })
    }
}
