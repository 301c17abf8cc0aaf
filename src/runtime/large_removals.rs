//! Holds back a new configuration that removes much of the cluster: most often a file was cut off or mistyped. The
//! configuration in force stays until the operator has said that the new one is meant.

use std::sync::Arc;

use super::ConfigEvent;
use crate::cluster::{Cluster, Removal};
use crate::facts::catalog::configuration::{ConfigHeldBack, ConfigOrigin};

/// Decides whether a new configuration takes the place of the one in force.
#[derive(Debug)]
pub(super) struct Gate {
    origin: ConfigOrigin,
    /// How many percent a new configuration may remove.
    max_removed: u8,
    in_force: Arc<Cluster>,
    /// The configuration that the operator was told is held back.
    held: Option<Arc<Cluster>>,
}

impl Gate {
    pub(super) fn new(origin: ConfigOrigin, max_removed: u8, in_force: Arc<Cluster>) -> Gate {
        Gate { origin, max_removed, in_force, held: None }
    }

    pub(super) fn in_force(&self) -> &Arc<Cluster> {
        &self.in_force
    }

    /// Whether the operator was told that this configuration is held back.
    pub(super) fn holds(&self, new: &Arc<Cluster>) -> bool {
        self.held.as_ref() == Some(new)
    }

    /// The operator has been told that the source has something else, which is of no use. If it has the held
    /// configuration again, that is news.
    pub(super) fn forget_held(&mut self) {
        self.held = None;
    }

    /// The removal that a new configuration means for the one in force, if that is too much.
    pub(super) fn too_much(&self, new: &Cluster) -> Option<Removal> {
        Some(Removal::between(&self.in_force, new)).filter(|removal| removal.exceeds(self.max_removed))
    }

    /// Puts a new configuration in force. Returns the news, if it is any.
    pub(super) fn let_through(&mut self, new: Arc<Cluster>, revision: Option<i64>) -> Option<ConfigEvent> {
        let held = self.held.take();
        if new == self.in_force {
            return held.map(|_| self.unchanged());
        }
        self.in_force = Arc::clone(&new);
        Some(ConfigEvent::Changed { cluster: new, revision })
    }

    /// Returns the event for a source that has the active configuration.
    pub(super) fn unchanged(&self) -> ConfigEvent {
        ConfigEvent::AsBefore(self.origin.clone())
    }

    /// Keeps the active configuration. Returns the event for operators, once for each new configuration.
    pub(super) fn hold_back(&mut self, new: Arc<Cluster>, removal: Removal) -> Option<ConfigEvent> {
        if self.holds(&new) {
            return None;
        }
        self.held = Some(new);
        Some(ConfigEvent::not_taken(ConfigHeldBack { origin: self.origin.clone(), removal, pid: std::process::id() }))
    }
}
