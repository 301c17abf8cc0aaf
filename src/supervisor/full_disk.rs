//! Detects faults of a disk that aggregators store to, from periodic readings. ldmsd does not report these faults: all
//! its counters keep increasing while rows are lost.

use std::collections::VecDeque;
use std::path::Path;
use std::time::Duration;

use crate::report::Condition;
use crate::report::catalog::host::{DiskFull, DiskNearlyFull, DiskReadOnly, DiskUnresponsive, StorePathMissing};
use crate::util::NameSet;

/// The forecast period. Usage is assumed to grow as much in the next period as it did in the last.
const FORECAST_PERIOD: Duration = Duration::from_hours(12);
/// How often the free space is recorded for the forecast.
const HISTORY_INTERVAL: Duration = Duration::from_mins(10);
/// The number of consecutive readings with free space before a full disk counts as recovered. Deleting a small file
/// frees space only briefly.
const RECOVERY_READINGS: u32 = 3;

/// The result of polling a store directory and its disk once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DiskReading {
    /// The directory does not exist, or maestro cannot access it.
    Inaccessible,
    /// The directory does not exist, and its store does not create it.
    Missing,
    /// The poll timed out.
    TimedOut,
    ReadOnly,
    Space {
        /// The bytes that are available to the user who writes the store.
        free: u64,
        /// The total size of the stored files in bytes. Only relevant if no space is left; `None` if unknown.
        stored: Option<u64>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DiskFault {
    Full,
    NearlyFull,
    ReadOnly,
    Missing,
    Unresponsive,
}

/// The current fault and the recent readings of a disk.
#[derive(Debug, Default)]
pub(super) struct DiskState {
    fault: Option<DiskFault>,
    last: Option<DiskReading>,
    readings_with_space: u32,
    /// The free bytes at points in time within [`FORECAST_PERIOD`], oldest first.
    history: VecDeque<(Duration, u64)>,
}

impl DiskState {
    /// Records a reading that was taken at the monotonic time `at`. Returns the disk's current fault.
    pub(super) fn record(&mut self, at: Duration, reading: DiskReading) -> Option<DiskFault> {
        let previous = self.last.replace(reading);
        self.fault = match reading {
            DiskReading::Inaccessible => None,
            DiskReading::Missing => Some(DiskFault::Missing),
            DiskReading::TimedOut => Some(DiskFault::Unresponsive),
            DiskReading::ReadOnly => Some(DiskFault::ReadOnly),
            DiskReading::Space { free: 0, .. } => {
                self.readings_with_space = 0;
                match self.fault {
                    // If the files are still growing, something is freeing space.
                    _ if previous == Some(reading) => Some(DiskFault::Full),
                    Some(DiskFault::Full | DiskFault::NearlyFull) => self.fault,
                    _ => None,
                }
            }
            DiskReading::Space { free, .. } => {
                self.readings_with_space += 1;
                let is_low = self.record_and_forecast(at, free);
                match self.fault {
                    Some(DiskFault::Full) if self.readings_with_space < RECOVERY_READINGS => self.fault,
                    _ => is_low.then_some(DiskFault::NearlyFull),
                }
            }
        };
        self.fault
    }

    /// Records the free space, and returns whether it is less than the growth in usage within [`FORECAST_PERIOD`], or
    /// since the first reading if that is more recent. A disk that fills at a steady rate is thus reported in time,
    /// however briefly it has been monitored.
    fn record_and_forecast(&mut self, at: Duration, free: u64) -> bool {
        while self.history.front().is_some_and(|(then, _)| at.saturating_sub(*then) > FORECAST_PERIOD) {
            self.history.pop_front();
        }
        if self.history.back().is_none_or(|(then, _)| at.saturating_sub(*then) >= HISTORY_INTERVAL) {
            self.history.push_back((at, free));
        }
        let max_free = self.history.iter().map(|(_, free)| *free).max().unwrap_or(free);
        let used = max_free.saturating_sub(free);
        // Hysteresis, so that a slightly varying rate does not make the warning flap.
        let needed = if self.fault == Some(DiskFault::NearlyFull) { used.saturating_mul(2) } else { used };
        needed > free
    }
}

impl DiskFault {
    /// Returns the condition for the disk on which `aggregators` store below `path`. `may_lock` specifies whether a
    /// crash can leave a container there locked.
    pub(super) fn condition(self, aggregators: &NameSet, path: &Path, may_lock: bool) -> Condition {
        let aggregators = aggregators.clone();
        let path = path.to_owned();
        match self {
            DiskFault::Full => DiskFull { aggregators, path, may_lock }.into(),
            DiskFault::NearlyFull => DiskNearlyFull { aggregators, path }.into(),
            DiskFault::ReadOnly => DiskReadOnly { aggregators, path }.into(),
            DiskFault::Missing => StorePathMissing { aggregators, path }.into(),
            DiskFault::Unresponsive => DiskUnresponsive { aggregators, path }.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Severity;
    use crate::util::Name;

    const GB: u64 = 1_000_000_000;

    fn space(free: u64) -> DiskReading {
        DiskReading::Space { free, stored: None }
    }

    fn full(stored: u64) -> DiskReading {
        DiskReading::Space { free: 0, stored: Some(stored) }
    }

    /// Returns the fault after each reading. The readings are an hour apart.
    fn hourly(readings: impl IntoIterator<Item = DiskReading>) -> Vec<Option<DiskFault>> {
        let mut disk = DiskState::default();
        (0..).zip(readings).map(|(hour, reading)| disk.record(Duration::from_hours(hour), reading)).collect()
    }

    #[test]
    fn disk_is_full_when_no_space_is_free_and_files_stop_growing() {
        use DiskFault::Full;
        assert_eq!(hourly([full(1), full(2), full(3)]), [None; 3], "somebody makes room all the time");
        assert_eq!(hourly([full(7), full(7)]), [None, Some(Full)]);
        assert_eq!(hourly([space(0), space(0)]), [None, Some(Full)], "the files may be hidden from maestro");
    }

    #[test]
    fn rarely_written_store_is_not_a_fault() {
        assert_eq!(hourly([space(5 * GB); 30]), [None; 30]);
    }

    #[test]
    fn full_disk_recovers_only_when_space_stays_free() {
        let readings = [full(7), full(7), space(4_096), full(7), space(GB), space(GB), space(GB)];
        let full = Some(DiskFault::Full);
        assert_eq!(hourly(readings), [None, full, full, full, full, full, None]);
    }

    #[test]
    fn steadily_filling_disk_is_reported_hours_before_it_is_full() {
        let reported = |at_first: u64| {
            let faults = hourly((0..=at_first).map(|hour| space((at_first - hour) * GB)));
            faults.iter().position(Option::is_some).map(|hour| at_first - hour as u64)
        };
        // 100 GB for 100 hours, and 10 GB for 10 hours.
        assert_eq!([reported(100), reported(10)], [Some(11), Some(4)]);
    }

    #[test]
    fn warning_is_cleared_by_free_space_but_not_by_a_varying_rate() {
        let readings = [10, 4, 5, 4, 5, 6, 4, 9].map(|free| space(free * GB));
        let reported: Vec<bool> = hourly(readings).iter().map(Option::is_some).collect();
        assert_eq!(reported, [false, true, true, true, true, true, true, false]);
    }

    #[test]
    fn faults_that_lose_rows_are_critical() {
        let daemons: NameSet = ["top-1", "top-2"].into_iter().map(Name::from).collect();
        let fact = |fault: DiskFault| fault.condition(&daemons, Path::new("/data/csv"), false);
        let key = "DISK_FULL /data/csv";
        assert_eq!((fact(DiskFault::Full).severity, &*fact(DiskFault::Full).key), (Severity::Critical, key));
        assert_eq!(fact(DiskFault::ReadOnly).severity, Severity::Critical);
        assert_eq!(
            [fact(DiskFault::NearlyFull).severity, fact(DiskFault::Unresponsive).severity],
            [Severity::Warning; 2]
        );
    }
}
