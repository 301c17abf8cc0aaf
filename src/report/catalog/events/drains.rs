//! Events about drains and pauses.

use crate::report::ClusterEvent;
use crate::report::catalog::declare::events;
use crate::report::catalog::wording::{list, plural};
use crate::util::NameSet;
use crate::util::words::are;

/// Returns `sampler n1 is` or `samplers n[1-2] are`.
fn samplers_are(samplers: &NameSet) -> String {
    format!("{} {} {}", plural(samplers.len(), "sampler", "samplers"), list(samplers), are(samplers.len()))
}

events! {
    /// An operator has drained samplers, or has changed the end or the reason of their drain.
    SAMPLER_DRAINED = SamplerDrainStarted {
        samplers: NameSet,
        /// Who drained them, until when and why, as sentences.
        terms: String,
    } => {
        ClusterEvent::info(format!("{} drained", samplers_are(samplers))).advice(terms).of(samplers)
    }

    /// The drain of samplers has ended: by `maestro_ctrl undrain`, at its end time, or by a restart with `--until-up`.
    SAMPLER_DRAINED = SamplerDrainEnded { samplers: NameSet } => {
        ClusterEvent::resolved(format!("{} no longer drained", samplers_are(samplers))).of(samplers)
    }

    /// An operator has paused daemons, or has changed the end or the reason of their pause.
    DAEMON_PAUSED = DaemonPauseStarted {
        daemons: NameSet,
        /// Who paused them, until when and why, as sentences.
        terms: String,
    } => {
        let target = plural(daemons.len(), "this daemon", "these daemons");
        ClusterEvent::info(format!("{} {} paused", list(daemons), are(daemons.len())))
            .advice(format!("maestro sends no commands to {target}. {terms}"))
            .of(daemons)
    }

    /// The pause of daemons has ended, by `maestro_ctrl resume` or at its end time.
    DAEMON_PAUSED = DaemonPauseEnded { daemons: NameSet } => {
        ClusterEvent::resolved(format!("{} {} no longer paused", list(daemons), are(daemons.len()))).of(daemons)
    }

    /// An operator has paused all daemons, or has changed the end or the reason of that pause.
    CLUSTER_PAUSED = ClusterPauseStarted {
        /// Who paused them, until when and why, as sentences.
        terms: String,
    } => {
        ClusterEvent::info("all daemons are paused").advice(format!("Failover is disabled during the pause. {terms}"))
    }

    /// The pause of all daemons has ended, by `maestro_ctrl resume` or at its end time.
    CLUSTER_PAUSED = ClusterPauseEnded {} => {
        ClusterEvent::resolved("the cluster is no longer paused")
    }
}
