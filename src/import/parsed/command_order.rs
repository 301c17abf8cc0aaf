//! ldmsd applies `updtr_prdcr_add` only to the producers that exist at that line, while `producers` in the YAML applies
//! to all. This module makes the two agree.

use itertools::Itertools;

use super::DaemonParser;
use crate::import::matching::matcher;
use crate::import::selections::settings_of;
use crate::util::alternation::alternation;

/// An expression, after the number of producers that it reaches.
type Expression = (usize, String);

impl DaemonParser<'_> {
    /// Selects by names wherever an expression would gain a later producer. Updaters with equal settings are judged
    /// together, because they become one.
    pub(super) fn limit_selections_to_earlier_producers(&mut self) {
        let DaemonParser { parsed, remarks, updaters: sources, .. } = self;
        let names: Vec<&str> = parsed.producers.iter().map(|each| each.producer.name.as_str()).collect();
        let alike = (0..sources.len()).into_group_map_by(|index| settings_of(&parsed.updaters[*index]));
        for indexes in alike.into_values() {
            let of_updater = |index: &usize| {
                sources[*index].reaches.iter().copied().zip(parsed.updaters[*index].producers.iter().cloned())
            };
            let expressions: Vec<Expression> = indexes.iter().flat_map(of_updater).sorted().collect();
            let mut selected = vec![false; names.len()];
            select(&expressions, 0, &names, &mut selected);
            let texts = texts(&expressions);
            let is_match = matcher(&texts);
            let gained = names.iter().zip(&selected).find(|(name, is_selected)| !**is_selected && is_match(name));
            let Some((gained, _)) = gained else { continue };
            if !parsed.listeners.is_empty() {
                let text = format!(
                    "updater `{}` would gain producer `{gained}`, which is added after its `updtr_prdcr_add`. Correct \
                     its `producers`",
                    parsed.updaters[indexes[0]].name
                );
                remarks.omit(&sources[indexes[0]].location, text);
                continue;
            }
            let kept = names.iter().zip(&selected).filter(|(_, is_selected)| **is_selected);
            let mut kept: Vec<String> = kept.map(|(name, _)| alternation([*name])).collect();
            for index in indexes {
                parsed.updaters[index].producers.clone_from(&kept);
                // The others need only one name, so that they do not count as updaters without producers.
                kept.truncate(1);
            }
        }
    }
}

fn texts(expressions: &[Expression]) -> Vec<String> {
    expressions.iter().map(|(_, text)| text.clone()).collect()
}

/// Marks the names from `start` on that an expression reaches and matches. `expressions` is sorted. Halving it keeps the
/// time near linear if each producer is followed by an expression.
fn select(expressions: &[Expression], start: usize, names: &[&str], selected: &mut [bool]) {
    let Some(((shortest, _), (longest, _))) = expressions.first().zip(expressions.last()) else { return };
    if start < *shortest {
        let texts = texts(expressions);
        let is_match = matcher(&texts);
        (start..*shortest).for_each(|index| selected[index] |= is_match(names[index]));
    }
    if shortest < longest {
        let (early, late) = expressions.split_at(expressions.len() / 2);
        select(early, *shortest, names, selected);
        select(late, *shortest, names, selected);
    }
}
