//! Decides whether the content of a YAML file replaces the active configuration. At a start, the copy of the last good
//! configuration is the active one, so a start and a reload decide alike.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::bail;

use super::ConfigEvent;
use super::large_removals::RemovalGuard;
use crate::config::model::Cluster;
use crate::config::parse::{self, ClusterFile, Diagnostic, DiagnosticLevel, Purpose};
use crate::config_store::{FileEvent, LocalCopies, read_file};
use crate::report::catalog::configuration::{ConfigOrigin, FileInvalid, FileUnreadable};
use crate::report::catalog::events::configuration::{FileErrors, FileWarning};
use crate::report::{ClusterEvent, Condition};
use crate::util::Name;

pub(crate) struct FileFollower {
    path: PathBuf,
    guard: RemovalGuard,
    /// The state in which the file was last seen.
    seen: FileEvent,
    /// Whether the file was last reported as unusable.
    is_unusable: bool,
}

/// Why a file has no configuration.
enum Unusable {
    Unreadable(String),
    Invalid(Vec<Diagnostic>),
}

impl FileFollower {
    /// Reads a file for the first time. Also returns why the copy in `copies` stays active, if it does. `max_removed`
    /// is the percentage of the active configuration that the file may remove.
    ///
    /// # Errors
    /// The file cannot be read or is invalid, and there is no copy. The message gives the line and column of each error.
    pub(crate) async fn start(
        path: &Path,
        copies: Option<LocalCopies>,
        max_removed: u8,
    ) -> anyhow::Result<(FileFollower, Option<Condition>)> {
        let copy = copies.and_then(|copies| copies.read_cluster(&state_file_stem(path)));
        let has_copy = copy.is_some();
        let guard = RemovalGuard::new(ConfigOrigin::File(path.into()), max_removed, copy.unwrap_or_default().into());
        let seen = read_file(path).await;
        let mut follower = FileFollower { path: path.into(), guard, seen, is_unusable: false };
        let event = match follower.parse() {
            Err(Unusable::Unreadable(reason)) if !has_copy => bail!("{reason}"),
            Err(Unusable::Invalid(diagnostics)) if !has_copy => bail!("{}", parse::report(&diagnostics)),
            file => follower.decide(file, false),
        };
        match event {
            Some(ConfigEvent::NotApplied(problem) | ConfigEvent::Unreadable(problem)) => Ok((follower, Some(*problem))),
            _ => Ok((follower, None)),
        }
    }

    pub(crate) fn active(&self) -> &Arc<Cluster> {
        self.guard.active()
    }

    pub(super) fn on_poll(&mut self, seen: FileEvent) -> Option<ConfigEvent> {
        if seen == self.seen {
            return None;
        }
        self.seen = seen;
        self.decide(self.parse(), false)
    }

    /// Handles the content of the file after a SIGHUP.
    pub(super) fn on_reload(&mut self, seen: FileEvent) -> ConfigEvent {
        self.seen = seen;
        self.decide(self.parse(), true).unwrap_or_else(|| self.guard.unchanged())
    }

    fn parse(&self) -> Result<ClusterFile, Unusable> {
        let bytes = match &self.seen {
            FileEvent::Changed(bytes) => bytes,
            FileEvent::Unreadable(reason) => return Err(Unusable::Unreadable(reason.clone())),
        };
        ClusterFile::parse(&self.path.display().to_string(), bytes, Purpose::Run).map_err(Unusable::Invalid)
    }

    fn decide(&mut self, file: Result<ClusterFile, Unusable>, is_reload: bool) -> Option<ConfigEvent> {
        let was_unusable = std::mem::replace(&mut self.is_unusable, file.is_err());
        let file = match file {
            Ok(file) => file,
            Err(unusable) => return Some(self.refuse(unusable)),
        };
        let cluster = Arc::new(file.cluster);
        // Reloading a configuration that has been reported as held back confirms it.
        let is_confirmed = is_reload && self.guard.is_held(&cluster);
        if !is_confirmed && let Some(removal) = self.guard.excessive_removal(&cluster) {
            return self.guard.hold_back(cluster, removal);
        }
        for warning in file.warnings {
            ClusterEvent::from(FileWarning { path: self.path.clone(), diagnostic: warning.to_string() }).log_only();
        }
        self.guard.activate(cluster, None).or_else(|| was_unusable.then(|| self.guard.unchanged()))
    }

    fn refuse(&mut self, unusable: Unusable) -> ConfigEvent {
        self.guard.forget_held();
        let path = self.path.clone();
        match unusable {
            Unusable::Unreadable(reason) => ConfigEvent::unreadable(FileUnreadable { path, reason }),
            Unusable::Invalid(diagnostics) => {
                ClusterEvent::from(FileErrors { path, diagnostics: parse::report(&diagnostics) }).log_only();
                ConfigEvent::not_applied(summarize_errors(&self.path, &diagnostics))
            }
        }
    }
}

/// Returns the name under which the state directory keeps the data for a configuration file.
pub(crate) fn state_file_stem(path: &Path) -> String {
    let whole = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    Name::from(whole.display().to_string()).file_stem()
}

/// Summarizes the errors of a file without quoting it, because everybody may read conditions.
fn summarize_errors(path: &Path, diagnostics: &[Diagnostic]) -> FileInvalid {
    let errors = || diagnostics.iter().filter(|diagnostic| diagnostic.severity == DiagnosticLevel::Error);
    let first_line = errors().next().map_or(1, |error| error.position.line);
    FileInvalid { path: path.to_owned(), errors: errors().count(), first_line }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::report::catalog::configuration::ConfigHeldBack;

    #[test]
    fn held_back_change_is_reported_again_after_the_file_had_errors() {
        let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml").replace("NETWORK", "10.0.0");
        let cut_off = yaml.split_once("\nsamplers:").unwrap().0;
        let path = PathBuf::from("cluster.yaml");
        let whole = Arc::new(parse::parse_valid(&yaml));
        let guard = RemovalGuard::new(ConfigOrigin::File(path.clone()), 25, whole);
        let mut source =
            FileFollower { path, guard, seen: FileEvent::Changed(yaml.clone().into()), is_unusable: false };
        for (text, expected) in
            [(cut_off, ConfigHeldBack::CODE), ("daemons: 7", FileInvalid::CODE), (cut_off, ConfigHeldBack::CODE)]
        {
            let reported = source.on_poll(FileEvent::Changed(text.into()));
            assert_matches!(&reported, Some(ConfigEvent::NotApplied(reported)) if reported.code == expected);
        }
    }

    #[test]
    fn condition_for_an_invalid_file_does_not_quote_it() {
        let yaml = include_str!("../../tests/fixtures/programs/cluster.yaml").replace("NETWORK", "10.0.0");
        let (cluster, diagnostics) = parse::read_cluster("cluster.yaml", &yaml.replace("10101", "hunter2"));
        assert!(cluster.is_none() && parse::report(&diagnostics).contains("hunter2"));
        let invalid = summarize_errors(Path::new("cluster.yaml"), &diagnostics);
        assert_eq!(invalid.first_line, yaml.lines().position(|line| line.contains("10101")).unwrap() + 1);
        let reported = Condition::from(invalid).line();
        assert!(reported.contains("cluster.yaml"), "{reported}");
        assert!(!reported.contains("hunter"), "{reported}");
    }
}
