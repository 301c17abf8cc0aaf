//! Records the CPU time of processes over time.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::Duration;

use maestro::simulation::testbed::cpu;

use crate::world::now_us;

/// The sampling period of a `CpuRecord`.
const PERIOD: Duration = Duration::from_millis(50);

/// Periodic samples of the CPU time of several process groups. Sampling is continuous because the time of interest is
/// known only afterwards.
#[derive(Debug)]
pub(crate) struct CpuRecord<const KINDS: usize> {
    stop: Sender<()>,
    samples: JoinHandle<Vec<(u64, [Duration; KINDS])>>,
}

impl<const KINDS: usize> CpuRecord<KINDS> {
    /// Starts sampling. `kinds` holds the process IDs of each group.
    pub(crate) fn begin(kinds: [Vec<u32>; KINDS]) -> CpuRecord<KINDS> {
        let (stop, stopped) = mpsc::channel();
        let samples = std::thread::spawn(move || {
            let mut samples = Vec::new();
            while let Err(RecvTimeoutError::Timeout) = stopped.recv_timeout(PERIOD) {
                let used = kinds.each_ref().map(|pids| pids.iter().copied().map(cpu).sum());
                samples.push((now_us(), used));
            }
            samples
        });
        CpuRecord { stop, samples }
    }

    /// Stops sampling. Returns the CPU time that each group had used at `us` (microseconds since the Unix epoch).
    pub(crate) fn until(self, us: u64) -> [Duration; KINDS] {
        drop(self.stop);
        let mut samples = self.samples.join().expect("the processes run");
        let next = samples.partition_point(|&(at_us, _)| at_us < us).min(samples.len() - 1);
        samples.swap_remove(next).1
    }
}
