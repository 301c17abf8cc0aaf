//! The etcd keys of this instance, and the rules for which other instances conflict with it.

use etcd_client::{Compare, CompareOp};

use super::Topic;
use crate::config_store::etcd::holder::Holder;
use crate::config_store::etcd_keys::ClusterKeys;
use crate::util::Name;
use crate::util::encoding::{escape, unescape};

/// The name of a standalone instance. Members are named `HOST:PORT`.
pub(super) const ALONE: &str = "alone";

#[derive(Debug, Clone)]
pub(super) struct LocalMember {
    pub(super) keys: ClusterKeys,
    pub(super) me: Name,
    /// The address of the status server.
    pub(super) address: Option<String>,
}

/// The purpose of a key under `/maestro/PREFIX/instances/`.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum MemberKey {
    Live(Name),
    Published { member: Name, topic: Topic },
}

impl LocalMember {
    /// Returns the identity of this process, which is the value of the etcd key that marks it as alive.
    pub(super) fn holder(&self) -> Holder {
        let mut holder = Holder::this();
        holder.address.clone_from(&self.address);
        holder
    }

    pub(super) fn is_standalone(&self) -> bool {
        &*self.me == ALONE
    }

    /// Returns whether the instance registered as `live` prevents this one from registering. Instances conflict if they
    /// have the same name or if either is standalone.
    pub(super) fn is_excluded_by(&self, live: &Name) -> bool {
        *live == self.me || [&**live, &*self.me].contains(&ALONE)
    }

    /// Returns the transaction conditions that no conflicting instance is registered.
    pub(super) fn no_conflict_conditions(&self) -> Vec<Compare> {
        let is_missing = |key: String| Compare::version(key, CompareOp::Equal, 0);
        match &*self.me {
            ALONE => vec![is_missing(self.keys.live_keys_root()).with_prefix()],
            _ => vec![is_missing(self.live_key()), is_missing(format!("{}{ALONE}", self.keys.live_keys_root()))],
        }
    }

    /// Returns a message for operators about the conflicting instance that is registered as `live`.
    pub(super) fn describe_conflict(&self, live: &Name, holder: &str) -> String {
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
        format!("{}{}", self.keys.live_keys_root(), self.me)
    }

    /// Returns the key that each publishing transaction writes, which keeps the transactions in order.
    pub(super) fn last_write_key(&self) -> String {
        format!("{}writing/{}", self.keys.instances_root(), self.me)
    }

    pub(super) fn published_key(&self, topic: &Topic) -> String {
        let (instances, me) = (self.keys.instances_root(), &self.me);
        match topic {
            Topic::Itself => format!("{instances}itself/{me}"),
            Topic::Sampler(name) => format!("{instances}samplers/{me}/{}", escape(name.as_str())),
            Topic::Cohort(key) => format!("{instances}cohorts/{me}/{key}"),
            Topic::Findings => format!("{instances}findings/{me}"),
            Topic::Plugins => format!("{instances}plugins/{me}"),
        }
    }

    /// Parses a membership key. Returns `None` unless it is a live key or a published value.
    pub(super) fn parse_key(&self, key: &str) -> Option<MemberKey> {
        let segments: Vec<&str> = key.strip_prefix(&self.keys.instances_root())?.split('/').collect();
        let (member, topic) = match *segments.as_slice() {
            ["live", member] => return Some(MemberKey::Live(member.into())),
            ["itself", member] => (member, Topic::Itself),
            ["samplers", member, sampler] => (member, Topic::Sampler(unescape(sampler).into_owned().into())),
            ["cohorts", member, key] => (member, Topic::Cohort(key.to_owned())),
            ["findings", member] => (member, Topic::Findings),
            ["plugins", member] => (member, Topic::Plugins),
            _ => return None,
        };
        Some(MemberKey::Published { member: member.into(), topic })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn membership_keys_round_trip() {
        let own = LocalMember { keys: ClusterKeys::new("orion").unwrap(), me: "node-1:4411".into(), address: None };
        let live = own.live_key();
        assert_eq!(live, "/maestro/orion/instances/live/node-1:4411");
        assert_eq!(own.parse_key(&live), Some(MemberKey::Live("node-1:4411".into())));
        for (topic, key) in [
            (Topic::Itself, "/maestro/orion/instances/itself/node-1:4411"),
            (Topic::Sampler("rack/s-1".into()), "/maestro/orion/instances/samplers/node-1:4411/rack%2Fs-1"),
        ] {
            assert_eq!(own.published_key(&topic), key);
            assert_eq!(own.parse_key(key), Some(MemberKey::Published { member: own.me.clone(), topic }));
        }
        for key in
            ["/maestro/orion/instances/live/a/b", "/maestro/orion2/instances/live/a", "/maestro/orion/instances/x"]
        {
            assert_eq!(own.parse_key(key), None, "{key}");
        }
    }
}
