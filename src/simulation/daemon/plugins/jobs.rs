//! The metric sets that plugins create for jobs and messages.
//!
//! | Plugin | Metric sets | Samples |
//! |---|---|---|
//! | `linux_proc_sampler` | One for each job, until the job ends | On the timer |
//! | `slurm_sampler` | One, from `config` on | When a job starts or ends |
//! | `json_stream_sampler` | One, from the first message on | With each message |
//! | Any sampler with the option `num_sets` | That many, from `config` on | On the timer |

use super::Plugin;
use crate::simulation::daemon::{Action, Daemon, MetricSet};

/// What happens on the host of a daemon.
#[derive(Debug, Clone, Copy)]
pub enum JobEvent {
    Starts(u64),
    Ends(u64),
    /// An application publishes a message.
    Publishes,
}

#[derive(Debug)]
pub(super) struct JobSet {
    pub(super) set: MetricSet,
    /// Since when the plugin's timer samples the set; `None` if only events do.
    timed_since_us: Option<u64>,
}

impl Plugin {
    /// Returns the current state of the sets for jobs and messages.
    pub(super) fn current_job_sets(&self, now_us: u64) -> impl Iterator<Item = MetricSet> {
        self.job_sets.values().map(move |JobSet { set, timed_since_us }| {
            let latest_us = self.running.and_then(|sampling| sampling.latest_us(now_us));
            let latest_us = latest_us.filter(|latest_us| timed_since_us.is_some_and(|since_us| since_us < *latest_us));
            MetricSet { sampled_us: latest_us.unwrap_or(set.sampled_us), ..set.clone() }
        })
    }

    /// Adds copies of the plugin's set until there are `count` sets. Returns their announcements.
    pub(super) fn multiply_set(&mut self, count: u64) -> Vec<Action> {
        let Some(first) = &self.set else { return Vec::new() };
        let add = |number: u64| {
            let set = MetricSet { instance: format!("{}/{number}", first.instance), ..first.clone() };
            let announcement = Action::Announce { kind: 2, set: set.to_json('L') };
            self.job_sets.insert(number, JobSet { set, timed_since_us: Some(0) });
            announcement
        };
        (1..count).map(add).collect()
    }

    fn on_job_event(&mut self, event: JobEvent, now_us: u64) -> Option<Action> {
        if let ("slurm_sampler", JobEvent::Starts(_) | JobEvent::Ends(_)) = (self.library_name(), event) {
            self.set.as_mut()?.sampled_us = now_us;
        }
        let mut set = self.job_template.clone()?;
        let (key, timed_since_us) = match (self.library_name(), event) {
            ("linux_proc_sampler", JobEvent::Starts(job)) => {
                set.instance = format!("{}/{job}", set.instance);
                (job, Some(now_us))
            }
            ("linux_proc_sampler", JobEvent::Ends(job)) => {
                return Some(Action::Withdraw { instance: self.job_sets.remove(&job)?.set.instance });
            }
            ("json_stream_sampler", JobEvent::Publishes) => {
                set.sampled_us = now_us;
                (0, None)
            }
            _ => return None,
        };
        let announcement = Action::Announce { kind: 2, set: set.to_json('L') };
        self.job_sets.insert(key, JobSet { set, timed_since_us }).is_none().then_some(announcement)
    }
}

impl Daemon {
    pub fn on_job_event(&mut self, event: JobEvent, now_us: u64) {
        self.actions.extend(self.plugins.values_mut().filter_map(|plugin| plugin.on_job_event(event, now_us)));
    }
}
