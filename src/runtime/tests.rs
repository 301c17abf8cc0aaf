//! Reads and writes the state that each release has stored (`tests/fixtures/releases`). Most fields have defaults, so a
//! renamed field would otherwise be dropped without an error.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::HistoryEntry;
use super::active_config::ActiveConfig;
use crate::cli::commands::rollout::Verdicts;
use crate::config::model::Exemption;
use crate::config_store::{Edition, ExemptionFile, LocalCopies, StateKind, Topic, Tree, layout};
use crate::controller::{DaemonEntry, HomeAssignment};
use crate::ha::{MemberRecord, decode_bulletin, encode_bulletin};
use crate::report::LoggedEvent;
use crate::report::completeness::record::Entry;
use crate::report::status::Status;
use crate::report::status::notifications::NotificationState;
use crate::util::Name;

const RELEASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/releases");
/// The name of the cluster in each state directory.
const CLUSTER: &str = "site";

fn paths_in(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path())
}

fn releases() -> impl Iterator<Item = PathBuf> {
    paths_in(RELEASES.as_ref()).filter(|path| path.is_dir())
}

/// Fails unless `written` has every field of `stored`, with the same value. A later release may add fields.
fn assert_keeps(place: &str, stored: &Value, written: &Value) {
    match (stored, written) {
        (Value::Object(stored), Value::Object(written)) => {
            for (field, value) in stored {
                let kept = written.get(field).unwrap_or_else(|| panic!("{place} loses `{field}`"));
                assert_keeps(&format!("{place}.{field}"), value, kept);
            }
        }
        (Value::Array(stored), Value::Array(written)) if stored.len() == written.len() => {
            for (index, (value, kept)) in stored.iter().zip(written).enumerate() {
                assert_keeps(&format!("{place}[{index}]"), value, kept);
            }
        }
        _ => assert_eq!(stored, written, "{place} changes"),
    }
}

fn assert_round_trip<T: Serialize + DeserializeOwned>(place: &str, text: &str) {
    let read: T = serde_json::from_str(text).unwrap_or_else(|error| panic!("{place} cannot be read: {error}"));
    assert_keeps(place, &serde_json::from_str(text).unwrap(), &json!(read));
}

fn assert_configuration_is_kept(place: &str, tree: &Tree) {
    assert!(!tree.is_empty(), "{place} has no configuration");
    assert_keeps(place, &json!(tree), &json!(layout::write(&layout::read(tree).unwrap())));
}

fn assert_entry_is_kept(place: &str, kind: StateKind, text: &str) {
    match kind {
        StateKind::Daemons => assert_round_trip::<DaemonEntry>(place, text),
        StateKind::Producers => assert_round_trip::<HomeAssignment>(place, text),
        // The markers of the drains and pauses have no value.
        StateKind::Configuration if text.is_empty() => {}
        StateKind::Configuration if place.ends_with("/verdicts") => assert_round_trip::<Verdicts>(place, text),
        StateKind::Configuration => assert_round_trip::<ActiveConfig>(place, text),
        StateKind::Drained | StateKind::Paused => assert_round_trip::<Exemption>(place, text),
        StateKind::Commands => assert_round_trip::<HistoryEntry>(place, text),
        StateKind::EventLog => assert_round_trip::<LoggedEvent>(place, text),
        StateKind::Gaps => text.lines().for_each(|line| assert_round_trip::<Entry>(place, line)),
        StateKind::Told => assert_round_trip::<NotificationState>(place, text),
    }
}

#[test]
fn this_version_has_a_recording() {
    let folder = Path::new(RELEASES).join(env!("CARGO_PKG_VERSION"));
    assert!(folder.is_dir(), "record {} as the README beside it describes", folder.display());
}

#[test]
fn etcd_keys_of_each_release_lose_no_field() {
    for release in releases() {
        let text = fs::read_to_string(release.join("etcd.json")).unwrap();
        let mut configuration = Tree::new();
        for (key, text) in serde_json::from_str::<BTreeMap<String, String>>(&text).unwrap() {
            let place = format!("{}: {key}", release.display());
            match *key.splitn(5, '/').collect::<Vec<_>>() {
                ["", "maestro", _, "editions", _] => assert_round_trip::<Edition>(&place, &text),
                // These are never rewritten.
                ["", "maestro", _, "yaml", _] | ["", "maestro", _, "max-removed"] | ["", _, "last_updated"] => {}
                ["", "maestro", _, word, ..] => {
                    let kind = StateKind::ALL.into_iter().find(|kind| kind.word() == word);
                    assert_entry_is_kept(&place, kind.unwrap_or_else(|| panic!("nothing reads {place}")), &text);
                }
                _ => drop(configuration.insert(key.splitn(3, '/').last().unwrap().to_owned(), text)),
            }
        }
        assert_configuration_is_kept(&release.display().to_string(), &configuration);
    }
}

#[test]
fn messages_between_instances_stay_readable_in_both_directions() {
    let text = include_str!("../../tests/fixtures/releases/peers.json");
    for (key, value) in serde_json::from_str::<BTreeMap<String, Value>>(text).unwrap() {
        let topic = match key.split('/').next().unwrap() {
            "itself" => {
                assert_round_trip::<MemberRecord>(&key, &value.to_string());
                continue;
            }
            "status" => {
                assert!(!serde_json::from_value::<Status>(value).unwrap().findings.is_empty());
                continue;
            }
            "samplers" => Topic::Sampler(Name::default()),
            "cohorts" => Topic::Cohort(String::new()),
            "findings" => Topic::Findings,
            "plugins" => Topic::Plugins,
            _ => panic!("nothing reads {key}"),
        };
        let bulletin = decode_bulletin(&Name::default(), topic, Some(value.clone())).unwrap();
        assert_keeps(&key, &value, &json!(encode_bulletin(bulletin).1));
    }
}

#[test]
fn member_record_needs_no_field_that_the_next_release_drops() {
    let record = json!({ "blind": true, "members": ["a:1"], "options": "" });
    assert!(serde_json::from_value::<MemberRecord>(record).unwrap().blind);
}

#[test]
fn state_directories_of_each_release_lose_no_field() {
    for directory in releases().flat_map(|release| ["with-etcd", "with-file"].map(|name| release.join(name))) {
        let copies = LocalCopies::in_directory(directory.clone());
        for path in paths_in(&directory) {
            if path == copies.gaps_path(CLUSTER) {
                for page in paths_in(&path) {
                    assert_entry_is_kept(
                        &page.display().to_string(),
                        StateKind::Gaps,
                        &fs::read_to_string(&page).unwrap(),
                    );
                }
                continue;
            }
            let (place, text) = (path.display().to_string(), fs::read_to_string(&path).unwrap());
            let exemptions = |kind| {
                let read = ExemptionFile::of(&copies, CLUSTER, kind).read().unwrap();
                assert_keeps(&place, &serde_json::from_str(&text).unwrap(), &json!(read));
            };
            match path.extension().unwrap().to_str().unwrap() {
                "json" => assert_configuration_is_kept(&place, &copies.read(CLUSTER).unwrap()),
                "checkpoint" => {
                    let entries = copies.read_checkpoint(CLUSTER);
                    assert_eq!(entries.len(), text.lines().count(), "{place} loses entries");
                    for (key, text) in entries {
                        assert_entry_is_kept(&format!("{place}: {}", key.name), key.kind, &text);
                    }
                }
                "events" => {
                    assert_eq!(copies.events_path(CLUSTER), path);
                    for line in text.lines() {
                        assert_round_trip::<(u16, LoggedEvent)>(&place, line);
                    }
                }
                "drained" => exemptions(StateKind::Drained),
                "paused" => exemptions(StateKind::Paused),
                "etcd" => assert_round_trip::<Vec<String>>(&place, &text),
                "revision" => assert_eq!(copies.read_revision(CLUSTER), Some(text.parse().unwrap())),
                "saved" => assert_eq!(copies.read_save_revision(CLUSTER), Some(text.parse().unwrap())),
                "checked" => assert_eq!(text, "", "{place} is a flag without data"),
                "marked" => assert!(copies.is_marked(CLUSTER)),
                _ => panic!("nothing reads {place}"),
            }
        }
    }
}
