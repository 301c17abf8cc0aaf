//! Predicts the effects of plugins that cannot be reloaded, or that depend on another.

use super::{Change, ChangeKind, Consequence, Loss, Object, losses};
use crate::desired::{DaemonConfig, IndexedCluster, PluginWanted, Subject};
use crate::ldmsd::LdmsVersion;
use crate::util::Name;

/// The desired state of one daemon before and after a change.
#[derive(Clone, Copy)]
pub(super) struct Configs<'a> {
    pub(super) was: &'a DaemonConfig,
    pub(super) is: &'a DaemonConfig,
}

impl Configs<'_> {
    /// Returns whether a plugin of the previous configuration can be unloaded on a version.
    fn can_reload(self, instance: &Name, version: LdmsVersion) -> bool {
        let Some(was) = self.was.plugins.get(instance) else { return true };
        // Any store can make way for another library.
        let is_replaced_store =
            self.was.has_policy_for(instance) && self.is.plugins.get(instance).is_none_or(|is| is.plugin != was.plugin);
        is_replaced_store || self.is.can_reload(&was.plugin, &set_names(was), version)
    }

    /// Corrects the effects of a change that would unload a plugin, for the versions that must not do that.
    pub(super) fn assess_unload(
        self,
        instance: &Name,
        is_removed: bool,
        (loss, mut consequences): (Loss, Vec<Consequence>),
    ) -> (Loss, Vec<Consequence>) {
        use Consequence::{AppliedOnLdms44, PluginStaysLoaded, RestartRequired, RestartRequiredOnLdms44};
        match (self.can_reload(instance, LdmsVersion::V45), self.can_reload(instance, LdmsVersion::V44)) {
            (true, true) => {}
            _ if is_removed => consequences.push(PluginStaysLoaded),
            (true, false) => consequences.push(RestartRequiredOnLdms44),
            (false, true) => return (Loss::Nothing, vec![RestartRequired, AppliedOnLdms44]),
            (false, false) => return (Loss::Nothing, vec![RestartRequired]),
        }
        (loss, consequences)
    }

    /// Returns the reloads of the unchanged plugins that read the job set of a plugin which is unloaded.
    pub(super) fn reader_reloads(self, site: &IndexedCluster, daemon: &Name, instance: &Name) -> Vec<Change> {
        let Some(was) = self.was.plugins.get(instance).filter(|_| self.can_reload(instance, LdmsVersion::V45)) else {
            return Vec::new();
        };
        let readers = self.is.job_set_readers(&was.plugin, &set_names(was)).into_iter();
        let unchanged = readers
            .filter(|(name, reader)| self.was.plugins.get(*name).is_some_and(|was| was.configs == reader.configs));
        let reload = |(name, reader): (&Name, &PluginWanted)| {
            let interval_us = reader.schedule.as_ref().and_then(|schedule| u64::try_from(schedule.interval.us()?).ok());
            let loss = losses::of_new_set(site, daemon, interval_us);
            let summary = format!("plugin {name} is reloaded because of plugin {instance}");
            let change = Change::new(ChangeKind::ObjectChanged, loss, &summary);
            let object = Object::of(&Subject::Plugin(name.clone()));
            Change { object, ..change }.stating_loss().causing([Consequence::JobSetRecreated])
        };
        unchanged.map(reload).collect()
    }
}

fn set_names(plugin: &PluginWanted) -> Vec<&str> {
    plugin.option_values("instance").collect()
}
