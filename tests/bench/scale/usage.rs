//! Reads the resource usage that Linux reports for a process.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::world::now_us;

/// How many of the kernel's ticks a second has, for every program on Linux.
const TICKS: u32 = 100;
/// How often a record is added to.
const PERIOD: Duration = Duration::from_millis(50);

/// The processor time that a process has used, its threads together.
pub(crate) fn cpu(pid: u32) -> Duration {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).expect("the process runs");
    // The name, in brackets, may hold anything.
    let (_, fields) = stat.rsplit_once(')').expect("a name in brackets");
    let ticks: u32 = fields.split_ascii_whitespace().skip(11).take(2).map(|field| field.parse::<u32>().unwrap()).sum();
    Duration::from_secs(1) * ticks / TICKS
}

/// The most memory that a process ever had.
pub(crate) fn peak_memory_kb(pid: u32) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).expect("the process runs");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("Linux tells the peak");
    line.trim().trim_end_matches(" kB").parse().unwrap()
}

/// The processor time of several kinds of processes, written down all the time: when something happened is known later.
#[derive(Debug)]
pub(crate) struct CpuRecord<const KINDS: usize> {
    end: Sender<()>,
    moments: JoinHandle<Vec<(u64, [Duration; KINDS])>>,
}

impl<const KINDS: usize> CpuRecord<KINDS> {
    /// Of each kind, the processes.
    pub(crate) fn begin(kinds: [Vec<u32>; KINDS]) -> CpuRecord<KINDS> {
        let (end, ends) = mpsc::channel();
        let moments = std::thread::spawn(move || {
            let mut moments = Vec::new();
            while let Err(RecvTimeoutError::Timeout) = ends.recv_timeout(PERIOD) {
                let used = kinds.each_ref().map(|pids| pids.iter().copied().map(cpu).sum());
                moments.push((now_us(), used));
            }
            moments
        });
        CpuRecord { end, moments }
    }

    /// Ends the record; gives what each kind had used at this time, in microseconds since 1970.
    pub(crate) fn until(self, us: u64) -> [Duration; KINDS] {
        drop(self.end);
        let mut moments = self.moments.join().expect("the processes run");
        let next = moments.partition_point(|&(at_us, _)| at_us < us).min(moments.len() - 1);
        moments.swap_remove(next).1
    }
}
