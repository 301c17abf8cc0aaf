//! Adds the address to the report of a failed connection. The reasons omit it, so that thousands of daemons share one.

use super::{ClusterEvent, Code, LoggedEvent};
use crate::config::model::{Cluster, Daemon, Endpoint};
use crate::report::catalog::meaning::Detection;
use crate::util::{Name, NameSet};

/// Returns a sentence with the address of an endpoint. It names the daemon if the report has several.
pub(super) fn describe(daemon: &Daemon, endpoint: &Endpoint, is_example: bool) -> String {
    let (host, port) = (daemon.host_of(endpoint), endpoint.port);
    let address = if host.contains(':') && !host.starts_with('[') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    };
    if is_example {
        format!("The address of {} is {address}.", daemon.name)
    } else {
        format!("The address is {address}.")
    }
}

/// Returns the sentence for a report that maestro has no connection to `daemon`; `None` for any other report.
pub(super) fn of_down(cluster: &Cluster, code: &Code, daemon: &Name, is_example: bool) -> Option<String> {
    let daemon = cluster.daemons.get(daemon).filter(|_| code.meaning().detection == Detection::Connection)?;
    Some(describe(daemon, daemon.control_endpoint()?, is_example))
}

impl ClusterEvent {
    pub(crate) fn with_address(mut self, cluster: &Cluster) -> ClusterEvent {
        // The record may merge other daemons into the event.
        if let Some(sentence) =
            self.daemons.first().filter(|_| self.is_warning).and_then(|first| of_down(cluster, &self.code, first, true))
        {
            self.advice = format!("{} {sentence}", self.advice);
        }
        self
    }
}

impl LoggedEvent {
    /// Replaces the example in the text by the address of a selected daemon, if the event is about several.
    pub(crate) fn show_address_of(&mut self, selected: &NameSet, cluster: &Cluster) {
        let sentence = |daemon: &Name| of_down(cluster, &self.code, daemon, true);
        let Some(own) = self.daemons.intersection(selected).next().and_then(sentence) else { return };
        if let Some(example) = self.daemons.iter().filter_map(sentence).find(|example| self.text.contains(example)) {
            self.text = self.text.replacen(&example, &own, 1);
        }
    }
}
