//! Reports the effects of a new configuration on the daemons, with the same texts as `maestro_ctrl --diff`.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::facts::Facts;
use crate::facts::catalog::events::configuration::{ConfigChangeEffect, ConfigChangesOmitted};
use crate::forecast::consequences::{Loss, consequences};
use crate::notation::Name;
use crate::placement::PlacementInput;

/// Operators would not read a longer list. The most severe effects come first.
const MAX_REPORTED_EFFECTS: usize = 20;

/// Compares two configurations and emits the effects as events. Runs in the background, because the comparison takes
/// some tenths of a second with 10,000 daemons. `placement` is the assignment of producers at the time of the change.
pub(super) fn report_effects(
    before: Arc<Cluster>,
    after: Arc<Cluster>,
    placement: BTreeMap<Name, PlacementInput>,
    facts: Facts,
) {
    tokio::task::spawn_blocking(move || {
        let mut effects = consequences((*before).clone(), (*after).clone(), Some(&placement));
        let omitted = effects.len().saturating_sub(MAX_REPORTED_EFFECTS);
        effects.truncate(MAX_REPORTED_EFFECTS);
        for (loss, line) in effects {
            facts.emit(ConfigChangeEffect { description: line, loses_data: loss == Loss::Data });
        }
        if omitted > 0 {
            facts.emit(ConfigChangesOmitted { count: omitted });
        }
    });
}
