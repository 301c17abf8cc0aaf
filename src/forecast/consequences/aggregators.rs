//! Aggregators that come, go or are drained, and the producers that move because of that. Who collects what then is
//! told by the same forecast as `maestro_ctrl plan` gives.

use std::collections::BTreeMap;

use super::{Load, Loss, losses};
use crate::cluster::AggregatorGroup;
use crate::forecast::{Assumed, Why, configured};
use crate::notation::Name;
use crate::notation::words::many;
use crate::placement::Situation;

impl Load<'_> {
    pub(super) fn compare_aggregators(&mut self, running: Option<&BTreeMap<Name, Situation>>) {
        let Load { before, after, .. } = *self;
        let placed = |(name, in_blocks): (Name, Assumed)| {
            let told = running.and_then(|running| running.get(&name)).filter(|situation| situation.is_placed);
            (name, told.cloned().unwrap_or_else(|| in_blocks.settled()))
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
                match after.cluster.daemons.contains_key(gone) {
                    true => {
                        self.say([gone], Loss::Data, "no longer aggregating: what was collected and stored there ends");
                    }
                    false => self.say(
                        [gone],
                        Loss::Nothing,
                        "out of the configuration, and left collecting until stopped; no other takes over",
                    ),
                }
            }
        }
    }

    fn compare_group(&mut self, name: &Name, group: &AggregatorGroup, assumed: &Assumed, is_maestro_up: bool) {
        let (before, after) = (&self.before.cluster, &self.after.cluster);
        let Assumed { gone, new, lost, situation, .. } = assumed;
        let former = self.formers.get(name).copied();
        let is_placed_alike = |was: &AggregatorGroup| {
            was.aggregators == group.aggregators
                && was.producers.keys().eq(group.producers.keys())
                && group.aggregators.iter().all(|name| before.workload_of(name) == after.workload_of(name))
        };
        if former.and_then(|former| before.groups.get(former)).is_some_and(is_placed_alike) {
            return;
        }
        let forecast = assumed.forecast();
        let all = many(forecast.producers, "producer");
        self.say(&forecast.uncollected, Loss::Data, &format!("not collected: no aggregator of {name} can"));
        let Some(former) = former else {
            return self.say(new, Loss::Nothing, &format!("a new group of aggregators for {all}"));
        };
        // How many producers go from one aggregator to another, and what that costs.
        let handover = losses::of_handover(self.after, group);
        let moving = |is_meant: &dyn Fn(&Name, &Name) -> bool| {
            let moves = forecast.moves.iter().filter(|one| one.why != Why::New);
            let meant = moves.filter(|one| one.from.as_ref().is_some_and(|from| is_meant(from, &one.to)));
            let count: usize = meant.map(|one| one.producers.len()).sum();
            (count, if count > 0 { handover } else { Loss::Nothing })
        };

        let (count, loss) = moving(&|_, to| new.contains(to));
        self.say(new, loss, &format!("new in {former}, taking {count} of its {all}; {loss}"));

        let (count, loss) = moving(&|from, _| gone.contains(from));
        for aggregator in gone {
            // Daemons cease at once to advertise themselves to an aggregator that leaves.
            let hands_over = is_maestro_up && !lost.contains(aggregator) && situation.advertised.is_empty();
            let loss = if hands_over || count == 0 { loss } else { losses::of_takeover(self.after, name) };
            let then = match after.daemons.contains_key(aggregator) {
                true => "",
                false if is_maestro_up => "; stop each ldmsd when maestro says that it has left",
                false => "; since no maestro runs, collecting goes on there until the ldmsd is stopped",
            };
            self.say(
                [aggregator],
                loss,
                &format!("out of {former}, where the others take over {count} of {all}; {loss}{then}"),
            );
        }

        let is_drained = |name: &Name| after.is_drained(name) && !before.is_drained(name);
        let drained = forecast.aggregators.iter().filter(|each| is_drained(&each.name));
        let (count, loss) = moving(&|from, _| is_drained(from));
        let what = match drained.map(|each| each.after.producers).sum::<usize>() {
            0 => format!("drained: the others take over {count} of {all}; {loss}"),
            kept => format!("drained, but no other can take over: {kept} of {all} stay there"),
        };
        self.say(group.aggregators.iter().filter(|name| is_drained(name)), loss, &what);

        let is_told = |name: &Name| new.contains(name) || gone.contains(name) || is_drained(name);
        if let (count @ 1.., loss) = moving(&|from, to| !is_told(from) && !is_told(to)) {
            self.say(&group.aggregators, loss, &format!("moving {count} of {all} for an even load; {loss}"));
        }
    }
}
