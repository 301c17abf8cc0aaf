//! Tells apart the plugins that the file has given one schema name. The *namesake* is the one whose library has that name.

use std::collections::BTreeSet;

use super::offers::Offers;
use super::round::Round;
use crate::config::model::{Plugin, SamplerGroup};
use crate::util::Name;

impl Round<'_> {
    /// Returns the lists of the plugins other than the namesake, if the namesake's sets are offered or come with theirs.
    pub(super) fn borrowers(&self, schema: &str, offers: &Offers<'_>) -> Option<BTreeSet<u64>> {
        let cluster = &self.site.cluster;
        let all = cluster.plugins.iter().filter(|(_, plugin)| plugin.schema() == Some(schema));
        let (namesakes, others): (Vec<_>, Vec<_>) = all.partition(|(_, plugin)| plugin.plugin == schema);
        if namesakes.is_empty() || others.is_empty() {
            return None;
        }
        let lists_of = |plugins: &[(&Name, &Plugin)]| -> BTreeSet<u64> {
            // LDMS 4.4 names an instance after its library.
            let has = |name: &Name| plugins.iter().any(|(_, own)| own.instance == *name || own.plugin == **name);
            self.lists.reports.lists().plugins(schema).filter(|(name, _)| has(name)).map(|(_, digest)| digest).collect()
        };
        let runs_both = |entry: &SamplerGroup| {
            [&namesakes, &others].iter().all(|plugins| plugins.iter().any(|(key, _)| entry.plugins.contains(key)))
                && entry.daemons.iter().any(|daemon| cluster.is_managed(daemon))
        };
        let own = lists_of(&namesakes);
        let is_expected =
            own.iter().any(|list| offers.lists.contains_key(list)) || cluster.samplers.values().any(runs_both);
        is_expected.then(|| &lists_of(&others) - &own)
    }

    /// Returns the plugin of a list and that of the configured container's list, if they differ.
    pub(super) fn rival_plugins(&self, schema: &str, digest: u64, owner: u64) -> Option<(Name, Name)> {
        let plugin_of = |digest| self.lists.reports.lists().plugins(schema).find(|(_, own)| *own == digest);
        let ((own, _), (other, _)) = plugin_of(digest).zip(plugin_of(owner))?;
        (own != other).then(|| (own.clone(), other.clone()))
    }
}
