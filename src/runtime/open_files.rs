//! Raises the limit on open files, and reports when the limit prevents connections to daemons.

use std::sync::Arc;
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit, setrlimit};

use crate::agent::ConnectionLimiter;
use crate::report::EventRecorder;
use crate::report::catalog::host::ConnectionLimitReached;
use crate::util::Name;

/// The file descriptors reserved for everything except daemon connections: etcd, the HTTP server, munged and files.
pub(super) const RESERVED_DESCRIPTORS: usize = 128;
/// The limit to assume if `getrlimit` fails.
const DEFAULT_LIMIT: usize = 1024;
/// How often the number of agents that wait for a free daemon connection is polled.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of consecutive polls without a waiting agent that ends a shortage. With fewer, flapping samplers would
/// make the condition flap too.
const POLLS_TO_CLEAR: u32 = 60;

/// Raises the soft limit on open files to the hard limit if possible, and returns the resulting limit.
pub(super) fn raise_limit() -> usize {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else { return DEFAULT_LIMIT };
    let is_raised = soft < hard && setrlimit(Resource::RLIMIT_NOFILE, hard, hard).is_ok();
    usize::try_from(if is_raised { hard } else { soft }).unwrap_or(usize::MAX)
}

/// Raises a condition while daemons stay unconnected because this `host` has reached its connection limit. Never
/// returns.
pub(super) async fn report_shortages(
    limiter: Arc<ConnectionLimiter>,
    limit: usize,
    host: Name,
    recorder: EventRecorder,
) {
    let mut shortage = Shortage::default();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let waiting = limiter.waiting_agents();
        match shortage.record(waiting > 0) {
            Some(true) => {
                let error = limiter.shortage().map(|error| error.to_string());
                recorder.raise(ConnectionLimitReached { host: host.clone(), waiting, open_file_limit: limit, error });
            }
            Some(false) => recorder.clear(ConnectionLimitReached::CODE),
            None => {}
        }
    }
}

/// Debounces the polls of waiting agents.
#[derive(Debug, Default)]
struct Shortage {
    /// The number of consecutive polls with the same result as the latest one.
    polls: u32,
    is_short: bool,
}

impl Shortage {
    /// Records whether agents are waiting. Returns whether there is a shortage, or `None` if that is still uncertain.
    /// One poll with waiting agents is not enough, because they may be about to connect.
    fn record(&mut self, is_short: bool) -> Option<bool> {
        self.polls = if is_short == self.is_short { self.polls.saturating_add(1) } else { 1 };
        self.is_short = is_short;
        (self.polls >= if is_short { 2 } else { POLLS_TO_CLEAR }).then_some(is_short)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortage_starts_after_two_polls_and_clears_after_many() {
        let mut shortage = Shortage::default();
        let mut poll = |is_short: bool, polls: u32| (0..polls).filter_map(|_| shortage.record(is_short)).next();
        assert_eq!(poll(true, 1), None);
        assert_eq!(poll(false, 1), None);
        assert_eq!(poll(true, 2), Some(true));
        // A sampler that is down keeps reconnecting, and briefly frees its slot between attempts.
        assert_eq!(poll(false, 5), None);
        assert_eq!(poll(true, 2), Some(true));
        assert_eq!(poll(false, POLLS_TO_CLEAR), Some(false));
    }
}
