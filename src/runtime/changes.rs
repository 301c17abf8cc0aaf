//! Reports the effects of a new configuration on the daemons, with the same texts as `maestro_ctrl diff`.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::config::model::Cluster;
use crate::dry_run::impact::{Loss, consequences};
use crate::placement::PlacementInput;
use crate::report::EventRecorder;
use crate::report::catalog::events::configuration::{ConfigChangeEffect, ConfigChangesOmitted};
use crate::util::Name;

/// The maximum number of reported effects of a configuration change, most severe first. Operators would not read more.
const MAX_REPORTED_EFFECTS: usize = 20;

/// Compares two configurations and emits the effects as events. Runs in the background, because the comparison takes
/// some tenths of a second with 10,000 daemons. `placement` is the assignment of producers at the time of the change.
pub(super) fn report_effects(
    before: Arc<Cluster>,
    after: Arc<Cluster>,
    placement: BTreeMap<Name, PlacementInput>,
    recorder: EventRecorder,
) {
    tokio::task::spawn_blocking(move || {
        let mut effects = consequences((*before).clone(), (*after).clone(), Some(&placement));
        let omitted = effects.len().saturating_sub(MAX_REPORTED_EFFECTS);
        effects.truncate(MAX_REPORTED_EFFECTS);
        for (loss, line) in effects {
            recorder.emit(ConfigChangeEffect { description: line, loses_data: loss == Loss::Data });
        }
        if omitted > 0 {
            recorder.emit(ConfigChangesOmitted { count: omitted });
        }
    });
}
