//! Warns about a long `reconnect` that maestro does not replace.

use crate::config::model::{Cluster, ProducerKind, Updater};
use crate::config::yaml::diagnostic::Report;
use crate::config::yaml::places::ClusterPart;

/// A longer interval loses samples, and saves almost nothing.
const LONG_RECONNECT_US: i64 = 30_000_000;

pub(super) fn check(resolved: &Cluster, report: &Report) {
    for (name, group) in &resolved.groups {
        for producer in group.producers.values().filter(|producer| producer.kind == ProducerKind::Active) {
            let Some(us) = producer.reconnect.us().filter(|us| *us > LONG_RECONNECT_US) else { continue };
            let is_slow =
                |updater: &Updater| producer.updaters.contains(&updater.name) && updater.interval.us() >= Some(us);
            if let Some(position) = report.position_of(&ClusterPart::Reconnect(name.clone(), producer.name.clone()))
                && !group.updaters.iter().any(is_slow)
                && !report.has_diagnostic_at(position)
            {
                let written = producer.reconnect.as_written();
                report.warning(
                    position,
                    format!("with `reconnect: {written}`, a restarted producer is not collected for up to {written}"),
                    "remove `reconnect` to use the default; retries are cheap",
                );
            }
        }
    }
}
