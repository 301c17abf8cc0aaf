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

#[derive(Debug, Clone)]
pub(super) enum Selection {
    All,
    Expressions(Vec<String>),
    /// The producers that a file names one by one. Each aggregator of a group contributes its own.
    Names(BTreeSet<Name>),
}

impl Selection {
    /// Returns whether one updater or policy of a group can stand for both selections.
    pub(super) fn is_compatible(&self, other: &Selection) -> bool {
        match (self, other) {
            (Selection::All, Selection::All) | (Selection::Names(_), Selection::Names(_)) => true,
            (Selection::Expressions(own), Selection::Expressions(other)) => own == other,
            _ => false,
        }
    }

    pub(super) fn add(&mut self, other: Selection) {
        if let (Selection::Names(own), Selection::Names(other)) = (self, other) {
            own.extend(other);
        }
    }

    pub(super) fn expressions(&self) -> Vec<String> {
        match self {
            Selection::All => vec![ALL_PRODUCERS_REGEX.to_owned()],
            Selection::Expressions(expressions) => expressions.clone(),
            Selection::Names(names) if names.is_empty() => vec![NO_PRODUCER_REGEX.to_owned()],
            Selection::Names(names) => alternations(names.iter().map(Name::as_str)),
        }
    }
}

/// Replaces the updaters that differ only in their producers by the first of them.
pub(super) fn merge_updaters(parsed: &mut ParsedDaemon) {
    let mut positions: HashMap<String, usize> = HashMap::new();
    for updater in std::mem::take(&mut parsed.updaters) {
        let settings = Updater { name: Name::default(), producers: Vec::new(), ..updater.clone() };
        let position = *positions.entry(format!("{settings:?}")).or_insert(parsed.updaters.len());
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
        if expressions.iter().any(|text| Pattern::new(text).is_none()) {
            // The check of the YAML file explains the mistake.
            Selection::Expressions(expressions.to_vec())
        } else if expressions.iter().any(|text| matches!(text.trim_matches(['^', '$']), ALL_PRODUCERS_REGEX | ".+")) {
            Selection::All
        } else if !parsed.listeners.is_empty() {
            // Only the expressions can tell which of the samplers that advertise themselves later are meant.
            let (lost, gained): (Vec<&Name>, Vec<&Name>) = changed.partition(was_selected);
            remark_on_gained_producers(&gained, &parsed.location, remarks);
            let kept = expressions
                .iter()
                .map(|text| if self.names.contains(text.as_str()) { format!("({text})") } else { text.clone() });
            Selection::Expressions(kept.chain(alternations(lost.into_iter().map(Name::as_str))).collect())
        } else if names().all(|name| was_selected(&name)) {
            Selection::All
        } else if changed.peek().is_some() || expressions.iter().any(|text| self.names.contains(&*bare(text))) {
            Selection::Names(names().filter(was_selected).cloned().collect())
        } else {
            Selection::Expressions(expressions.to_vec())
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
