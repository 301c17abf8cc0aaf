//! Lets each change wait for the variables in it. ldmsd expands an unset variable to nothing, so a store would write to
//! another directory if its `env` was refused.

use super::change::Change;
use super::last_applied::LastApplied;
use super::plugins::DaemonPlugins;
use super::subject::Subject;

/// Makes each change follow the `env` commands of its variables, unless the daemon has accepted their values before.
///
/// A daemon that has started from its generated file may refuse `env` too. It has the variables of its current plugins.
pub(super) fn apply(changes: &mut [Change], plugins: &DaemonPlugins<'_>, last_applied: &LastApplied) {
    for index in 0..changes.len() {
        let (earlier, later) = changes.split_at_mut(index + 1);
        let Change { subject: subject @ Subject::Environment(variable), remember: Some(entry), .. } = &earlier[index]
        else {
            continue;
        };
        if last_applied.remembers(entry) || (!last_applied.has_key_of(entry) && plugins.has_read(variable)) {
            continue;
        }
        let mut waiting_plugins = Vec::new();
        for change in later {
            let lacks_store = || waiting_plugins.iter().any(|plugin| change.adds_policy_for(plugin));
            if change.steps.iter().any(|step| step.command.uses_variable(variable)) || lacks_store() {
                change.after.push(subject.clone());
                if let Subject::Plugin(plugin) = &change.subject {
                    waiting_plugins.push(plugin.clone());
                }
            }
        }
    }
}
