//! The messages that read the metadata of one metric set ([`crate::ldmsd::protocol::directory`]).

use super::field::{Fields, length_field, until_nul};
use super::zap::{HEADER_BYTES, READ_REQ, READ_RESP, RENDEZVOUS, SENDRECV};
use super::{Frame, FrameBody, LdmsMessage};

const LOOKUP: u32 = 2;
/// A daemon sends this message only if the lookup fails.
const LOOKUP_REPLY: u32 = 0x104;
/// The most bytes of a set that are read. That covers the metadata of about 50,000 metrics.
const MAX_READ_BYTES: usize = 4 << 20;
/// Padding, an address and the length, between the status and the data of a READ_RESP.
const READ_RESP_FIELD_BYTES: usize = 14;

/// Offsets in the metadata.
const CARD_AT: usize = 80;
const DICTIONARY_AT: usize = 140;
/// The offset of the name in the descriptor of a metric.
const NAME_AT: usize = 27;

/// The names of the metrics of all sets with one digest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetricList {
    /// As in [`crate::ldmsd::status::SetInfo::metrics`].
    pub digest: u64,
    pub names: Vec<String>,
}

/// What to do after a message from the daemon.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Send(Vec<u8>),
    Wait,
    Done(MetricList),
}

pub(crate) type Header = [u8; HEADER_BYTES];

pub(crate) fn request(set: &str) -> Vec<u8> {
    let flags = [0; 4];
    let body = [&flags, &length_field(set.len() + 1), set.as_bytes(), &[0]].concat();
    Frame::new(1, FrameBody::SendRecv(LdmsMessage::Other { xid: 1, command: LOOKUP, body }.encode())).encode()
}

/// Returns the number of bytes that follow a header; `None` if no answer to a lookup can have that length.
pub(crate) fn body_bytes(header: &Header) -> Option<usize> {
    let length = Fields::new(&header[4..]).length()?.checked_sub(HEADER_BYTES)?;
    (length <= size_of::<u16>() + READ_RESP_FIELD_BYTES + MAX_READ_BYTES).then_some(length)
}

/// Returns `None` if the set does not exist, may not be read, or is malformed.
pub(crate) fn next_step(header: &Header, body: &[u8]) -> Option<Step> {
    let mut fields = Fields::new(body);
    match Fields::new(header).u16()? {
        RENDEZVOUS => {
            let (key, _access, address) = (fields.bytes(4)?, fields.u32()?, fields.bytes(8)?);
            let read = [key, address, &length_field(fields.length()?.min(MAX_READ_BYTES))].concat();
            let (xid, context) = (2_u32.to_be_bytes(), [0; 8]);
            let length = length_field(HEADER_BYTES + read.len());
            Some(Step::Send([&READ_REQ.to_be_bytes()[..], &[0; 2], &length, &xid, &context, &read].concat()))
        }
        READ_RESP if fields.u16()? == 0 => metric_list(fields.rest().get(READ_RESP_FIELD_BYTES..)?).map(Step::Done),
        SENDRECV => match LdmsMessage::decode(body.get(4..)?).ok()? {
            LdmsMessage::Other { command, .. } if command != LOOKUP_REPLY => Some(Step::Wait),
            _ => None,
        },
        _ => None,
    }
}

/// Parses the metadata of a set. Unlike the messages, it is little-endian.
fn metric_list(metadata: &[u8]) -> Option<MetricList> {
    let number_at = |offset: usize| usize::try_from(u32::from_le_bytes(*metadata.get(offset..)?.first_chunk()?)).ok();
    let count = number_at(CARD_AT).filter(|count| *count <= metadata.len() / NAME_AT)?;
    let name = |index: usize| {
        let name = metadata.get(number_at(DICTIONARY_AT + 4 * index)?..)?.get(NAME_AT - 1..)?;
        Some(String::from_utf8_lossy(until_nul(split_counted(name)?.0)).into_owned())
    };
    let (_instance, rest) = split_counted(metadata.get(DICTIONARY_AT + 4 * count..)?)?;
    let (schema, _) = split_counted(rest)?;
    let digest = Fields::new(schema.get(until_nul(schema).len() + 1..)?).u64()?;
    Some(MetricList { digest, names: (0..count).map(name).collect::<Option<_>>()? })
}

/// Splits off a text whose first byte is its length.
fn split_counted(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first()?;
    rest.split_at_checked(usize::from(*length))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn metadata() -> Vec<u8> {
        let mut bytes = vec![0; DICTIONARY_AT];
        bytes[CARD_AT] = 1;
        bytes.extend(200_u32.to_le_bytes());
        bytes.extend(b"\x04n/m\0\x0cmem\0\0\0\0\0\0\0\x01\x02");
        bytes.resize(200 + NAME_AT - 1, 0);
        bytes.extend(b"\x08Free\0kB\0");
        bytes
    }

    #[test]
    fn metadata_gives_the_digest_and_the_names_without_units() {
        assert_eq!(metric_list(&metadata()), Some(MetricList { digest: 0x102, names: vec!["Free".to_owned()] }));
    }

    #[test]
    fn truncated_metadata_gives_nothing() {
        let bytes = metadata();
        assert!((0..bytes.len()).all(|length| metric_list(&bytes[..length]).is_none()));
    }
}
