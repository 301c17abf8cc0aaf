//! Tells the reader of a notification how much of the cluster's data is missing, in nodes.

use super::{Notification, Transition};
use crate::config::model::{Cluster, Relations};
use crate::report::Severity;
use crate::report::catalog::daemons::AggregatorDown;
use crate::report::status::conditions::lost_stores;
use crate::report::status::{Aggregator, NodeFilter, Status, nodes};
use crate::util::words::pluralize;

pub(crate) struct Extent {
    nodes: usize,
    missing: usize,
    /// What can be said about the stored data, if all storing aggregators are down.
    without_stores: Option<&'static str>,
}

impl Extent {
    pub(crate) fn of(status: &Status, cluster: &Cluster) -> Extent {
        let cluster = status.cluster_in_effect(cluster);
        let all = nodes(&cluster, &Relations::of(&cluster), status, None).unwrap_or_default();
        let missing = all.iter().filter(|node| NodeFilter { down: true, late: true, drained: false }.has(node)).count();
        let stores = lost_stores(status);
        let may_store = stores.iter().filter_map(|name| status.aggregator(name)).any(Aggregator::may_be_busy);
        let effect = if may_store { "it is unknown what is stored" } else { "nothing is stored" };
        Extent { nodes: all.len(), missing, without_stores: (!stores.is_empty()).then_some(effect) }
    }

    pub(crate) fn add_to(&self, notification: &mut Notification) {
        if notification.event == Transition::Ends {
            return;
        }
        let Notification { what, advice, code, severity, .. } = notification;
        let nodes = pluralize(self.nodes, "node");
        if let Some(effect) =
            self.without_stores.filter(|_| *code == AggregatorDown::CODE && *severity == Severity::Critical)
        {
            *what = format!("{what}, and {effect} for {nodes}");
        } else if self.missing > 0 {
            *advice =
                format!("{advice} In the whole cluster, data from {} of {nodes} is late or missing.", self.missing);
        }
    }
}
