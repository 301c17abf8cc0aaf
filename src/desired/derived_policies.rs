//! Builds the storage policy that stores one list of metrics in place of a configured policy.

use super::config::{DaemonConfig, PolicyWanted};
use super::derived_names::Suffix;
use crate::ldmsd::csv_options::value_in;

impl DaemonConfig {
    /// Returns the policy that stores one list of metrics in place of `configured`. With `metrics`, all lists give the
    /// same columns, and so share the configured container.
    pub(crate) fn derive_policy(&self, configured: &PolicyWanted, suffix: Suffix) -> PolicyWanted {
        let mut derived = configured.clone();
        derived.policy.name = format!("{}{suffix}", configured.policy.name).into();
        if let Some(container) = configured.policy.container.as_ref().filter(|_| configured.policy.metrics.is_empty()) {
            let container = format!("{container}{suffix}");
            let mut options: Vec<&str> = self.container_options(configured).collect();
            options.extend(suffix.is_packed.then_some("expand_array=false"));
            derived.container_config = (!options.is_empty()).then(|| {
                let schema = configured.policy.schema.as_deref().unwrap_or_default();
                format!("container={container} schema={schema} {}", options.join(" "))
            });
            derived.policy.container = Some(container);
        }
        derived
    }

    /// Returns whether the file sets `expand_array` for the container of a policy, or for all containers.
    pub(crate) fn sets_expand_array(&self, policy: &PolicyWanted) -> bool {
        let general = self.store_configs(policy).filter(|options| value_in(options, "container").is_none());
        let mut words = general.flat_map(str::split_whitespace).chain(self.container_options(policy));
        words.any(|word| word.starts_with("expand_array="))
    }

    /// Returns the `key=value` words that the store has for the container and the schema of a policy alone.
    fn container_options(&self, wanted: &PolicyWanted) -> impl Iterator<Item = &str> {
        let selects = |options: &str, key, configured: &Option<String>| {
            value_in(options, key).map(|value| self.expand(value)) == configured.as_ref().map(|text| self.expand(text))
        };
        let own = self.store_configs(wanted).find(|options| {
            selects(options, "container", &wanted.policy.container) && selects(options, "schema", &wanted.policy.schema)
        });
        let words = own.into_iter().flat_map(str::split_whitespace);
        words.filter(|word| !word.starts_with("container=") && !word.starts_with("schema="))
    }

    fn store_configs<'c>(&'c self, policy: &PolicyWanted) -> impl Iterator<Item = &'c str> + use<'c> {
        self.plugins.get(&policy.instance).into_iter().flat_map(|store| &store.configs).map(String::as_str)
    }
}
