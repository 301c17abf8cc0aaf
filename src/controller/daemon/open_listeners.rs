//! Finds out which listeners still have the `auth=none` that releases up to 0.4.0 sent for an omitted `auth`.
//!
//! ldmsd does not report its listeners, and the record of sent commands is no proof, because a daemon ignores `listen`
//! for a port that it has opened itself. A working connection is proof. Without one, both authentications are tried in
//! turn, but only on a listener for which `auth=none` has been in use.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::config::model::Cluster;
use crate::controller::facts::view::SourceView;
use crate::desired::{ListenerAuth, Peering};
use crate::ldmsd::observation::ProducerState;
use crate::util::{ExponentialBackoff, MonoTime, Name};

/// How long a connection to a daemon that is up may fail before the other authentication is tried.
const TRIAL_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(3), max: Duration::from_secs(60) };
/// For this long after a daemon has restarted, the connections to its previous process may still be reported.
const STALE_REPORT_PERIOD: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(in crate::controller) struct OpenListeners {
    /// By daemon and port.
    listeners: BTreeMap<(Name, u16), Listener>,
    /// The [`SourceView::ports_sent_open`] of the daemons that have any.
    sent_open: BTreeMap<Name, BTreeSet<u16>>,
    down: BTreeSet<Name>,
    /// The daemons whose producers and advertisers must be reconciled.
    changed: BTreeSet<Name>,
}

#[derive(Debug)]
struct Listener {
    /// The authentication that has last worked, or that is being tried.
    auth: ListenerAuth,
    evidence: Evidence,
    ignores_connections_until: Option<MonoTime>,
    next_trial: Option<MonoTime>,
    trials: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Evidence {
    Nothing,
    /// `auth=none` has been in use for the listener, and the default has not worked since.
    MayBeOpen,
    DefaultWorks,
}

impl OpenListeners {
    /// Records the state of a daemon, whichever maestro instance manages it.
    pub(in crate::controller) fn on_source(&mut self, daemon: &Name, source: &SourceView, now: MonoTime) {
        if source.down.is_some() {
            self.down.insert(daemon.clone());
            return;
        }
        let before = self.sent_open.remove(daemon).unwrap_or_default();
        let has_returned = self.down.remove(daemon);
        for ((_, port), listener) in self.listeners.range_mut((daemon.clone(), 0)..=(daemon.clone(), u16::MAX)) {
            let (was_open, is_open) = (before.contains(port), source.ports_sent_open.contains(port));
            if was_open && !is_open {
                listener.auth = ListenerAuth::Default;
                listener.ignores_connections_until = Some(now + STALE_REPORT_PERIOD);
            }
            if was_open != is_open || (has_returned && listener.evidence == Evidence::MayBeOpen) {
                listener.evidence = Evidence::MayBeOpen;
                listener.end_trials();
                self.changed.insert(daemon.clone());
            }
        }
        if !source.ports_sent_open.is_empty() {
            self.sent_open.insert(daemon.clone(), source.ports_sent_open.clone());
        }
    }

    /// Learns from the state of a producer or advertiser. Returns the authentication that it should have, and when to
    /// call again.
    pub(in crate::controller) fn review(
        &mut self,
        peering: &Peering<'_>,
        now: MonoTime,
    ) -> (ListenerAuth, Option<MonoTime>) {
        let Peering { daemon, port, found } = *peering;
        let was_sent_open = self.sent_open.get(daemon).is_some_and(|ports| ports.contains(&port));
        let listener = self.listeners.entry((daemon.clone(), port)).or_insert_with(|| {
            let recorded = if was_sent_open { ListenerAuth::Open } else { ListenerAuth::Default };
            let auth = found.map_or(recorded, |(_, auth)| auth);
            let evidence =
                if was_sent_open || auth == ListenerAuth::Open { Evidence::MayBeOpen } else { Evidence::Nothing };
            Listener { auth, evidence, ignores_connections_until: None, next_trial: None, trials: 0 }
        });
        let before = listener.auth;
        let deadline = match found {
            _ if self.down.contains(daemon) => None,
            Some((ProducerState::Connected, auth)) => listener.on_connected(auth, now),
            Some((state, auth)) if state.is_started() && auth == listener.auth => listener.on_failing(now),
            _ => None,
        };
        if listener.auth != before {
            self.changed.insert(daemon.clone());
        }
        (listener.auth, deadline)
    }

    /// Returns the daemons about whose listeners something has been learned since the last call.
    pub(in crate::controller) fn take_changed(&mut self) -> BTreeSet<Name> {
        std::mem::take(&mut self.changed)
    }

    pub(in crate::controller) fn retain(&mut self, cluster: &Cluster) {
        let is_configured = |daemon: &Name| cluster.daemons.contains_key(daemon);
        self.listeners.retain(|(daemon, _), _| is_configured(daemon));
        self.sent_open.retain(|daemon, _| is_configured(daemon));
        self.down.retain(is_configured);
    }
}

impl Listener {
    fn on_connected(&mut self, auth: ListenerAuth, now: MonoTime) -> Option<MonoTime> {
        if auth != self.auth && self.ignores_connections_until > Some(now) {
            return self.ignores_connections_until;
        }
        // Both work if the default is `none`, or while a report is stale. The default then stands.
        if auth == ListenerAuth::Default || self.evidence != Evidence::DefaultWorks {
            self.auth = auth;
            self.evidence = if auth == ListenerAuth::Default { Evidence::DefaultWorks } else { Evidence::MayBeOpen };
            self.end_trials();
        }
        None
    }

    fn on_failing(&mut self, now: MonoTime) -> Option<MonoTime> {
        if self.evidence != Evidence::MayBeOpen {
            return None;
        }
        if now >= *self.next_trial.get_or_insert(now + TRIAL_BACKOFF.delay(self.trials + 1)) {
            self.auth = if self.auth == ListenerAuth::Open { ListenerAuth::Default } else { ListenerAuth::Open };
            self.trials += 1;
            self.next_trial = None;
        }
        self.next_trial
    }

    fn end_trials(&mut self) {
        self.next_trial = None;
        self.trials = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, name};
    use crate::desired::ListenerAuth::Open;
    use crate::ldmsd::observation::ProducerState::{Connected, Disconnected};

    const PORT: u16 = 412;

    fn review(
        listeners: &mut OpenListeners,
        found: Option<(ProducerState, ListenerAuth)>,
        second: u64,
    ) -> ListenerAuth {
        listeners.review(&Peering { daemon: &name("node"), port: PORT, found }, at(second).mono).0
    }

    fn sent_open() -> OpenListeners {
        let mut listeners = OpenListeners::default();
        let source = SourceView { ports_sent_open: [PORT].into(), ..SourceView::default() };
        listeners.on_source(&name("node"), &source, at(0).mono);
        listeners
    }

    #[test]
    fn listener_is_open_until_its_daemon_restarts_whatever_a_stale_report_says() {
        let mut listeners = sent_open();
        assert_eq!(review(&mut listeners, None, 1), Open);
        listeners.on_source(&name("node"), &SourceView::default(), at(10).mono);
        assert_eq!(review(&mut listeners, Some((Connected, Open)), 11), ListenerAuth::Default);
    }

    #[test]
    fn failing_connection_never_drops_the_authentication_of_a_listener_that_was_not_open() {
        let mut listeners = OpenListeners::default();
        for second in [0, 100] {
            assert_eq!(
                review(&mut listeners, Some((Disconnected, ListenerAuth::Default)), second),
                ListenerAuth::Default
            );
        }
    }

    #[test]
    fn trial_of_the_other_authentication_reaches_all_aggregators() {
        let mut listeners = sent_open();
        assert_eq!(review(&mut listeners, Some((Disconnected, Open)), 0), Open);
        assert_eq!(review(&mut listeners, Some((Disconnected, Open)), 100), ListenerAuth::Default);
        assert_eq!(listeners.take_changed(), [name("node")].into());
    }
}
