//! Tells an outage of the name service from names that are gone. A daemon that is connected is alive, so it has a name
//! unless the service is failing.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::Target;
use crate::util::{Name, Shared};

/// A few, because a daemon can lose its name shortly before it exits.
pub(super) const MAX_WITNESSES: usize = 4;
/// Limits the lookups in a file that has an entry for each daemon.
const MAX_ENTRIES: usize = 16;

/// The connected daemons that have a host name, by their entry of `daemons` and their name.
#[derive(Debug, Default)]
pub(super) struct Witnesses(Mutex<BTreeMap<(Name, Name), Shared<Target>>>);

/// Keeps a daemon among the witnesses.
pub(super) struct WitnessGuard {
    witnesses: Arc<Witnesses>,
    key: (Name, Name),
}

impl Witnesses {
    pub(super) fn add(self: &Arc<Self>, entry: Name, target: &Shared<Target>) -> WitnessGuard {
        let key = (entry, target.daemon.clone());
        self.lock().insert(key.clone(), target.clone());
        WitnessGuard { witnesses: Arc::clone(self), key }
    }

    /// Returns the hosts of a few connected daemons of an entry.
    pub(super) fn hosts_of(&self, entry: &Name) -> Vec<String> {
        let all = self.lock();
        let own = all.range((entry.clone(), Name::default())..).take_while(|((other, _), _)| other == entry);
        own.take(MAX_WITNESSES).map(|(_, target)| target.host.clone()).collect()
    }

    /// Returns the host of one connected daemon from each of the first entries.
    pub(super) fn one_host_per_entry(&self) -> Vec<String> {
        let mut hosts = Vec::new();
        let mut previous_entry = None;
        for ((entry, _), target) in self.lock().iter() {
            if hosts.len() == MAX_ENTRIES {
                break;
            }
            if previous_entry != Some(entry) {
                hosts.push(target.host.clone());
            }
            previous_entry = Some(entry);
        }
        hosts
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(Name, Name), Shared<Target>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for WitnessGuard {
    fn drop(&mut self) {
        self.witnesses.lock().remove(&self.key);
    }
}
