//! Applies the decisions about lists of metrics to the desired state of one aggregator.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use super::containers::{Family, Member, Place, Records, Step};
use super::offers::Offers;
use super::queries::Awaited;
use super::steps::Unbound;
use super::{Bindings, DerivedPolicy, Followed, ListContext};
use crate::config::model::{AggregatorGroup, PolicyFilter};
use crate::controller::daemon::ReconcileOutcome;
use crate::controller::daemon::known_policies::KnownPolicies;
use crate::controller::daemon::reconnections::Reconnections;
use crate::controller::facts::metric_lists::Shape;
use crate::controller::facts::view::{DaemonView, ProducerView};
use crate::controller::instances::report_table::ReportTable;
use crate::desired::{
    Assignment, Binding, DaemonConfig, IndexedCluster, LastApplied, PolicyWanted, derived_from, has_desired_attributes,
};
use crate::ldmsd::observation::ObservedProducerSet;
use crate::ldmsd::timing::CONNECT_TIME;
use crate::ldmsd::{Observation, PluginLibrary, PluginProperty};
use crate::util::{Name, Now};

/// How long a derived policy outlasts the last set with its list. A reboot of its nodes then needs no new binding.
const UNUSED_POLICY_LIFETIME: Duration = Duration::from_secs(3_600);

/// The offered sets, each with its producer, by schema.
type SetsBySchema<'a> = HashMap<&'a str, Vec<(&'a Name, &'a ObservedProducerSet)>>;

/// One reconciliation of a storing aggregator.
pub(super) struct Round<'a> {
    pub(super) site: &'a IndexedCluster,
    pub(super) daemon: &'a Name,
    pub(super) group: &'a AggregatorGroup,
    pub(super) assignment: Option<&'a Assignment>,
    pub(super) observed: &'a Observation,
    pub(super) view: &'a DaemonView,
    pub(super) last_applied: &'a LastApplied,
    pub(super) known: &'a KnownPolicies,
    pub(super) lists: ListContext<'a>,
    pub(super) is_paused: bool,
    pub(super) now: Now,

    /// The producers whose boosts must wait.
    pub(super) held: BTreeSet<Name>,
    pub(super) records: Records<'a>,
    pub(super) bindings: &'a mut Bindings,
    pub(super) reconnections: &'a mut Reconnections,
    pub(super) config: &'a mut DaemonConfig,
    pub(super) outcome: &'a mut ReconcileOutcome,
}

impl<'a> Round<'a> {
    pub(super) fn run(mut self, configured: &[PolicyWanted]) {
        let Round { observed, assignment, is_paused, now, .. } = self;
        let is_collected = |producer: &Name| assignment.is_some_and(|own| own.started.contains(producer));
        self.bindings.lookups.retain(|producer, _| !is_paused && is_collected(producer), now.mono);
        self.bindings.queries.awaited = Awaited::default();
        self.bindings.followed.clear();
        let offered = LazyCell::new(|| {
            let mut by_schema = SetsBySchema::new();
            for (producer, set) in observed.offered_sets() {
                by_schema.entry(&set.schema).or_default().push((producer, set));
            }
            by_schema
        });
        let unbound: BTreeSet<Name> = configured.iter().flat_map(|wanted| self.follow(wanted, || &offered)).collect();

        let Bindings { attempts, lookups, queries, unused_since, .. } = self.bindings;
        attempts.retain(|policy, _| self.config.policies.get(policy).is_some_and(|wanted| wanted.binding.is_some()));
        unused_since.retain(|policy, _| observed.policies.contains_key(policy));
        lookups.retain(|_, policy| unbound.contains(policy), now.mono);
        if self.reconnections.retain_lookups(|producer| lookups.is_active(producer), observed) {
            let withdrawn = self.assignment.into_iter().flat_map(|own| &own.started);
            for producer in withdrawn.filter(|producer| !self.reconnections.is_restarting(producer)) {
                self.config.keep_started(producer);
            }
        }
        self.config.boosts.retain(|boost| boost.producers.is_disjoint(&self.held));
        lookups.apply_to(&mut self.config.boosts, |producer| self.reconnections.is_restarting(producer));
        if let Some(deadline) = lookups.next_deadline() {
            queries.awaited.producers.extend(lookups.producers().cloned());
            // The directory would lack the sets of a producer that is reconnecting.
            queries.awaited.listing = false;
            queries.awaited.is_urgent = true;
            self.config.is_settled = false;
            self.outcome.requeue_by(deadline);
        }
    }

    /// Replaces a configured policy by its family. Returns the policies that have yet to be bound.
    fn follow<'o>(&mut self, configured: &PolicyWanted, offered: impl Fn() -> &'o SetsBySchema<'o>) -> Vec<Name> {
        let (name, reports) = (&configured.policy.name, self.lists.reports);
        let Some(table) = self.site.cluster.table_of(self.daemon, &configured.policy) else { return Vec::new() };
        let schema = &self.config.expand(configured.policy.schema.as_deref().unwrap_or_default());
        let members = self.members_of(configured);
        let live: Vec<Shape> = reports.lists().shapes(schema).collect();
        let sought = self.bindings.lookups.sought(name);
        let is_uniform = !self.site.has_unmanaged_sources()
            && sought.is_empty()
            && members.keys().all(Option::is_none)
            && is_as_recorded(&live, name, &table, &self.records);
        let offers = if is_uniform { Offers::default() } else { self.offers_for(configured, schema, offered()) };

        let selection = &configured.policy.metrics;
        let store = self.config.plugins.get(&configured.instance);
        let rolls_over = store.is_some_and(|store| store.option_values("rolltype").next().is_some());
        let is_csv = PluginLibrary::named(&configured.library).has(PluginProperty::ChecksCsvOptions);
        let family = Family {
            selection,
            keeps_owner: selection.is_empty() && !rolls_over,
            may_pack: selection.is_empty() && is_csv && !self.config.sets_expand_array(configured),
            container: table.strip_suffix(&format!("/{schema}")).unwrap_or(&table),
            schema,
            owner_elsewhere: self.lists.owners_elsewhere.get(name).copied(),
            members,
            live,
            offers: &offers,
            sought,
            names: self.lists.names,
        };
        let is_sound = has_one_plugin(self.site, reports, schema);
        let steps = if is_sound { family.plan(&mut self.records) } else { family.unchanged(&self.records) };
        let followed = Followed { can_bind: is_sound && !self.is_paused, ..Followed::default() };
        let unbound = self.apply(configured, &family, &steps, followed);
        if is_sound && !is_uniform {
            self.await_sets(&family, &steps, &table);
            let digests = family.digests();
            if digests.len() > 1 && !digests.iter().all(|digest| is_served(&steps, *digest)) {
                self.await_new_connections();
            }
        }
        unbound
    }

    fn members_of(&self, configured: &PolicyWanted) -> BTreeMap<Place, Member<'a>> {
        let Round { observed, last_applied, .. } = *self;
        let name = &configured.policy.name;
        let derived = derived_from(name, observed).filter(|(_, found)| !self.group.stores.contains_key(&found.name));
        let derived = derived.filter_map(|(suffix, found)| Some((Some(suffix), observed.policies.get(&found.name)?)));
        let members = derived.chain(observed.policies.get(name).map(|found| (None, found))).map(|(place, found)| {
            let wanted = self.policy_at(configured, place);
            let is_as_desired = has_desired_attributes(self.config, &wanted, found, observed, last_applied);
            (place, Member { found, is_as_desired, is_own: self.known.contains(&found.name) })
        });
        members.collect()
    }

    fn policy_at(&self, configured: &PolicyWanted, place: Place) -> PolicyWanted {
        place.map_or_else(|| configured.clone(), |suffix| self.config.derive_policy(configured, suffix))
    }

    fn offers_for<'o>(&self, configured: &PolicyWanted, schema: &str, offered: &SetsBySchema<'o>) -> Offers<'o> {
        let producers: Vec<String> =
            configured.policy.producers.iter().map(|regex| self.config.expand(regex)).collect();
        let filter = PolicyFilter::new(Some(schema), None, &producers);
        let sets = offered.get(schema).into_iter().flatten().filter(|(producer, _)| filter.matches(schema, producer));
        let shape_of = |set: &str| self.lists.reports.shape_of(schema, set).or_else(|| self.bindings.listed_shape(set));
        Offers::of(sets.copied(), shape_of)
    }

    /// Writes the steps of a family into the desired state. Returns the policies that have yet to be bound.
    fn apply(
        &mut self,
        configured: &PolicyWanted,
        family: &Family<'_>,
        steps: &BTreeMap<Place, Step>,
        mut followed: Followed,
    ) -> Vec<Name> {
        let (origin, Family { schema, offers, .. }) = (&configured.policy.name, family);
        let mut unbound = Vec::new();
        self.config.policies.remove(origin);
        for (&place, &step) in steps {
            let mut wanted = self.policy_at(configured, place);
            let name = wanted.policy.name.clone();
            match (step, place) {
                (_, Some(_)) if self.group.stores.contains_key(&name) => continue,
                (Step::Bind(digest), _) => {
                    wanted.binding = self.advance(&Unbound { wanted: &wanted, origin, schema, digest, offers });
                    if wanted.binding != Some(Binding::Verified) {
                        unbound.push(name.clone());
                    }
                    if wanted.binding.is_none() {
                        continue;
                    }
                }
                (Step::Run(digest), Some(suffix)) => {
                    if self.has_expired(&name, digest.is_some_and(|digest| family.digests().contains(&digest))) {
                        continue;
                    }
                    if let Some(found) = self.observed.policies.get(&name).filter(|found| found.running) {
                        let sets =
                            digest.and_then(|digest| offers.lists.get(&digest)).into_iter().flat_map(|list| &list.sets);
                        let derived = DerivedPolicy {
                            container: found.container.clone().unwrap_or_default(),
                            is_packed: suffix.is_packed,
                            sets: sets.map(|set| (*set).to_owned()).collect(),
                        };
                        followed.derived.insert(name.clone(), derived);
                    }
                }
                (Step::Run(_), None) => {}
            }
            self.config.policies.insert(name, wanted);
        }
        let found = family.members.values().map(|member| &member.found.name);
        self.config.to_prune.policies.extend(found.filter(|name| !self.config.policies.contains_key(*name)).cloned());
        followed.is_unneeded = !self.config.policies.contains_key(origin) && offers.ready.is_empty();
        self.bindings.followed.insert(origin.clone(), followed);
        unbound
    }

    fn has_expired(&mut self, policy: &Name, has_sets: bool) -> bool {
        if has_sets {
            self.bindings.unused_since.remove(policy);
            return false;
        }
        let end = *self.bindings.unused_since.entry(policy.clone()).or_insert(self.now.mono) + UNUSED_POLICY_LIFETIME;
        self.outcome.requeue_by((self.now.mono < end).then_some(end));
        end <= self.now.mono
    }

    /// Holds the boosts of the upstream aggregators that are about to connect, until the lists of their sets are known.
    fn await_new_connections(&mut self) {
        let group = self.site.relations.group_of(self.daemon);
        let upstream = group.and_then(|group| self.site.aggregators_below(group)).into_iter().flatten();
        for producer in upstream.filter(|producer| self.assignment.is_some_and(|own| own.started.contains(*producer))) {
            let view = self.view.producers.get(producer).filter(|view| view.is_started);
            let until = view.map_or(self.now.mono, |view| view.readiness_since) + CONNECT_TIME;
            if view.is_none_or(|view| view.offered == 0) && self.now.mono < until && !self.is_paused {
                self.held.insert(producer.clone());
                self.bindings.queries.awaited.producers.insert(producer.clone());
                self.bindings.queries.awaited.is_urgent |= view.is_some();
                self.outcome.requeue_by(until);
            }
        }
    }

    /// Notes the queries that show when a list needs a binding, or that a policy has bound to the wrong one.
    fn await_sets(&mut self, family: &Family<'_>, steps: &BTreeMap<Place, Step>, table: &str) {
        let (digests, offers) = (family.digests(), family.offers);
        let is_bound = |member: &Member<'_>| self.records.first_digests.contains_key(&member.found.name);
        let is_served = |digest: u64| is_served(steps, digest);
        let is_at_stake = digests.len() > 1 || self.records.columns.contains_key(table) || !steps.contains_key(&None);
        let is_unproven = is_at_stake && (family.members.is_empty() || !family.members.values().all(is_bound));
        let has_unlisted = offers.unknown().any(|set| self.bindings.queries.listed(set).is_none());

        let awaited = &mut self.bindings.queries.awaited;
        let is_awaited = |(_, shape): &(&str, Option<Shape>)| shape.map_or(is_unproven, |own| !is_served(own.digest));
        let unready = offers.unready.iter().filter(|(_, sets)| sets.iter().any(is_awaited));
        awaited.producers.extend(unready.map(|(producer, _)| (*producer).clone()));
        if is_unproven || !digests.iter().all(|digest| is_served(*digest)) {
            let is_new = |view: &ProducerView| {
                view.is_started && view.offered == 0 && (view.is_connected || view.connection_since.is_none())
            };
            let new = self.view.producers.iter().filter(|(_, view)| is_new(view));
            awaited.producers.extend(new.map(|(producer, _)| producer.clone()));
        }
        let is_silent =
            |member: &Member<'_>| member.found.running && member.found.metrics.is_empty() && !is_bound(member);
        awaited.policies |= is_at_stake && !offers.ready.is_empty() && family.members.values().any(is_silent);
        let mut ready = offers.ready.values().flatten();
        awaited.listing |= ready.any(|(set, _)| self.lists.reports.shape_of(family.schema, set).is_none());
        awaited.has_unlisted |= has_unlisted;
    }
}

fn is_served(steps: &BTreeMap<Place, Step>, digest: u64) -> bool {
    steps.values().any(|step| *step == Step::Run(Some(digest)))
}

/// Returns whether the samplers have one shape, and no record has another. The offered sets then show nothing new.
fn is_as_recorded(live: &[Shape], policy: &Name, table: &str, records: &Records<'_>) -> bool {
    let fits = |recorded: Option<&u64>, value: Option<u64>| recorded.is_none_or(|recorded| Some(*recorded) == value);
    live.first().is_some_and(|shape| {
        live.iter().all(|other| other == shape)
            && fits(records.first_digests.get(policy), Some(shape.digest))
            && fits(records.columns.get(table), Some(shape.digest))
            && fits(records.row_bytes.get(table), shape.row_bytes)
    })
}

/// Returns whether the sets of a schema come from one library. Several under one schema are a mistake in the file.
fn has_one_plugin(site: &IndexedCluster, reports: &ReportTable, schema: &str) -> bool {
    let library_of = |instance: &Name| {
        let plugin =
            site.cluster.plugins.values().find(|plugin| plugin.instance == *instance || plugin.plugin == **instance);
        plugin.map(|plugin| &plugin.plugin)
    };
    reports.lists().plugins(schema).filter_map(library_of).collect::<BTreeSet<_>>().len() <= 1
}
