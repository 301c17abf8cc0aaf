//! Sampler and store plugins: load, config, start, stop, term ([`crate::ldmsd::protocol::plugins`]).

use regex::Regex;

use super::plugin_catalogue::{Library, PluginKind, library};
use super::quantity::{interval_us as read_interval_us, last_multiple_us};
use super::request::{Attributes, Outcome, Reply, errno};
use super::sets::MetricSet;
use super::{Action, Daemon, Hang, LdmsVersion, SECOND_US};
use crate::ldmsd::{Attribute, Verb};

/// The permission bits of a set whose configuration specifies none (measured).
const DEFAULT_SET_PERM: u32 = 0o440;

#[derive(Debug)]
pub(super) struct Plugin {
    library: &'static Library,
    /// The position in the load order. LDMS 4.4 lists the most recently loaded plugin first.
    order: u64,
    configured: bool,
    running: Option<Sampling>,
    /// The development branch has stopped the plugin after an error, and refuses `start` until it gets `stop`.
    needs_stop: bool,
    /// Each sample fails, until the plugin is unloaded.
    is_broken: bool,
    /// The plugin's metric set. Its timestamp is that of the last sample before the plugin was last stopped.
    pub(super) set: Option<MetricSet>,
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
}

impl Sampling {
    /// Returns the time of the latest sample, if one was taken since the start.
    fn latest_us(self, now_us: u64) -> Option<u64> {
        let hang_us = self.hang.map(|(hang_us, hang)| if hang == Hang::InTransaction { hang_us } else { hang_us - 1 });
        let until_us = [hang_us, self.blocked_us].into_iter().flatten().fold(now_us, u64::min);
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
    /// Returns the current state of the set, including its latest sample.
    pub(super) fn current_set(&self, now_us: u64) -> Option<MetricSet> {
        let mut set = self.set.clone()?;
        if let Some(sampling) = self.running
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
        self.library.kind == PluginKind::Store
    }

    pub(super) fn library_name(&self) -> &'static str {
        self.library.name
    }
}

impl Daemon {
    pub(super) fn load(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by load.")?;
        let v44 = self.imitation == LdmsVersion::V44;
        // LDMS 4.4 has one instance per library, and uses `name` as the library name.
        let plugin = if v44 { name } else { attributes.get(Attribute::Plugin).unwrap_or(name) };
        let existing = self.plugins.contains_key(name);
        let Some(library) = library(plugin) else {
            let missing = format!("lib{plugin}.so: cannot open shared object file: No such file or directory");
            return Err(if v44 {
                Reply::error(-1, format!("Failed to load the plugin '{plugin}'. dlerror {missing}"))
            } else {
                Reply::error(
                    errno::ENOENT,
                    format!("Error 2 plugin '{plugin}': failed to load the plugin, dlerror: {missing}\n"),
                )
            });
        };
        if existing {
            let text = match (v44, library.kind) {
                (true, _) => format!("Plugin '{name}' already loaded"),
                (false, PluginKind::Sampler) => {
                    format!("Error 17 adding sampler named '{name}' with plugin '{plugin}'\n")
                }
                (false, PluginKind::Store) => format!("Error 17 adding store named '{name}' with plugin '{plugin}'\n"),
            };
            return Err(Reply::error(errno::EEXIST, text));
        }
        let order = self.plugins.values().map(|plugin| plugin.order + 1).max().unwrap_or(0);
        let plugin =
            Plugin { library, order, configured: false, running: None, needs_stop: false, is_broken: false, set: None };
        self.plugins.insert(name.to_owned(), plugin);
        Ok(Reply::ok())
    }

    pub(super) fn config(&mut self, attributes: &Attributes, now_us: u64) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by config.")?;
        let v44 = self.imitation == LdmsVersion::V44;
        let Some(plugin) = self.plugins.get(name) else {
            return Err(if v44 {
                Reply::error(errno::ENOENT, format!("Plugin '{name}' configuration error."))
            } else {
                Reply::error(errno::ENOENT, format!("The specified plugin instance '{name}' does not exist."))
            });
        };
        let options = attributes.require(Attribute::String, "No config attributes are provided.")?;
        let refuse = |code: i32| {
            let text = if v44 {
                format!("Plugin '{name}' configuration error.")
            } else {
                format!("Error {code} configuring plugin instance '{name}'.")
            };
            Reply::error(code, text)
        };
        if plugin.is_store() {
            if plugin.configured {
                return Err(refuse(errno::EINVAL));
            }
        } else if plugin.configured {
            let busy = if v44 { errno::EINVAL } else { errno::EBUSY };
            if plugin.running.is_some() && !v44 {
                let text = format!("The plugin instance '{name}' is running. Please stop it before re-configuring it.");
                return Err(Reply::error(busy, text));
            }
            if !plugin.library.multiple && !v44 {
                let text = format!("The sampler '{name}' does not support multiple configurations.");
                return Err(Reply::error(errno::EINVAL, text));
            }
            return Err(refuse(busy));
        }

        let set = if plugin.is_store() {
            self.configure_store(plugin.library.name, options).map_err(refuse)?;
            None
        } else if plugin.library.metrics == 0 {
            None
        } else {
            let mut set = sampler_set(plugin.library, options).ok_or_else(|| refuse(errno::EINVAL))?;
            set.duration_us = self.conditions.sample_durations_us.get(plugin.library.name).copied().unwrap_or(0);
            if self.conditions.refusing_plugins.contains(plugin.library.name) {
                return Err(refuse(errno::EINVAL));
            }
            if self.holds_set(&set.instance) {
                return Err(refuse(errno::EEXIST));
            }
            if !self.has_room_for(&set) {
                return Err(refuse(errno::ENOMEM));
            }
            Some(set)
        };
        let default_hint = format!("{SECOND_US}:0");
        let Some(plugin) = self.plugins.get_mut(name) else { return Err(refuse(errno::ENOENT)) };
        plugin.configured = true;
        plugin.set = set;
        if let Some(set) = &mut plugin.set {
            // On 4.4, a set has the default interval as its hint before the sampler is started (measured).
            set.hint = v44.then_some(default_hint);
            self.actions.push(Action::Announce { kind: 2, set: set.to_json('L') });
        }
        // On 4.5, a sampler can be started before it is configured. It begins to sample once it has a set.
        if plugin.running.is_some() {
            self.begin_sampling(name.to_owned(), now_us);
        }
        Ok(Reply::ok())
    }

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
        // The development branch reports an unconfigured instance as "running", before it parses the interval.
        let never_configured = !plugin.configured && self.imitation == LdmsVersion::Main;
        if plugin.running.is_some() || plugin.needs_stop || never_configured {
            return Err(Reply::error(errno::EBUSY, format!("{word} '{name}' is already running.")));
        }
        let invalid = |what: &str, text: &str| Reply::error(errno::EINVAL, format!("{what} '{text}' invalid"));
        let interval_us = read_interval_us(interval).ok_or_else(|| invalid("interval", interval))?;
        let offset = attributes.get(Attribute::Offset).unwrap_or("0");
        let offset_us = read_interval_us(offset).ok_or_else(|| invalid("offset", offset))?;
        if interval_us == 0 {
            self.actions.push(Action::Exit { reason: "a sampler was started with the interval 0" });
            return Ok(Reply::ok());
        }
        let Ok(interval_us) = u64::try_from(interval_us) else { return Err(invalid("interval", interval)) };
        if offset_us.unsigned_abs() > interval_us / 2 {
            return Err(Reply::error(errno::EINVAL, "Sampler parameters interval and offset are incompatible."));
        }
        let exclusive_thread = attributes.get(Attribute::ExclusiveThread).is_some_and(|value| value != "0");
        plugin.running =
            Some(Sampling { interval_us, offset_us, since_us: now_us, exclusive_thread, hang: None, blocked_us: None });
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
        let plugin = self.plugins.get_mut(name).filter(|plugin| v44 || !plugin.is_store()).ok_or_else(|| {
            let word = if v44 { "Sampler" } else { "Sampler instance" };
            Reply::error(errno::ENOENT, format!("{word} '{name}' not found."))
        })?;
        if plugin.is_store() {
            return Err(Reply::error(errno::EINVAL, format!("The plugin '{name}' is not a sampler.")));
        }
        if std::mem::take(&mut plugin.needs_stop) {
            return Ok(Reply::ok());
        }
        if plugin.running.is_none() {
            return Err(Reply::error(errno::EINVAL, format!("The sampler instance '{name}' is not running.")));
        }
        plugin.set = plugin.current_set(now_us);
        plugin.running = None;
        if let Some(set) = &plugin.set {
            self.actions.push(Action::SamplingStopped { instance: set.instance.clone() });
        }
        Ok(Reply::ok())
    }

    /// Stops the plugins that fail to sample. Like ldmsd, the daemon neither restarts them nor notifies clients.
    pub(super) fn stop_failing_plugins(&mut self, now_us: u64) {
        for plugin in self.plugins.values_mut().filter(|plugin| plugin.running.is_some()) {
            let in_transaction = self.conditions.plugins_failing_in_transaction.contains(plugin.library.name);
            plugin.is_broken |= self.conditions.plugins_failing_until_reload.contains(plugin.library.name);
            if !in_transaction && !plugin.is_broken && !self.conditions.failing_plugins.contains(plugin.library.name) {
                continue;
            }
            plugin.set = plugin.current_set(now_us);
            if (in_transaction || plugin.is_broken)
                && let Some(set) = &mut plugin.set
            {
                (set.sampled_us, set.in_transaction) = (now_us, in_transaction);
            }
            plugin.running = None;
            plugin.needs_stop = self.imitation == LdmsVersion::Main;
        }
    }

    /// Applies the condition `hanging_plugins`. The daemon has one worker thread, which all plugins without a thread of
    /// their own share.
    pub(super) fn block_hanging_plugins(&mut self, now_us: u64) {
        for plugin in self.plugins.values_mut() {
            let Some(sampling) = &mut plugin.running else { continue };
            let hang = self.conditions.hanging_plugins.get(plugin.library.name);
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

    pub(super) fn term(&mut self, attributes: &Attributes) -> Outcome {
        let name = attributes.require(Attribute::Name, "The attribute 'name' is required by term.")?;
        let Some(plugin) = self.plugins.get(name) else {
            return Err(Reply::error(errno::ENOENT, format!("plugin instance '{name}' not found.")));
        };
        let in_use = plugin.running.is_some()
            || plugin.needs_stop
            || self.policies.values().any(|policy| policy.plugin_instance == name);
        if in_use {
            let code = if self.imitation == LdmsVersion::V44 { errno::EINVAL } else { errno::EBUSY };
            let text = if self.imitation == LdmsVersion::Main {
                format!(
                    "The plugin instance '{name}' is running. The instance needs to be stopped before being terminated."
                )
            } else {
                format!("Failed to terminate the plugin instance '{name}'.")
            };
            return Err(Reply::error(code, text));
        }
        if plugin.is_store() {
            self.unload_store(name, plugin.library.name);
        }
        if let Some(set) = self.plugins.remove(name).and_then(|plugin| plugin.set) {
            self.actions.push(Action::Withdraw { instance: set.instance });
        }
        Ok(Reply::ok())
    }

    /// Changes the permissions of the matching metric sets. This command always parses them as octal.
    pub(super) fn set_sec_mod(&mut self, attributes: &Attributes) -> Outcome {
        let regex = attributes.require(Attribute::Regex, "'regex' is required.")?;
        let regex = Regex::new(regex).map_err(|_| Reply::error(errno::EINVAL, "The regex string is invalid. "))?;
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
        let libpath = |library: &Library| format!("/usr/lib64/ovis-ldms/lib{}.so", library.name);
        if self.imitation == LdmsVersion::V44 {
            let mut plugins: Vec<&Plugin> = self.plugins.values().collect();
            plugins.sort_by_key(|plugin| std::cmp::Reverse(plugin.order));
            return Reply::list(plugins.into_iter().map(|plugin| {
                // The name of a store is the plugin's internal one: csv for store_csv.
                let (name, kind) = match plugin.library.kind {
                    PluginKind::Sampler => (plugin.library.name, "sampler"),
                    PluginKind::Store => (plugin.library.name.trim_start_matches("store_"), "store"),
                };
                let (interval_us, offset_us) =
                    plugin.running.map_or((SECOND_US, 0), |sampling| (sampling.interval_us, sampling.offset_us));
                format!(
                    r#"{{"name":"{name}","type":"{kind}","sample_interval_us":{interval_us},"sample_offset_us":{offset_us},"libpath":"{}"}}"#,
                    libpath(plugin.library)
                )
            }));
        }
        let of_kind = |kind: PluginKind, word: &'static str| {
            self.plugins.iter().filter(move |(_, plugin)| plugin.library.kind == kind).map(move |(name, plugin)| {
                let how_many = if plugin.library.multiple { 'M' } else { 'S' };
                format!(
                    r#"{{"name":"{name}","plugin":"{}","type":"{word}[{how_many}]","libpath":"{}"}}"#,
                    plugin.library.name,
                    libpath(plugin.library)
                )
            })
        };
        Reply::list(of_kind(PluginKind::Sampler, "sampler").chain(of_kind(PluginKind::Store, "store")))
    }

    pub(crate) fn own_sets(&self) -> usize {
        self.plugins.values().filter(|plugin| plugin.set.is_some()).count()
    }

    pub(super) fn plugn_sets(&self) -> Reply {
        let samplers = self.plugins.iter().filter(|(_, plugin)| !plugin.is_store());
        let elements: Vec<String> = samplers
            .map(|(name, plugin)| {
                let set = plugin.set.as_ref().map_or_else(String::new, |set| format!(r#""{}""#, set.instance));
                format!(r#"{{"plugin":"{name}","sets":[{set}]}}"#)
            })
            .collect();
        Reply::json(format!("[{}]", elements.join(",")))
    }
}

/// Returns the set that the options specify, or `None` if the required `producer` or `instance` is missing.
fn sampler_set(library: &Library, options: &str) -> Option<MetricSet> {
    let option = |key: &str| {
        options
            .split_ascii_whitespace()
            .filter_map(|word| word.split_once('='))
            .find(|(k, _)| *k == key)
            .map(|(_, v)| v)
    };
    option("producer")?;
    Some(MetricSet {
        instance: option("instance")?.to_owned(),
        schema: option("schema").unwrap_or(library.name).to_owned(),
        data_size_bytes: library.data_size_bytes,
        meta_size_bytes: library.meta_size_bytes,
        metrics: option("metrics").map_or(library.metrics, |names| 3 + names.split(',').count() as u32),
        perm: option("perm").map_or(DEFAULT_SET_PERM, c_number),
        hint: None,
        sampled_us: 0,
        in_transaction: false,
        duration_us: 0,
    })
}

/// Reads a number as C's `strtol` with base 0 does: a leading zero means octal, `600` is decimal.
fn c_number(text: &str) -> u32 {
    let (radix, digits) = match text.strip_prefix("0x") {
        Some(digits) => (16, digits),
        None if text.starts_with('0') => (8, text),
        None => (10, text),
    };
    let end = digits.find(|c: char| !c.is_digit(radix)).unwrap_or(digits.len());
    u32::from_str_radix(&digits[..end], radix).unwrap_or(0)
}
