//! Parses the memory of a metric set, as a lookup returns it ([`crate::ldmsd::protocol::directory`]). Unlike the messages,
//! it is little-endian.

use std::ops::RangeInclusive;

use super::field::{Fields, until_nul};

/// Offsets in the metadata.
const CARD_AT: usize = 80;
const META_BYTES_AT: usize = 84;
const DATA_BYTES_AT: usize = 88;
const ARRAY_CARD_AT: usize = 104;
const DICTIONARY_AT: usize = 140;
/// Offsets in the descriptor of a metric.
const VALUE_OFFSET_AT: usize = 8;
const ELEMENTS_AT: usize = 12;
const TYPE_AT: usize = 24;
const NAME_AT: usize = 27;
/// The offset of the state of the transaction in a sample, which begins with its seconds and microseconds.
const TRANSACTION_AT: usize = 16;
const TRANSACTION_ENDED: usize = 2;
/// The types of the arrays, except that of a string.
const NUMBER_ARRAYS: RangeInclusive<u8> = 13..=22;

/// The metrics of all sets with one digest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetricList {
    /// As in [`crate::ldmsd::status::SetInfo::metrics`].
    pub digest: u64,
    pub names: Vec<String>,
    pub arrays: Arrays,
}

/// The arrays of numbers in one metric set. Another set with the same digest may have shorter or longer ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Arrays {
    /// The name and the number of elements of each.
    pub lengths: Vec<(String, usize)>,
    /// The size of a sample of that set.
    pub row_bytes: u64,
}

/// The value of a metric in a finished sample.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Counter {
    /// By the daemon's clock.
    pub sampled_us: u64,
    pub value: u64,
}

/// Returns `None` if the set is malformed.
pub(crate) fn metric_list(set: &[u8]) -> Option<MetricList> {
    let descriptors = descriptors(set)?;
    let (_instance, rest) = split_counted(set.get(DICTIONARY_AT + 4 * descriptors.len()..)?)?;
    let (schema, _) = split_counted(rest)?;
    let digest = Fields::new(schema.get(until_nul(schema).len() + 1..)?).u64()?;
    let mut arrays = Arrays { lengths: Vec::new(), row_bytes: number_at(set, DATA_BYTES_AT)? as u64 };
    for descriptor in &descriptors {
        if NUMBER_ARRAYS.contains(descriptor.get(TYPE_AT)?) {
            arrays.lengths.push((name(descriptor)?, number_at(descriptor, ELEMENTS_AT)?));
        }
    }
    Some(MetricList { digest, names: descriptors.into_iter().map(name).collect::<Option<_>>()?, arrays })
}

/// Returns the newest value of a metric of the type `u64`; `None` if the set lacks it, or has no finished sample.
pub(crate) fn counter(set: &[u8], metric: &str) -> Option<Counter> {
    let descriptor =
        descriptors(set)?.into_iter().find(|descriptor| name(descriptor).is_some_and(|it| it == metric))?;
    let value_at = number_at(descriptor, VALUE_OFFSET_AT)?;
    let read = |sample: &[u8]| {
        let sampled_us = number_at(sample, 0)? as u64 * 1_000_000 + number_at(sample, 4)? as u64;
        let value = u64::from_le_bytes(*sample.get(value_at..)?.first_chunk()?);
        (number_at(sample, TRANSACTION_AT)? == TRANSACTION_ENDED).then_some(Counter { sampled_us, value })
    };
    let samples = set.get(number_at(set, META_BYTES_AT)?..)?.chunks(number_at(set, DATA_BYTES_AT)?.max(1));
    samples.take(number_at(set, ARRAY_CARD_AT)?).filter_map(read).max_by_key(|counter| counter.sampled_us)
}

/// Returns the bytes from the start of each metric's descriptor on.
fn descriptors(set: &[u8]) -> Option<Vec<&[u8]>> {
    let count = number_at(set, CARD_AT).filter(|count| *count <= set.len() / NAME_AT)?;
    (0..count).map(|index| set.get(number_at(set, DICTIONARY_AT + 4 * index)?..)).collect()
}

fn name(descriptor: &[u8]) -> Option<String> {
    let (name_and_unit, _) = split_counted(descriptor.get(NAME_AT - 1..)?)?;
    Some(String::from_utf8_lossy(until_nul(name_and_unit)).into_owned())
}

fn number_at(bytes: &[u8], offset: usize) -> Option<usize> {
    usize::try_from(u32::from_le_bytes(*bytes.get(offset..)?.first_chunk()?)).ok()
}

/// Splits off a text whose first byte is its length.
fn split_counted(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first()?;
    rest.split_at_checked(usize::from(*length))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DESCRIPTOR_AT: usize = 200;

    fn metadata() -> Vec<u8> {
        let mut bytes = vec![0; DICTIONARY_AT];
        bytes[CARD_AT] = 1;
        bytes.extend(200_u32.to_le_bytes());
        bytes.extend(b"\x04n/m\0\x0cmem\0\0\0\0\0\0\0\x01\x02");
        bytes.resize(DESCRIPTOR_AT + NAME_AT - 1, 0);
        bytes.extend(b"\x08Free\0kB\0");
        bytes
    }

    /// Returns a set with a sample for each second, state of the transaction and value.
    fn with_samples(samples: &[[u8; 3]]) -> Vec<u8> {
        let mut bytes = metadata();
        (bytes[META_BYTES_AT], bytes[DATA_BYTES_AT]) = (bytes.len() as u8, 32);
        (bytes[ARRAY_CARD_AT], bytes[DESCRIPTOR_AT + VALUE_OFFSET_AT]) = (samples.len() as u8, 24);
        for &[second, transaction, value] in samples {
            let mut sample = [0; 32];
            (sample[0], sample[TRANSACTION_AT], sample[24]) = (second, transaction, value);
            bytes.extend(sample);
        }
        bytes
    }

    #[test]
    fn metadata_gives_the_digest_and_the_names_without_units() {
        let expected = MetricList { digest: 0x102, names: vec!["Free".to_owned()], arrays: Arrays::default() };
        assert_eq!(metric_list(&metadata()), Some(expected));
    }

    #[test]
    fn string_is_no_array() {
        let lengths = [12, 19].map(|kind| {
            let mut bytes = metadata();
            (bytes[DESCRIPTOR_AT + TYPE_AT], bytes[DESCRIPTOR_AT + ELEMENTS_AT]) = (kind, 64);
            metric_list(&bytes).unwrap().arrays.lengths
        });
        assert_eq!(lengths, [vec![], vec![("Free".to_owned(), 64)]]);
    }

    #[test]
    fn counter_is_that_of_the_newest_finished_sample() {
        let set = with_samples(&[[2, 2, 20], [3, 1, 10], [1, 2, 10]]);
        assert_eq!(counter(&set, "Free"), Some(Counter { sampled_us: 2_000_000, value: 20 }));
        assert_eq!(counter(&set, "Used"), None);
    }

    #[test]
    fn truncated_set_gives_nothing() {
        let bytes = metadata();
        assert!((0..bytes.len()).all(|length| metric_list(&bytes[..length]).is_none()));
        let bytes = with_samples(&[[2, 2, 20]]);
        assert!((0..bytes.len()).all(|length| counter(&bytes[..length], "Free").is_none()));
    }
}
