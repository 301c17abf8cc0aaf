//! The methods of [`Controller`] that pass events to the components and apply their decisions.
//!
//! Routing holds no rules. Each file calls only the files listed before it:
//!
//! | File | Routes |
//! |---|---|
//! | [`effects`] | The effects that several components request: probes, boosts, repairs, publications |
//! | [`outcomes`] | The effects of one daemon's report on the rest of the cluster |
//! | [`failover`] | The verdicts of the failure detectors |
//! | [`data_health`] | Surveys, audits and conditions |
//! | [`configuration`] | New configurations, shards, drains and pauses |
//! | [`planning`] | The plans of the groups |
//! | [`reconciling`] | The commands for the daemons |
//! | [`reports`] | The reports of agents |
//! | [`peers`] | The bulletins of maestro instances |

mod configuration;
mod data_health;
mod effects;
pub(super) mod failover;
mod outcomes;
mod peers;
mod planning;
mod reconciling;
mod reports;

use crate::controller::Controller;
use crate::controller::event::Action;
use crate::controller::planning::plan_context::PlanInputs;
use crate::report::ClusterEvent;
use crate::util::Name;

/// Borrows the [`PlanInputs`] from their components. Unlike a method, this leaves the other fields free to be changed.
macro_rules! plan_inputs {
    ($controller:expr) => {
        $crate::controller::planning::plan_context::PlanInputs {
            replaced: $controller.replaced.names(),
            checkpoint: &$controller.checkpoint,
            disconnections: $controller.disconnections.all(),
            producer_limits: $controller.arrival_monitor.producer_limits(),
        }
    };
}
use plan_inputs;

impl Controller {
    /// Reports events to operators.
    fn emit(&mut self, events: impl IntoIterator<Item = ClusterEvent>) {
        let cluster = &self.state.site.cluster;
        self.actions.extend(events.into_iter().map(|event| Action::Emit(event.with_address(cluster))));
    }

    /// Reports events about one daemon, and about its group if the daemon is an aggregator.
    fn emit_about(&mut self, daemon: &Name, events: impl IntoIterator<Item = ClusterEvent>) {
        for event in events {
            let group = self.state.site.relations.group_of(daemon).cloned();
            self.emit([ClusterEvent { group, ..event.of([daemon]) }]);
        }
    }

    pub(super) fn plan_inputs(&self) -> PlanInputs<'_> {
        plan_inputs!(self)
    }
}
