//! Groups the metric sets of a storage policy by their metrics, and says which groups the policy accepts.

use std::sync::Arc;

use super::acceptance::Acceptance;
use crate::controller::facts::metric_lists::Shape;
use crate::util::Name;

/// The metric sets that arrive for one storage policy on one aggregator.
#[derive(Debug)]
pub(crate) struct Intake {
    pub aggregator: Name,
    pub policy: Name,
    pub kinds: Vec<SetKind>,
}

/// Metric sets with the same metrics.
#[derive(Debug)]
pub(crate) struct SetKind {
    pub shape: Shape,
    pub acceptance: Acceptance,
    pub sets: Vec<Arc<str>>,
}
