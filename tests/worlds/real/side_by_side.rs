//! Runs plays in parallel, and reports the progress.

use std::num::NonZero;
use std::sync::Mutex;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// The clusters need little CPU time, but all at the same ticks.
const JOBS_PER_CORE: usize = 5;
/// Starting all clusters at once would overload the machine.
const START_EVERY: Duration = Duration::from_secs(2);
const PROGRESS_EVERY: Duration = Duration::from_mins(1);

/// Returns the results in the order in which they have finished. `print` gets each at once, with a text for the progress.
pub(crate) fn play_side_by_side<C: Sync, R: Send>(
    cases: &[C],
    jobs: Option<NonZero<usize>>,
    play: impl Fn(&C) -> R + Sync,
    print: impl Fn(&R, &str),
) -> Vec<R> {
    let waiting = Mutex::new(cases.iter());
    let (next, play) = (|| waiting.lock().unwrap().next(), &play);
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let jobs = jobs.map_or(JOBS_PER_CORE * cores, NonZero::get);
    let (begin, total) = (Instant::now(), cases.len());
    let progress = |done: usize| format!("[{done}/{total}, {} s]", begin.elapsed().as_secs());
    let (sender, finished) = mpsc::channel();
    std::thread::scope(|scope| {
        for (number, sender) in (0..).zip(vec![sender; jobs.min(total)]) {
            scope.spawn(move || {
                std::thread::sleep(number * START_EVERY);
                while let Some(case) = next() {
                    sender.send(play(case)).unwrap();
                }
            });
        }
        let mut results = Vec::new();
        loop {
            match finished.recv_timeout(PROGRESS_EVERY) {
                Ok(result) => {
                    print(&result, &progress(results.len() + 1));
                    results.push(result);
                }
                Err(RecvTimeoutError::Timeout) => println!("{} playing", progress(results.len())),
                Err(RecvTimeoutError::Disconnected) => return results,
            }
        }
    })
}
