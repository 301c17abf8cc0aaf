//! Records the write-only attributes of producers and updaters, which no daemon reports.
//!
//! Most of the thousands of producers have the same attributes. These are stored once, and only the exceptions are
//! stored by name. The checkpoint thus stays small, and does not change when a producer with the usual attributes is
//! added.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::config::{DaemonConfig, ProducerWanted};
use crate::config::model::{Producer, Updater, UpdaterMode, configured_hint_delay};
use crate::util::HasVariable;
use crate::util::{Name, NameSet, Permission};

/// The attributes of a producer or an updater that no daemon reports.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct WriteOnlyAttributes {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) perm: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) cache_ip: Option<bool>,
    /// Which limits were set. A daemon reports their values, but not whether they are its own defaults.
    #[serde(skip_serializing_if = "LimitFlags::is_none")]
    pub(super) limits: LimitFlags,
    /// A digest of an updater's set expressions, if they contain variables. A daemon reports only the expanded text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) variable_sets: Option<u32>,
    /// The delay of an `auto` updater, if the environment sets one. A daemon reads it when it starts the updater.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) hint_delay_us: Option<u32>,
    /// Whether a producer was added without `auth`. LDMS 4.4 does not report the domain.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_default_auth: bool,
}

/// Which of a producer's limits were set explicitly. For the others, a daemon can have defaults of its own.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct LimitFlags {
    pub(super) rail: bool,
    pub(super) quota: bool,
    pub(super) rx_rate: bool,
}

impl LimitFlags {
    fn of(producer: &Producer) -> LimitFlags {
        let Producer { rail, quota, rx_rate, .. } = producer;
        LimitFlags { rail: rail.is_some(), quota: quota.is_some(), rx_rate: rx_rate.is_some() }
    }

    pub(super) fn and(self, other: LimitFlags) -> LimitFlags {
        LimitFlags {
            rail: self.rail || other.rail,
            quota: self.quota || other.quota,
            rx_rate: self.rx_rate || other.rx_rate,
        }
    }

    fn is_none(&self) -> bool {
        *self == LimitFlags::default()
    }
}

impl WriteOnlyAttributes {
    pub(super) fn of_producer(wanted: &ProducerWanted) -> WriteOnlyAttributes {
        let producer = &wanted.producer;
        let perm = producer.perm.map(|Permission(bits)| bits);
        WriteOnlyAttributes {
            perm,
            cache_ip: producer.cache_ip,
            limits: LimitFlags::of(producer),
            variable_sets: None,
            hint_delay_us: None,
            has_default_auth: wanted.auth.is_none(),
        }
    }

    pub(super) fn of_updater(updater: &Updater, config: &DaemonConfig) -> WriteOnlyAttributes {
        let variable_sets = updater.sets.iter().any(|set| set.regex.has_variable()).then(|| {
            let text: String = updater.sets.iter().flat_map(|set| [set.field.word(), "=", &set.regex, " "]).collect();
            Sha256::digest(text)
                .into_iter()
                .take(size_of::<u32>())
                .fold(0, |digest, byte| digest << 8 | u32::from(byte))
        });
        let hint_delay = configured_hint_delay(&config.environment).filter(|_| updater.mode == UpdaterMode::Auto);
        WriteOnlyAttributes {
            perm: updater.perm.map(|Permission(bits)| bits),
            variable_sets,
            hint_delay_us: hint_delay.and_then(|delay| u32::try_from(delay.as_micros()).ok()),
            ..WriteOnlyAttributes::default()
        }
    }

    /// Returns whether an object with these attributes must be re-created to get the `wanted` ones. A `cache_ip` or
    /// an `auth` that the configuration omits is not worth interrupting a connection for.
    pub(super) fn contradicts(self, wanted: WriteOnlyAttributes) -> bool {
        WriteOnlyAttributes {
            limits: wanted.limits,
            cache_ip: wanted.cache_ip.and(self.cache_ip),
            has_default_auth: wanted.has_default_auth,
            ..self
        } != wanted
    }
}

/// The write-only attributes that were applied to a daemon's producers, or to its updaters.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "SerializedAttributes", into = "SerializedAttributes")]
pub(super) struct AppliedAttributes {
    /// The attributes of all objects except the `others`; `None` if nothing is known.
    most: Option<WriteOnlyAttributes>,
    others: BTreeMap<Name, WriteOnlyAttributes>,
}

impl AppliedAttributes {
    pub(super) fn is_empty(&self) -> bool {
        self.most.is_none()
    }

    pub(super) fn of(&self, name: &Name) -> Option<WriteOnlyAttributes> {
        self.others.get(name).copied().or(self.most)
    }

    /// Returns whether an object's recorded attributes differ from the desired ones.
    pub(super) fn contradicts(&self, name: &Name, wanted: WriteOnlyAttributes) -> bool {
        self.of(name).is_some_and(|known| known.contradicts(wanted))
    }

    /// Returns whether the `wanted` attributes differ from all that are recorded, as they do after an edit. Without
    /// a record, they are compared with the defaults.
    pub(super) fn contradicts_all(&self, wanted: WriteOnlyAttributes) -> bool {
        let mut known = std::iter::once(self.most.unwrap_or_default()).chain(self.others.values().copied());
        known.all(|known| known.contradicts(wanted))
    }

    /// Records that a producer has explicit values for the flagged limits, whoever set them.
    pub(super) fn record_limit_flags(&mut self, name: &Name, limits: LimitFlags) {
        if let Some(known) = self.of(name).filter(|known| known.limits.and(limits) != known.limits) {
            self.enter(name, WriteOnlyAttributes { limits: known.limits.and(limits), ..known });
        }
    }

    pub(super) fn enter(&mut self, name: &Name, given: WriteOnlyAttributes) {
        if *self.most.get_or_insert(given) == given {
            self.others.remove(name);
        } else {
            self.others.insert(name.clone(), given);
        }
    }

    pub(super) fn forget(&mut self, is_gone: impl Fn(&Name) -> bool) {
        self.others.retain(|name, _| !is_gone(name));
    }

    /// Recomputes the most common attributes, if none are recorded or most objects are exceptions. `existing` yields
    /// each object on the daemon with its desired attributes, if it is configured. An object without a record is
    /// assumed to have the desired attributes, because nothing indicates otherwise and re-creating it loses samples.
    pub(super) fn review<'a>(
        &mut self,
        existing: impl Iterator<Item = (&'a Name, Option<WriteOnlyAttributes>)> + Clone,
    ) {
        let count = existing.clone().count();
        if self.most.is_some() && self.others.len() <= count / 2 {
            return;
        }
        let known: BTreeMap<&Name, WriteOnlyAttributes> =
            existing.filter_map(|(name, wanted)| Some((name, self.of(name).or(wanted)?))).collect();
        let mut numbers: BTreeMap<WriteOnlyAttributes, usize> = BTreeMap::new();
        for given in known.values() {
            *numbers.entry(*given).or_default() += 1;
        }
        self.most = numbers.into_iter().max_by_key(|(_, number)| *number).map(|(given, _)| given);
        let others = known.into_iter().filter(|(_, given)| Some(*given) != self.most);
        self.others = others.map(|(name, given)| (name.clone(), given)).collect();
    }
}

/// The checkpoint format of [`AppliedAttributes`].
#[derive(Serialize, Deserialize)]
struct SerializedAttributes {
    most: Option<WriteOnlyAttributes>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    others: Vec<(WriteOnlyAttributes, NameSet)>,
}

impl From<AppliedAttributes> for SerializedAttributes {
    fn from(given: AppliedAttributes) -> SerializedAttributes {
        let mut others: BTreeMap<WriteOnlyAttributes, NameSet> = BTreeMap::new();
        for (name, unshown) in given.others {
            others.entry(unshown).or_default().insert(name);
        }
        SerializedAttributes { most: given.most, others: others.into_iter().collect() }
    }
}

impl From<SerializedAttributes> for AppliedAttributes {
    fn from(serialized: SerializedAttributes) -> AppliedAttributes {
        let others =
            serialized.others.iter().flat_map(|(given, names)| names.iter().map(|name| (name.clone(), *given)));
        AppliedAttributes { most: serialized.most, others: others.collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn perm(perm: u32) -> WriteOnlyAttributes {
        WriteOnlyAttributes { perm: Some(perm), ..WriteOnlyAttributes::default() }
    }

    fn names(numbers: std::ops::RangeInclusive<u32>) -> Vec<Name> {
        numbers.map(|number| Name::from(format!("node-{number}"))).collect()
    }

    #[test]
    fn common_attributes_are_stored_once() {
        let mut given = AppliedAttributes::default();
        for name in names(1..=1000) {
            given.enter(&name, perm(0o700));
        }
        for name in names(100..=200) {
            given.enter(&name, perm(0o770));
        }
        let text = serde_json::to_string(&given).unwrap();
        assert_eq!(text, r#"{"most":{"perm":448},"others":[[{"perm":504},[["node-","100","200",""]]]]}"#);
        assert_eq!(serde_json::from_str::<AppliedAttributes>(&text).unwrap(), given);
        assert_eq!(
            [99, 100, 201].map(|n| given.of(&names(n..=n)[0])),
            [perm(0o700), perm(0o770), perm(0o700)].map(Some)
        );
    }

    #[test]
    fn common_attributes_follow_the_majority() {
        let all = names(1..=9);
        let mut given = AppliedAttributes::default();
        all.iter().for_each(|name| given.enter(name, perm(0o700)));
        all[..7].iter().for_each(|name| given.enter(name, perm(0o770)));
        let before: Vec<_> = all.iter().map(|name| given.of(name)).collect();
        given.review(all.iter().map(|name| (name, Some(perm(0o770)))));
        assert_eq!(given.most, Some(perm(0o770)));
        assert_eq!(all.iter().map(|name| given.of(name)).collect::<Vec<_>>(), before);
        assert_eq!(given.others.len(), 2);
    }

    #[test]
    fn unknown_attributes_are_assumed_to_be_as_desired() {
        let all = names(1..=3);
        let wanted = |name: &Name| if *name == "node-2" { perm(0o700) } else { WriteOnlyAttributes::default() };
        let mut given = AppliedAttributes::default();
        given.review(all.iter().map(|name| (name, Some(wanted(name)))));
        assert!(all.iter().all(|name| given.of(name) == Some(wanted(name))), "{given:?}");
    }

    #[test]
    fn unconfigured_object_stays_known_while_it_exists() {
        let all = names(1..=3);
        let mut given = AppliedAttributes::default();
        all[..2].iter().for_each(|name| given.enter(name, perm(0o700)));
        given.enter(&all[2], WriteOnlyAttributes::default());
        given.review(all.iter().map(|name| (name, None)));
        assert_eq!(given.of(&all[0]), Some(perm(0o700)));
        assert_eq!(given.of(&all[2]), Some(WriteOnlyAttributes::default()));
    }
}
