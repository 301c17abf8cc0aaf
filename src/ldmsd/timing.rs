//! How long an ldmsd takes to connect, to look metric sets up and to fetch them.
//!
//! These are measured facts ([`super::operations::ticks`]). Every duration that depends on one is derived from it.

use std::time::Duration;

/// A producer that has been started connects within this time, whatever its `reconnect` interval.
pub(crate) const CONNECT_TIME: Duration = Duration::from_secs(1);
/// No updater fetches a metric set for this long after its lookup.
pub(crate) const SETTLING_TIME: Duration = Duration::from_secs(1);
/// How long a fetch of a few metric sets over one connection may be outstanding. The measured time is 45 ms.
pub(crate) const FETCH_TIME: Duration = Duration::from_millis(50);
/// How long after its time a tick with a few metric sets is over, on hosts whose clocks differ by milliseconds.
pub(crate) const TICK_TIME: Duration = FETCH_TIME.saturating_mul(2);
/// The delay after the hinted offset of a metric set at which an `auto` updater fetches the set.
pub(crate) const HINT_DELAY: Duration = Duration::from_millis(100);
/// The CPU time for fetching and storing one small metric set. The measured times are 8 to 12 µs.
pub(crate) const TIME_PER_SET: Duration = Duration::from_micros(10);
/// The CPU time for listing one set of a producer in the responses to a survey, whether or not the set is fetched.
pub(crate) const TIME_PER_ENTRY: Duration = Duration::from_micros(3);
/// The CPU time for testing the name of one set against an alternation of a few hundred names.
pub(crate) const TIME_PER_MATCH: Duration = Duration::from_nanos(250);
/// The clock error that the default offsets and the margins of a move tolerate at any interval from 1 s on.
pub(crate) const CLOCK_TOLERANCE: Duration = Duration::from_millis(100);
