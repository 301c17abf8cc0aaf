//! Predicts the effects of adding, removing or draining aggregators, including the producers that move as a result.
//! Uses the same placement forecast as `maestro_ctrl plan`.

use std::collections::BTreeMap;

use super::Changes;
use super::{Change, ChangeKind, Comparison, Consequence, Loss, losses};
use crate::config::model::AggregatorGroup;
use crate::dry_run::Forecast;
use crate::dry_run::{MoveReason, Scenario, configured};
use crate::placement::PlacementInput;
use crate::util::Name;
use crate::util::words::pluralize;

impl Comparison<'_> {
    pub(super) fn compare_aggregators(&mut self, running: Option<&BTreeMap<Name, PlacementInput>>) {
        let Comparison { before, after, .. } = *self;
        let is_unchanged = |(name, group)| self.is_placed_alike(name, group);
        if before.cluster.groups.len() == after.cluster.groups.len() && after.cluster.groups.iter().all(is_unchanged) {
            return;
        }
        let placed = |(name, in_blocks): (Name, Scenario)| {
            let reported = running.and_then(|running| running.get(&name)).filter(|situation| situation.is_placed);
            (name, reported.cloned().unwrap_or_else(|| in_blocks.settled()))
        };
        let now = configured(&BTreeMap::new(), &before.cluster).into_iter().map(placed).collect();
        for (name, mut assumed) in configured(&now, &after.cluster) {
            assumed.gone.retain(|name| !self.renamed.contains(name));
            assumed.new.retain(|name| !self.renamed.contains(name));
            if let Some(group) = after.cluster.groups.get(&name) {
                self.compare_group(&name, group, &assumed, running.is_some());
                continue;
            }
            for gone in assumed.gone.iter().filter(|gone| after.relations.group_of(gone).is_none()) {
                let change = if after.cluster.daemons.contains_key(gone) {
                    Change::new(ChangeKind::AggregationEnded, Loss::Data, "no longer configured to aggregate")
                        .causing([Consequence::CollectionEnds, Consequence::StorageEnds])
                } else {
                    let summary = format!("removed from the configuration together with group {name}");
                    Change::new(ChangeKind::GroupRemoved, Loss::Nothing, &summary)
                        .causing([Consequence::NoTakeover, Consequence::KeepsRunning])
                };
                self.changes.record([gone], change.in_group(&name));
            }
        }
    }

    /// Returns whether a group has the members, the weights and the producers of the group that it succeeds.
    fn is_placed_alike(&self, name: &Name, group: &AggregatorGroup) -> bool {
        let Comparison { before, after, .. } = *self;
        let Some((previous, was)) =
            self.predecessors.get(name).and_then(|name| before.cluster.groups.get_key_value(*name))
        else {
            return false;
        };
        was.aggregators == group.aggregators
            && was.producers.keys().eq(group.producers.keys())
            && before.relations.daemons_advertising_to(previous).eq(after.relations.daemons_advertising_to(name))
            && group.aggregators.iter().all(|name| before.cluster.workload_of(name) == after.cluster.workload_of(name))
    }

    fn compare_group(&mut self, name: &Name, group: &AggregatorGroup, assumed: &Scenario, is_maestro_up: bool) {
        let before = &self.before.cluster;
        let after = &self.after.cluster;
        let Scenario { gone, new, lost, .. } = assumed;
        let previous = self.predecessors.get(name).copied();
        if self.is_placed_alike(name, group) {
            return;
        }
        let forecast = assumed.forecast();
        let all = pluralize(forecast.producers, "producer");
        self.changes.record_unserved(name, &forecast);
        let Some(previous) = previous else {
            let summary = format!("new aggregator group with {all}");
            return self
                .changes
                .record(new, Change::new(ChangeKind::GroupAdded, Loss::Nothing, &summary).in_group(name));
        };
        let moved = |kind, moved_producers, loss, summary: &str| {
            let has_duplicates = moved_producers > 0 && !group.subscriptions.is_empty();
            let change = Change { moved_producers, ..Change::new(kind, loss, summary) }.in_group(previous);
            change.stating_loss().causing(has_duplicates.then_some(Consequence::MessagesDuplicated))
        };
        // `moving` returns how many producers move between the selected aggregators, and the resulting loss.
        let handover = losses::of_handover(self.after, group);
        let moving = |is_selected: &dyn Fn(&Name, &Name) -> bool| {
            let moves = forecast.moves.iter().filter(|one| one.why != MoveReason::New);
            let selected = moves.filter(|one| one.from.as_ref().is_some_and(|from| is_selected(from, &one.to)));
            let moved: Vec<&Name> = selected.flat_map(|one| &one.producers).collect();
            let loss_of = |producer: &&Name| if forecast.unstored.contains(producer) { Loss::Data } else { handover };
            (moved.len(), moved.iter().map(loss_of).max().unwrap_or(Loss::Nothing))
        };

        let (count, loss) = moving(&|_, to| new.contains(to));
        let first_placed = forecast.moves.iter().filter(|one| one.why == MoveReason::New && new.contains(&one.to));
        let also = match first_placed.map(|one| one.producers.len()).sum() {
            0_usize => String::new(),
            added => format!(", and collecting {added} of the new ones"),
        };
        let summary = format!("added to group {previous}, taking over {count} of {all}{also}");
        self.changes.record(new, moved(ChangeKind::AggregatorAdded, count, loss, &summary));

        let (count, loss) = moving(&|from, _| gone.contains(from));
        for aggregator in gone {
            let hands_over = is_maestro_up && !lost.contains(aggregator);
            let loss = if hands_over || count == 0 { loss } else { losses::of_takeover(self.after, name) };
            let is_removed = !after.daemons.contains_key(aggregator);
            let consequence = if is_maestro_up { Consequence::StopAfterHandover } else { Consequence::KeepsRunning };
            let summary = format!("removed from group {previous}. The rest of the group takes over {count} of {all}");
            let change = moved(ChangeKind::AggregatorRemoved, count, loss, &summary);
            self.changes.record([aggregator], change.causing(is_removed.then_some(consequence)));
        }

        let is_drained = |name: &Name| after.is_drained(name) && !before.is_drained(name);
        let drained = forecast.aggregators.iter().filter(|each| is_drained(&each.name));
        let (count, loss) = moving(&|from, _| is_drained(from));
        let kept: usize = drained.map(|each| each.after.producers).sum();
        let change = if kept == 0 {
            let summary = format!("drained. The rest of group {previous} takes over {count} of {all}");
            moved(ChangeKind::AggregatorDrained, count, loss, &summary)
        } else {
            let summary = format!("drained, but still collecting {kept} of {all} for group {previous}");
            moved(ChangeKind::AggregatorDrained, count, loss, &summary).causing([Consequence::NoTakeover])
        };
        self.changes.record(group.aggregators.iter().filter(|name| is_drained(name)), change);

        let is_reported = |name: &Name| new.contains(name) || gone.contains(name) || is_drained(name);
        if let (count @ 1.., loss) = moving(&|from, to| !is_reported(from) && !is_reported(to)) {
            let summary = format!("group {previous} is rebalanced by moving {count} of {all}");
            self.changes.record(&group.aggregators, moved(ChangeKind::ProducersRebalanced, count, loss, &summary));
        }
    }
}

impl Changes {
    /// Records the producers that a placement leaves without an aggregator, or without a store.
    pub(super) fn record_unserved(&mut self, name: &Name, forecast: &Forecast) {
        let summary = format!("not collected, because group {name} has no available aggregator");
        let uncollected = Change::new(ChangeKind::ProducersUncollected, Loss::Data, &summary);
        self.record_for_producers(&forecast.uncollected, uncollected.in_group(name));
        let summary = format!("not stored, because no store selects the metric sets on their new aggregator in {name}");
        let unstored = Change::new(ChangeKind::ProducersUncollected, Loss::Data, &summary);
        self.record_for_producers(&forecast.unstored, unstored.in_group(name));
    }
}
