//! The files of the state directory that hold the drains and the pauses of a cluster: a JSON object by daemon name.

use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::Value;

use super::exemptions::parse_file_exemption;
use super::{LocalCopies, StateKind};
use crate::config::model::ExemptionMap;
use crate::util::Name;

/// The file with the drains of a cluster, or with its pauses.
#[derive(Debug, Clone)]
pub(crate) struct ExemptionFile {
    copies: LocalCopies,
    path: PathBuf,
}

/// The file exists, but is damaged or cannot be opened. Writing it would destroy the entries that it still holds.
#[derive(Debug, thiserror::Error)]
#[error("cannot read {}: {cause}", path.display())]
pub(crate) struct UnreadableFile {
    pub path: PathBuf,
    pub cause: io::Error,
    /// The drains or pauses that precede the damaged part of the file.
    pub salvaged: ExemptionMap,
}

/// Prevents other processes from changing drains and pauses until it is dropped.
#[derive(Debug)]
pub(crate) struct ExemptionLock {
    _directory: fs::File,
}

impl ExemptionFile {
    /// `kind` is [`StateKind::Drained`] or [`StateKind::Paused`].
    pub(crate) fn of(copies: &LocalCopies, cluster: &str, kind: StateKind) -> ExemptionFile {
        ExemptionFile { copies: copies.clone(), path: copies.path(cluster, kind.word()) }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Reads all entries, including expired ones. A missing file has no entries.
    ///
    /// # Errors
    /// [`UnreadableFile`]
    pub(crate) fn read(&self) -> Result<ExemptionMap, UnreadableFile> {
        let mut entries = ExemptionMap::new();
        let outcome = match fs::read(&self.path) {
            Ok(text) => parse_into(&mut entries, &text).map_err(io::Error::from),
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => Ok(()),
            Err(error) => Err(error),
        };
        match outcome {
            Ok(()) => Ok(entries),
            Err(cause) => Err(UnreadableFile { path: self.path.clone(), cause, salvaged: entries }),
        }
    }

    /// Replaces the file atomically.
    ///
    /// # Errors
    /// The state directory cannot be written.
    pub(crate) fn write(&self, entries: &ExemptionMap) -> io::Result<()> {
        self.copies.replace(&self.path, &serde_json::to_vec(entries)?)
    }

    /// Waits for the lock that every maestro release holds between reading and writing the file.
    ///
    /// # Errors
    /// The state directory cannot be opened.
    pub(crate) fn lock(&self) -> io::Result<ExemptionLock> {
        let directory = fs::File::open(self.copies.directory())?;
        directory.lock()?;
        Ok(ExemptionLock { _directory: directory })
    }
}

/// Adds entries one at a time, so that those before a syntax error are kept.
fn parse_into(entries: &mut ExemptionMap, text: &[u8]) -> serde_json::Result<()> {
    struct Collector<'a>(&'a mut ExemptionMap);

    impl<'de> Visitor<'de> for Collector<'_> {
        type Value = ();

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("an object with a key for each daemon")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
            while let Some((daemon, value)) = map.next_entry::<Name, Value>()? {
                self.0.insert(daemon, parse_file_exemption(value));
            }
            Ok(())
        }
    }

    let mut parser = serde_json::Deserializer::from_slice(text);
    parser.deserialize_map(Collector(entries))?;
    parser.end()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::config::model::Exemption;
    use crate::report::status::exempted::terms;

    fn file_in(directory: &Path) -> ExemptionFile {
        ExemptionFile::of(&LocalCopies::in_directory(directory.to_owned()), "orion", StateKind::Drained)
    }

    #[test]
    fn truncated_file_is_reported_with_its_complete_entries() {
        let directory = tempfile::tempdir().unwrap();
        let file = file_in(directory.path());
        assert_eq!(file.read().unwrap(), ExemptionMap::new());
        let drain = Exemption { since_ms: Some(7), reason: "DIMM".into(), ..Exemption::default() };
        let entries: ExemptionMap = ["n1", "n2", "n3"].map(|name| (Name::from(name), drain.clone())).into();
        file.write(&entries).unwrap();
        assert_eq!(file.read().unwrap(), entries);
        let text = fs::read_to_string(directory.path().join("orion.drained")).unwrap();
        for length in 0..text.len() {
            fs::write(file.path(), &text[..length]).unwrap();
            let complete_entries = text[..length].matches('}').count();
            assert_eq!(file.read().unwrap_err().salvaged.len(), complete_entries, "{}", &text[..length]);
        }
    }

    proptest! {
        #[test]
        fn any_stored_drain_loads_and_can_be_printed_by_every_release(
            since in "-?[1-9][0-9]{0,21}|null|1e300|\"soon\"",
            until in "-?[1-9][0-9]{0,21}|18446744073709551615|null|\\[\\]",
            reason in any::<String>(),
        ) {
            let entry = format!(r#"{{"since_ms":{since},"until_ms":{until},"by":{0},"reason":{0}}}"#, Value::from(reason));
            let mut entries = ExemptionMap::new();
            parse_into(&mut entries, format!(r#"{{"n1":{entry},"n2":{since}}}"#).as_bytes()).unwrap();
            prop_assert_eq!(entries.len(), 2);
            for drain in entries.values().chain([&crate::config_store::exemptions::parse_exemption(&entry)]) {
                prop_assert!(!terms(drain, 0).contains(char::is_control));
                for time_ms in drain.since_ms.into_iter().chain(drain.until_ms) {
                    let time = std::time::UNIX_EPOCH + std::time::Duration::from_millis(time_ms);
                    prop_assert!(humantime::format_rfc3339(time).to_string().ends_with('Z'));
                }
            }
        }
    }
}
