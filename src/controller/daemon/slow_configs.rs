//! Remembers the plugins whose `load` or `config` has outlasted the timeout. A retry with the same limit would fail alike,
//! and block the daemon each time.

use crate::controller::facts::finding::Finding;
use crate::desired::{Change, Subject};
use crate::ldmsd::Command;
use crate::report::catalog::daemon_settings::PluginConfigSlow;
use crate::report::{DownCause, DownReason};
use crate::util::Name;

#[derive(Debug, Default)]
pub(super) struct SlowConfigs(Box<[Name]>);

impl SlowConfigs {
    /// Records the plugin for which an interrupted order was waiting. Returns its finding.
    pub(super) fn on_interrupted(&mut self, changes: &[Change], reason: &DownReason) -> Vec<Finding> {
        let is_awaited = |command: &Command| match reason {
            DownReason::Silent(DownCause::NoAnswer { command: Some(label), .. }) => command.label() == *label,
            // The controller has given up before the agent, and does not know how far the order has come.
            DownReason::Silent(_) => true,
            _ => false,
        };
        let awaited: Vec<&Name> = plugins_set_up(changes, is_awaited).collect();
        let new = awaited.iter().copied().filter(|plugin| !self.0.contains(plugin));
        self.0 = self.0.iter().chain(new).cloned().collect();
        awaited.into_iter().map(finding).collect()
    }

    /// Forgets a plugin whose change has been answered.
    pub(super) fn forget(&mut self, change: &Change) {
        if let Subject::Plugin(plugin) = &change.subject {
            self.0 = self.0.iter().filter(|slow| *slow != plugin).cloned().collect();
        }
    }

    /// Returns a finding for each slow plugin that the changes set up. It is reported only if that is slow again.
    pub(super) fn findings(&self, changes: &[Change]) -> Vec<Finding> {
        plugins_set_up(changes, |_| true).filter(|plugin| self.0.contains(plugin)).map(finding).collect()
    }
}

fn plugins_set_up(changes: &[Change], is_selected: impl Fn(&Command) -> bool) -> impl Iterator<Item = &Name> {
    changes.iter().filter_map(move |change| {
        let Subject::Plugin(plugin) = &change.subject else { return None };
        change.steps.iter().any(|step| step.command.sets_up_plugin() && is_selected(&step.command)).then_some(plugin)
    })
}

fn finding(plugin: &Name) -> Finding {
    let plugin = plugin.clone();
    Finding::new(move |all| PluginConfigSlow { daemons: all.places, plugin: plugin.clone() })
}
