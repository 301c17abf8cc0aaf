//! Keeps the objects of this cluster apart on an aggregator that another cluster has configured before.
//!
//! Both maestros call their updaters, storage policies and plugins the same. So whoever comes second has other names
//! there, which begin with the name of its cluster. The rest of the controller sees these objects without that beginning,
//! and of those of the other cluster only the updaters.

use std::path::Path;

use super::Reconciler;
use crate::agent::{Collected, Observed, Order, Report};
use crate::desired::{Change, Site, is_made_by_maestro};
use crate::facts::Fact;
use crate::ldmsd::{Attribute, Command, Numbering, Verb};
use crate::notation::Name;

impl Reconciler {
    /// Reads the names in what the aggregator tells. `cluster` is the name of this cluster in etcd, or the path of its file.
    /// Returns the news that the aggregator has another cluster.
    pub(in crate::controller) fn strip_name_prefix(
        &mut self,
        report: &mut Report,
        site: &Site,
        cluster: &str,
    ) -> Option<Fact> {
        let mut news = None;
        if let Report::Up { numbering: Numbering::V45, observed, .. } = report
            && let (Some(producers), Some(updaters)) = (&observed.producers, &observed.updaters)
            && (self.beginning.is_none() && self.pid.is_none() && self.cfg_cntr.is_none())
            && site.comes_second(self.name(), producers, updaters)
        {
            let (name, beginning) = (self.name(), beginning_of(cluster));
            let what = format!("{name} has the updaters of another cluster, too");
            let doing = format!("the names of those of this cluster begin with `{beginning}` there");
            news = Some(Fact::news(what).because(doing).of([name]));
            self.beginning = Some(beginning.into());
        }
        let own = self.beginning.as_deref()?;
        match report {
            Report::Up { observed, .. } | Report::Observed { observed, .. } | Report::Done { observed, .. } => {
                read(observed, own);
            }
            Report::Sets { collected: Collected { stored: Some(stored), .. }, .. } => {
                keep_own(stored, own);
            }
            Report::Sets { .. } | Report::Silence(_) | Report::Down { .. } => {}
        }
        news
    }

    /// Writes the names into an order.
    pub(super) fn write_names(&self, order: &mut Order) {
        let Some(own) = self.beginning.as_deref() else { return };
        let mut changes: Vec<Change> = order.changes.to_vec();
        changes.iter_mut().flat_map(|change| &mut change.steps).for_each(|step| write(&mut step.command, own));
        order.changes = changes.into();
    }
}

/// `site_` for the cluster `site` or the file `/etc/maestro/site.yaml`.
fn beginning_of(cluster: &str) -> String {
    let name = Path::new(cluster).file_stem().unwrap_or_default().to_string_lossy();
    let name = name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    format!("{name}_")
}

/// Keeps those objects whose names begin like those of this cluster, without that beginning.
fn keep_own<T, All>(all: &mut All, own: &str)
where
    All: Default + IntoIterator<Item = (Name, T)> + FromIterator<(Name, T)>,
{
    let without = |(name, found): (Name, T)| Some((name.strip_prefix(own)?.into(), found));
    *all = std::mem::take(all).into_iter().filter_map(without).collect();
}

fn read(observed: &mut Observed, own: &str) {
    if let Some(updaters) = &mut observed.updaters {
        let all = std::mem::take(updaters).into_iter().map(|(name, mut found)| {
            let anothers = || if is_made_by_maestro(&name) { format!("_{name}").into() } else { name.clone() };
            found.name = name.strip_prefix(own).map_or_else(anothers, Name::from);
            (found.name.clone(), found)
        });
        *updaters = all.collect();
    }
    if let Some(policies) = &mut observed.policies {
        keep_own(policies, own);
        policies.iter_mut().for_each(|(name, found)| found.name.clone_from(name));
    }
    if let Some(plugins) = &mut observed.plugins {
        keep_own(plugins, own);
        plugins.iter_mut().for_each(|(name, found)| found.name.clone_from(name));
    }
    if let Some(newest) = &mut observed.newest {
        keep_own(newest, own);
    }
}

fn write(command: &mut Command, own: &str) {
    use Verb::{Config, Load, Start, Stop, StrgpAdd, Term};
    let (verb, word) = (command.verb, command.verb.to_string());
    let is_named =
        word.starts_with("updtr_") || word.starts_with("strgp_") || matches!(verb, Load | Config | Start | Stop | Term);
    for (attribute, value) in &mut command.attributes {
        // A storage policy names the instance of its plugin.
        if (*attribute == Attribute::Name && is_named) || (*attribute == Attribute::Plugin && verb == StrgpAdd) {
            value.insert_str(0, own);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_begin_with_the_cluster_on_their_way_out_and_not_on_their_way_in() {
        assert_eq!(beginning_of("/etc/maestro/my site.yaml"), "my-site_");
        let written = |line: &str| {
            let mut command = Command::from_words(line.split(" ")).unwrap();
            write(&mut command, "b_");
            command.to_string()
        };
        for (line, expected) in [
            ("strgp_add name=mem plugin=csv container=c", "strgp_add name=b_mem plugin=b_csv container=c"),
            ("load name=csv plugin=store_csv", "load name=b_csv plugin=store_csv"),
            ("updtr_prdcr_add name=updtr_0 regex=.*", "updtr_prdcr_add name=b_updtr_0 regex=.*"),
            ("prdcr_stop name=node-1", "prdcr_stop name=node-1"),
        ] {
            assert_eq!(written(line), expected);
        }
    }
}
