//! Holds back a new configuration that removes much of the cluster, which usually means a truncated file or a typo. The
//! active configuration stays in use until the operator confirms the new one.

use std::sync::Arc;

use super::ConfigEvent;
use crate::config::model::{Cluster, Removal};
use crate::report::catalog::configuration::{ConfigHeldBack, ConfigOrigin};

/// Decides whether a new configuration replaces the active one.
#[derive(Debug)]
pub(super) struct RemovalGuard {
    origin: ConfigOrigin,
    /// The percentage of the cluster that a new configuration may remove.
    max_removed: u8,
    active: Arc<Cluster>,
    /// The configuration that has been reported as held back, because it removes too much of the cluster.
    held: Option<Arc<Cluster>>,
}

impl RemovalGuard {
    pub(super) fn new(origin: ConfigOrigin, max_removed: u8, active: Arc<Cluster>) -> RemovalGuard {
        RemovalGuard { origin, max_removed, active, held: None }
    }

    pub(super) fn active(&self) -> &Arc<Cluster> {
        &self.active
    }

    /// Returns whether this configuration has been reported as held back.
    pub(super) fn is_held(&self, new: &Arc<Cluster>) -> bool {
        self.held.as_ref() == Some(new)
    }

    /// Forgets the held configuration after the source was reported as unusable, so that it is reported again if it
    /// returns.
    pub(super) fn forget_held(&mut self) {
        self.held = None;
    }

    /// Returns what a new configuration removes from the active one, if that exceeds the limit.
    pub(super) fn excessive_removal(&self, new: &Cluster) -> Option<Removal> {
        Some(Removal::between(&self.active, new)).filter(|removal| removal.exceeds(self.max_removed))
    }

    /// Activates a new configuration. Returns an event if it differs from the active one, or if another one was held
    /// back.
    pub(super) fn activate(&mut self, new: Arc<Cluster>, revision: Option<i64>) -> Option<ConfigEvent> {
        let held = self.held.take();
        if new == self.active {
            return held.map(|_| self.unchanged());
        }
        self.active = Arc::clone(&new);
        Some(ConfigEvent::Changed { cluster: new, revision })
    }

    /// Returns the event that reports that the file or etcd matches the active configuration.
    pub(super) fn unchanged(&self) -> ConfigEvent {
        ConfigEvent::Unchanged(self.origin.clone())
    }

    /// Keeps the active configuration. Returns the event for operators, once for each new configuration.
    pub(super) fn hold_back(&mut self, new: Arc<Cluster>, removal: Removal) -> Option<ConfigEvent> {
        if self.is_held(&new) {
            return None;
        }
        self.held = Some(new);
        Some(ConfigEvent::not_applied(ConfigHeldBack { origin: self.origin.clone(), removal, pid: std::process::id() }))
    }
}
