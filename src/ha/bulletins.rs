//! Translates between the controller's bulletins and the values that maestro instances publish in etcd.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::config_store::Topic;
use crate::controller::Bulletin;
use crate::report::ClusterEvent;
use crate::report::catalog::events::instances::{ReportNotEncoded, ReportUnreadable, SamplerReportTooLarge};
use crate::util::Name;

/// etcd rejects requests above 1.5 MiB. A larger bulletin is published without its list of metric sets.
const MAX_BULLETIN_BYTES: usize = 1 << 20;

/// Returns the topic of a bulletin, and its value unless the bulletin is a withdrawal.
pub fn encode_bulletin(bulletin: Bulletin) -> (Topic, Option<Value>) {
    match bulletin {
        Bulletin::Source { daemon, source } => {
            let value = source.and_then(|source| {
                encode_within_limit(source, &daemon, |source| source.sets.iter_mut().for_each(|sets| sets.each.clear()))
            });
            (Topic::Sampler(daemon), value)
        }
        Bulletin::Cohort { key, cohort } => {
            let value = cohort.and_then(|cohort| {
                let first = cohort.daemons.first()?.clone();
                encode_within_limit(cohort, &first, |cohort| cohort.profile.sets.clear())
            });
            (Topic::Cohort(key), value)
        }
        Bulletin::Findings(findings) => (Topic::Findings, findings.as_ref().and_then(encode)),
        Bulletin::Plugins(plugins) => (Topic::Plugins, plugins.as_ref().and_then(encode)),
    }
}

/// Returns the bulletin that `member` has published on a topic; `None` for the topic of the member's own record. An
/// unreadable value counts as a withdrawal.
pub fn decode_bulletin(member: &Name, topic: Topic, value: Option<Value>) -> Option<Bulletin> {
    Some(match topic {
        Topic::Itself => return None,
        Topic::Sampler(daemon) => Bulletin::Source { daemon, source: decode(value, member) },
        Topic::Cohort(key) => Bulletin::Cohort { key, cohort: decode(value, member) },
        Topic::Findings => Bulletin::Findings(decode(value, member)),
        Topic::Plugins => Bulletin::Plugins(decode(value, member)),
    })
}

fn encode_within_limit<T: Serialize>(mut content: T, sampler: &Name, shorten: impl FnOnce(&mut T)) -> Option<Value> {
    let value = encode(&content)?;
    if value.to_string().len() <= MAX_BULLETIN_BYTES {
        return Some(value);
    }
    ClusterEvent::from(SamplerReportTooLarge { sampler: sampler.clone() }).log();
    shorten(&mut content);
    encode(&content)
}

pub(crate) fn encode(value: &impl Serialize) -> Option<Value> {
    let log = |error: &serde_json::Error| ClusterEvent::from(ReportNotEncoded { error: error.to_string() }).log();
    serde_json::to_value(value).inspect_err(log).ok()
}

pub(crate) fn decode<T: DeserializeOwned>(value: Option<Value>, member: &Name) -> Option<T> {
    let log = |error: &serde_json::Error| {
        ClusterEvent::from(ReportUnreadable { instance: member.clone(), error: error.to_string() }).log();
    };
    serde_json::from_value(value?).inspect_err(log).ok()
}
