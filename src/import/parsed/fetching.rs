//! Parses updaters and storage policies, which determine the sets that are fetched and stored.

use super::DaemonParser;
use super::tracked_command::TrackedCommand;
use crate::config::model::{MatchField, SetMatch, StoragePolicy, Updater, UpdaterMode};
use crate::import::Location;
use crate::ldmsd::Verb;
use crate::util::Interval;

/// Where the commands of an updater stand in their file.
pub(super) struct UpdaterSource {
    /// The location of `updtr_add`.
    pub(super) location: Location,
    /// For each expression in the updater's `producers`, the number of producers that were added before it.
    pub(super) reaches: Vec<usize>,
}

impl DaemonParser<'_> {
    pub(super) fn read_updater(&mut self, command: &TrackedCommand<'_>) {
        let Some(name) = self.required_name(command) else { return };
        if command.get("interval").is_none() {
            return self.omit(format!("updater `{name}` has no `interval`"));
        }
        let [push, auto] = ["push", "auto_interval"].map(|word| command.get(word).map(str::to_ascii_lowercase));
        let mode = match (push.as_deref(), auto.as_deref()) {
            (None, None | Some("false")) => UpdaterMode::Pull,
            (None, Some("true")) => UpdaterMode::Auto,
            (Some("onchange"), None | Some("false")) => UpdaterMode::OnChange,
            (Some("true" | "yes"), None | Some("false")) => UpdaterMode::Push,
            _ => {
                return self.omit(format!(
                    "ldmsd rejects updater `{name}`. Write `push=onchange`, `push=true`, `auto_interval=true` or none of them"
                ));
            }
        };
        let Some(updater) = self.parse_record::<Updater>(command) else { return };
        self.updater_positions.entry(name.clone()).or_insert(self.parsed.updaters.len());
        self.parsed.updaters.push(Updater { name: name.into(), mode, producers: Vec::new(), ..updater });
        self.updaters.push(UpdaterSource { location: self.location.clone(), reaches: Vec::new() });
    }

    /// Parses `updtr_prdcr_add` and `updtr_match_add`, which select the producers and sets of an updater.
    pub(super) fn read_updater_selection(&mut self, command: &TrackedCommand<'_>) {
        let name = self.required_name(command).unwrap_or_default();
        let (Some(&position), Some(regex)) = (self.updater_positions.get(&name), command.owned("regex")) else {
            return self.omit(format!("this command requires `regex` and an earlier `updtr_add` for `{name}`"));
        };
        if command.verb == Verb::UpdtrPrdcrAdd {
            self.updaters[position].reaches.push(self.parsed.producers.len());
            return self.parsed.updaters[position].producers.push(regex);
        }
        let field = match command.get("match").map(str::to_ascii_lowercase).as_deref() {
            Some("schema") => MatchField::Schema,
            Some("inst") | None => MatchField::Instance,
            Some(_) => return self.omit("ldmsd rejects this `match`. Write `match=inst` or `match=schema`"),
        };
        self.parsed.updaters[position].sets.push(SetMatch { regex, field });
    }

    /// Reports the schedule in an `updtr_start` that a script sends, if it differs from the one of `updtr_add`.
    pub(super) fn read_sent_schedule(&mut self, name: &str, command: &TrackedCommand<'_>) {
        let [interval, offset] = ["interval", "offset"].map(|word| self.interval_attribute(command, word));
        let is_auto = command.get("auto_interval").map(|word| word.eq_ignore_ascii_case("true"));
        let Some(updater) = self.updater_positions.get(name).map(|position| &self.parsed.updaters[*position]) else {
            return;
        };
        let added_offset = updater.offset.as_ref().map_or(Some(0), Interval::us);
        if interval.is_some_and(|interval| interval.us() != updater.interval.us())
            || offset.is_some_and(|offset| offset.us() != added_offset)
            || is_auto.is_some_and(|is_auto| is_auto != (updater.mode == UpdaterMode::Auto))
        {
            self.omit(format!("`updtr_start` changes the schedule of `{name}`. Move these values to its `updtr_add`"));
        }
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
