//! Applies the decisions about lists of metrics to the desired state of one aggregator.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use super::containers::{Family, Member, Place, Records, Step};
use super::offers::Offers;
use super::round::{Mode, Round};
use super::steps::Unbound;
use super::{Bindings, DerivedPolicy, Followed};
use crate::config::model::PolicyFilter;
use crate::controller::facts::metric_lists::Shape;
use crate::desired::{Binding, PolicyWanted, derived_from, has_desired_attributes};
use crate::ldmsd::observation::ObservedProducerSet;
use crate::ldmsd::{PluginLibrary, PluginProperty, csv_options};
use crate::util::Name;

/// How long a derived policy outlasts the last set with its list. A reboot of its nodes then needs no new binding.
const UNUSED_POLICY_LIFETIME: Duration = Duration::from_hours(1);

/// The offered sets, each with its producer, by schema.
type SetsBySchema<'a> = HashMap<&'a str, Vec<(&'a Name, &'a ObservedProducerSet)>>;

impl<'a> Round<'a> {
    pub(super) fn run(mut self, configured: &[PolicyWanted]) {
        let Round { observed, assignment, mode, now, .. } = self;
        let is_collected = |producer: &Name| assignment.is_some_and(|own| own.started.contains(producer));
        self.bindings.lookups.retain(|producer, _| mode == Mode::Acting && is_collected(producer), now.mono);
        self.bindings.queries.reset(now.mono);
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
        let live: Vec<Shape> =
            reports.lists().shapes(schema).chain(self.bindings.queries.unreported_shapes(schema)).collect();
        let sought = self.bindings.lookups.sought(name);
        let is_uniform = !self.site.has_unmanaged_sources()
            && sought.is_empty()
            && members.keys().all(Option::is_none)
            && !self.may_open(configured, &live, &table)
            && is_as_recorded(&live, name, &table, &self.records);
        let offers = if is_uniform { Offers::default() } else { self.offers_for(configured, schema, offered()) };

        let selection = &configured.policy.metrics;
        let store = self.config.plugins.get(&configured.instance);
        let mut configs = store.into_iter().flat_map(|store| &store.configs);
        let rolls_over = configs.any(|options| csv_options::rolls_over(options, self.observed.build.line));
        let is_csv = PluginLibrary::named(&configured.library).has(PluginProperty::ChecksCsvOptions);
        let may_pack = selection.is_empty() && is_csv && !self.config.sets_expand_array(configured);
        // The only shape that is live may be that of another partition, so the size must come from an offered set.
        let lacks_size = may_pack
            && live.iter().any(|shape| shape.row_bytes.is_some())
            && !self.records.row_bytes.contains_key(&table);
        let own_shapes = if is_uniform && lacks_size {
            self.offers_for(configured, schema, offered()).shapes()
        } else {
            offers.shapes()
        };
        let family = Family {
            selection,
            keeps_owner: selection.is_empty() && !rolls_over,
            may_pack,
            container: table.trim_suffix(&format!("/{schema}")),
            schema,
            owner_elsewhere: self.lists.owners_elsewhere.get(name).copied(),
            borrowers: self.borrowers(schema, &offers),
            count: &|digest| reports.lists().count(schema, digest),
            members,
            live,
            offers: &offers,
            own_shapes,
            sought,
            names: self.lists.names,
        };
        let hazards = self.hazards(configured, &family);
        let mut steps = family.plan(&mut self.records);
        steps.retain(|place, _| {
            place.is_none_or(|suffix| !self.config.crashing_policies.contains(&suffix.append_to(name)))
        });
        self.hold_hazards(configured, &family, &hazards, &mut steps);
        let has_sets = |step: &Step| {
            step.list().is_none_or(|digest| offers.lists.contains_key(&digest) || offers.unknown().next().is_some())
        };
        let is_bypassed = !is_uniform && !steps.get(&None).is_some_and(has_sets);
        let followed = Followed { is_bypassed, can_bind: self.mode == Mode::Acting, ..Followed::default() };
        let unbound = self.apply(configured, &family, &steps, followed);
        if !is_uniform {
            self.await_sets(&family, &steps, &table);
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
            // A preview shows the result of all steps, in which an outdated policy has changed and is not gone.
            let is_as_desired = self.mode == Mode::Preview
                || has_desired_attributes(self.config, &wanted, found, observed, last_applied);
            let is_in_place =
                is_as_desired || found.container == wanted.policy.container.map(|own| self.config.expand(&own));
            (place, Member { found, is_as_desired, is_in_place, is_own: self.known.contains(&found.name) })
        });
        members.collect()
    }

    pub(super) fn policy_at(&self, configured: &PolicyWanted, place: Place) -> PolicyWanted {
        place.map_or_else(|| configured.clone(), |suffix| self.config.derive_policy(configured, suffix))
    }

    fn offers_for<'o>(&self, configured: &PolicyWanted, schema: &str, offered: &SetsBySchema<'o>) -> Offers<'o> {
        let producers: Vec<String> =
            configured.policy.producers.iter().map(|regex| self.config.expand(regex)).collect();
        let filter = PolicyFilter::new(Some(schema), None, &producers);
        let sets = offered.get(schema).into_iter().flatten().filter(|(producer, _)| filter.matches(schema, producer));
        let reported =
            |set: &str| self.lists.reports.shape_of(schema, set).filter(|_| !self.bindings.queries.is_doubted(set));
        let shape_of = |set: &str| reported(set).or_else(|| self.bindings.listed_shape(set));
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
        let (origin, offers) = (&configured.policy.name, family.offers);
        let owner = steps.get(&None).and_then(|step| step.list());
        let mut unbound = Vec::new();
        self.config.policies.remove(origin);
        for (&place, &step) in steps {
            let mut wanted = self.policy_at(configured, place);
            let name = wanted.policy.name.clone();
            match (step, place) {
                (_, Some(_)) if self.group.stores.contains_key(&name) => continue,
                (Step::Bind(_), _) if self.mode == Mode::Preview => {}
                (Step::Bind(digest), _) => {
                    wanted.binding = self.advance(&Unbound { wanted: &wanted, origin, family, place, digest });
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
                            plugins: digest
                                .zip(owner)
                                .and_then(|(own, owner)| self.rival_plugins(family.schema, own, owner)),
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
