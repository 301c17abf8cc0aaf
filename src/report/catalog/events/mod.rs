//! The events, by area.

pub mod aggregator_drains;
pub mod balancing;
pub mod configuration;
pub mod daemons;
pub mod drains;
pub mod failover;
pub mod instances;
pub mod notifier;
pub mod reconfiguration;
pub mod service;
pub mod supervision;

use crate::report::Code;

pub(crate) fn codes() -> impl Iterator<Item = Code> {
    let areas = [
        aggregator_drains::CODES,
        balancing::CODES,
        configuration::CODES,
        daemons::CODES,
        drains::CODES,
        failover::CODES,
        instances::CODES,
        notifier::CODES,
        reconfiguration::CODES,
        service::CODES,
        supervision::CODES,
    ];
    areas.into_iter().flatten().cloned()
}
