//! Identifies the build of LDMS that a daemon runs, from what the daemon says ([`crate::ldmsd::protocol::versions`]).

use super::csv_options::FurtherOptions;
use super::status::{DaemonVersion, Threads};
use super::{Command, LdmsVersion, Response, Verb};

/// A version number such as 4.5.4.17. The last part counts the commits since the release.
type Number = [u32; 4];

/// The newest measured build of the 4.5 releases.
const NEWEST_RELEASE: Number = [4, 5, 4, 17];
/// The only supported build of the development branch, which counts its commits from 4.5.1.
const DEVELOPMENT_BUILD: Number = [4, 5, 1, 333];
/// The build of the development branch from which deleting metric sets no longer deadlocks a daemon.
const DEADLOCK_CORRECTION: Number = [4, 5, 1, 268];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Build {
    /// The line whose safeguards apply.
    pub line: LdmsVersion,
    /// The version that the daemon reports; empty if it reports no number.
    pub version: String,
    pub standing: Standing,
}

/// How a build relates to those that were measured.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Standing {
    /// The daemon has not been asked yet.
    #[default]
    Unread,
    /// The measured build of the development branch, or a release that is not known to be newer than the measured ones.
    Supported,
    /// A build that is newer than the measured ones of its line.
    Newer,
    /// A build of the development branch without a number, or a little older than the measured one.
    Unmeasured,
    /// A build of the development branch that can deadlock.
    Outdated,
    /// The responses fit no line. The build gets the safeguards of the development branch, but none of its commands.
    Unidentified,
}

impl Build {
    /// The queries whose responses [`Build::identify`] needs. Their numbers mean the same in all versions.
    pub(crate) const QUERIES: [Verb; 2] = [Verb::ThreadStats, Verb::Version];

    /// LDMS 4.4 shows in its connect message, and does not report its release.
    pub const V44: Build = Build { line: LdmsVersion::V44, version: String::new(), standing: Standing::Supported };

    pub fn queries() -> [Command; 2] {
        Build::QUERIES.map(Command::new)
    }

    /// Identifies a daemon with the numbering of 4.5. Returns `None` if it is too busy to tell.
    pub fn identify(threads: &Response, version: &Response) -> Option<Build> {
        if threads.is_daemon_busy() || version.is_daemon_busy() {
            return None;
        }
        let by_threads = threads.json::<Threads>().ok().and_then(|threads| threads.line());
        let version = version.json::<DaemonVersion>().map_or_default(|version| version.ldmsd);
        Some(Build::of(by_threads, version))
    }

    pub(crate) fn of(by_threads: Option<LdmsVersion>, version: String) -> Build {
        let number = number_of(&version);
        let by_number = number.map(|number| match number {
            [4, 5, patch, commits] if patch != 1 || commits == 0 => LdmsVersion::V45,
            _ => LdmsVersion::Main,
        });
        let line = by_threads.or(by_number).filter(|line| by_number.is_none_or(|other| other == *line));
        let standing = match (line, number) {
            (_, Some(number)) if by_number == Some(LdmsVersion::Main) && number < DEADLOCK_CORRECTION => {
                Standing::Outdated
            }
            (None, _) => Standing::Unidentified,
            (Some(LdmsVersion::Main), Some(DEVELOPMENT_BUILD)) => Standing::Supported,
            (Some(LdmsVersion::Main), Some(number)) if number > DEVELOPMENT_BUILD => Standing::Newer,
            (Some(LdmsVersion::Main), _) => Standing::Unmeasured,
            (Some(_), Some(number)) if number > NEWEST_RELEASE => Standing::Newer,
            (Some(_), _) => Standing::Supported,
        };
        Build { line: line.unwrap_or(LdmsVersion::Main), version: number.map_or_default(|_| version), standing }
    }

    /// Returns whether the daemon has the verbs that only the development branch has. Releases use some of their numbers
    /// for other commands.
    pub(crate) fn has_development_verbs(&self) -> bool {
        self.line == LdmsVersion::Main && self.standing != Standing::Unidentified
    }

    /// Returns whether `store_time_stats` has been measured on this build. It has crashed others, and from 4.5.4 on the
    /// releases count only the calls of a store ([`super::operations::arrival`]).
    pub(crate) fn has_store_statistics(&self) -> bool {
        self.line != LdmsVersion::V45 && self.standing == Standing::Supported
    }

    /// Returns whether `store_time_stats` lists each metric set. On LDMS 4.4, it has one total for each storage policy.
    pub(crate) fn has_store_statistics_by_set(&self) -> bool {
        self.has_store_statistics() && self.line == LdmsVersion::Main
    }

    /// Returns whether `msg_stats` has been measured on this build. It crashes the releases ([`super::operations::deadly`]).
    pub(crate) fn has_message_statistics(&self) -> bool {
        self.line == LdmsVersion::Main && self.standing == Standing::Supported
    }

    /// Returns whether `start` never waits for a hung plugin, and restarts a failed plugin without a preceding `stop`
    /// ([`super::operations::blocking`]).
    pub(crate) fn start_is_safe(&self) -> bool {
        self.standing != Standing::Unread && !self.line.start_can_block()
    }

    pub fn further_options(&self) -> FurtherOptions {
        match (self.line, self.standing) {
            (_, Standing::Newer) => FurtherOptions::Any,
            (LdmsVersion::Main, Standing::Supported) => FurtherOptions::OfDevelopmentBranch,
            _ => FurtherOptions::None,
        }
    }
}

/// Parses a version such as `4.5.4` or `4.5.1.333-d983`. A build from a source archive reports `UNKNOWN`.
fn number_of(version: &str) -> Option<Number> {
    let parts = version.split('-').next()?.split('.').map(|part| part.parse().ok());
    match parts.collect::<Option<Vec<u32>>>()?[..] {
        [major, minor, patch] => Some([major, minor, patch, 0]),
        [major, minor, patch, commits] => Some([major, minor, patch, commits]),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::LdmsVersion::{Main, V45};
    use super::Standing::*;
    use super::*;
    use crate::ldmsd::codec::WireAttribute;

    const RELEASE: &str = r#"{"count":1,"io_threads":[{}],"worker_threads":[{}],"compute_time":1}"#;
    const BRANCH: &str = r#"{"io_threads":[{}],"worker_threads":[{}],"storage threads":[]}"#;
    const RENAMED: &str = r#"{"io_threads":[{}],"worker_threads":[{}],"storage_threads":[]}"#;

    fn identify(threads: &str, version: &str) -> Build {
        let response = |json: &str| Response { msg_no: 1, code: 0, attributes: vec![WireAttribute::json(json)] };
        Build::identify(&response(threads), &response(&format!(r#"{{"LDMSD Version":"{version}"}}"#))).unwrap()
    }

    #[test]
    fn build_is_identified_by_its_threads_and_its_number() {
        for (threads, version, expected) in [
            (RELEASE, "4.5.3", (V45, Supported)),
            (RELEASE, "4.5.4.17-5e678", (V45, Supported)),
            (RELEASE, "4.5.4.18-12345", (V45, Newer)),
            (RELEASE, "4.5.10", (V45, Newer)),
            (RELEASE, "UNKNOWN", (V45, Supported)),
            (BRANCH, "4.5.1.333-d983", (Main, Supported)),
            (BRANCH, "4.5.1.1000-12345", (Main, Newer)),
            (BRANCH, "4.6.0", (Main, Newer)),
            (BRANCH, "4.5.1.268-0f1c5", (Main, Unmeasured)),
            (BRANCH, "UNKNOWN", (Main, Unmeasured)),
            (BRANCH, "4.5.1.267-12345", (Main, Outdated)),
            (RELEASE, "4.5.1.20-12345", (Main, Outdated)),
            (RENAMED, "4.5.4", (V45, Supported)),
            (RENAMED, "4.5.1.400-12345", (Main, Newer)),
            (RENAMED, "UNKNOWN", (Main, Unidentified)),
            (BRANCH, "4.5.5", (Main, Unidentified)),
            (RELEASE, "5.0.0", (Main, Unidentified)),
        ] {
            let build = identify(threads, version);
            assert_eq!((build.line, build.standing), expected, "{version} {threads}");
        }
    }

    #[test]
    fn queries_that_have_crashed_a_version_go_only_to_the_measured_build() {
        for version in ["4.5.1.333-d983", "4.5.1.332-12345", "4.5.1.334-12345", "4.6.0", "UNKNOWN"] {
            let (build, is_measured) = (identify(BRANCH, version), version == "4.5.1.333-d983");
            assert_eq!([build.has_store_statistics(), build.has_message_statistics()], [is_measured; 2], "{version}");
        }
        let release = identify(RELEASE, "4.5.4");
        assert!(!release.has_store_statistics() && !release.has_message_statistics());
    }

    #[test]
    fn start_is_safe_on_4_5_releases_even_without_a_version_number() {
        let builds = [(RELEASE, "4.5.3"), (RELEASE, "UNKNOWN"), (BRANCH, "UNKNOWN"), (RELEASE, "4.5.1.150-1a2b3")];
        assert_eq!(
            builds.map(|(threads, version)| identify(threads, version).start_is_safe()),
            [true, true, false, false]
        );
        assert!(!Build::V44.start_is_safe() && !Build::default().start_is_safe());
    }
}
