//! Adds the old and new values to the changes of variables and addresses. They differ between the daemons, so they can be
//! named only after the changes have been merged.

use itertools::Itertools;

use super::{Change, ChangeKind, Comparison, Consequence, Object, ObjectKind, OptionChange, OptionValues};
use crate::config::model::{Cluster, Daemon};
use crate::util::secrets::{hide, is_secret};
use crate::util::{Name, excerpt};

/// The number of daemons whose values a change names.
const MAX_EXAMPLES: usize = 3;

/// The options of a plugin that identify its rows, each with the consequence of a new value.
const IDENTITY: [(&str, Consequence); 3] = [
    ("instance", Consequence::SetsRenamed),
    ("producer", Consequence::ProducerNameChanges),
    ("component_id", Consequence::ComponentIdChanges),
];

impl Comparison<'_> {
    pub(super) fn with_values(&self, change: Change) -> Change {
        match (&change.kind, change.object.clone()) {
            (ChangeKind::AddressChanged, _) => {
                let change = self.naming(change, "address", Daemon::control_address);
                self.naming(change, "auth", |daemon| Some(daemon.control_endpoint()?.auth.in_effect().name.to_string()))
            }
            (kind, Some(Object { kind: ObjectKind::EnvironmentVariable, name }))
                if *kind != ChangeKind::ObjectRemoved =>
            {
                let effects = self.effects_on_identity(&change, &name);
                let is_shown = *kind == ChangeKind::ObjectChanged && !is_secret(&name);
                let value = |daemon: &Daemon| Some(hide(daemon.environment.get(&name)?, is_secret));
                if is_shown { self.naming(change, &name, value) } else { change }.causing(effects)
            }
            _ => change,
        }
    }

    /// Adds the values that the daemons of a change have before and after it to the first sentence.
    fn naming(&self, mut change: Change, option: &str, value: impl Fn(&Daemon) -> Option<String>) -> Change {
        let of = |cluster: &Cluster, daemon: &Name| value(cluster.daemons.get(daemon)?);
        let pair = |daemon| Some((daemon, of(&self.before.cluster, daemon)?, of(&self.after.cluster, daemon)?));
        let all: Vec<_> = change.daemons.iter().filter_map(pair).filter(|(_, old, new)| old != new).collect();
        let Some((_, old, new)) = all.first() else { return change };
        let is_uniform = all.iter().all(|(_, other_old, other_new)| (other_old, other_new) == (old, new));
        let text = if is_uniform {
            format!("{} -> {}", excerpt(old), excerpt(new))
        } else {
            let examples = all.iter().take(MAX_EXAMPLES);
            let examples = examples.map(|(daemon, old, new)| format!("{daemon}: {} -> {}", excerpt(old), excerpt(new)));
            let more = (all.len() > MAX_EXAMPLES).then(|| format!("and {} more", all.len() - MAX_EXAMPLES));
            examples.chain(more).join(", ")
        };
        let values = is_uniform.then(|| OptionValues { old: Some(old.clone()), new: Some(new.clone()) });
        change.options.push(OptionChange { name: option.to_owned(), values });
        let end = change.text.find(". ").unwrap_or(change.text.len() - 1);
        change.text.insert_str(end, &format!(" ({text})"));
        change
    }

    /// Returns what a new value of a variable changes in the rows, judged by the plugins of the change's first daemon.
    fn effects_on_identity(&self, change: &Change, variable: &str) -> Vec<Consequence> {
        let Some(daemon) = change.daemons.first() else { return Vec::new() };
        let (config, reference) = (super::objects::config(self.after, daemon), format!("${{{variable}}}"));
        let uses = |option| {
            config.plugins.values().any(|one| one.option_values(option).any(|value| value.contains(&reference)))
        };
        IDENTITY.into_iter().filter(|(option, _)| uses(option)).map(|(_, effect)| effect).collect()
    }
}
