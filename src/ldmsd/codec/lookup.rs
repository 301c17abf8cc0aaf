//! The messages that read the memory of one metric set ([`crate::ldmsd::protocol::directory`]).

use super::field::{Fields, length_field};
use super::zap::{HEADER_BYTES, READ_REQ, READ_RESP, RENDEZVOUS, SENDRECV};
use super::{Frame, FrameBody, LdmsMessage};

const LOOKUP: u32 = 2;
/// A daemon sends this message only if the lookup fails.
const LOOKUP_REPLY: u32 = 0x104;
/// The most bytes of a set that are read. That covers the metadata of about 50,000 metrics.
const MAX_READ_BYTES: usize = 4 << 20;
/// Padding, an address and the length, between the status and the data of a READ_RESP.
const READ_RESP_FIELD_BYTES: usize = 14;

/// What to do after a message from the daemon.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Send(Vec<u8>),
    Wait,
    /// Holds the memory of the set.
    Done(Vec<u8>),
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

/// Returns `None` if the set does not exist, or may not be read.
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
        READ_RESP if fields.u16()? == 0 => Some(Step::Done(fields.rest().get(READ_RESP_FIELD_BYTES..)?.to_vec())),
        SENDRECV => match LdmsMessage::decode(body.get(4..)?).ok()? {
            LdmsMessage::Other { command, .. } if command != LOOKUP_REPLY => Some(Step::Wait),
            _ => None,
        },
        _ => None,
    }
}
