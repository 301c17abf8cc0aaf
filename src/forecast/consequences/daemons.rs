//! Daemons that come and go, and daemons that get another name or another address. Aggregators that come and go are the
//! business of `aggregators`.

use std::collections::BTreeMap;

use super::{Load, Loss, differing};
use crate::notation::NameSet;

impl Load<'_> {
    pub(super) fn compare_daemons(&mut self) {
        let Load { before, after, .. } = *self;
        let new = after.cluster.daemons.values().filter(|daemon| !before.cluster.daemons.contains_key(&daemon.name));
        let mut new_at: BTreeMap<_, _> =
            new.clone().filter_map(|daemon| Some((daemon.address()?, &daemon.name))).collect();
        let mut former_names = Vec::new();
        for (name, was) in &before.cluster.daemons {
            let Some(is) = after.cluster.daemons.get(name) else {
                if let Some(other) = was.address().and_then(|address| new_at.remove(&address)) {
                    former_names.push(name);
                    self.renamed.insert(other.clone());
                } else if before.relations.group_of(name).is_none() {
                    self.say(
                        [name],
                        Loss::Data,
                        "out of the configuration: no longer collected, and left sampling until stopped",
                    );
                }
                continue;
            };
            for option in differing(&was.options, &is.options) {
                let what = format!("another {option}, which takes effect at a start with a newly generated file");
                self.say([name], Loss::Nothing, &what);
            }
            let what = match (was.address(), is.address()) {
                (was, is) if was == is => continue,
                (_, None) => "no longer configured by maestro, and left running",
                (None, _) => "configured by maestro from now on",
                _ => {
                    "another address or authentication: collected as before until that answers; an ldmsd that stays at the former address goes on until stopped"
                }
            };
            self.say([name], Loss::Nothing, what);
        }
        for name in new.map(|daemon| &daemon.name).filter(|name| after.relations.group_of(name).is_none()) {
            let above: NameSet = after.relations.groups_above(name).cloned().collect();
            let by = if above.is_empty() { "no aggregator".to_owned() } else { above.folded() };
            self.say((!self.renamed.contains(name)).then_some(name), Loss::Nothing, &format!("new, collected by {by}"));
        }
        // The plugins go on as they were configured under the former name.
        let samples = self.renamed.iter().any(|name| after.should_sample(name));
        let data = if samples { "; the data keep the former names until the daemons restart" } else { "" };
        self.say(former_names.clone(), Loss::Nothing, &format!("called {} from now on{data}", self.renamed.excerpt()));
        self.renamed.extend(former_names.into_iter().cloned());
    }
}
