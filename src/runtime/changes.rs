//! Tells operators what a configuration that has been taken changes on the daemons, in the words of `maestro_ctrl --diff`.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::cluster::Cluster;
use crate::facts::Facts;
use crate::facts::catalog::events::configuration::{ConfigChangeEffect, ConfigChangesOmitted};
use crate::forecast::consequences::{Loss, consequences};
use crate::notation::Name;
use crate::placement::Situation;

/// More lines than this are not read. The worst come first.
const MOST_TOLD: usize = 20;

/// Compares two configurations in the background: with ten thousand daemons, that takes some tenths of a second.
/// `placement` says who collected what when the change came.
pub(super) fn tell(before: Arc<Cluster>, after: Arc<Cluster>, placement: BTreeMap<Name, Situation>, facts: Facts) {
    tokio::task::spawn_blocking(move || {
        let mut all = consequences((*before).clone(), (*after).clone(), Some(&placement));
        let left_out = all.len().saturating_sub(MOST_TOLD);
        all.truncate(MOST_TOLD);
        for (loss, line) in all {
            facts.emit(ConfigChangeEffect { description: line, loses_data: loss == Loss::Data });
        }
        if left_out > 0 {
            facts.emit(ConfigChangesOmitted { count: left_out });
        }
    });
}
