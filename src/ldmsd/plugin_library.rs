//! How the plugins of LDMS differ. Every decision that depends on the kind of plugin reads the one [`table`].
//!
//! [`crate::ldmsd::operations::plugins`] and [`crate::ldmsd::operations::stores`] describe the measurements. A site's
//! own plugin is not in the table: maestro sends it what the configuration specifies, and claims nothing about it.

mod table;
#[cfg(test)]
mod tests;

use self::table::{Entry, LIBRARIES};
use super::LdmsVersion;

/// What a plugin is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PluginRole {
    /// Samples its metric sets at each interval.
    Periodic,
    /// Samples only when a job, a mount, a file or a message appears.
    EventDriven,
    /// Writes streams or messages somewhere, and creates no metric sets.
    Consumer,
    /// Stores the metric sets that a storage policy passes to it.
    Store,
}

/// The behavior of a healthy sampler plugin.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Expectation {
    /// The plugin always has a metric set, which advances at each interval.
    Periodic,
    /// The plugin may have no set, but the sets that it has advance at each interval.
    WhilePresent,
    /// The plugin may have no set, and its sets may stand still.
    OnEvent,
    /// Only its samples can tell, because it is a site's own plugin.
    #[default]
    Unknown,
}

impl Expectation {
    /// Returns whether the plugin may be waiting for a job, a mount or a message.
    pub(crate) fn may_be_idle(self) -> bool {
        matches!(self, Expectation::WhilePresent | Expectation::OnEvent)
    }
}

/// What a plugin can do, needs or does wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PluginProperty {
    // Abilities, for `PluginLibrary::can`.
    /// The plugin works with a new configuration after `term` and `load`.
    Reload,
    /// A daemon can have several instances of the plugin. LDMS 4.4 has no instances.
    LoadTwice,
    /// An instance can have another name than its library.
    Rename,
    /// The store takes the rows of a decomposition.
    Decompose,

    // Configuration.
    /// Every `config` crashes ldmsd.
    CrashesOnConfig,
    /// Repeating `config` is harmless. The plugin rejects the second command, or only replaces its settings.
    ToleratesSecondConfig,
    /// A `config` that lacks `option` crashes ldmsd, if it has all words of `given`.
    CrashesWithout {
        option: &'static str,
        given: &'static [&'static str],
    },
    /// The plugin refuses a `config` that lacks one of these options. `a|b` means that either is enough.
    Requires(&'static [&'static str]),
    /// The plugin refuses a `config` with any other option, which ends an ldmsd that starts from a file.
    AcceptsOnly(&'static [&'static str]),
    /// The plugin refuses what [`super::csv_options`] describes.
    ChecksCsvOptions,
    /// After a wrong rollover, the next `config` hangs ldmsd.
    JamsOnWrongRollover,
    /// The plugin refuses unknown options, and the next `config` or `term` then hangs ldmsd.
    HangsAfterRefusal,
    /// The options that a plugin with [`Self::HangsAfterRefusal`] knows.
    Knows(&'static [&'static str]),
    /// `term` crashes ldmsd unless a sampler has accepted its configuration, or a store has opened a container.
    UnloadNeedsUse,

    // Sampling.
    /// The plugin has one schema, which has the plugin's name unless the configuration overrides it.
    NamedLikeItsSchema,
    /// The metric sets contain lists, which may be empty on some daemons.
    HasLists,
    /// The number of metrics depends on the kernel, and is often close to 200.
    HasAbout200Metrics,
    /// Messages trigger the samples, so the plugin creates metric sets even without an interval.
    SamplesMessages,
    /// The metric set appears only with the first sample that succeeds, so its absence does not show a missing `config`.
    CreatesSetLate,
    /// The plugin creates a metric set for each device that it finds while it samples.
    HasSetsPerDevice,
    /// The plugin skips its samples without an error while its data source is absent.
    SkipsSamples,
    /// A metric set stays, without new samples, after its job has ended.
    KeepsEndedSets,
    /// The plugin creates a metric set for each job, process or kind of message.
    HasSetsPerJob,
    /// The names of the plugin's schemas contain this word, unless the configuration overrides them.
    SchemasContain(&'static str),
    /// The plugin subscribes to streams, and receives nothing until that service is enabled.
    ReadsStreams,
    /// The plugin subscribes to messages. On LDMS 4.4, it subscribes to streams instead.
    ReadsMessages,
    /// The metric set describes the running jobs. Other plugins read it, and keep reading it after it is deleted.
    MakesJobSet,
    /// Not even a reload makes the plugin look up its job set again.
    KeepsJobSet,

    // Storing.
    /// The plugin sends its rows to a server. Its `path`, if any, is not a data directory.
    SendsRows,
    /// Rows wait in memory until the server accepts them. Stopping a policy can discard them.
    QueuesRows,
    /// `strgp_stop` blocks ldmsd until the queued rows are delivered or have timed out.
    StopWaitsForQueue,
    /// On the development branch, `strgp_pi_stats` reports how many rows the plugin has sent.
    ReportsSentRows,
    NeedsContainer,
    /// ldmsd crashes at the first row unless the plugin has accepted a `config` command.
    NeedsConfig,
    /// The plugin stores only rows from a decomposition.
    NeedsDecomposition,
    /// The plugin does not create the directory that its `path` names.
    NeedsExistingPath,
    /// Two daemons that write to the same container corrupt its files.
    NeedsOwnFiles,
    /// A metric set of any other schema crashes ldmsd.
    NeedsSchema(&'static str),
    /// The configuration is permanent once a policy has used the plugin (LDMS 4.5).
    ConfiguredOnce,
    /// The plugin has no flush function, so `flush` crashes ldmsd in a policy without a decomposition.
    CrashesOnFlush,
    /// An empty list in a metric set crashes ldmsd in a policy without a decomposition.
    CrashesOnEmptyList,
    /// Starting a policy crashes ldmsd if an earlier policy has written the same schema to the same container.
    CrashesOnReopen,
    /// Without a decomposition, a first metric set of about 200 metrics crashes ldmsd in a new container.
    CrashesOn200Metrics,
    /// A policy with a list of `metrics` stores nothing.
    FailsWithMetricList,
    /// A container permanently keeps the columns of the first metric set of each schema.
    KeepsColumns,
    /// The plugin appends to the file of an earlier policy, whatever its columns, unless files roll over.
    AppendsToFile,
    /// The plugin creates any container that a policy names, so each list of metrics can have one.
    DerivesContainers,
    /// An ldmsd that dies while it writes leaves the container locked.
    LocksContainer,
    /// Rows do not contain the producer name, so only `component_id` identifies their node.
    OmitsProducerName,
}

/// A plugin library, of LDMS or of a site.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PluginLibrary {
    role: PluginRole,
    /// `None` for a site's own plugin.
    entry: Option<&'static Entry>,
}

impl PluginLibrary {
    pub(crate) fn named(name: &str) -> PluginLibrary {
        match LIBRARIES.binary_search_by_key(&name, |entry| entry.name) {
            Ok(index) => PluginLibrary { role: LIBRARIES[index].role, entry: Some(&LIBRARIES[index]) },
            Err(_) => PluginLibrary { role: guess_role(name), entry: None },
        }
    }

    /// Returns the index of the `config` without which a store cannot work: the first that has the required options.
    pub(crate) fn main_config(self, configs: &[String]) -> usize {
        let is_complete = |options: &String| {
            let has = |key| options.split_whitespace().any(|word| word.split('=').next() == Some(key));
            self.required_options().iter().all(|keys| keys.split('|').any(has))
        };
        configs.iter().position(is_complete).unwrap_or(0)
    }

    /// Returns the names of the plugins of LDMS.
    pub(crate) fn standard_names() -> impl Iterator<Item = &'static str> {
        LIBRARIES.iter().map(|entry| entry.name)
    }

    pub(crate) fn is_standard(self) -> bool {
        self.entry.is_some()
    }

    pub(crate) fn role(self) -> PluginRole {
        self.role
    }

    pub(crate) fn expectation(self) -> Expectation {
        let may_stand_still = self.has(PluginProperty::SamplesMessages) || self.has(PluginProperty::KeepsEndedSets);
        match self.role {
            PluginRole::Periodic if self.has(PluginProperty::SkipsSamples) => Expectation::OnEvent,
            PluginRole::Periodic if self.is_standard() => Expectation::Periodic,
            PluginRole::Periodic => Expectation::Unknown,
            PluginRole::EventDriven if self.is_standard() && !may_stand_still => Expectation::WhilePresent,
            PluginRole::EventDriven | PluginRole::Consumer | PluginRole::Store => Expectation::OnEvent,
        }
    }

    /// Returns whether the plugin creates its periodic sets after its start, which alone writes the update hint.
    pub(crate) fn lacks_update_hint(self) -> bool {
        self.expectation() == Expectation::WhilePresent
            || self.has(PluginProperty::CreatesSetLate)
            || self.has(PluginProperty::HasSetsPerDevice)
    }

    /// Returns the options of [`PluginProperty::Requires`].
    pub(crate) fn required_options(self) -> &'static [&'static str] {
        let required = self.properties(LdmsVersion::V45).find_map(|property| match property {
            PluginProperty::Requires(options) => Some(options),
            _ => None,
        });
        required.unwrap_or_default()
    }

    /// Returns whether an option is required, or among those of [`PluginProperty::Knows`].
    pub(crate) fn knows(self, option: &str) -> bool {
        let mut properties = self.properties(LdmsVersion::V45);
        self.required_options().iter().any(|either| either.split('|').any(|required| required == option))
            || properties
                .any(|property| matches!(property, PluginProperty::Knows(options) if options.contains(&option)))
    }

    /// Returns whether the plugin refuses `producer`, `instance` and `component_id`.
    pub(crate) fn refuses_identity(self) -> bool {
        self.has(PluginProperty::HangsAfterRefusal) && !self.knows("producer")
    }

    /// Returns the word of [`PluginProperty::SchemasContain`].
    pub(crate) fn schema_word(self) -> Option<&'static str> {
        self.entry?.always.iter().find_map(|property| match property {
            PluginProperty::SchemasContain(word) => Some(*word),
            _ => None,
        })
    }

    /// Returns whether the plugin stores metric sets, streams or messages, as opposed to sampling.
    pub(crate) fn stores(self) -> bool {
        matches!(self.role, PluginRole::Consumer | PluginRole::Store)
    }

    /// Returns whether the plugin has an ability on a version. A site's own plugin is trusted to have every ability
    /// that the version allows.
    pub(crate) fn can(self, ability: PluginProperty, version: LdmsVersion) -> bool {
        let needs_instances = matches!(ability, PluginProperty::LoadTwice | PluginProperty::Rename);
        if needs_instances && version == LdmsVersion::V44 {
            return false;
        }
        !self.is_standard() || self.has_on(version, ability)
    }

    /// Returns whether the plugin has a property on any version.
    pub(crate) fn has(self, property: PluginProperty) -> bool {
        self.entry.is_some_and(|entry| entry.always.contains(&property) || entry.sometimes.contains(&property))
    }

    pub(crate) fn has_on(self, version: LdmsVersion, property: PluginProperty) -> bool {
        self.properties(version).any(|own| own == property)
    }

    pub(super) fn properties(self, version: LdmsVersion) -> impl Iterator<Item = PluginProperty> {
        self.entry.into_iter().flat_map(move |entry| {
            let sometimes = if entry.versions.contains(&version) { entry.sometimes } else { &[] };
            entry.always.iter().chain(sometimes).copied()
        })
    }
}

/// Returns the role that the name of a site's own plugin suggests.
fn guess_role(name: &str) -> PluginRole {
    let is_consumer = ["blob_", "hello_", "stream_"].iter().any(|prefix| name.starts_with(prefix))
        || ["_dump", "_writer"].iter().any(|suffix| name.ends_with(suffix));
    let extends = |entry: &Entry| entry.role == PluginRole::EventDriven && name.starts_with(entry.name);
    if name.starts_with("store_") {
        PluginRole::Store
    } else if is_consumer || name.contains("store") {
        PluginRole::Consumer
    } else if name.starts_with("lustre_") || LIBRARIES.iter().any(extends) {
        PluginRole::EventDriven
    } else {
        PluginRole::Periodic
    }
}
