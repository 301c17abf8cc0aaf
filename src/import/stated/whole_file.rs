//! Remarks on a whole file: what it leaves out or leaves to others, and maestro does otherwise.

use super::{Reader, Stated, StatedPlugin, variables};
use crate::cluster::{Updater, UpdaterMode};
use crate::ldmsd::Verb;

/// Variables that need no definition: every shell has the first, and the second is zero if it is missing.
const KNOWN_VARIABLES: [&str; 2] = ["HOSTNAME", "LDMS_COMPONENT_ID"];

impl Reader<'_> {
    pub(super) fn raise_doubts(&mut self) {
        self.find_stores();
        self.remark_on_what_stands_still();
        self.remark_on_missing_offsets();
        self.remark_on_idle_stores();
        self.remark_on_idle_updaters();
        self.remark_on_foreign_variables();
    }

    /// Remarks on updaters that get an offset: without one, ldmsd has them fetch while the samplers sample.
    fn remark_on_missing_offsets(&mut self) {
        let lacks_offset = |updater: &Updater| updater.offset.is_none() && updater.mode == UpdaterMode::Pull;
        if self.stated.updaters.iter().any(lacks_offset) {
            let text = "an updater has no `offset`. maestro will schedule the updater about 150 ms after its \
                        producers are updated";
            self.remarks.add(&self.stated.place, text);
        }
    }

    /// Finds the stores of policies that name a library, as `dump_cfg` writes them.
    fn find_stores(&mut self) {
        let Stated { policies, plugins, .. } = &mut self.stated;
        for policy in policies {
            let mut of_library = plugins.iter().filter(|plugin| plugin.library == *policy.plugin);
            let is_instance = plugins.iter().any(|plugin| plugin.instance == policy.plugin);
            if let (false, Some(only), None) = (is_instance, of_library.next(), of_library.next()) {
                policy.plugin.clone_from(&only.instance);
            }
        }
    }

    /// Remarks on what the file adds and never starts, since maestro starts everything. Another aggregator may have
    /// started a producer.
    fn remark_on_what_stands_still(&mut self) {
        let Reader { stated, remarks, started, .. } = self;
        let is_started = |verb, name: &str| started.contains(&(verb, name.to_owned()));
        for stated in &mut stated.producers {
            stated.is_started = is_started(Verb::PrdcrAdd, &stated.producer.name);
        }
        let mut look_at = |verb, kind: &str, name: &str| {
            if !is_started(verb, name) {
                remarks
                    .add(&stated.place, format!("{kind} `{name}` is added but never started. maestro will start it"));
            }
        };
        stated.updaters.iter().for_each(|updater| look_at(Verb::UpdtrAdd, "updater", &updater.name));
        stated.policies.iter().for_each(|policy| look_at(Verb::StrgpAdd, "storage policy", &policy.name));
    }

    /// Remarks on stores that no policy uses, since the YAML has no place for them.
    fn remark_on_idle_stores(&mut self) {
        let Reader { stated, remarks, .. } = self;
        let is_used = |plugin: &StatedPlugin| stated.policies.iter().any(|policy| policy.plugin == plugin.instance);
        for plugin in stated.plugins.iter().filter(|plugin| plugin.is_store() && !is_used(plugin)) {
            remarks.omit(&stated.place, format!("no storage policy uses store plugin `{}`", plugin.instance));
        }
    }

    /// Remarks on updaters without producers, since an updater of the YAML hangs below them.
    fn remark_on_idle_updaters(&mut self) {
        let Reader { stated, remarks, updaters, .. } = self;
        if stated.producers.is_empty() && stated.listeners.is_empty() {
            for (updater, place) in stated.updaters.drain(..).zip(updaters) {
                remarks.omit(place, format!("updater `{}` has no producers", updater.name));
            }
        }
    }

    /// Remarks on variables that the file does not define: they come from wherever the daemon is started.
    fn remark_on_foreign_variables(&mut self) {
        let Reader { stated, remarks, .. } = self;
        let values = stated.plugins.iter().flat_map(|plugin| &plugin.configs).flatten();
        for (_, value) in values {
            for name in value.iter().flat_map(|value| variables::names_in(value)) {
                if !KNOWN_VARIABLES.contains(&name) && !stated.environment.contains_key(name) {
                    let text = format!(
                        "`${{{name}}}` is not defined in this daemon's configuration. Keep the variable in the \
                         environment that starts this ldmsd, or define it under `environment`"
                    );
                    remarks.add(&stated.place, text);
                }
            }
        }
    }
}
