//! What our keys in etcd are called, and which others exclude them.

use etcd_client::{Compare, CompareOp};

use super::Topic;
use crate::notation::Name;
use crate::store::etcd::holder::Holder;
use crate::store::etcd_keys::ClusterKeys;
use crate::store::tree::{escape, unescape};

/// The name of a maestro that works alone. Those of members are `HOST:PORT`.
pub(super) const ALONE: &str = "alone";

#[derive(Debug, Clone)]
pub(super) struct Own {
    pub(super) keys: ClusterKeys,
    pub(super) me: Name,
    /// Where we can be asked how things are.
    pub(super) address: Option<String>,
}

/// The purpose of a key under `/maestro/PREFIX/instances/`.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Place {
    Live(Name),
    Published { member: Name, topic: Topic },
}

impl Own {
    /// The value of our key under `live`.
    pub(super) fn holder(&self) -> Holder {
        let mut holder = Holder::this();
        holder.address.clone_from(&self.address);
        holder
    }

    /// Whether another maestro that lives under this name keeps us from living: one that works alone and any other
    /// exclude each other.
    pub(super) fn is_excluded_by(&self, live: &Name) -> bool {
        *live == self.me || [&**live, &*self.me].contains(&ALONE)
    }

    /// The conditions for taking our place: nobody that excludes us is alive.
    pub(super) fn is_free(&self) -> Vec<Compare> {
        let is_missing = |key: String| Compare::version(key, CompareOp::Equal, 0);
        match &*self.me {
            ALONE => vec![is_missing(self.keys.live()).with_prefix()],
            _ => vec![is_missing(self.live_key()), is_missing(format!("{}{ALONE}", self.keys.live()))],
        }
    }

    /// A sentence for the operator about the maestro that lives under a name and keeps us from living.
    pub(super) fn tell_of(&self, live: &Name, holder: &str) -> String {
        match &**live {
            ALONE if *live == self.me => {
                format!("another maestro instance ({holder}) is managing cluster `{}`", self.keys.prefix())
            }
            ALONE => {
                format!(
                    "a maestro instance without `maestro_members` ({holder}) is managing cluster `{}`",
                    self.keys.prefix()
                )
            }
            member if *live == self.me => format!("another maestro ({holder}) is already running as instance {member}"),
            member => format!("maestro instance {member} ({holder}) is managing cluster `{}`", self.keys.prefix()),
        }
    }

    pub(super) fn live_key(&self) -> String {
        format!("{}{}", self.keys.live(), self.me)
    }

    /// The key that each of our transactions writes, so that they stay in order.
    pub(super) fn last_write_key(&self) -> String {
        format!("{}writing/{}", self.keys.instances(), self.me)
    }

    pub(super) fn published_key(&self, topic: &Topic) -> String {
        let (instances, me) = (self.keys.instances(), &self.me);
        match topic {
            Topic::Itself => format!("{instances}itself/{me}"),
            Topic::Sampler(name) => format!("{instances}samplers/{me}/{}", escape(name.as_str())),
        }
    }

    /// The place of a key in the layout; `None` if maestro would not have written the key.
    pub(super) fn place(&self, key: &str) -> Option<Place> {
        let steps: Vec<&str> = key.strip_prefix(&self.keys.instances())?.split('/').collect();
        match *steps.as_slice() {
            ["live", member] => Some(Place::Live(member.into())),
            ["itself", member] => Some(Place::Published { member: member.into(), topic: Topic::Itself }),
            ["samplers", member, sampler] => {
                let topic = Topic::Sampler(unescape(sampler).into_owned().into());
                Some(Place::Published { member: member.into(), topic })
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_tells_what_it_is_for() {
        let own = Own { keys: ClusterKeys::new("orion").unwrap(), me: "node-1:4411".into(), address: None };
        let live = own.live_key();
        assert_eq!(live, "/maestro/orion/instances/live/node-1:4411");
        assert_eq!(own.place(&live), Some(Place::Live("node-1:4411".into())));
        for (topic, key) in [
            (Topic::Itself, "/maestro/orion/instances/itself/node-1:4411"),
            (Topic::Sampler("rack/s-1".into()), "/maestro/orion/instances/samplers/node-1:4411/rack%2Fs-1"),
        ] {
            assert_eq!(own.published_key(&topic), key);
            assert_eq!(own.place(key), Some(Place::Published { member: own.me.clone(), topic }));
        }
        for key in
            ["/maestro/orion/instances/live/a/b", "/maestro/orion2/instances/live/a", "/maestro/orion/instances/x"]
        {
            assert_eq!(own.place(key), None, "{key}");
        }
    }
}
