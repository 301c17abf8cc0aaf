//! Tracks whether a store plugin that sends its rows to a server is still sending.
//!
//! The plugin renews its statistics about every 10 s, and only while it receives rows. It counts rows that it has sent,
//! not rows that were accepted, so the count can prove a fault but never delivery.

use crate::ldmsd::status::SenderStats;

/// The number of consecutive reports without more sent rows that prove a fault. One can be due to a report that was
/// made just before a burst of rows left.
const STALLED_REPORT_THRESHOLD: u32 = 2;

#[derive(Debug)]
pub(crate) struct SenderProgress {
    last_report: SenderStats,
    stalled_reports: u32,
}

impl SenderProgress {
    pub(crate) fn new(report: SenderStats) -> SenderProgress {
        SenderProgress { last_report: report, stalled_reports: 0 }
    }

    pub(crate) fn record(&mut self, report: SenderStats) {
        if report.time_s == self.last_report.time_s {
            return;
        }
        // The count falls if the server rejects the rows.
        self.stalled_reports = if report.sent_rows > self.last_report.sent_rows { 0 } else { self.stalled_reports + 1 };
        self.last_report = report;
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.stalled_reports >= STALLED_REPORT_THRESHOLD
    }
}
