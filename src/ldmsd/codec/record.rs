//! Splits messages of the request protocol into ldmsd records, and reassembles them
//! ([`crate::ldmsd::protocol::records`]).

use std::collections::BTreeMap;

use super::field::{Fields, length_field};
use super::zap::MAX_PAYLOAD_BYTES;

/// The longest record that fits one LDMS message, header included.
pub const MAX_RECORD_BYTES: usize = MAX_PAYLOAD_BYTES - 20;

const HEADER_BYTES: usize = 24;
const MARKER: u32 = 0xffff_ffff;
const START: u32 = 1;
const END: u32 = 2;
const REQUEST: u32 = 1;
const RESPONSE: u32 = 2;

/// The message number of an error reply to a request that could not be identified.
pub const UNIDENTIFIED: u32 = 0xffff_ffff;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MessageKind {
    Request,
    Response,
}

/// One message of the request protocol, its attributes still encoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    pub kind: MessageKind,
    /// Chosen by the client, unique among its outstanding requests; the response repeats it.
    pub msg_no: u32,
    /// The command number of a request, the result code of a response.
    pub code: u32,
    /// The attribute list.
    pub body: Vec<u8>,
}

impl Message {
    /// Splits the message into records of at most `max_record_bytes`, including the header.
    pub fn records(&self, max_record_bytes: usize) -> Vec<Vec<u8>> {
        // Each record carries at least one byte of the body, however small the maximum is.
        let piece_bytes = max_record_bytes.clamp(HEADER_BYTES + 1, MAX_RECORD_BYTES) - HEADER_BYTES;
        let last = self.body.len().saturating_sub(1) / piece_bytes;
        let mut pieces = self.body.chunks(piece_bytes);
        let flags = |index| if index == 0 { START } else { 0 } | if index == last { END } else { 0 };
        (0..=last).map(|index| self.record(flags(index), pieces.next().unwrap_or_default())).collect()
    }

    fn record(&self, flags: u32, piece: &[u8]) -> Vec<u8> {
        let kind = match self.kind {
            MessageKind::Request => REQUEST,
            MessageKind::Response => RESPONSE,
        };
        let mut out = Vec::with_capacity(HEADER_BYTES + piece.len());
        for field in [MARKER, kind, flags, self.msg_no, self.code] {
            out.extend(field.to_be_bytes());
        }
        out.extend(length_field(HEADER_BYTES + piece.len()));
        out.extend_from_slice(piece);
        out
    }
}

/// The reason why a record is rejected ([`crate::ldmsd::protocol::records`]).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// Too short for a record header.
    #[error("a record of {0} bytes is too short for its header")]
    Truncated(usize),
    /// The record does not begin with the marker.
    #[error("Config request is missing record marker")]
    Marker,
    /// The record is longer than the maximum.
    #[error("record of message {msg_no} declares {declared_bytes} bytes, more than {max_record_bytes}")]
    TooLong { msg_no: u32, declared_bytes: usize, max_record_bytes: usize },
    /// The declared length disagrees with that of the enclosing message.
    #[error("record of message {msg_no} declares {declared_bytes} bytes but has {actual_bytes}")]
    Length { msg_no: u32, declared_bytes: usize, actual_bytes: usize },
    /// A continuation record of a message that has no start record.
    #[error("The message no {msg_no} was not found.")]
    NotStarted { msg_no: u32 },
    /// A second start record for a message that is still incomplete.
    #[error("Duplicate message number {msg_no}:2received")]
    Duplicate { msg_no: u32 },
    /// The attribute list is malformed.
    #[error("LDMSD received a bad request.")]
    Attributes { msg_no: u32 },
    /// The incomplete messages of this connection exceed the memory limit.
    #[error("a message is larger than the limit of {} MiB", limit_bytes >> 20)]
    TooMuch { msg_no: u32, limit_bytes: usize },
}

/// Reassembles messages from records. The records of several messages may arrive interleaved.
#[derive(Debug)]
pub struct RecordAssembler {
    max_record_bytes: usize,
    limit_bytes: usize,
    held_bytes: usize,
    unfinished: BTreeMap<(MessageKind, u32), Message>,
}

impl RecordAssembler {
    /// Creates an assembler that rejects records above `max_record_bytes` and buffers at most `limit_bytes` of
    /// incomplete messages.
    pub fn new(max_record_bytes: usize, limit_bytes: usize) -> RecordAssembler {
        RecordAssembler { max_record_bytes, limit_bytes, held_bytes: 0, unfinished: BTreeMap::new() }
    }

    /// Returns the number of bytes that are buffered for incomplete messages.
    pub(crate) fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// Frees what has arrived of a response. The message that its remaining records complete is only its last part.
    pub(crate) fn discard_start(&mut self, msg_no: u32) {
        if let Some(message) = self.unfinished.get_mut(&(MessageKind::Response, msg_no)) {
            self.held_bytes -= std::mem::take(&mut message.body).len();
        }
    }

    /// Adds a record, and returns the message that it completes, if any. Records that are neither a request nor a
    /// response are ignored.
    ///
    /// # Errors
    /// Fails if the record is malformed, is out of sequence, or would exceed the memory limit. The incomplete messages
    /// are left unchanged.
    pub fn push(&mut self, record: &[u8]) -> Result<Option<Message>, RecordError> {
        let header = Header::decode(record, self.max_record_bytes)?;
        let Some(kind) = header.kind else { return Ok(None) };
        let msg_no = header.msg_no;
        let piece = &record[HEADER_BYTES..];

        let key = (kind, msg_no);
        let begins = header.flags & START != 0;
        let ends = header.flags & END != 0;
        match (begins, self.unfinished.contains_key(&key)) {
            (true, true) => return Err(RecordError::Duplicate { msg_no }),
            (false, false) => return Err(RecordError::NotStarted { msg_no }),
            _ => {}
        }
        if begins && ends {
            return Ok(Some(Message { kind, msg_no, code: header.code, body: piece.to_vec() }));
        }
        // A new message uses memory even if it is empty.
        let cost_bytes = piece.len() + if begins { HEADER_BYTES } else { 0 };
        if self.held_bytes + cost_bytes > self.limit_bytes {
            return Err(RecordError::TooMuch { msg_no, limit_bytes: self.limit_bytes });
        }
        self.held_bytes += cost_bytes;
        let message =
            self.unfinished.entry(key).or_insert_with(|| Message { kind, msg_no, code: header.code, body: Vec::new() });
        message.body.extend_from_slice(piece);
        if !ends {
            return Ok(None);
        }
        let message = self.unfinished.remove(&key);
        self.held_bytes -= message.as_ref().map_or(0, |message| HEADER_BYTES + message.body.len());
        Ok(message)
    }
}

struct Header {
    /// `None` for an unknown record type.
    kind: Option<MessageKind>,
    flags: u32,
    msg_no: u32,
    code: u32,
}

impl Header {
    fn decode(record: &[u8], max_record_bytes: usize) -> Result<Header, RecordError> {
        let too_short = || RecordError::Truncated(record.len());
        let mut fields = Fields::new(record);
        if fields.u32().ok_or_else(too_short)? != MARKER {
            return Err(RecordError::Marker);
        }
        let kind = match fields.u32().ok_or_else(too_short)? {
            REQUEST => Some(MessageKind::Request),
            RESPONSE => Some(MessageKind::Response),
            _ => None,
        };
        let flags = fields.u32().ok_or_else(too_short)?;
        let msg_no = fields.u32().ok_or_else(too_short)?;
        let code = fields.u32().ok_or_else(too_short)?;
        let declared_bytes = fields.length().ok_or_else(too_short)?;
        if declared_bytes > max_record_bytes {
            return Err(RecordError::TooLong { msg_no, declared_bytes, max_record_bytes });
        }
        if declared_bytes != record.len() {
            return Err(RecordError::Length { msg_no, declared_bytes, actual_bytes: record.len() });
        }
        Ok(Header { kind, flags, msg_no, code })
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use proptest::prelude::*;

    fn message(msg_no: u32, body: &[u8]) -> Message {
        Message { kind: MessageKind::Response, msg_no, code: 0, body: body.to_vec() }
    }

    #[test]
    fn interleaved_messages_are_reassembled_separately() {
        let (a, b) = (message(1, b"first message"), message(2, b"the second"));
        let mut assembler = RecordAssembler::new(MAX_RECORD_BYTES, 1000);
        let mut finished = Vec::new();
        let (of_a, of_b) = (a.records(27), b.records(27));
        for index in 0..of_a.len().max(of_b.len()) {
            for records in [&of_a, &of_b] {
                if let Some(record) = records.get(index) {
                    finished.extend(assembler.push(record).unwrap());
                }
            }
        }
        assert_eq!(finished, [b, a]);
        assert_eq!(assembler.held_bytes, 0);
    }

    #[test]
    fn unfinished_messages_take_bounded_memory() {
        let mut assembler = RecordAssembler::new(MAX_RECORD_BYTES, 10_000);
        let refused = (0..).find_map(|msg_no| assembler.push(&message(msg_no, &[0; 2]).records(25)[0]).err()).unwrap();
        assert_matches!(refused, RecordError::TooMuch { limit_bytes: 10_000, .. });
        assert!(assembler.unfinished.len() <= 400);
    }

    #[test]
    fn memory_is_released_when_messages_complete() {
        let mut assembler = RecordAssembler::new(MAX_RECORD_BYTES, 1000);
        let never_ends = message(0, b"ab").records(25);
        assembler.push(&never_ends[0]).unwrap();
        for msg_no in 1..500 {
            let records = message(msg_no, &[1; 300]).records(160);
            let ends = records.iter().filter_map(|record| assembler.push(record).unwrap()).count();
            assert_eq!(ends, 1, "message {msg_no}");
        }
    }

    proptest! {
        #[test]
        fn messages_round_trip_through_records(
            body in proptest::collection::vec(any::<u8>(), 0..500),
            max_record_bytes in 0_usize..300,
            msg_no in any::<u32>(),
            code in any::<u32>(),
            kind in prop_oneof![Just(MessageKind::Request), Just(MessageKind::Response)],
        ) {
            let message = Message { kind, msg_no, code, body };
            let records = message.records(max_record_bytes);
            prop_assert!(records.iter().all(|record| record.len() <= max_record_bytes.max(25)));
            let mut assembler = RecordAssembler::new(MAX_RECORD_BYTES, 100_000);
            let (last, rest) = records.split_last().unwrap();
            for record in rest {
                prop_assert_eq!(assembler.push(record), Ok(None));
            }
            prop_assert_eq!(assembler.push(last), Ok(Some(message)));
        }
    }
}
