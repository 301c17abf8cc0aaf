//! Converts the expressions with which updaters and storage policies select producers, so that they select the same ones
//! under maestro. maestro anchors an expression that is a name, and a producer can have a new name.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::addresses::{Addresses, Node};
use super::matching::matcher;
use super::parsed::ParsedDaemon;
use super::remark::{Location, Remarks};
use crate::config::model::Updater;
use crate::util::Name;
use crate::util::alternation::alternations;
use crate::util::regex::Pattern;

/// A regular expression that matches all producers.
pub(super) const ALL_PRODUCERS_REGEX: &str = ".*";
/// A regular expression that matches no producer. An empty list would stand for all.
const NO_PRODUCER_REGEX: &str = "^$";

/// The producers of an updater or a storage policy. It keeps each way to write them until the group is complete.
#[derive(Debug, Clone)]
pub(super) struct Selection {
    /// Whether every producer is selected.
    is_all: bool,
    /// The expressions, if all aggregators of the group have the same.
    written: Option<Vec<String>>,
    /// Whether the expressions would select other producers under maestro, or only list names.
    needs_names: bool,
    /// The selected producers. Each aggregator of a group contributes its own.
    names: BTreeSet<Name>,
}

/// The simplest way to write a [`Selection`].
pub(super) enum Form<'s> {
    All,
    Expressions(&'s [String]),
    Names(&'s BTreeSet<Name>),
}

impl Selection {
    /// Returns whether one updater or policy of a group can stand for both selections.
    pub(super) fn is_compatible(&self, other: &Selection) -> bool {
        let can_list = |selection: &Selection| selection.is_all || selection.needs_names;
        (can_list(self) && can_list(other)) || (self.written.is_some() && self.written == other.written)
    }

    pub(super) fn add(&mut self, other: Selection) {
        self.written.take_if(|written| Some(&*written) != other.written.as_ref());
        self.is_all &= other.is_all;
        self.needs_names |= other.needs_names || self.written.is_none();
        self.names.extend(other.names);
    }

    pub(super) fn form(&self) -> Form<'_> {
        match &self.written {
            _ if self.is_all => Form::All,
            Some(expressions) if !self.needs_names => Form::Expressions(expressions),
            _ => Form::Names(&self.names),
        }
    }

    pub(super) fn expressions(&self) -> Vec<String> {
        match self.form() {
            Form::All => vec![ALL_PRODUCERS_REGEX.to_owned()],
            Form::Expressions(expressions) => expressions.to_vec(),
            Form::Names(names) if names.is_empty() => vec![NO_PRODUCER_REGEX.to_owned()],
            Form::Names(names) => alternations(names.iter().map(Name::as_str)),
        }
    }
}

/// Returns a text that is equal for updaters that differ only in their names and producers.
pub(super) fn settings_of(updater: &Updater) -> String {
    format!("{:?}", Updater { name: Name::default(), producers: Vec::new(), ..updater.clone() })
}

/// Replaces the updaters that differ only in their producers by the first of them.
pub(super) fn merge_updaters(parsed: &mut ParsedDaemon) {
    let mut positions: HashMap<String, usize> = HashMap::new();
    for updater in std::mem::take(&mut parsed.updaters) {
        let position = *positions.entry(settings_of(&updater)).or_insert(parsed.updaters.len());
        match parsed.updaters.get_mut(position) {
            Some(first) => first.producers.extend(updater.producers),
            None => parsed.updaters.push(updater),
        }
    }
}

/// Remarks on the updaters of a running daemon that fetch only some advertising samplers. It reports just their names.
pub(super) fn remark_on_unknown_expressions(running: &ParsedDaemon, remarks: &mut Remarks) {
    let is_selective = |updater: &&Updater| !running.listeners.is_empty() && updater.producers != [ALL_PRODUCERS_REGEX];
    for Updater { name, .. } in running.updaters.iter().filter(is_selective) {
        let text = format!(
            "updater `{name}` selects only its current producers, because ldmsd does not report its expressions. For \
             samplers that advertise themselves later, correct its `producers`"
        );
        remarks.omit(&running.location, text);
    }
}

/// Converts the selections of the aggregators of one import.
pub(super) struct Selector<'a> {
    /// The names of all daemons and producers, before and after the import.
    names: HashSet<&'a str>,
}

impl<'a> Selector<'a> {
    pub(super) fn of(addresses: &'a Addresses) -> Selector<'a> {
        let of_node = |node: &'a Node| {
            let producers = node.collects.iter().map(|producer| &producer.name).chain(node.former_names.values());
            producers.chain([&node.name]).map(Name::as_str)
        };
        Selector { names: addresses.nodes.iter().flat_map(of_node).collect() }
    }

    pub(super) fn convert(
        &self,
        expressions: &[String],
        (node, parsed): (&Node, &ParsedDaemon),
        remarks: &mut Remarks,
    ) -> Selection {
        let is_match = matcher(expressions);
        let names = || node.collects.iter().map(|producer| &producer.name);
        let was_selected = |name: &&Name| is_match(node.former_names.get(*name).unwrap_or(name));
        let mut changed = node.former_names.keys().filter(|name| was_selected(name) != is_match(name)).peekable();
        let selected: BTreeSet<Name> = names().filter(was_selected).cloned().collect();
        let as_written =
            Selection { is_all: false, written: Some(expressions.to_vec()), needs_names: false, names: selected };
        if expressions.iter().any(|text| Pattern::new(text).is_none()) {
            // The check of the YAML file explains the mistake.
            as_written
        } else if expressions.iter().any(|text| matches!(text.trim_matches(['^', '$']), ALL_PRODUCERS_REGEX | ".+")) {
            Selection { is_all: true, ..as_written }
        } else if !parsed.listeners.is_empty() {
            // Only the expressions can tell which of the samplers that advertise themselves later are meant.
            let (lost, gained): (Vec<&Name>, Vec<&Name>) = changed.partition(was_selected);
            remark_on_gained_producers(&gained, &parsed.location, remarks);
            let kept = expressions
                .iter()
                .map(|text| if self.names.contains(text.as_str()) { format!("({text})") } else { text.clone() });
            let written = kept.chain(alternations(lost.into_iter().map(Name::as_str))).collect();
            Selection { written: Some(written), ..as_written }
        } else {
            let needs_names =
                changed.peek().is_some() || expressions.iter().any(|text| self.names.contains(&*bare(text)));
            Selection { is_all: names().all(|name| as_written.names.contains(name)), needs_names, ..as_written }
        }
    }
}

fn remark_on_gained_producers(gained: &[&Name], location: &Location, remarks: &mut Remarks) {
    for name in gained {
        let text = format!(
            "an updater or a storage policy selects producer `{name}` only under this new name. Correct its `producers`"
        );
        remarks.omit(location, text);
    }
}

/// Returns an expression without its anchors and escapes.
fn bare(expression: &str) -> String {
    expression.trim_start_matches('^').trim_end_matches('$').replace('\\', "")
}
