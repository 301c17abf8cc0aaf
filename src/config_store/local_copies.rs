//! Caches each cluster's configuration in a local directory, for use while etcd is unreachable. When maestro runs
//! without etcd, the directory also holds the checkpoint.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use nix::unistd::getuid;
use serde::de::IgnoredAny;
use sha2::{Digest, Sha256};

use super::layout;
use super::{StateKey, Tree};
use crate::config::model::Cluster;
use crate::util::encoding::hex;

/// The extension of configuration copies. The file stem is the cluster name.
const COPY_EXTENSION: &str = "json";

/// The extension of the checkpoint files of clusters without etcd.
const CHECKPOINT_EXTENSION: &str = "checkpoint";
/// The extension of the files with the events of clusters without etcd.
const EVENTS_EXTENSION: &str = "events";
/// The extension of the directories with the record of gaps of clusters without etcd.
const GAPS_EXTENSION: &str = "gaps";
const DAMAGED_CHECKPOINT_EXTENSION: &str = "damaged";

/// The extension of the files that list the etcd endpoints of a cluster. Earlier releases did not write these files.
const ENDPOINTS_EXTENSION: &str = "etcd";

/// The extension of the files with the last revision of etcd that maestro has seen.
const REVISION_EXTENSION: &str = "revision";
/// The extension of the files with the revision at which the copied configuration was saved in etcd.
const SAVE_EXTENSION: &str = "saved";

/// The subdirectory for clusters that have the same name but are in another etcd cluster. It can be nested.
const ANOTHER_ETCD_DIRECTORY: &str = "another-etcd";

/// The extension of the empty files which record that the copies of the drains and pauses come from an etcd that had
/// their [markers](super::ExemptionKeys).
const MARKED_EXTENSION: &str = "marked";

/// A directory with a file for each cluster. Only its owner can read the files, since a configuration may hold secrets.
#[derive(Debug, Clone)]
pub(crate) struct LocalCopies {
    directory: PathBuf,
    /// The etcd endpoints of the clusters. Empty when running without etcd.
    etcd: Arc<Mutex<Vec<String>>>,
}

impl LocalCopies {
    /// Uses `directory`, which is created when the first copy is written.
    pub(crate) fn in_directory(directory: PathBuf) -> LocalCopies {
        LocalCopies { directory, etcd: Arc::default() }
    }

    /// Uses the state directory for clusters in the etcd cluster with the endpoints `addresses`.
    pub(crate) fn of_etcd(state: PathBuf, addresses: &[String]) -> LocalCopies {
        LocalCopies { directory: state, etcd: Arc::new(Mutex::new(addresses.to_vec())) }
    }

    /// Replaces the etcd endpoints, and updates the files that list any of the previous endpoints.
    pub(crate) fn set_etcd_endpoints(&self, addresses: &[String]) {
        let before = std::mem::replace(&mut *self.etcd(), addresses.to_vec());
        let mut directory = self.directory.clone();
        while let Ok(files) = fs::read_dir(&directory) {
            for path in files
                .flatten()
                .map(|file| file.path())
                .filter(|path| path.extension().is_some_and(|e| e == ENDPOINTS_EXTENSION))
            {
                if read_etcd_endpoints(&path).iter().any(|address| before.contains(address)) {
                    // If the directory is not writable, the next write of a copy reports the error.
                    let _ = self.replace(&path, &serde_json::to_vec(addresses).unwrap_or_default());
                }
            }
            directory.push(ANOTHER_ETCD_DIRECTORY);
        }
    }

    fn etcd(&self) -> MutexGuard<'_, Vec<String>> {
        self.etcd.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the directory with the files of a cluster.
    fn cluster_directory(&self, cluster: &str) -> PathBuf {
        let etcd = self.etcd();
        let mut directory = self.directory.clone();
        let is_of_another = |directory: &Path| {
            let recorded = read_etcd_endpoints(&directory.join(format!("{cluster}.{ENDPOINTS_EXTENSION}")));
            !recorded.is_empty() && !recorded.iter().any(|address| etcd.contains(address))
        };
        while !etcd.is_empty() && is_of_another(&directory) {
            directory.push(ANOTHER_ETCD_DIRECTORY);
        }
        directory
    }

    /// Uses the subdirectory of the state directory for clusters that are read from YAML files, which separates them
    /// from clusters in etcd.
    pub(crate) fn of_files(state: PathBuf) -> LocalCopies {
        LocalCopies::in_directory(state.join("files"))
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the cluster name if exactly one cluster has a local copy of its configuration.
    pub(crate) fn only_cluster(&self) -> Option<String> {
        let [only] = self.clusters().try_into().ok()?;
        Some(only)
    }

    /// The names of the clusters that have a local copy of their configuration.
    pub(crate) fn clusters(&self) -> Vec<String> {
        let mut found = Vec::new();
        let mut directory = self.directory.clone();
        while let Ok(files) = fs::read_dir(&directory) {
            let copies = files.flatten().map(|entry| entry.path());
            let copies = copies.filter(|path| path.extension().is_some_and(|extension| extension == COPY_EXTENSION));
            let names = copies.filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned()));
            found.extend(names.filter(|name| self.cluster_directory(name) == directory));
            directory.push(ANOTHER_ETCD_DIRECTORY);
        }
        found
    }

    /// Reads the local copy of a cluster's configuration. Returns `None` if it is missing or unreadable.
    pub(crate) fn read(&self, cluster: &str) -> Option<Tree> {
        read_copy(&self.path_of(cluster)).ok()
    }

    /// Like [`LocalCopies::read`], but also returns `None` if the copy is not a valid configuration.
    pub(crate) fn read_cluster(&self, cluster: &str) -> Option<Cluster> {
        layout::read(&self.read(cluster)?).ok()
    }

    /// Returns the path of the copy of a cluster's configuration.
    pub(crate) fn path_of(&self, cluster: &str) -> PathBuf {
        self.path(cluster, COPY_EXTENSION)
    }

    /// Replaces the local copy of a cluster's configuration atomically.
    ///
    /// # Errors
    /// The directory cannot be created, or the file cannot be written.
    pub(crate) fn write(&self, cluster: &str, tree: &Tree) -> io::Result<()> {
        let recorded = self.path(cluster, ENDPOINTS_EXTENSION);
        let etcd = self.etcd().clone();
        if !etcd.is_empty() && read_etcd_endpoints(&recorded) != etcd {
            self.replace(&recorded, &serde_json::to_vec(&etcd)?)?;
        }
        self.replace(&self.path_of(cluster), &to_json(tree))
    }

    pub(crate) fn is_marked(&self, cluster: &str) -> bool {
        self.path(cluster, MARKED_EXTENSION).exists()
    }

    pub(crate) fn mark(&self, cluster: &str) {
        if !self.is_marked(cluster) {
            // If the directory is not writable, the next write of a copy reports the error.
            let _ = self.replace(&self.path(cluster, MARKED_EXTENSION), &[]);
        }
    }

    pub(crate) fn read_revision(&self, cluster: &str) -> Option<i64> {
        fs::read_to_string(self.path(cluster, REVISION_EXTENSION)).ok()?.parse().ok()
    }

    pub(crate) fn write_revision(&self, cluster: &str, revision: i64) -> io::Result<()> {
        self.replace(&self.path(cluster, REVISION_EXTENSION), revision.to_string().as_bytes())
    }

    pub(crate) fn read_save_revision(&self, cluster: &str) -> Option<i64> {
        fs::read_to_string(self.path(cluster, SAVE_EXTENSION)).ok()?.parse().ok()
    }

    pub(crate) fn write_save_revision(&self, cluster: &str, revision: i64) -> io::Result<()> {
        self.replace(&self.path(cluster, SAVE_EXTENSION), revision.to_string().as_bytes())
    }

    pub(crate) fn events_path(&self, cluster: &str) -> PathBuf {
        self.path(cluster, EVENTS_EXTENSION)
    }

    pub(crate) fn gaps_path(&self, cluster: &str) -> PathBuf {
        self.path(cluster, GAPS_EXTENSION)
    }

    pub(crate) fn has_checkpoint(&self, cluster: &str) -> bool {
        self.path(cluster, CHECKPOINT_EXTENSION).exists()
    }

    /// Reads the checkpoint of a cluster without etcd, skipping invalid lines.
    pub(crate) fn read_checkpoint(&self, cluster: &str) -> BTreeMap<StateKey, String> {
        let text = fs::read(self.path(cluster, CHECKPOINT_EXTENSION)).unwrap_or_default();
        text.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect()
    }

    /// If a line of the checkpoint is not JSON, saves the file under another name, which it returns. The next write of
    /// the checkpoint would destroy the evidence. Valid JSON that this release does not know is not damage.
    ///
    /// # Errors
    /// The errors of [`LocalCopies::write`].
    pub(crate) fn preserve_damaged_checkpoint(&self, cluster: &str) -> io::Result<Option<PathBuf>> {
        let text = fs::read(self.path(cluster, CHECKPOINT_EXTENSION)).unwrap_or_default();
        let is_intact = |line: &[u8]| line.is_empty() || serde_json::from_slice::<IgnoredAny>(line).is_ok();
        if text.split(|byte| *byte == b'\n').all(is_intact) {
            return Ok(None);
        }
        let preserved = self.path(cluster, DAMAGED_CHECKPOINT_EXTENSION);
        self.replace(&preserved, &text)?;
        Ok(Some(preserved))
    }

    /// Replaces the checkpoint of a cluster without etcd.
    ///
    /// # Errors
    /// The errors of [`LocalCopies::write`].
    pub(crate) fn write_checkpoint(&self, cluster: &str, entries: &BTreeMap<StateKey, String>) -> io::Result<()> {
        let mut text = Vec::new();
        for entry in entries {
            serde_json::to_writer(&mut text, &entry)?;
            text.push(b'\n');
        }
        self.replace(&self.path(cluster, CHECKPOINT_EXTENSION), &text)?;
        // A command may be waiting for this write to be durable. Some file systems cannot sync a directory.
        let _ = fs::File::open(self.cluster_directory(cluster)).and_then(|directory| directory.sync_all());
        Ok(())
    }

    /// Replaces a file in the directory atomically.
    pub(crate) fn replace(&self, path: &Path, text: &[u8]) -> io::Result<()> {
        let directory = path.parent().unwrap_or(&self.directory);
        fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let mut new = tempfile::NamedTempFile::new_in(directory)?;
        new.write_all(text)?;
        new.as_file().sync_all()?;
        if getuid().is_root() {
            // An operator may write here for a maestro that runs as another user.
            let owner = fs::metadata(&self.directory)?;
            chown(new.path(), Some(owner.uid()), Some(owner.gid()))?;
        }
        new.persist(path)?;
        Ok(())
    }

    pub(super) fn path(&self, cluster: &str, extension: &str) -> PathBuf {
        self.cluster_directory(cluster).join(format!("{cluster}.{extension}"))
    }
}

/// Reads the etcd endpoints from a file. Returns an empty list if the file is unreadable.
fn read_etcd_endpoints(path: &Path) -> Vec<String> {
    fs::read(path).ok().and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
}

/// Reads a configuration copy from a file.
///
/// # Errors
/// The file cannot be read, or is not a configuration copy.
pub(crate) fn read_copy(path: &Path) -> io::Result<Tree> {
    Ok(serde_json::from_slice(&fs::read(path)?)?)
}

/// Returns the SHA-256 digest of a configuration, in hexadecimal.
pub fn digest(tree: &Tree) -> String {
    hex(&Sha256::digest(to_json(tree)))
}

fn to_json(tree: &Tree) -> Vec<u8> {
    // Serializing a map of strings cannot fail.
    serde_json::to_vec(tree).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::config_store::StateKind;

    fn tree(text: &str) -> Tree {
        [("daemons/a/addr".to_owned(), text.to_owned())].into()
    }

    #[test]
    fn copy_holds_the_last_write_and_is_private() {
        let directory = tempfile::tempdir().unwrap();
        let copies = LocalCopies::in_directory(directory.path().join("state/maestro"));
        assert_eq!((copies.read("orion"), copies.only_cluster()), (None, None));
        for text in ["node-1", "node-\"2\"\n"] {
            copies.write("orion", &tree(text)).unwrap();
            assert_eq!(copies.read("orion"), Some(tree(text)));
        }
        let file = copies.directory().join("orion.json");
        assert_eq!(fs::metadata(file).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(copies.only_cluster().as_deref(), Some("orion"));
        copies.write("orion.2", &tree("node-3")).unwrap();
        assert_eq!(copies.only_cluster(), None, "there are two");
        assert_eq!(fs::read_dir(copies.directory()).unwrap().count(), 2);
    }

    #[test]
    fn clusters_of_one_name_in_two_etcds_have_copies_of_their_own() {
        let directory = tempfile::tempdir().unwrap();
        let of = |addresses: &[&str]| {
            let addresses: Vec<String> = addresses.iter().map(|address| (*address).to_owned()).collect();
            LocalCopies::of_etcd(directory.path().to_owned(), &addresses)
        };
        LocalCopies::in_directory(directory.path().to_owned()).write("orion", &tree("earlier")).unwrap();
        let (one, other) = (of(&["a:2379", "b:2379"]), of(&["x:2379"]));
        assert_eq!(other.read("orion"), Some(tree("earlier")), "it names no etcd");
        one.write("orion", &tree("one")).unwrap();
        assert_eq!((other.read("orion"), other.only_cluster()), (None, None));
        other.write("orion", &tree("other")).unwrap();
        assert_eq!(
            (one.read("orion"), of(&["b:2379", "c:2379"]).read("orion")),
            (Some(tree("one")), Some(tree("one")))
        );
        assert_eq!((other.read("orion"), other.only_cluster()), (Some(tree("other")), Some("orion".to_owned())));
        other.set_etcd_endpoints(&["y:2379".to_owned()]);
        assert_eq!((of(&["y:2379"]).read("orion"), of(&["x:2379"]).read("orion")), (Some(tree("other")), None));
    }

    #[test]
    fn checkpoint_entry_survives_damage_to_other_lines() {
        let directory = tempfile::tempdir().unwrap();
        let copies = LocalCopies::in_directory(directory.path().to_owned());
        let key = |kind, name: &str, part| StateKey { kind, name: name.to_owned(), part };
        let daemon = (key(StateKind::Daemons, "node-1", None), r#"{"pid":7}"#.to_owned());
        let producers = (key(StateKind::Producers, "a", Some(1)), "[]".to_owned());
        let entries = BTreeMap::from([daemon.clone(), producers]);
        copies.write_checkpoint("orion", &entries).unwrap();
        assert_eq!(copies.read_checkpoint("orion"), entries);

        // Existing installations have this format on disk.
        let line = r#"[{"kind":"Daemons","name":"node-1","part":null},"{\"pid\":7}"]"#;
        let file = directory.path().join("orion.checkpoint");
        let text = fs::read_to_string(&file).unwrap();
        assert_eq!(text.lines().next(), Some(line));
        let newer = r#"[{"kind":"Unheard","name":"node-1"},"{}"]"#;
        fs::write(&file, format!("{newer}\n\u{0}\n{line}\n{}", &line[..20])).unwrap();
        assert_eq!(copies.read_checkpoint("orion"), BTreeMap::from([daemon]));
        assert_eq!(copies.only_cluster(), None);
    }

    #[test]
    fn only_equal_configurations_have_the_same_digest() {
        assert_eq!(digest(&tree("a")), digest(&tree("a")));
        assert_ne!(digest(&tree("a")), digest(&tree("b")));
        assert_eq!(digest(&Tree::new()).len(), 64);
    }
}
