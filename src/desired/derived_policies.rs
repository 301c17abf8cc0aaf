//! Builds the storage policy that stores one list of metrics in place of a configured policy.

use super::config::{DaemonConfig, PolicyWanted};
use super::derived_names::{OPENER_PREFIX, Suffix};
use crate::ldmsd::csv_options::value_in;
use crate::util::alternation::alternation;

const TEMPLATE: &str = "rename_template=";

impl PolicyWanted {
    /// Returns the policy that gives the SOS container of this one its first schema, from the sets of one producer.
    pub(crate) fn opener(mut self, schema: &str, producer: &str) -> PolicyWanted {
        self.policy.name = format!("{OPENER_PREFIX}{}", self.policy.name).into();
        self.policy.schema = Some(schema.to_owned());
        self.policy.producers = vec![alternation([producer])];
        self.policy.metrics = vec!["component_id".into()];
        self
    }

    /// Returns the `rename_template` of a derived policy, if its suffix has been added.
    pub(super) fn derived_template(&self) -> Option<&str> {
        let (_, suffix) = Suffix::split(&self.policy.name)?;
        value_in(self.container_config.as_ref()?, "rename_template").filter(|text| text.ends_with(&suffix.to_string()))
    }
}

impl DaemonConfig {
    /// Returns the policy that stores one list of metrics in place of `configured`. With `metrics`, all lists give the
    /// same columns, and so share the configured container.
    pub(crate) fn derive_policy(&self, configured: &PolicyWanted, suffix: Suffix) -> PolicyWanted {
        let mut derived = configured.clone();
        derived.policy.name = suffix.append_to(&configured.policy.name);
        if let Some(container) = configured.policy.container.as_ref().filter(|_| configured.policy.metrics.is_empty()) {
            let container = format!("{container}{suffix}");
            let mut options: Vec<&str> = self.container_options(configured).collect();
            // At a rollover, both containers would move their files to the same name.
            let template =
                self.option_for(configured, TEMPLATE).filter(|word| !word.contains("%C") && !word.contains("%D"));
            let template = template.map(|word| format!("{word}{suffix}"));
            if let Some(template) = &template {
                options.retain(|word| !word.starts_with(TEMPLATE));
                options.push(template);
            }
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
        self.option_for(policy, "expand_array=").is_some()
    }

    /// Returns the word that begins with `key`, and applies to the container of a policy.
    fn option_for<'c>(&'c self, policy: &'c PolicyWanted, key: &str) -> Option<&'c str> {
        let general = self.store_configs(policy).filter(|options| value_in(options, "container").is_none());
        let words = general.flat_map(str::split_whitespace).chain(self.container_options(policy));
        words.filter(|word| word.starts_with(key)).last()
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
