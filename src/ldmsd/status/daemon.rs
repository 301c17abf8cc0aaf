//! The version of a daemon ([`crate::ldmsd::protocol::daemon`]).

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DaemonVersion {
    /// The version of ldmsd. The 4.4 line reports the version of its plugin interface instead.
    pub ldmsd: Option<String>,
}

impl DaemonVersion {
    /// Reads the answer to `version`: JSON, or on 4.4 lines of text.
    pub fn parse(text: &str) -> DaemonVersion {
        const KEY: &str = "LDMSD Version";
        let of_json = |text: &str| {
            let object: serde_json::Value = serde_json::from_str(text).ok()?;
            object.get(KEY)?.as_str().map(str::to_owned)
        };
        let of_line = |line: &str| Some(line.strip_prefix(KEY)?.strip_prefix(':')?.trim().to_owned());
        DaemonVersion { ldmsd: of_json(text).or_else(|| text.lines().find_map(of_line)) }
    }
}
