//! Reads the resource usage that Linux reports for a process.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::world::now_us;

/// Clock ticks per second (`USER_HZ`), which is the same for every Linux program.
const TICKS: u32 = 100;
/// The sampling period of a `CpuRecord`.
const PERIOD: Duration = Duration::from_millis(50);

/// The CPU time used by all threads of a process.
pub(crate) fn cpu(pid: u32) -> Duration {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).expect("the process runs");
    // The process name, in parentheses, may contain any character.
    let (_, fields) = stat.rsplit_once(')').expect("a name in brackets");
    let ticks: u32 = fields.split_ascii_whitespace().skip(11).take(2).map(|field| field.parse::<u32>().unwrap()).sum();
    Duration::from_secs(1) * ticks / TICKS
}

/// The peak resident memory of a process.
pub(crate) fn peak_memory_kb(pid: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).expect("the process runs");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("Linux tells the peak");
    line.trim().trim_end_matches(" kB").parse().unwrap()
}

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
