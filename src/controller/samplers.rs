//! Passes on what samplers tell: to the groups that collect from them, and to the other instances. Those also hear which
//! samplers aggregators do not hear.

use std::collections::BTreeSet;

use super::Controller;
use super::event::Action;
use super::view::{DaemonViews, ProducerView, SourceView};
use crate::agent::DownReason;
use crate::notation::Name;
use crate::notation::time::Now;

impl Controller {
    /// The [`SourceView`] of a daemon has changed. Has the groups planned that wait for its services or weigh its sets,
    /// and publishes the view to the other instances.
    pub(super) fn tell_of_source(&mut self, daemon: &Name, now: Now) {
        self.plan_collectors_of(daemon, now);
        if self.shard.daemons.is_none() {
            return;
        }
        let source = self.source_to_publish(daemon);
        let before = match source.clone() {
            Some(source) => self.published.insert(daemon.clone(), source),
            None => self.published.remove(daemon),
        };
        if before != source {
            self.actions.push(Action::Publish { daemon: daemon.clone(), source });
        }
    }

    pub(super) fn plan_collectors_of(&mut self, daemon: &Name, now: Now) {
        let collecting = self.site.relations.collected_by(daemon).iter().map(|(group, _)| group);
        let concerned = collecting.filter(|name| {
            let group = self.site.cluster.groups.get(*name);
            group.is_some_and(|group| !group.subscriptions.is_empty() || self.is_balanced_by_sets(group))
        });
        for group in concerned.cloned().collect::<Vec<_>>() {
            self.reweighed.insert(group.clone());
            self.plan_soon(Some(group), (daemon, "has other services or sets"), now);
        }
    }

    /// The view of a sampler for the other instances; `None` if no decision depends on it.
    fn source_to_publish(&self, daemon: &Name) -> Option<SourceView> {
        let source = &self.daemons.own.get(daemon)?.view.source;
        let collecting = self.site.relations.collected_by(daemon).iter();
        let mut groups = collecting.filter_map(|(group, _)| self.site.cluster.groups.get(group));
        let is_waited_for = groups.any(|group| !group.subscriptions.is_empty());
        let is_weighed = self.is_weighed(daemon);
        // When a silent sampler comes back, its aggregators may have to connect to it anew.
        let is_silent = source.down.as_ref().is_some_and(DownReason::is_silence);
        let is_missed =
            self.site.relations.group_of(daemon).is_none() && (is_silent || self.published.contains_key(daemon));
        // It tells whom it does not hear, and also that it hears everybody.
        let is_listening = self.site.group_of(daemon).is_some_and(|group| !group.listeners.is_empty());
        let is_of_interest = is_waited_for || is_weighed || is_missed || is_listening || source.moved_at.is_some();
        is_of_interest.then(|| SourceView {
            down: source.down.clone(),
            is_configured: is_waited_for && source.is_configured,
            services_since: if is_waited_for { source.services_since } else { None },
            moved_at: source.moved_at,
            sets: source.sets.clone().filter(|_| is_weighed),
            unheard: source.unheard.clone(),
        })
    }

    /// Asks samplers for their sets again if an aggregator sees another number of sets than they told. Sets appear and
    /// vanish while a sampler runs, and its counter of commands does not show that.
    pub(super) fn compare_sets(&mut self, aggregator: &Name, now: Now) {
        let Some(group) = self.site.group_of(aggregator).filter(|group| self.is_balanced_by_sets(group)) else {
            return;
        };
        let Some(view) = self.daemons.of(aggregator) else { return };
        let differs = |(name, found): (&Name, &ProducerView)| {
            let producer = group.producers.get(name).filter(|_| found.state().has_sets())?;
            let known = self.daemons.of(&producer.daemon)?.source.sets.as_ref()?;
            (known.load.sets != found.offered).then(|| producer.daemon.clone())
        };
        let samplers: BTreeSet<Name> = view.producers.iter().filter_map(differs).collect();
        for sampler in samplers {
            if let Some(reconciler) = self.daemons.own.get_mut(&sampler) {
                reconciler.request_set_poll(now);
                self.due_daemons.by(&sampler, now.mono, (aggregator, "sees other sets"));
            }
        }
    }
}
