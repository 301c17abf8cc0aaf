//! Translates between the controller's bulletins and the values that maestro instances publish in etcd.
//!
//! A bulletin that is too large for etcd is published without its list of metric sets. The field [`PACKED`] then
//! holds the complete bulletin in compressed form, if that fits.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use miniz_oxide::deflate::compress_to_vec;
use miniz_oxide::inflate::decompress_to_vec_with_limit;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::config_store::Topic;
use crate::controller::Bulletin;
use crate::report::ClusterEvent;
use crate::report::catalog::events::instances::{ReportNotEncoded, ReportUnreadable, SamplerReportTooLarge};
use crate::util::Name;

/// etcd rejects requests above 1.5 MiB.
const MAX_BULLETIN_BYTES: usize = 1 << 20;
/// Limits the memory for unpacking a bulletin. A metric set takes about 300 bytes.
const MAX_UNPACKED_BYTES: usize = 128 << 20;
/// The field for a bulletin's JSON text, compressed with DEFLATE and encoded in Base64.
const PACKED: &str = "packed";
/// From 1 to 9. Higher levels take longer, and gain little for lists of similar names.
const COMPRESSION_LEVEL: u8 = 3;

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
        Topic::Sampler(daemon) => Bulletin::Source { daemon, source: decode_whole(value, member) },
        Topic::Cohort(key) => Bulletin::Cohort { key, cohort: decode_whole(value, member) },
        Topic::Findings => Bulletin::Findings(decode(value, member)),
        Topic::Plugins => Bulletin::Plugins(decode(value, member)),
    })
}

fn encode_within_limit<T: Serialize>(mut content: T, sampler: &Name, shorten: impl FnOnce(&mut T)) -> Option<Value> {
    let text = serde_json::to_vec(&content).inspect_err(log_not_encoded).ok()?;
    if text.len() <= MAX_BULLETIN_BYTES {
        return encode(&content);
    }
    shorten(&mut content);
    let mut value = encode(&content)?;
    let packed = BASE64_STANDARD.encode(compress_to_vec(&text, COMPRESSION_LEVEL));
    if text.len() <= MAX_UNPACKED_BYTES && value.to_string().len() + packed.len() <= MAX_BULLETIN_BYTES {
        value.as_object_mut()?.insert(PACKED.to_owned(), packed.into());
    } else {
        ClusterEvent::from(SamplerReportTooLarge { sampler: sampler.clone() }).log();
    }
    Some(value)
}

/// Like [`decode`], but prefers the packed form of a bulletin to the shortened one.
fn decode_whole<T: DeserializeOwned>(value: Option<Value>, member: &Name) -> Option<T> {
    let packed = value.as_ref().and_then(|value| value.get(PACKED)?.as_str());
    let whole = packed.and_then(|packed| unpack(packed).inspect_err(|error| log_unreadable(member, error)).ok());
    whole.or_else(|| decode(value, member))
}

#[derive(Debug, thiserror::Error)]
#[error(transparent)]
enum UnpackError {
    Base64(#[from] base64::DecodeError),
    Deflate(#[from] miniz_oxide::inflate::DecompressError),
    Json(#[from] serde_json::Error),
}

fn unpack<T: DeserializeOwned>(packed: &str) -> Result<T, UnpackError> {
    let text = decompress_to_vec_with_limit(&BASE64_STANDARD.decode(packed)?, MAX_UNPACKED_BYTES)?;
    Ok(serde_json::from_slice(&text)?)
}

pub(crate) fn encode(value: &impl Serialize) -> Option<Value> {
    serde_json::to_value(value).inspect_err(log_not_encoded).ok()
}

pub(crate) fn decode<T: DeserializeOwned>(value: Option<Value>, member: &Name) -> Option<T> {
    serde_json::from_value(value?).inspect_err(|error| log_unreadable(member, error)).ok()
}

fn log_not_encoded(error: &serde_json::Error) {
    ClusterEvent::from(ReportNotEncoded { error: error.to_string() }).log();
}

fn log_unreadable(member: &Name, error: &dyn std::error::Error) {
    ClusterEvent::from(ReportUnreadable { instance: member.clone(), error: error.to_string() }).log();
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use crate::controller::{SetsView, SourceView};
    use crate::placement::{Load, Weight};

    fn bulletin_with(names: impl Iterator<Item = String>) -> Bulletin {
        let each = names.map(|name| (name, ("port".to_owned(), Weight::unit()))).collect();
        let mut sets = SetsView { load: Load::default(), each };
        sets.load.sets = sets.each.len();
        Bulletin::Source {
            daemon: "fabric".into(),
            source: Some(SourceView { sets: Some(sets), ..SourceView::default() }),
        }
    }

    #[test]
    fn large_bulletin_arrives_whole_and_keeps_the_form_of_earlier_releases() {
        let mut random = StdRng::seed_from_u64(1);
        let bulletin = bulletin_with((0..25_000).map(|_| format!("fabric/{:016x}/port", random.random::<u64>())));
        let (topic, value) = encode_bulletin(bulletin.clone());
        assert!(value.as_ref().unwrap().to_string().len() <= MAX_BULLETIN_BYTES);
        assert_eq!(value.as_ref().unwrap()["sets"], serde_json::json!({ "load": { "weight": 0, "sets": 25_000 } }));
        assert!(decode_bulletin(&"m".into(), topic, value) == Some(bulletin));
    }

    #[test]
    fn bulletin_that_does_not_fit_even_packed_keeps_its_total() {
        let mut random = StdRng::seed_from_u64(1);
        let (topic, value) = encode_bulletin(bulletin_with((0..60_000).map(|_| random.random::<u128>().to_string())));
        assert!(value.as_ref().unwrap().to_string().len() <= MAX_BULLETIN_BYTES);
        let Some(Bulletin::Source { source: Some(source), .. }) = decode_bulletin(&"m".into(), topic, value) else {
            panic!("the bulletin is lost");
        };
        assert_eq!(source.sets.map(|sets| (sets.load.sets, sets.each.len())), Some((60_000, 0)));
    }
}
