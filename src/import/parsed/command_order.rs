//! ldmsd applies `updtr_prdcr_add` and `prdcr_subscribe` only to the producers that exist at that line, while the YAML
//! applies an expression to all. This module makes the two agree, or reports the difference.

use itertools::Itertools;

use super::{DaemonParser, ParsedProducer};
use crate::config::model::ProducerKind;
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
        let alike = (0..sources.len()).into_group_map_by(|index| settings_of(&parsed.updaters[*index]));
        for indexes in alike.into_values() {
            let of_updater = |index: &usize| {
                sources[*index].reaches.iter().copied().zip(parsed.updaters[*index].producers.iter().cloned())
            };
            let expressions: Vec<Expression> = indexes.iter().flat_map(of_updater).sorted().collect();
            let (selected, Some(gained)) = judge(&expressions, &parsed.producers, |kind| kind != ProducerKind::Bridge)
            else {
                continue;
            };
            if !parsed.listeners.is_empty() {
                let text = format!(
                    "updater `{}` would gain producer `{gained}`, which is added after its `updtr_prdcr_add`. Correct \
                     its `producers`",
                    parsed.updaters[indexes[0]].name
                );
                remarks.omit(&sources[indexes[0]].location, text);
                continue;
            }
            let mut kept: Vec<String> = selected.into_iter().map(|name| alternation([name])).collect();
            for index in indexes {
                parsed.updaters[index].producers.clone_from(&kept);
                // The others need only one name, so that they do not count as updaters without producers.
                kept.truncate(1);
            }
        }
    }

    /// Reports the subscriptions that would gain a later producer.
    pub(super) fn remark_on_early_subscriptions(&mut self) {
        let DaemonParser { parsed, remarks, subscription_sources, .. } = self;
        let all = parsed.subscriptions.iter().zip(&*subscription_sources);
        for alike in all.into_group_map_by(|(each, _)| (&each.stream, &each.message_tag)).into_values() {
            let expressions =
                alike.iter().map(|(each, (_, reach))| (*reach, each.regex.clone())).sorted().collect_vec();
            if let (_, Some(gained)) = judge(&expressions, &parsed.producers, |_| true) {
                let text = format!(
                    "this subscription would gain producer `{gained}`, which is added after it. Correct its `regex`"
                );
                remarks.omit(&alike[0].1.0, text);
            }
        }
    }
}

/// Returns the producers that the sorted `expressions` select in ldmsd, and the first other one that they match. Only
/// the producers of a kind that `counts` can be that other one.
fn judge<'p>(
    expressions: &[Expression],
    producers: &'p [ParsedProducer],
    counts: fn(ProducerKind) -> bool,
) -> (Vec<&'p str>, Option<&'p str>) {
    let names: Vec<&str> = producers.iter().map(|each| each.producer.name.as_str()).collect();
    let mut selected = vec![false; names.len()];
    select(expressions, 0, &names, &mut selected);
    let texts = texts(expressions);
    let is_match = matcher(&texts);
    let (kept, others): (Vec<usize>, Vec<usize>) = (0..names.len()).partition(|index| selected[*index]);
    let gained = others.into_iter().find(|index| counts(producers[*index].producer.kind) && is_match(names[*index]));
    (kept.into_iter().map(|index| names[index]).collect(), gained.map(|index| names[index]))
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
