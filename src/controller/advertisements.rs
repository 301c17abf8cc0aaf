//! Has daemons advertise themselves anew where aggregators have refused them.
//!
//! An aggregator that still has the former connection to a daemon, be it dead, refuses the new one, and the daemon never
//! repeats what it has advertised ([`crate::ldmsd::operations::advertising`]). Then the aggregator soon has no connection at
//! all, and the daemon has one that is for nobody. Where both go on saying so, the daemon's advertiser is started anew.

use std::collections::BTreeSet;

use super::Controller;
use super::view::DaemonViews;
use crate::notation::time::Now;
use crate::notation::{Name, NameSet};

impl Controller {
    /// Takes note of the daemons to which the aggregators of a group have no connection.
    pub(super) fn note_unheard(&mut self, group: &Name, now: Now) {
        let (Some(planner), Some(aggregators)) = (self.groups.get(group), self.site.cluster.groups.get(group)) else {
            return;
        };
        let mut changed = Vec::new();
        for aggregator in &aggregators.aggregators {
            let Some(own) = self.daemons.own.get_mut(aggregator) else { continue };
            let unheard = if own.is_up() { planner.disconnected_advertisers(&own.view) } else { NameSet::default() };
            if own.view.source.unheard != unheard {
                changed.push((aggregator.clone(), std::mem::replace(&mut own.view.source.unheard, unheard)));
            }
        }
        for (aggregator, before) in changed {
            self.look_at_unheard(&aggregator, &before, now);
            self.tell_of_source(&aggregator, now);
        }
    }

    /// Looks at the daemons to which an aggregator has no connection, except those that are known `before`.
    pub(super) fn look_at_unheard(&mut self, aggregator: &Name, before: &NameSet, now: Now) {
        let Some(view) = self.daemons.of(aggregator) else { return };
        for daemon in view.source.unheard.difference(before).filter(|daemon| self.daemons.own.contains_key(*daemon)) {
            self.due_daemons.by(daemon, now.mono, (aggregator, "has no connection to it"));
        }
    }

    /// The aggregators that a daemon has advertised itself to, and that have no connection to it.
    pub(super) fn deaf_to(&self, daemon: &Name) -> BTreeSet<Name> {
        let groups = self.site.relations.advertises_to(daemon).filter_map(|group| self.site.cluster.groups.get(group));
        let is_deaf =
            |aggregator: &&Name| self.daemons.of(aggregator).is_some_and(|view| view.source.unheard.contains(daemon));
        groups.flat_map(|group| &group.aggregators).filter(is_deaf).cloned().collect()
    }
}
