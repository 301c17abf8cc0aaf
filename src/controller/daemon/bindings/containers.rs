//! Decides which policies store the lists of metrics of one configured policy, and in which containers.
//!
//! The configured container belongs to one list, its *owner*. Every other list gets a derived policy and container.
//! The owner never changes, unless the store starts a new file for each policy, or the policy selects its `metrics`.
//!
//! A policy is kept if it is known to be bound to its list, or if no other list exists. Otherwise it is removed, and
//! added again with a binding. Without a recorded owner, a running policy is left alone until its list is known.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::offers::Offers;
use crate::controller::facts::copies::{Columns, digest_of_names};
use crate::controller::facts::metric_lists::Shape;
use crate::desired::{Suffix, is_narrowed};
use crate::ldmsd::observation::ObservedPolicy;
use crate::util::Name;

/// The most policies for one configured policy. ldmsd tests each of them at each lookup.
const MAX_LISTS: usize = 8;

/// A policy of a family: `None` for the configured one.
pub(super) type Place = Option<Suffix>;

/// What the checkpoint records about the stores of a daemon.
pub(super) struct Records<'a> {
    pub(super) first_digests: &'a mut BTreeMap<Name, u64>,
    pub(super) columns: &'a mut Columns,
    pub(super) row_bytes: &'a mut BTreeMap<String, u64>,
}

/// A configured storage policy on one aggregator, with those that are derived from it.
pub(super) struct Family<'a> {
    /// The configured `metrics`.
    pub(super) selection: &'a [String],
    /// Whether the configured container can never take other columns.
    pub(super) keeps_owner: bool,
    /// Whether arrays of different lengths can be given one column each.
    pub(super) may_pack: bool,
    /// `PATH/CONTAINER`.
    pub(super) container: &'a str,
    pub(super) schema: &'a str,
    /// The owner on another member of the group.
    pub(super) owner_elsewhere: Option<u64>,
    /// The lists of the plugins that have borrowed the schema's name. `None` if no sampler runs its namesake beside them.
    pub(super) borrowers: Option<BTreeSet<u64>>,
    /// Counts the sets with a list in the whole cluster.
    pub(super) count: &'a dyn Fn(u64) -> usize,
    pub(super) members: BTreeMap<Place, Member<'a>>,
    /// The shapes on the samplers that are running, whichever aggregator they reach.
    pub(super) live: Vec<Shape>,
    pub(super) offers: &'a Offers<'a>,
    /// The shapes of the sets that are offered to the policy. Empty while they can show nothing new.
    pub(super) own_shapes: Vec<Shape>,
    /// The lists whose producer is reconnecting, and so offers nothing for a moment.
    pub(super) sought: BTreeSet<u64>,
    /// The names of the metrics that have been read, by digest.
    pub(super) names: &'a BTreeMap<u64, Vec<String>>,
}

/// A policy that the daemon has.
pub(super) struct Member<'a> {
    pub(super) found: &'a ObservedPolicy,
    pub(super) is_as_desired: bool,
    /// Whether it writes to the container of its place. After an edit, it may still have the previous one.
    pub(super) is_in_place: bool,
    /// Whether maestro has created the policy, which then reports the metrics of a recent set.
    pub(super) is_own: bool,
}

/// What becomes of one policy. A member without a step is removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// The policy is added, or kept, like any other. It has this list, if that is known.
    Run(Option<u64>),
    /// The policy must be bound to this list.
    Bind(u64),
}

impl Step {
    pub(super) fn list(self) -> Option<u64> {
        match self {
            Step::Run(digest) => digest,
            Step::Bind(digest) => Some(digest),
        }
    }
}

impl Family<'_> {
    /// Returns the step of each policy that should exist.
    pub(super) fn plan(&self, records: &mut Records<'_>) -> BTreeMap<Place, Step> {
        let digests = self.digests();
        let bound: BTreeMap<Place, u64> =
            self.members.keys().filter_map(|place| Some((*place, self.bound_list(*place, records)?))).collect();
        let lacks_names = |digest: &u64| !self.names.contains_key(digest) && !bound.values().any(|own| own == digest);
        // A policy with `metrics` skips a set that lacks one, and would bind to the next set instead.
        if digests.is_empty() || (digests.len() > 1 && !self.selection.is_empty() && digests.iter().any(lacks_names)) {
            return self.unchanged(records);
        }
        let owner = self.owner(&digests, &bound, records);
        let is_undecided = self.members.get(&None).is_some_and(Member::may_have_stored) && self.keeps_owner;
        if owner.is_none() && digests.len() > 1 && is_undecided {
            return self.unchanged(records);
        }
        let owner = owner.or_else(|| self.choose_owner(&digests, records));

        let mut steps = BTreeMap::new();
        let mut lists: Vec<u64> = bound.values().copied().filter(|digest| !digests.contains(digest)).collect();
        lists.extend(&digests);
        // The limit spares the owner, and never takes the policy from a list that has one.
        let is_spared = |digest: u64| owner == Some(digest) || bound.values().any(|own| *own == digest);
        lists.sort_by_cached_key(|digest| (!is_spared(*digest), Reverse(self.size(*digest))));
        let mut taken = 0;
        for digest in lists {
            let place = self.place_of(digest, owner, records);
            if steps.contains_key(&place) || (taken >= MAX_LISTS && !is_spared(digest)) {
                continue;
            }
            if let Some(step) = self.step(place, digest, bound.get(&place).copied(), &digests) {
                self.record_table(place, digest, owner, records);
                steps.insert(place, step);
            }
            // After a restart, the sets of a list that has been stored here may arrive last.
            taken +=
                usize::from(steps.contains_key(&place) || records.columns.get(&self.table_of(place)) == Some(&digest));
        }
        for (place, member) in self.members.iter().filter(|(_, member)| member.is_as_desired) {
            let stays = match bound.get(place) {
                // It stores its list until the policy that is in the way of its successor is gone.
                Some(digest) => {
                    let successor = self.place_of(*digest, owner, records);
                    place.is_some() && self.members.contains_key(&successor) && !steps.contains_key(&successor)
                }
                // Its nodes are down, and its record is lost.
                None => member.may_have_stored() && place.is_some_and(|own| !digests.iter().any(|d| own.is_for(*d))),
            };
            if stays {
                steps.entry(*place).or_insert(Step::Run(bound.get(place).copied()));
            }
        }
        steps
    }

    /// Returns the steps that leave the family as it is. The configured policy starts unless its list may be another.
    pub(super) fn unchanged(&self, records: &Records<'_>) -> BTreeMap<Place, Step> {
        let kept = self.members.iter().filter(|(place, member)| {
            member.is_as_desired || (place.is_none() && self.members.len() == 1 && !is_narrowed(member.found))
        });
        let mut steps: BTreeMap<Place, Step> = kept
            .map(|(place, member)| (*place, Step::Run(records.first_digests.get(&member.found.name).copied())))
            .collect();
        if self.members.is_empty() && self.borrowers.is_none() && !(self.keeps_owner && self.has_derived_table(records))
        {
            steps.insert(None, Step::Run(None));
        }
        steps
    }

    /// Returns the known lists that the policy can store.
    pub(super) fn digests(&self) -> BTreeSet<u64> {
        let has_selection = |digest: &u64| {
            self.names.get(digest).is_none_or(|names| self.selection.iter().all(|metric| names.contains(metric)))
        };
        self.shapes().map(|shape| shape.digest).chain(self.sought.iter().copied()).filter(has_selection).collect()
    }

    /// Returns the number of sets with a list.
    fn size(&self, digest: u64) -> usize {
        self.offers.lists.get(&digest).map_or_else(|| (self.count)(digest), |list| list.sets.len())
    }

    pub(super) fn shapes(&self) -> impl Iterator<Item = Shape> {
        self.live.iter().chain(self.offers.lists.values().flat_map(|list| &list.shapes)).copied()
    }

    /// Returns whether a policy that starts for all its producers can meet only this list.
    fn is_alone(&self, digest: u64, digests: &BTreeSet<u64>) -> bool {
        digests.iter().eq([&digest]) && self.offers.unknown().next().is_none()
    }

    fn step(&self, place: Place, digest: u64, bound: Option<u64>, digests: &BTreeSet<u64>) -> Option<Step> {
        let run = Step::Run(Some(digest));
        let Some(member) = self.members.get(&place) else {
            let is_offered = self.offers.lists.contains_key(&digest) || self.sought.contains(&digest);
            return if self.is_alone(digest, digests) { Some(run) } else { is_offered.then_some(Step::Bind(digest)) };
        };
        if is_narrowed(member.found) {
            Some(Step::Bind(digest))
        } else if self.contradicts(member, digest, bound.is_some()) {
            None
        } else if member.is_as_desired {
            bound.map_or(digests.iter().eq([&digest]), |bound| bound == digest).then_some(run)
        } else {
            self.is_alone(digest, digests).then_some(run)
        }
    }

    /// Returns whether a member reports other metrics than a list has. It may have bound to the last copy of a set whose
    /// node has since booted with that list. Until the names have been read, it must differ from all other lists.
    pub(super) fn contradicts(&self, member: &Member<'_>, digest: u64, is_verified: bool) -> bool {
        let ObservedPolicy { name, metrics, .. } = member.found;
        if !member.is_own || metrics.is_empty() || !self.selection.is_empty() {
            return false;
        }
        let others = self.members.values().map(|other| other.found).filter(|other| other.name != *name);
        match self.names.get(&digest) {
            Some(names) => names != metrics,
            None => {
                !is_verified && others.map(|other| &other.metrics).chain(self.names.values()).any(|own| own == metrics)
            }
        }
    }

    /// Returns the list to which a member is bound: from the record, or from the metrics that it reports.
    fn bound_list(&self, place: Place, records: &mut Records<'_>) -> Option<u64> {
        let member @ Member { found, is_own, .. } = self.members.get(&place).filter(|own| !is_narrowed(own.found))?;
        if let Some(digest) = records.first_digests.get(&found.name) {
            return Some(*digest);
        }
        if found.metrics.is_empty() || !self.selection.is_empty() {
            return None;
        }
        let fits = |shape: &Shape| shape.may_have(&found.metrics, self.names);
        let fitting: BTreeSet<u64> = self.shapes().filter(fits).map(|shape| shape.digest).collect();
        let digest =
            *fitting.first().filter(|digest| fitting.len() == 1 && !self.contradicts(member, **digest, false))?;
        let is_expected = records.columns.get(&self.table_of(place)) == Some(&digest);
        (*is_own || is_expected || self.names.contains_key(&digest)).then(|| {
            records.first_digests.insert(found.name.clone(), digest);
            digest
        })
    }

    /// Returns the owner, if the record or the configured policy shows it.
    fn owner(&self, digests: &BTreeSet<u64>, bound: &BTreeMap<Place, u64>, records: &mut Records<'_>) -> Option<u64> {
        let running = bound.get(&None).copied();
        if !self.keeps_owner {
            return digests.first().copied().filter(|first| self.is_alone(*first, digests)).or(running);
        }
        let recorded = records.columns.get(&self.table_of(None)).copied();
        let Some(member) = self.members.get(&None).filter(|member| member.is_as_desired) else { return recorded };
        // No set has the policy's list any more, so only the names are known. They stand in until such a set returns.
        let by_names = || digest_of_names(&member.found.metrics);
        let owner = match running {
            Some(running) if recorded.is_none_or(|recorded| recorded != running && recorded == by_names()) => running,
            None if recorded.is_none() && self.refuses_all(member) => by_names(),
            _ => recorded?,
        };
        records.columns.insert(self.table_of(None), owner);
        Some(owner)
    }

    /// Returns whether a member is bound to a list that no known set has. Someone else's policy may select metrics.
    fn refuses_all(&self, member: &Member<'_>) -> bool {
        let taken = &member.found.metrics;
        let is_refused = |shape: Shape| match (self.names.get(&shape.digest), member.is_own) {
            _ if self.has_derived_policy(shape.digest) => true,
            (Some(names), true) => names != taken,
            (Some(names), false) => !taken.iter().all(|metric| names.contains(metric)),
            (None, _) => false,
        };
        !taken.is_empty() && self.offers.unknown().next().is_none() && self.shapes().all(is_refused)
    }

    /// Chooses the owner of a container without rows. The only list becomes the owner once the policy has met it.
    fn choose_owner(&self, digests: &BTreeSet<u64>, records: &mut Records<'_>) -> Option<u64> {
        let had_table = |digest| records.columns.contains_key(&self.table_of(Some(Suffix::new(digest, false))));
        let is_unused = !self.members.get(&None).is_some_and(Member::may_have_stored);
        let gives_way = |digest| is_unused && self.borrowers.as_ref().is_some_and(|lists| lists.contains(&digest));
        let is_derived = |digest: u64| {
            gives_way(digest) || self.has_derived_policy(digest) || (self.keeps_owner && had_table(digest))
        };
        let elsewhere = self.owner_elsewhere.filter(|_| self.keeps_owner && is_unused);
        if let (None, [only]) = (elsewhere, Vec::from_iter(digests).as_slice()) {
            return (!is_derived(**only)).then_some(**only);
        }
        let offered = self.offers.lists.iter().filter(|(digest, _)| digests.contains(digest) && !is_derived(**digest));
        let most_common = offered.max_by_key(|(_, list)| list.sets.len()).map(|(digest, _)| *digest);
        let owner = elsewhere.or(most_common)?;
        if self.keeps_owner {
            records.columns.insert(self.table_of(None), owner);
        }
        Some(owner)
    }

    fn has_derived_policy(&self, digest: u64) -> bool {
        self.members
            .iter()
            .any(|(place, member)| member.is_in_place && place.is_some_and(|suffix| suffix.is_for(digest)))
    }

    fn place_of(&self, digest: u64, owner: Option<u64>, records: &Records<'_>) -> Place {
        let plain = (owner != Some(digest)).then(|| Suffix::new(digest, false));
        let packed = Some(Suffix::new(digest, true));
        let mut sizes = self.row_sizes(digest);
        sizes.extend(self.recorded_size(plain, digest, records));
        let was_packed = self.members.get(&packed).is_some_and(|member| member.is_in_place)
            || records.columns.contains_key(&self.table_of(packed));
        if self.may_pack && (was_packed || sizes.len() > 1) { packed } else { plain }
    }

    fn recorded_size(&self, place: Place, digest: u64, records: &Records<'_>) -> Option<u64> {
        let table = self.table_of(place);
        records.row_bytes.get(&table).copied().filter(|_| records.columns.get(&table) == Some(&digest))
    }

    /// Returns the sizes of the rows with a list. Nodes that another policy or aggregator stores do not count.
    fn row_sizes(&self, digest: u64) -> BTreeSet<u64> {
        self.own_shapes.iter().filter(|shape| shape.digest == digest).filter_map(|shape| shape.row_bytes).collect()
    }

    /// Records the layout of the table that a policy is about to write, or is known to write.
    fn record_table(&self, place: Place, digest: u64, owner: Option<u64>, records: &mut Records<'_>) {
        if !self.selection.is_empty() {
            return;
        }
        if place.is_some() && owner == Some(digest) {
            // The configured container may have the first rows.
            records.columns.entry(self.table_of(None)).or_insert(digest);
        }
        let table = self.table_of(place);
        if (place.is_some() || !self.keeps_owner) && records.columns.insert(table.clone(), digest) != Some(digest) {
            records.row_bytes.remove(&table);
        }
        let is_sized = self.may_pack && !place.is_some_and(|suffix| suffix.is_packed);
        if is_sized
            && records.columns.get(&table) == Some(&digest)
            && let Some(size) = self.row_sizes(digest).first()
        {
            records.row_bytes.entry(table).or_insert(*size);
        }
    }

    pub(super) fn table_of(&self, place: Place) -> String {
        let Family { container, schema, .. } = *self;
        format!("{container}{}/{schema}", place.map_or_default(|suffix| suffix.to_string()))
    }

    /// Returns whether the daemon has ever had a derived policy for the container.
    fn has_derived_table(&self, records: &Records<'_>) -> bool {
        let Family { container, schema, .. } = *self;
        let containers = records.columns.keys().filter_map(|table| table.strip_suffix(schema)?.strip_suffix('/'));
        containers.filter_map(Suffix::split).any(|(origin, _)| origin == container)
    }
}

impl Member<'_> {
    fn may_have_stored(&self) -> bool {
        self.is_as_desired && (self.found.running || !self.found.metrics.is_empty())
    }
}
