//! Describes a sampler's metric sets for the checks of its aggregators and stores.
//!
//! The checks read only this report, so they work alike whichever maestro instance manages the daemon. A report holds
//! nothing that changes with each sample or job, because each change is written to etcd.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ldmsd::status::SetAccess;
use crate::report::DownReason;
use crate::util::Name;

/// The part of a report that thousands of samplers have in common.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Profile {
    /// Why the daemon is down. The other fields then describe it before the failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) down: Option<DownReason>,
    /// By set name, without the daemon's [`SamplerReport::stem`].
    pub(crate) sets: BTreeMap<String, SetReport>,
    /// The sets that come and go with jobs, by schema. An entry outlasts its jobs.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) job_sets: BTreeMap<String, SetReport>,
}

impl Profile {
    pub(crate) fn all_sets(&self) -> impl Iterator<Item = &SetReport> {
        self.sets.values().chain(self.job_sets.values())
    }
}

/// One metric set on its sampler.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SetReport {
    /// Empty if the daemon's directory does not list the set yet.
    pub(crate) schema: String,
    /// A fingerprint of the set's list of metrics; `None` if the daemon does not report one.
    pub(crate) metrics: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) metric_count: Option<u32>,
    /// The size of one sample. Unlike the fingerprint, it shows the lengths of arrays. `None` if lists make it vary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) row_bytes: Option<u64>,
    /// The memory that a copy of the set needs.
    pub(crate) size_bytes: u64,
    pub(crate) access: Option<SetAccess>,
    pub(crate) has_lists: bool,
    pub(crate) plugin: Option<Name>,
    /// `None` if the set may stand still.
    pub(crate) interval: Option<Duration>,
    /// The plugin is still sampling when the set is fetched, so ldmsd discards the fetch.
    pub(crate) is_too_slow: bool,
    /// The plugin should be sampling and is not.
    pub(crate) is_overdue: bool,
    /// The plugin has not been given the options that the configuration has now.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_earlier_options: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SamplerReport {
    /// The start that all set names share. It is usually the name of the daemon or of its host.
    pub(crate) stem: Name,
    pub(crate) profile: Arc<Profile>,
}

impl SamplerReport {
    /// Creates the report of a daemon that is up. `sets` has the full names.
    pub(crate) fn new(daemon: &Name, sets: BTreeMap<&str, SetReport>) -> SamplerReport {
        let first = sets.keys().next().map_or(daemon.as_str(), |set| set.split_once('/').map_or("", |(stem, _)| stem));
        let stem = if sets.keys().all(|set| set.starts_with(first)) { first } else { "" };
        let stem = if stem == daemon.as_str() { daemon.clone() } else { Name::from(stem) };
        let sets = sets.into_iter().map(|(name, set)| (name[stem.len()..].to_owned(), set)).collect();
        SamplerReport { stem, profile: Arc::new(Profile { sets, ..Profile::default() }) }
    }

    /// Adds the sets of the current jobs, and keeps the entries for earlier jobs of the same process.
    pub(crate) fn with_job_sets(
        mut self,
        mut job_sets: BTreeMap<String, SetReport>,
        previous: Option<&SamplerReport>,
    ) -> SamplerReport {
        for (schema, earlier) in
            previous.filter(|previous| previous.is_up()).into_iter().flat_map(|previous| &previous.profile.job_sets)
        {
            // The size depends on the name of the set.
            job_sets.entry(schema.clone()).or_insert_with(|| earlier.clone()).size_bytes = earlier.size_bytes;
        }
        Arc::make_mut(&mut self.profile).job_sets = job_sets;
        self
    }

    /// Creates the report of a daemon that is down, from its previous report if there is one.
    pub(crate) fn down(daemon: &Name, reason: DownReason, previous: Option<&SamplerReport>) -> SamplerReport {
        let profile = previous.map_or_default(|previous| Profile::clone(&previous.profile));
        SamplerReport {
            stem: previous.map_or(daemon, |previous| &previous.stem).clone(),
            profile: Arc::new(Profile { down: Some(reason), ..profile }),
        }
    }

    pub(crate) fn is_up(&self) -> bool {
        self.profile.down.is_none()
    }

    pub(crate) fn set(&self, name: &str) -> Option<&SetReport> {
        self.profile.sets.get(name.strip_prefix(self.stem.as_str())?)
    }

    /// Like [`Self::set`], but also finds the set of a job.
    pub(crate) fn describe(&self, name: &str, schema: &str) -> Option<&SetReport> {
        self.set(name).or_else(|| self.profile.job_sets.get(schema))
    }

    /// Returns all sets, with their full names.
    pub(crate) fn sets(&self) -> impl Iterator<Item = (String, &SetReport)> {
        self.profile.sets.iter().map(|(rest, set)| (format!("{}{rest}", self.stem), set))
    }
}
