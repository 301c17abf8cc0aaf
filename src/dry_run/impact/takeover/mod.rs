//! Describes what a maestro that starts now would do to the running daemons. All decisions come from a [`Rehearsal`].

mod columns;
mod data;
mod moves;
mod objects;
mod remarks;

use std::sync::Arc;

use serde::Serialize;

use self::columns::SetWidths;
use self::data::DataFlow;
use self::moves::Switches;
use self::remarks::Remarks;
pub use self::remarks::{Remark, RemarkKind};
use super::{Change, Changes};
use crate::config::model::{Relations, Routes};
use crate::controller::Rehearsal;
use crate::desired::untouched_objects;
use crate::dry_run::configured;
use crate::dry_run::impact::skips::NewSkips;

/// The result of `diff --live`. Its JSON is a stable interface.
#[derive(Debug, Serialize)]
pub struct Takeover {
    /// The greatest loss comes first.
    pub changes: Vec<Change>,
    pub remarks: Vec<Remark>,
}

/// Returns the effects of a takeover. `rehearsal` must have a report of each of its targets.
pub fn predict_takeover(mut rehearsal: Rehearsal) -> Takeover {
    let mut changes = Changes::default();
    let mut remarks = Remarks::default();
    let placement = rehearsal.adopt();
    let mut forecasts = Vec::new();
    for (group, scenario) in configured(&placement, &rehearsal.site().cluster) {
        // maestro plans a group only if it reaches one of its aggregators.
        if placement.get(&group).is_some_and(|now| now.candidates.iter().any(|candidate| candidate.is_up)) {
            let forecast = scenario.forecast();
            rehearsal.settle(&group, moves::new_owners(&forecast));
            forecasts.push((group, forecast));
        }
    }
    let (mut data, mut widths) = (DataFlow::default(), SetWidths::default());
    let mut switches = Switches::default();
    let cluster = Arc::clone(&rehearsal.site().cluster);
    let relations = Relations::of(&cluster);
    let skips = NewSkips::between(None, &Routes::of(&cluster, &relations));
    let conditions = rehearsal.reconcile(|site, daemon, intent| {
        let untouched = untouched_objects(&intent.config, intent.observed, intent.last_applied, intent.numbering);
        let drops = data.follow(site, daemon, intent, &untouched);
        objects::record(site, daemon, intent, drops, &skips, &mut changes);
        widths.follow(daemon, intent, &mut changes);
        switches.follow(site, daemon, intent, &untouched, &mut changes);
        moves::record_duplicates(site, daemon, intent, &placement, &mut changes);
        remarks.add_unreported(daemon, intent);
        remarks.add_untouched(daemon, intent.observed, untouched);
    });
    for (group, forecast) in &forecasts {
        if switches.has(group) {
            remarks.add_switch(rehearsal.site(), group);
        } else {
            moves::record(rehearsal.site(), group, forecast, &mut changes);
        }
    }
    data.record(&switches, &mut changes);
    remarks.add_uncompared(&rehearsal);
    Takeover { changes: changes.into_list(), remarks: remarks.into_list(&conditions) }
}
