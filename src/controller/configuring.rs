//! Takes over a changed configuration, or other daemons for this instance: connects to new daemons and lets go of
//! others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::daemon::Reconciler;
use super::effective::{effective, formers, successor};
use super::event::Action;
use super::findings::Place;
use super::group::GroupPlanner;
use super::update_schedule::UpdateSchedule;
use super::view::DaemonViews;
use super::{CheckpointEntries, Controller, Shard};
use crate::agent::{Message, Sections, Target};
use crate::cluster::Cluster;
use crate::desired::Site;
use crate::facts::Fact;
use crate::notation::time::Now;
use crate::notation::words::many;
use crate::notation::{Name, Shared, excerpt, hostlist};

const CONFIGURED: &str = "the configuration has changed, or who has which daemon";

impl Controller {
    /// Takes in the checkpoint of an earlier maestro, or of the instance that had a daemon before.
    pub(super) fn remember(&mut self, mut entries: CheckpointEntries, now: Now) {
        // For the daemons and groups of this instance, its own knowledge is newer than the checkpoint.
        entries.daemons.retain(|name, _| !self.daemons.own.contains_key(name));
        entries.producers.retain(|(group, _), _| !self.groups.contains_key(group));
        self.checkpoint.recall(entries);
        if !self.site.cluster.daemons.is_empty() {
            self.take_daemons(now);
        }
    }

    pub(super) fn configure(&mut self, cluster: Arc<Cluster>, now: Now) {
        self.deaths.forgive();
        self.configured_at = now.mono;
        // Only offsets that the operator has chosen can be too close.
        self.collisions = cluster.collisions();
        let cluster = cluster.in_full();
        if self.reschedule(&cluster, now) {
            self.look_at_groups_anew(now);
            return;
        }
        self.tell_of_missing_standbys(&cluster);
        let renamed = |name: &Name| successor(&cluster, &self.site.cluster.groups.get(name)?.aggregators).cloned();
        self.cuts.keep(&cluster, &renamed);
        self.configured = cluster;
        self.enforce(now);
        self.reweighed = self.groups.keys().cloned().collect();
        self.look_at_groups_anew(now);
        let cluster = &self.configured;
        let managed = cluster.daemons.values().filter(|daemon| daemon.control_endpoint().is_some()).count();
        let producers: usize = cluster.groups.values().map(|group| group.producers.len()).sum();
        self.happened([Fact::news(format!(
            "configuration taken: {} ({managed} managed), {}, {}",
            many(cluster.daemons.len(), "daemon"),
            many(cluster.groups.len(), "aggregator group"),
            many(producers, "producer")
        ))]);
    }

    /// Takes over a configuration in which only the times or options of plugins have changed. Only the daemons that
    /// have these plugins are looked at, so that thousands of them get the change within a second. Returns `false` if
    /// the configuration has to be taken over in full.
    fn reschedule(&mut self, cluster: &Arc<Cluster>, now: Now) -> bool {
        if !Arc::ptr_eq(&self.site.cluster, &self.configured) {
            return false;
        }
        let Some(concerned) = cluster.rescheduled_since(&self.configured) else { return false };
        let concerned: Vec<&Name> = concerned.into_iter().filter(|name| self.daemons.own.contains_key(*name)).collect();
        let told = match concerned.len() {
            0 => "nothing is to be changed".to_owned(),
            count => format!("other plugin options or intervals on {}", many(count, "daemon")),
        };
        self.happened([Fact::news(format!("configuration taken: {told}"))]);
        for daemon in concerned {
            if let Some(reconciler) = self.daemons.own.get_mut(daemon) {
                reconciler.reschedule();
            }
            self.due_daemons.by(daemon, now.mono, "its plugins have other options");
        }
        self.configured = Arc::clone(cluster);
        self.site.reschedule(Arc::clone(cluster));
        true
    }

    /// Lets go of aggregators that have left the configuration and have handed over everything, and of producers whose
    /// shares have taken over.
    pub(super) fn release_idle(&mut self, now: Now) {
        let is_over = |(name, producer): (&Name, &Name)| {
            let group = self.site.cluster.groups.get(name);
            group.is_some_and(|group| group.producers.contains_key(producer)) && !self.runs_in(name, producer)
        };
        let is_released =
            self.drains.leaving().any(|aggregator| !self.has_work(aggregator)) || self.cuts.wholes().any(is_over);
        if is_released {
            self.enforce(now);
        }
    }

    /// Whether a producer runs on any aggregator of its group that is up.
    fn runs_in(&self, group: &Name, producer: &Name) -> bool {
        let mut aggregators = self.site.cluster.groups.get(group).into_iter().flat_map(|group| &group.aggregators);
        aggregators.any(|aggregator| self.daemons.running(aggregator, producer).is_some())
    }

    /// Puts the configuration in force, together with the aggregators that have left it and still hand over their
    /// producers.
    pub(super) fn enforce(&mut self, now: Now) {
        let has_work = |aggregator: &Name| self.has_work(aggregator);
        let (mut cluster, leaving) = effective(&self.configured, &self.site, &has_work);
        if !self.cuts.is_empty() {
            self.cuts.apply(Arc::make_mut(&mut cluster), &|group, producer| self.runs_in(group, producer));
        }
        let before = std::mem::replace(&mut self.site, Site::of(cluster));
        self.schedule = UpdateSchedule::of(&self.site);
        self.drains.configure(&self.site.cluster, &leaving, before.cluster.daemons.is_empty(), now);
        self.daemons.reconfigure(&before, &self.site);
        self.take_groups(&before, now);
        self.retire_advertisers(&before);
        self.forget_who_left();
        self.take_daemons(now);
        let (groups, site) = (&self.groups, &self.site);
        let is_others = |group: &Name| site.cluster.groups.contains_key(group) && !groups.contains_key(group);
        self.checkpoint.revise(site, &self.daemons, &is_others);
    }

    /// Notes the producers of the daemons that had advertised themselves and have left the configuration since `before`:
    /// no aggregator forgets them before it restarts.
    fn retire_advertisers(&mut self, before: &Site) {
        let is_gone = |daemon: &Name| !self.site.cluster.daemons.contains_key(daemon);
        for (name, planner) in &self.groups {
            if before.relations.advertising_to(name).any(is_gone) {
                let known = planner.advertisers(before, name, &self.daemons).into_iter();
                let gone = known.filter(|(daemon, _)| is_gone(daemon)).map(|(_, producer)| producer.clone()).collect();
                self.checkpoint.retire(&self.site, &self.daemons, name, &gone);
            }
        }
    }

    /// Forgets the daemons that have left the configuration, also while no maestro ran, and tells the operator of them.
    fn forget_who_left(&mut self) {
        let is_own = |daemon: &Name| self.daemons.own.contains_key(daemon) || self.shard.has(daemon);
        let (daemons, called): (BTreeSet<Name>, BTreeSet<Name>) =
            self.checkpoint.forget_gone(&self.site.cluster, &is_own).into_iter().unzip();
        if !daemons.is_empty() {
            let (has, is) = if daemons.len() == 1 { ("has", "it is") } else { ("have", "they are") };
            let names = excerpt(&hostlist::fold(&called));
            let what = format!("{names} {has} left the configuration; {is} left as {is}, running until stopped");
            self.happened([Fact::news(what).of(&daemons)]);
        }
    }

    /// Takes the groups whose aggregators this instance has and configures. A renamed group keeps its planner.
    fn take_groups(&mut self, before: &Site, now: Now) {
        let mut planners = std::mem::take(&mut self.groups);
        let planned = before.cluster.groups.iter().filter(|(name, _)| planners.contains_key(*name));
        let formers = formers(&self.site.cluster, planned.map(|(name, group)| (name, group.aggregators.as_slice())));
        for (name, group) in &self.site.cluster.groups {
            let is_own = |aggregator: &Name| self.shard.has(aggregator) && self.site.cluster.is_managed(aggregator);
            if !group.aggregators.iter().any(is_own) {
                continue;
            }
            let known = formers.get(name).and_then(|former| planners.remove(*former));
            let mut planner = known.unwrap_or_else(|| GroupPlanner::new(now));
            planner.configure(group, || self.checkpoint.homes(name));
            self.groups.insert(name.clone(), planner);
            self.due_groups.by(name, now.mono, CONFIGURED);
        }
        for name in planners.keys().filter(|name| !self.groups.contains_key(*name)) {
            // Another instance has the group, and finds for itself what is wrong there.
            self.findings.review(Place::Group(name.clone()), Vec::new(), now);
        }
        self.planned_at.retain(|name, _| self.groups.contains_key(name));
    }

    /// Connects to the daemons that this instance has now, and lets go of those that it no longer has.
    fn take_daemons(&mut self, now: Now) {
        let own = self.site.cluster.daemons.keys().filter(|name| self.has(name));
        let targets: BTreeMap<Name, Shared<Target>> =
            own.filter_map(|name| Some((name.clone(), self.target(name)?.into()))).collect();
        let gone = self.daemons.own.extract_if(.., |name, _| !targets.contains_key(name));
        for (name, known) in gone.collect::<Vec<_>>() {
            if self.site.cluster.daemons.contains_key(&name) {
                // This holds until the instance that has the daemon now publishes its own view.
                self.daemons.report(&name, known.view.source);
            }
            self.due_daemons.set(&name, None, "");
            self.failure_detector.end(&name);
            self.deaths.forget(&name);
            self.findings.review(Place::Daemon(name.clone()), Vec::new(), now);
            if self.published.remove(&name).is_some() {
                self.actions.push(Action::Publish { daemon: name.clone(), source: None });
            }
            self.actions.push(Action::Forget(name));
        }
        // Aggregators first: the first plan of a group waits for all of them, so that it leaves them what they collect.
        let (first, rest): (Vec<_>, Vec<_>) = targets.into_iter().partition(|(_, target)| target.sections.aggregates);
        for (name, target) in first.into_iter().chain(rest) {
            let group = self.site.relations.group_of(&name);
            let mut planner = group.and_then(|group| self.groups.get_mut(group));
            match self.daemons.own.get_mut(&name) {
                Some(known) if known.target == target => {}
                // Only the observed sections differ. The connection is kept, so that the aggregator's producers stay
                // where they are.
                Some(known) if known.target.differs_in_less_sections(&target) => {
                    let message = Message::Attend(target.sections);
                    known.target = target;
                    self.actions.push(Action::Tell { daemon: name.clone(), message });
                }
                known => {
                    self.failure_detector.end(&name);
                    let mut daemon = Reconciler::new(target.clone());
                    if let Some(known) = known {
                        let is_another = !daemon.succeed(known);
                        planner.iter_mut().filter(|_| is_another).for_each(|planner| planner.forget(&name));
                    } else {
                        self.checkpoint.remind(&self.site, &mut daemon);
                    }
                    self.daemons.own.insert(name.clone(), Box::new(daemon));
                    self.actions.push(Action::Connect(target));
                }
            }
            if let Some(daemon) = self.daemons.own.get_mut(&name) {
                daemon.assignment = match group {
                    // It has no assignment to wait for.
                    None => Some(Arc::default()),
                    Some(_) => planner.and_then(|planner| planner.assignment_of(&name)),
                };
            }
            self.due_daemons.by(&name, now.mono, CONFIGURED);
        }
    }

    /// Whether this instance has a daemon. It keeps an aggregator that left the configuration until that aggregator has
    /// handed over its producers.
    fn has(&self, daemon: &Name) -> bool {
        self.shard.has(daemon) || self.drains.leaving().any(|leaving| leaving == daemon)
    }

    fn target(&self, name: &Name) -> Option<Target> {
        let cluster = &self.site.cluster;
        let daemon = cluster.daemons.get(name)?;
        let endpoint = daemon.control_endpoint()?;
        let group = self.site.group_of(name);
        // A former aggregator is observed as one until the producers that it collected are pruned.
        let to_prune = match self.daemons.own.get(name) {
            Some(known) => known.to_prune.clone(),
            None => self.checkpoint.left_behind(&self.site, name),
        };
        let collected = !to_prune.producers.is_empty() || !to_prune.policies.is_empty();
        Some(Target {
            daemon: name.clone(),
            host: daemon.host_of(endpoint).to_owned(),
            port: endpoint.port,
            auth: endpoint.auth.clone(),
            sections: Sections {
                aggregates: group.is_some() || collected,
                samples: !to_prune.plugins.is_empty()
                    || self.is_weighed(name)
                    || !self.site.relations.sampler_groups_of(name).is_empty()
                    || group.is_some_and(|group| !group.plugins.is_empty()),
                advertises: self.site.advertisers.contains_key(name) || !to_prune.advertisers.is_empty(),
                listens: group.is_some_and(|group| !group.listeners.is_empty()) || !to_prune.listeners.is_empty(),
                starts_with: ["memory", "set_memory", "storage_threads", "worker_threads"]
                    .iter()
                    .any(|option| daemon.options.contains_key(*option)),
            },
        })
    }

    /// Takes over which daemons this instance has, and whether it may act.
    pub(super) fn take_shard(&mut self, shard: Shard, now: Now) {
        let shard = self.allowed(shard);
        let before = std::mem::replace(&mut self.shard, shard);
        if before == self.shard {
            return;
        }
        let lost: Vec<Name> = self.daemons.own.keys().filter(|name| !self.has(name)).cloned().collect();
        for name in lost {
            self.checkpoint.forget_what_was_sent(&name);
        }
        let site = self.site.clone();
        self.take_groups(&site, now);
        let resumes = before.is_suspended && !self.shard.is_suspended;
        if resumes {
            // Another instance may have planned these groups meanwhile.
            self.groups.values_mut().for_each(|group| group.reset(now));
        }
        self.take_daemons(now);
        if resumes {
            // The publications of this instance may be gone.
            self.published.clear();
        }
        if !self.shard.is_suspended {
            for name in self.daemons.own.keys().cloned().collect::<Vec<_>>() {
                self.tell_of_source(&name, now);
            }
        }
    }

    /// Tells the operator which groups have no standbys although the settings ask for them.
    fn tell_of_missing_standbys(&mut self, cluster: &Cluster) {
        let lacks = |cluster: &Cluster, name: &Name| {
            let group = cluster.groups.get(name);
            group.is_some_and(|group| group.aggregators.len() > 1 && !group.subscriptions.is_empty())
        };
        let new = cluster.groups.keys().filter(|name| lacks(cluster, name) && !lacks(&self.configured, name));
        for group in new.filter(|_| self.settings.standby).collect::<Vec<_>>() {
            let what = format!("{group} keeps no producers standing by");
            self.happened([Fact::warning(what).because("what it subscribes to would arrive twice")]);
        }
    }
}
