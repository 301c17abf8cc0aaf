//! The limit of open files, and what the operator is told if it leaves no room for all connections.

use std::sync::Arc;
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit, setrlimit};

use crate::agent::ConnectionLimiter;
use crate::facts::Facts;
use crate::facts::catalog::host::ConnectionLimitReached;
use crate::notation::Name;

/// How many open files are kept for all that is no connection to a daemon: etcd, the status page, calls to munged,
/// files.
pub(super) const RESERVE: usize = 128;
/// The limit that is assumed if the system does not tell its own.
const USUAL_LIMIT: usize = 1024;
/// How often the number of waiting agents is looked at.
const LOOK_PAUSE: Duration = Duration::from_secs(1);
/// How many looks in a row have to see no waiting agent before the shortage is over. Samplers that come and go would
/// otherwise begin and end it again and again.
const LOOKS_WITHOUT: u32 = 60;

/// Raises the limit of open files as far as this process may, and returns it.
pub(super) fn raise_limit() -> usize {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else { return USUAL_LIMIT };
    let is_raised = soft < hard && setrlimit(Resource::RLIMIT_NOFILE, hard, hard).is_ok();
    usize::try_from(if is_raised { hard } else { soft }).unwrap_or(usize::MAX)
}

/// Tells the operator when daemons are not connected because this `host` has no room, and when that is over. Never
/// ends.
pub(super) async fn tell_of_shortages(limiter: Arc<ConnectionLimiter>, limit: usize, host: Name, facts: Facts) {
    let mut shortage = Shortage::default();
    loop {
        tokio::time::sleep(LOOK_PAUSE).await;
        let waiting = limiter.waiting_agents();
        match shortage.look(waiting > 0) {
            Some(true) => {
                let error = limiter.shortage().map(|error| error.to_string());
                facts.raise(ConnectionLimitReached { host: host.clone(), waiting, open_file_limit: limit, error });
            }
            Some(false) => facts.clear(ConnectionLimitReached::CODE),
            None => {}
        }
    }
}

/// Decides whether there is a shortage.
#[derive(Debug, Default)]
struct Shortage {
    /// How many looks in a row were like the last one: with waiting agents, or without.
    looks: u32,
    is_short: bool,
}

impl Shortage {
    /// Takes note of whether agents wait. Returns whether there is a shortage, if that is sure. A single look with
    /// waiting agents tells nothing yet: they may be about to connect.
    fn look(&mut self, is_short: bool) -> Option<bool> {
        self.looks = if is_short == self.is_short { self.looks.saturating_add(1) } else { 1 };
        self.is_short = is_short;
        (self.looks >= if is_short { 2 } else { LOOKS_WITHOUT }).then_some(is_short)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortage_is_sure_after_two_looks_and_over_after_many() {
        let mut shortage = Shortage::default();
        let mut sure = |is_short: bool, looks: u32| (0..looks).filter_map(|_| shortage.look(is_short)).next();
        assert_eq!(sure(true, 1), None);
        assert_eq!(sure(false, 1), None);
        assert_eq!(sure(true, 2), Some(true));
        // A sampler that is down and tries to connect again and again leaves its place to another for a moment.
        assert_eq!(sure(false, 5), None);
        assert_eq!(sure(true, 2), Some(true));
        assert_eq!(sure(false, LOOKS_WITHOUT), Some(false));
    }
}
