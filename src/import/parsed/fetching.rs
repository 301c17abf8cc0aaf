//! Parses updaters and storage policies, which determine the sets that are fetched and stored.

use super::DaemonParser;
use super::tracked_command::TrackedCommand;
use crate::config::model::{MatchField, SetMatch, StoragePolicy, Updater, UpdaterMode};
use crate::ldmsd::Verb;

impl DaemonParser<'_> {
    pub(super) fn read_updater(&mut self, command: &TrackedCommand<'_>) {
        let Some(name) = self.required_name(command) else { return };
        if command.get("interval").is_none() {
            return self.omit(format!("updater `{name}` has no `interval`"));
        }
        let mode = match (command.get("push"), command.get("auto_interval")) {
            (Some("onchange"), _) => UpdaterMode::OnChange,
            (Some("true" | "1"), _) => UpdaterMode::Push,
            (_, Some("true" | "1")) => UpdaterMode::Auto,
            _ => UpdaterMode::Pull,
        };
        let Some(updater) = self.parse_record::<Updater>(command) else { return };
        self.updater_positions.entry(name.clone()).or_insert(self.parsed.updaters.len());
        self.parsed.updaters.push(Updater { name: name.into(), mode, producers: Vec::new(), ..updater });
        self.updaters.push(self.location.clone());
    }

    /// Parses `updtr_prdcr_add` and `updtr_match_add`, which select the producers and sets of an updater.
    pub(super) fn read_updater_selection(&mut self, command: &TrackedCommand<'_>) {
        let name = self.required_name(command).unwrap_or_default();
        let updater = self.updater_positions.get(&name).and_then(|position| self.parsed.updaters.get_mut(*position));
        let (Some(updater), Some(regex)) = (updater, command.owned("regex")) else {
            return self.omit(format!("this command requires `regex` and an earlier `updtr_add` for `{name}`"));
        };
        if command.verb == Verb::UpdtrPrdcrAdd {
            updater.producers.push(regex);
            return;
        }
        let field = match command.get("match") {
            Some("schema") => MatchField::Schema,
            _ => MatchField::Instance,
        };
        updater.sets.push(SetMatch { regex, field });
    }

    pub(super) fn read_policy(&mut self, command: &TrackedCommand<'_>) {
        let Some(name) = self.required_name(command) else { return };
        let selects = command.get("schema").or(command.get("regex")).is_some();
        let (Some(plugin), true) = (command.owned("plugin"), selects) else {
            return self.omit(format!("storage policy `{name}` requires `plugin`, and either `schema` or `regex`"));
        };
        let Some(policy) = self.parse_record::<StoragePolicy>(command) else { return };
        // ldmsd ignores `regex` if `schema` is specified.
        let regex = if policy.schema.is_none() { policy.regex } else { None };
        let policy = StoragePolicy { name: super::to_hostlist_name(&name), plugin: plugin.into(), regex, ..policy };
        let Some(first) = self.parsed.policies.iter().find(|other| other.name == policy.name) else {
            return self.parsed.policies.push(policy);
        };
        // ldmsd keeps the first policy of a name. An exact repetition loses nothing.
        let added = StoragePolicy { producers: Vec::new(), metrics: Vec::new(), ..first.clone() };
        if added != policy {
            self.omit(format!("an earlier storage policy is also named `{name}`"));
        }
    }

    /// Parses `strgp_prdcr_add` and `strgp_metric_add`, which select the producers and metrics of a storage policy.
    pub(super) fn read_policy_selection(&mut self, command: &TrackedCommand<'_>) {
        let Some(name) = self.required_name(command) else { return };
        let name = super::to_hostlist_name(&name);
        let policy = self.parsed.policies.iter_mut().find(|policy| policy.name == name);
        let regex = command.owned("regex");
        let metric = command.owned("metric");
        let selects = regex.is_some() || metric.is_some();
        let (Some(policy), true) = (policy, selects) else {
            return self
                .omit(format!("this command requires `regex` or `metric`, and an earlier `strgp_add` for `{name}`"));
        };
        policy.producers.extend(regex);
        policy.metrics.extend(metric);
    }
}
