//! Sampler and store plugins: their state, `start`, `stop` and the status queries
//! ([`crate::ldmsd::protocol::plugins`]). Each plugin behaves as its [`PluginFacts`] say.

mod configuring;
mod jobs;
mod loading;

use std::collections::BTreeMap;

pub use self::jobs::JobEvent;
use self::jobs::JobSet;

use super::quantity::{interval_us as read_interval_us, last_multiple_us};
use super::request::{Attributes, Outcome, Reply, errno, regular_expression};
use super::sets::MetricSet;
use super::{Action, Daemon, Hang, LdmsVersion, SECOND_US};
use crate::ldmsd::{Attribute, Verb};
use crate::simulation::plugin_facts::{PluginFacts, Trial, TrialResult};

#[derive(Debug)]
pub(super) struct Plugin {
    pub(super) facts: &'static PluginFacts,
    /// The position in the load order. LDMS 4.4 lists the most recently loaded plugin first.
    order: u64,
    configured: bool,
    /// The first number in the option, which is what `atoi` reads.
    component_id: u32,
    /// The plugin has refused a configuration without releasing its lock.
    holds_lock: bool,
    running: Option<Sampling>,
    /// The interval and the offset of the last `start`, which LDMS 4.4 reports.
    schedule_us: (u64, i64),
    /// The development branch has stopped the plugin after an error, and refuses `start` until it gets `stop`.
    needs_stop: bool,
    /// Each sample fails, until the plugin is unloaded.
    is_broken: bool,
    /// The plugin's metric set. Its timestamp is that of the last sample before the plugin was last stopped.
    set: Option<MetricSet>,
    /// The template for the sets of a plugin that creates none in `config`.
    job_template: Option<MetricSet>,
    /// By job ID, or 0 for a set that all jobs share.
    job_sets: BTreeMap<u64, JobSet>,
}

#[derive(Debug, Clone, Copy)]
struct Sampling {
    interval_us: u64,
    offset_us: i64,
    since_us: u64,
    exclusive_thread: bool,
    /// The start time of the sample that never returns, and where it hangs.
    hang: Option<(u64, Hang)>,
    /// When another plugin begins to hang in the thread that runs this one.
    blocked_us: Option<u64>,
    /// Since when the plugin skips its samples.
    skipping_us: Option<u64>,
}

impl Sampling {
    /// Returns the time of the latest sample, if one was taken since the start.
    fn latest_us(self, now_us: u64) -> Option<u64> {
        let hang_us = self.hang.map(|(hang_us, hang)| if hang == Hang::InTransaction { hang_us } else { hang_us - 1 });
        let until_us = [hang_us, self.blocked_us, self.skipping_us].into_iter().flatten().fold(now_us, u64::min);
        let latest_us = last_multiple_us(self.interval_us, self.offset_us, until_us);
        (latest_us > self.since_us).then_some(latest_us)
    }

    fn next_us(self, now_us: u64) -> u64 {
        last_multiple_us(self.interval_us, self.offset_us, now_us) + self.interval_us
    }

    fn hang_at(self, now_us: u64) -> Option<Hang> {
        self.hang.filter(|(hang_us, _)| *hang_us <= now_us).map(|(_, hang)| hang)
    }
}

impl Plugin {
    fn new(facts: &'static PluginFacts, order: u64) -> Plugin {
        Plugin {
            facts,
            order,
            configured: false,
            component_id: 0,
            holds_lock: false,
            running: None,
            schedule_us: (SECOND_US, 0),
            needs_stop: false,
            is_broken: false,
            set: None,
            job_template: None,
            job_sets: BTreeMap::new(),
        }
    }

    pub(super) fn sets(&self) -> impl Iterator<Item = &MetricSet> {
        self.set.iter().chain(self.job_sets.values().map(|job| &job.set))
    }

    /// Returns the current state of all sets, including their latest samples.
    pub(super) fn current_sets(&self, now_us: u64) -> impl Iterator<Item = MetricSet> {
        self.current_set(now_us).into_iter().chain(self.current_job_sets(now_us))
    }

    /// Keeps the latest samples in the sets, before the plugin stops.
    fn keep_samples(&mut self, now_us: u64) {
        self.set = self.current_set(now_us);
        let current: Vec<MetricSet> = self.current_job_sets(now_us).collect();
        self.job_sets.values_mut().zip(current).for_each(|(job, set)| job.set = set);
    }

    fn current_set(&self, now_us: u64) -> Option<MetricSet> {
        let mut set = self.set.clone()?;
        if let Some(sampling) = self.running.filter(|_| self.library_name() != "slurm_sampler")
            && let Some(latest_us) = sampling.latest_us(now_us)
        {
            let ends_us = latest_us + set.duration_us;
            set.in_transaction = now_us < ends_us || sampling.hang_at(now_us) == Some(Hang::InTransaction);
            set.sampled_us = if set.in_transaction { latest_us } else { ends_us };
        }
        Some(set)
    }

    pub(super) fn is_configured(&self) -> bool {
        self.configured
    }

    pub(super) fn is_store(&self) -> bool {
        self.facts.kind != "sampler"
    }

    pub(super) fn library_name(&self) -> &'static str {
        &self.facts.library
    }
}

impl Daemon {
    pub(super) fn start(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by start.")?;
        let interval = attributes.require(Attribute::Interval, "The attribute 'interval' is required by start.")?;
        let v44 = self.imitation == LdmsVersion::V44;
        let word = if v44 { "Sampler" } else { "Sampler instance" };
        let Some(plugin) = self.plugins.get_mut(name) else {
            return Err(Reply::error(errno::ENOENT, format!("{word} '{name}' not found.")));
        };
        if plugin.is_store() {
            return Err(if v44 {
                Reply::error(errno::EINVAL, "The specified plugin is not a sampler.")
            } else {
                Reply::error(errno::ENOENT, format!("{word} '{name}' not found."))
            });
        }
        let is_main = self.imitation == LdmsVersion::Main;
        if is_main && !plugin.configured {
            return Err(Reply::error(libc::EOPNOTSUPP, format!("{word} '{name}' has not been configured yet.")));
        }
        if plugin.running.is_some() || plugin.needs_stop {
            return Err(Reply::error(errno::EBUSY, format!("{word} '{name}' is already running.")));
        }
        let invalid = |what: &str, text: &str| Reply::error(errno::EINVAL, format!("{what} '{text}' invalid"));
        let interval_us = read_interval_us(interval)
            .ok_or_else(|| invalid(if is_main { "Interval" } else { "interval" }, interval))?;
        let offset = attributes.get(Attribute::Offset).unwrap_or("0");
        let offset_us = read_interval_us(offset).ok_or_else(|| invalid("offset", offset))?;
        // LDMS 4.5.4 no longer crashes, but the older releases of its line do.
        if interval_us == 0 && !is_main {
            return self.crash("a sampler was started with the interval 0");
        }
        let Ok(interval_us @ 1..) = u64::try_from(interval_us) else { return Err(invalid("interval", interval)) };
        if offset_us.unsigned_abs() > interval_us / 2 {
            return Err(if is_main {
                let text = format!("Sampler parameters interval ({interval}) and offset ({offset}) are incompatible.");
                Reply::error(libc::ERANGE, text)
            } else {
                Reply::error(errno::EINVAL, "Sampler parameters interval and offset are incompatible.")
            });
        }
        let exclusive_thread = attributes.get(Attribute::ExclusiveThread).is_some_and(|value| value != "0");
        plugin.schedule_us = (interval_us, offset_us);
        if !plugin.configured {
            // Its first sample fails, which stops it.
            return Ok(Reply::ok());
        }
        if plugin.facts.result(Trial::Sample) == Some(TrialResult::Fatal) {
            return self.crash("a plugin crashed at its first sample");
        }
        plugin.running = Some(Sampling {
            interval_us,
            offset_us,
            since_us: now_us,
            exclusive_thread,
            hang: None,
            blocked_us: None,
            skipping_us: None,
        });
        self.begin_sampling(name.to_owned(), now_us);
        self.stop_failing_plugins(now_us);
        self.block_hanging_plugins(now_us);
        Ok(Reply::ok())
    }

    /// Sets the update hint of a running sampler's set, and announces the change.
    fn begin_sampling(&mut self, name: String, now_us: u64) {
        let Some(plugin) = self.plugins.get_mut(&name) else { return };
        let (Some(sampling), Some(set)) = (&mut plugin.running, &mut plugin.set) else { return };
        sampling.since_us = now_us;
        set.hint = Some(format!("{}:{}", sampling.interval_us, sampling.offset_us));
        plugin.job_sets.values_mut().for_each(|copy| copy.set.hint.clone_from(&set.hint));
        self.actions.push(Action::Announce { kind: 3, set: set.to_json('L') });
        self.actions.push(Action::SamplingStarted {
            instance: set.instance.clone(),
            interval_us: sampling.interval_us,
            offset_us: sampling.offset_us,
        });
    }

    pub(super) fn stop(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by stop.")?;
        let v44 = self.imitation == LdmsVersion::V44;
        let instance = if v44 { "" } else { " instance" };
        let plugin = self.plugins.get_mut(name).filter(|plugin| v44 || !plugin.is_store());
        let plugin =
            plugin.ok_or_else(|| Reply::error(errno::ENOENT, format!("Sampler{instance} '{name}' not found.")))?;
        if plugin.is_store() {
            return Err(Reply::error(errno::EINVAL, format!("The plugin '{name}' is not a sampler.")));
        }
        if std::mem::take(&mut plugin.needs_stop) {
            return Ok(Reply::ok());
        }
        if plugin.running.is_none() {
            return Err(Reply::error(errno::EINVAL, format!("The sampler{instance} '{name}' is not running.")));
        }
        plugin.keep_samples(now_us);
        plugin.running = None;
        if let Some(set) = &plugin.set {
            self.actions.push(Action::SamplingStopped { instance: set.instance.clone() });
        }
        Ok(Reply::ok())
    }

    /// Stops the plugins that fail to sample. Like ldmsd, the daemon neither restarts them nor notifies clients.
    pub(super) fn stop_failing_plugins(&mut self, now_us: u64) {
        for plugin in self.plugins.values_mut().filter(|plugin| plugin.running.is_some()) {
            let in_transaction = self.conditions.plugins_failing_in_transaction.contains(plugin.library_name());
            plugin.is_broken |= self.conditions.plugins_failing_until_reload.contains(plugin.library_name());
            if !in_transaction && !plugin.is_broken && !self.conditions.failing_plugins.contains(plugin.library_name())
            {
                continue;
            }
            plugin.keep_samples(now_us);
            if (in_transaction || plugin.is_broken)
                && let Some(set) = &mut plugin.set
            {
                (set.sampled_us, set.in_transaction) = (now_us, in_transaction);
            }
            plugin.running = None;
            plugin.needs_stop = self.imitation == LdmsVersion::Main;
        }
    }

    /// Applies the conditions `hanging_plugins` and `skipping_plugins`. The daemon has one worker thread, which all
    /// plugins without a thread of their own share.
    pub(super) fn block_hanging_plugins(&mut self, now_us: u64) {
        for plugin in self.plugins.values_mut() {
            let hang = self.conditions.hanging_plugins.get(plugin.library_name());
            let skips = self.conditions.skipping_plugins.contains(plugin.library_name());
            let Some(sampling) = &mut plugin.running else { continue };
            sampling.skipping_us = skips.then(|| sampling.skipping_us.unwrap_or(now_us));
            sampling.hang = hang.map(|hang| sampling.hang.unwrap_or((sampling.next_us(now_us), *hang)));
        }
        let running = self.plugins.values_mut().filter_map(|plugin| plugin.running.as_mut());
        let shared: Vec<&mut Sampling> = running.filter(|sampling| !sampling.exclusive_thread).collect();
        let blocked_us = shared.iter().filter_map(|sampling| sampling.hang).map(|(hang_us, _)| hang_us).min();
        for sampling in shared {
            sampling.blocked_us = blocked_us;
        }
    }

    /// Returns whether a command needs the lock that a hung plugin holds ([`crate::ldmsd::operations::blocking`]).
    pub(super) fn waits_for_hung_plugin(&self, verb: Verb, attributes: &Attributes, now_us: u64) -> bool {
        let takes_lock = match verb {
            Verb::Stop | Verb::Term => true,
            Verb::Start | Verb::Config => self.imitation != LdmsVersion::V45,
            _ => false,
        };
        let sampling = || self.plugins.get(attributes.get(Attribute::Name)?)?.running;
        takes_lock && sampling().is_some_and(|sampling| sampling.hang_at(now_us).is_some())
    }

    /// Changes the permissions of the matching metric sets. This command always parses them as octal.
    pub(super) fn set_sec_mod(&mut self, attributes: &Attributes) -> Outcome {
        let regex = attributes.require(Attribute::Regex, "'regex' is required.")?;
        let regex =
            regular_expression(regex).map_err(|_| Reply::error(errno::EINVAL, "The regex string is invalid. "))?;
        let perm = attributes.get(Attribute::Perm).map(|perm| u32::from_str_radix(perm, 8));
        let perm = perm
            .transpose()
            .map_err(|_| Reply::error(errno::EINVAL, "String to permission bits conversion failed."))?;
        let sets = self.plugins.values_mut().filter_map(|plugin| plugin.set.as_mut());
        for set in sets.filter(|set| regex.is_match(&set.instance)) {
            set.perm = perm.unwrap_or(set.perm);
        }
        Ok(Reply::ok())
    }

    pub(super) fn plugn_status(&self) -> Reply {
        let libpath = |plugin: &Plugin| format!("/usr/lib64/ovis-ldms/lib{}.so", plugin.library_name());
        let mut plugins: Vec<(&String, &Plugin)> = self.plugins.iter().collect();
        if self.imitation == LdmsVersion::V44 {
            plugins.sort_by_key(|(_, plugin)| std::cmp::Reverse(plugin.order));
            return Reply::list(plugins.into_iter().map(|(name, plugin)| {
                let (interval_us, offset_us) = plugin.schedule_us;
                format!(
                    r#"{{"name":"{}","type":"{}","sample_interval_us":{interval_us},"sample_offset_us":{offset_us},"libpath":"{}"}}"#,
                    plugin.facts.listed_as.as_ref().unwrap_or(name),
                    plugin.facts.kind,
                    libpath(plugin)
                )
            }));
        }
        plugins.sort_by_key(|(_, plugin)| plugin.is_store());
        Reply::list(plugins.into_iter().map(|(name, plugin)| {
            let how_many = if plugin.facts.works(Trial::LoadTwice) { 'M' } else { 'S' };
            format!(
                r#"{{"name":"{name}","plugin":"{}","type":"{}[{how_many}]","libpath":"{}"}}"#,
                plugin.library_name(),
                plugin.facts.kind,
                libpath(plugin)
            )
        }))
    }

    pub(crate) fn own_sets(&self) -> usize {
        self.plugins.values().flat_map(Plugin::sets).count()
    }

    pub(super) fn plugn_sets(&self) -> Reply {
        let samplers = self.plugins.iter().filter(|(_, plugin)| !plugin.is_store());
        let elements: Vec<String> = samplers
            .filter_map(|(name, plugin)| {
                let sets =
                    plugin.sets().filter(|_| plugin.facts.result(Trial::ListSets) != Some(TrialResult::NoEffect));
                let set = sets.map(|set| format!(r#""{}""#, set.instance)).collect::<Vec<_>>().join(",");
                let is_listed = !set.is_empty() || self.imitation != LdmsVersion::V44;
                is_listed.then(|| format!(r#"{{"plugin":"{name}","sets":[{set}]}}"#))
            })
            .collect();
        Reply::json(format!("[{}]", elements.join(",")))
    }
}
