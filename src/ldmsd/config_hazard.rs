//! The plugins, storage policies and producers that must not be created, because they would crash ldmsd or cannot work.
//!
//! `maestro_ctrl check` warns about these objects, and both a running maestro and generated files leave them out
//! ([`crate::desired::DaemonConfig::withhold_hazards`]). [`super::hazards`] has the commands that are harmful whatever
//! the configuration.

use super::csv_options::{self, CsvMistake};
use super::plugin_library::{PluginLibrary, PluginProperty, PluginRole};
use super::{FurtherOptions, LdmsVersion};
use crate::util::HasVariable;

/// Why an object of the configuration must not be created. The text is a clause that can follow "because".
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum ConfigHazard {
    #[error("`{library}` crashes ldmsd when it is configured")]
    CrashesOnConfig { library: String },
    #[error("`{library}` crashes ldmsd if its `config` lacks `{option}`")]
    MissingOption { library: String, option: &'static str },
    #[error("`{library}` refuses the option `{option}`")]
    RefusedOption { library: String, option: String },
    #[error("`store_csv` refuses {0}")]
    Csv(CsvMistake),
    #[error("`store_function_csv` refuses {0}, and then hangs ldmsd")]
    FunctionCsv(CsvMistake),
    /// Only one further `config` of a store is left out. The store works without it.
    #[error("{0}")]
    InFurtherConfig(Box<ConfigHazard>),
    /// `instance` is the instance that the daemon has instead.
    #[error("a daemon can load `{library}` only once, and `{instance}` uses it")]
    SecondInstance { library: String, instance: String },
    /// The daemon has an instance that was removed from the configuration, or has unloaded one.
    #[error("the ldmsd has had `{library}` before, and cannot load it again")]
    LoadedBefore { library: String },
    #[error("`{library}` cannot store the rows of a decomposition, which crash some versions of ldmsd")]
    Decomposition { library: String },
    #[error("`{library}` crashes ldmsd with any schema but `{schema}`")]
    OtherSchema { library: String, schema: &'static str },
    #[error("`{library}` crashes ldmsd if it opens the same container and schema again")]
    Reopening { library: String },
    #[error("LDMS 4.4 has no bridges, and crashes when it starts a passive producer")]
    PassiveProducer,
}

impl ConfigHazard {
    /// Returns the hazard of a plugin with these `config` commands.
    pub(crate) fn of_plugin(
        library: &str,
        configs: &[String],
        version: LdmsVersion,
        further: FurtherOptions,
    ) -> Option<ConfigHazard> {
        let hazard_of = |options: &String| ConfigHazard::of_config(library, options, configs, version, further);
        let plugin = PluginLibrary::named(library);
        if plugin.role() != PluginRole::Store {
            return configs.iter().find_map(hazard_of);
        }
        let other = || configs.iter().find_map(hazard_of).map(|hazard| ConfigHazard::InFurtherConfig(hazard.into()));
        configs.get(plugin.main_config(configs)).and_then(hazard_of).or_else(other)
    }

    /// Returns the hazard of one `config` command among `all` those of its plugin.
    pub(crate) fn of_config(
        library: &str,
        options: &str,
        all: &[String],
        version: LdmsVersion,
        further: FurtherOptions,
    ) -> Option<ConfigHazard> {
        let words = || options.split_whitespace();
        // A variable may stand for any options.
        let has = |key: &str| words().any(|word| word.starts_with("${") || word.split('=').next() == Some(key));
        PluginLibrary::named(library).properties(version).find_map(|property| match property {
            PluginProperty::CrashesOnConfig => Some(ConfigHazard::CrashesOnConfig { library: library.to_owned() }),
            PluginProperty::CrashesWithout { option, given } => {
                let applies = given.iter().all(|given| words().any(|word| word == *given));
                (applies && !has(option)).then(|| ConfigHazard::MissingOption { library: library.to_owned(), option })
            }
            PluginProperty::AcceptsOnly(accepted) => {
                let mut keys = words().filter_map(|word| word.split('=').next());
                let is_refused = |key: &&str| !key.starts_with("${") && !accepted.contains(key);
                let option = keys.find(is_refused).filter(|_| further != FurtherOptions::Any)?.to_owned();
                Some(ConfigHazard::RefusedOption { library: library.to_owned(), option })
            }
            PluginProperty::ChecksCsvOptions => {
                csv_options::find_mistake(&csv_options::without_further(options, further), all, version)
                    .map(ConfigHazard::Csv)
            }
            PluginProperty::JamsOnWrongRollover => {
                csv_options::find_jamming_mistake(options).map(ConfigHazard::FunctionCsv)
            }
            _ => None,
        })
    }

    /// Returns the hazard of a storage policy, which is the same on all versions.
    pub(crate) fn of_policy(library: &str, schema: Option<&str>, is_decomposed: bool) -> Option<ConfigHazard> {
        let store = PluginLibrary::named(library);
        if is_decomposed && !store.can(PluginProperty::Decompose, LdmsVersion::V45) {
            return Some(ConfigHazard::Decomposition { library: library.to_owned() });
        }
        let schema = schema.filter(|schema| !schema.has_variable())?;
        store.properties(LdmsVersion::V45).find_map(|property| match property {
            PluginProperty::NeedsSchema(needed) if needed != schema => {
                Some(ConfigHazard::OtherSchema { library: library.to_owned(), schema: needed })
            }
            _ => None,
        })
    }

    /// Returns the hazard of a producer, by the `type` of `prdcr_add`.
    pub(crate) fn of_producer(kind: &str, version: LdmsVersion) -> Option<ConfigHazard> {
        (version == LdmsVersion::V44 && matches!(kind, "bridge" | "passive")).then_some(ConfigHazard::PassiveProducer)
    }

    /// Returns whether a restart of the ldmsd ends the hazard.
    pub(crate) fn ends_with_restart(&self) -> bool {
        matches!(self, ConfigHazard::LoadedBefore { .. } | ConfigHazard::Reopening { .. })
    }

    /// Returns the words that go before the name of an object of which only a part is withheld.
    pub(crate) fn withheld_part(&self) -> &'static str {
        if matches!(self, ConfigHazard::InFurtherConfig(_)) { "one `config` of " } else { "" }
    }

    /// Returns what the operator must do, as an instruction without a capital or a period.
    pub(crate) fn remedy(&self) -> String {
        match self {
            ConfigHazard::CrashesOnConfig { .. } => "remove the plugin, or run it on another LDMS version".to_owned(),
            ConfigHazard::MissingOption { option, .. } => format!("add `{option}` to the plugin's `config`"),
            ConfigHazard::RefusedOption { option, .. } => format!("remove `{option}` from the plugin's `config`"),
            ConfigHazard::Csv(mistake) | ConfigHazard::FunctionCsv(mistake) => mistake.remedy(),
            ConfigHazard::InFurtherConfig(hazard) => hazard.remedy(),
            ConfigHazard::SecondInstance { .. } => "keep only one instance of the plugin".to_owned(),
            ConfigHazard::LoadedBefore { .. } | ConfigHazard::Reopening { .. } => "restart the ldmsd".to_owned(),
            ConfigHazard::Decomposition { .. } => {
                "remove `decomposition` and select the metric sets by `schema`, or use store_csv, store_sos or a Kafka \
                 store"
                    .to_owned()
            }
            ConfigHazard::OtherSchema { schema, .. } => {
                format!("write `schema: {schema}`, or use another store plugin")
            }
            ConfigHazard::PassiveProducer => "use `type: active` or advertising, or upgrade to LDMS 4.5".to_owned(),
        }
    }
}
