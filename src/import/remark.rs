//! Remarks report what an import guessed, and what the cluster configuration cannot express.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use crate::util::{excerpt, hostlist, printable};

/// A position in an input file.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Location {
    /// The path as the operator specified it.
    pub file: Arc<str>,
    /// The 1-based line number, or 0 for the file as a whole.
    pub line: usize,
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => f.write_str(&printable(&self.file)),
            line => write!(f, "{}:{line}", printable(&self.file)),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RemarkKind {
    /// A guess, or a detail that the YAML cannot express.
    Note,
    /// A daemon or a part of its configuration is not in the YAML.
    Omitted,
    /// A command may start or configure an ldmsd, but its effect is unknown.
    NotFollowed,
}

impl RemarkKind {
    /// The label that precedes the text of a remark. The manual explains the labels.
    pub fn prefix(self) -> &'static str {
        match self {
            RemarkKind::Note => "",
            RemarkKind::Omitted => "omitted: ",
            RemarkKind::NotFollowed => "not interpreted: ",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remark {
    /// The locations that the remark applies to. Never empty.
    pub locations: BTreeSet<Location>,
    /// The problem and its reason.
    pub text: String,
    pub kind: RemarkKind,
}

impl Remark {
    /// Returns whether the remark means that the YAML is incomplete, which makes the exit status 1.
    pub fn is_missing(&self) -> bool {
        self.kind != RemarkKind::Note
    }
}

/// A note shows only its first location, because generated files repeat the same line many times. A remark on something
/// missing shows all locations.
impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let locations = &self.locations;
        let text = excerpt(&self.text);
        if self.is_missing() {
            let locations = hostlist::fold(locations.iter().map(Location::to_string));
            return write!(f, "{locations}: {}{text}", self.kind.prefix());
        }
        if let Some(first) = locations.first() {
            write!(f, "{first}: ")?;
        }
        f.write_str(&text)?;
        match locations.len() {
            0 | 1 => Ok(()),
            2 => f.write_str(" (and in 1 more place)"),
            many => write!(f, " (and in {} more places)", many - 1),
        }
    }
}

/// Collects remarks, and merges those with the same text and kind.
#[derive(Debug, Default)]
pub(super) struct Remarks(BTreeMap<(String, RemarkKind), BTreeSet<Location>>);

impl Remarks {
    pub(super) fn add(&mut self, location: &Location, text: impl Into<String>) {
        self.insert(location, RemarkKind::Note, text.into());
    }

    /// Reports a command, or a part of one, that is not in the YAML.
    pub(super) fn omit(&mut self, location: &Location, reason: impl fmt::Display) {
        self.insert(location, RemarkKind::Omitted, reason.to_string());
    }

    pub(super) fn not_followed(&mut self, location: &Location, reason: impl fmt::Display) {
        self.insert(location, RemarkKind::NotFollowed, reason.to_string());
    }

    fn insert(&mut self, location: &Location, kind: RemarkKind, text: String) {
        self.0.entry((text, kind)).or_default().insert(location.clone());
    }

    pub(super) fn extend(&mut self, others: Remarks) {
        others.0.into_iter().for_each(|(remark, locations)| self.0.entry(remark).or_default().extend(locations));
    }

    /// Returns the remarks, sorted by file and line.
    pub(super) fn into_list(self) -> Vec<Remark> {
        let remark = |((text, kind), locations)| Remark { locations, text, kind };
        let mut list: Vec<Remark> = self.0.into_iter().map(remark).collect();
        list.sort_by(|a, b| a.locations.cmp(&b.locations));
        list
    }
}
