//! What an operator has to know of an import: what a cluster has no place for, and what was guessed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use crate::notation::{excerpt, hostlist, printable};

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The path of the file as the operator gave it.
    pub file: Arc<str>,
    /// The line, from 1; 0 for the file as a whole.
    pub line: usize,
}

impl fmt::Display for Place {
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
    /// Where; never empty.
    pub places: BTreeSet<Place>,
    /// What, and why.
    pub text: String,
    pub kind: RemarkKind,
}

impl Remark {
    /// Whether the YAML is incomplete, which makes the exit status 1.
    pub fn is_missing(&self) -> bool {
        self.kind != RemarkKind::Note
    }
}

/// Prints the first place, since forty generated files have the same line forty times; but each where something is missing.
impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (places, text) = (&self.places, excerpt(&self.text));
        if self.is_missing() {
            let places = hostlist::fold(places.iter().map(Place::to_string));
            return write!(f, "{places}: {}{text}", self.kind.prefix());
        }
        if let Some(first) = places.first() {
            write!(f, "{first}: ")?;
        }
        f.write_str(&text)?;
        match places.len() {
            0 | 1 => Ok(()),
            2 => f.write_str(" (and in 1 more place)"),
            many => write!(f, " (and in {} more places)", many - 1),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Remarks(BTreeMap<(String, RemarkKind), BTreeSet<Place>>);

impl Remarks {
    pub(super) fn add(&mut self, place: &Place, text: impl Into<String>) {
        self.insert(place, RemarkKind::Note, text.into());
    }

    /// Reports a command, or a part of one, that is not in the YAML.
    pub(super) fn omit(&mut self, place: &Place, reason: impl fmt::Display) {
        self.insert(place, RemarkKind::Omitted, reason.to_string());
    }

    pub(super) fn not_followed(&mut self, place: &Place, reason: impl fmt::Display) {
        self.insert(place, RemarkKind::NotFollowed, reason.to_string());
    }

    fn insert(&mut self, place: &Place, kind: RemarkKind, text: String) {
        self.0.entry((text, kind)).or_default().insert(place.clone());
    }

    pub(super) fn extend(&mut self, others: Remarks) {
        others.0.into_iter().for_each(|(remark, places)| self.0.entry(remark).or_default().extend(places));
    }

    /// The remarks in the order of the files and lines.
    pub(super) fn into_list(self) -> Vec<Remark> {
        let remark = |((text, kind), places)| Remark { places, text, kind };
        let mut list: Vec<Remark> = self.0.into_iter().map(remark).collect();
        list.sort_by(|a, b| a.places.cmp(&b.places));
        list
    }
}
