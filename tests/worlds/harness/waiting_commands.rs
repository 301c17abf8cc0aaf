//! Shows what `drain --wait` and `undrain --wait` make of the current status.

use std::collections::BTreeSet;

use maestro::cli::commands::drain::wait::{pending_handover, pending_return, unreached_warning};
use maestro::util::Name;

use super::world::World;

/// The state of a command, with its message.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    Waits(String),
    Succeeds(String),
    Fails(String),
}

impl World {
    pub(crate) fn poll_drain(&mut self, aggregator: &Name) -> Progress {
        let awaited = pending_handover(&self.joined_status(), &[aggregator.clone()].into(), &mut BTreeSet::new());
        awaited.map_or(Progress::Succeeds(String::new()), |awaited| Progress::Waits(awaited.to_string()))
    }

    pub(crate) fn poll_undrain(&mut self, aggregator: &Name) -> Progress {
        let (status, names) = (self.joined_status(), [aggregator.clone()].into());
        let controller = self.controller_of(&self.group_of(aggregator).unwrap().0);
        let placement = controller.map_or_default(|controller| controller.placement(self.now()));
        match pending_return(&status, &placement, &names) {
            Ok(Some(awaited)) => Progress::Waits(awaited.to_string()),
            Ok(None) => Progress::Succeeds(unreached_warning(&status, &placement, &names).unwrap_or_default()),
            Err(error) => Progress::Fails(error.to_string()),
        }
    }
}
