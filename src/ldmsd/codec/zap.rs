//! The zap `sock` transport: framing and connection set-up ([`crate::ldmsd::protocol::zap`]).

use super::field::{Fields, length_field};

/// The longest message that a peer accepts, its header included ([`crate::ldmsd::protocol::layers`]).
pub(crate) const MAX_FRAME_BYTES: usize = 1_048_576;

/// The longest payload of a SENDRECV, which is also the size limit of an LDMS message.
pub(crate) const MAX_PAYLOAD_BYTES: usize = MAX_FRAME_BYTES - 40;

/// The longest message that is accepted before the peer has authenticated itself. A connect message takes 88 bytes, and
/// a MUNGE credential a few hundred.
const MAX_HANDSHAKE_FRAME_BYTES: usize = 4096;

pub(super) const HEADER_BYTES: usize = 20;
const DATA_HEADER_BYTES: usize = 24;
const CONNECT_HEADER_BYTES: usize = 36;

/// The maximum buffer capacity that an idle decoder keeps.
const IDLE_BYTES: usize = 64;

const VERSION: [u8; 4] = [1, 3, 1, 0];
const SIGNATURE: [u8; 8] = *b"SOCKET\0\0";

const CONNECT: u16 = 1;
pub(super) const SENDRECV: u16 = 2;
/// RENDEZVOUS to WRITE_RESP: the messages about remote memory, which only [`super::lookup`] uses.
const REMOTE_MEMORY: std::ops::RangeInclusive<u16> = 3..=7;
pub(super) const RENDEZVOUS: u16 = 3;
pub(super) const READ_REQ: u16 = 4;
pub(super) const READ_RESP: u16 = 5;
const WRITE_REQ: u16 = 6;
const ACCEPTED: u16 = 8;
const REJECTED: u16 = 9;
const ACK_ACCEPTED: u16 = 10;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    /// A counter of the sender, never 0. The receiver does not check it.
    pub xid: u32,
    /// Opaque, 0 in all messages of maestro.
    pub ctxt: u64,
    pub body: FrameBody,
}

/// The zap messages that set up a connection and carry LDMS messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FrameBody {
    /// Client to server, the first message: the client's LDMS connect message.
    Connect(Vec<u8>),
    /// Server to client: the server's LDMS connect message.
    Accepted(Vec<u8>),
    /// Server to client: a NUL-terminated reason. The server then closes the connection.
    Rejected(Vec<u8>),
    /// Client to server, the answer to ACCEPTED.
    AckAccepted,
    /// Both ways: one LDMS message of at most [`MAX_PAYLOAD_BYTES`].
    SendRecv(Vec<u8>),
}

/// A violation of the zap protocol. The connection must be closed without sending a message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ZapError {
    /// The length is above [`MAX_FRAME_BYTES`], too short for the type, or too long for a peer that has not
    /// authenticated itself.
    #[error("a message of type {message_type} declares a length of {length_bytes} bytes")]
    Length { message_type: u16, length_bytes: usize },
    /// The length of the data disagrees with the length of the message.
    #[error("a message of {length_bytes} bytes declares {data_bytes} bytes of data")]
    DataLength { length_bytes: usize, data_bytes: usize },
    /// An unknown message type.
    #[error("unknown message type {0}")]
    UnknownType(u16),
    /// A CONNECT with an unsupported protocol version.
    #[error("the peer uses unsupported version {}.{} of the sock transport", .0[0], .0[1])]
    Version([u8; 4]),
    /// A CONNECT for another transport.
    #[error("the peer does not use the sock transport")]
    Signature,
}

impl Frame {
    pub fn new(xid: u32, body: FrameBody) -> Frame {
        Frame { xid, ctxt: 0, body }
    }

    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        let (message_type, data): (u16, &[u8]) = match &self.body {
            FrameBody::Connect(data) => (CONNECT, data),
            FrameBody::Accepted(data) => (ACCEPTED, data),
            FrameBody::Rejected(data) => (REJECTED, data),
            FrameBody::AckAccepted => (ACK_ACCEPTED, &[]),
            FrameBody::SendRecv(data) => (SENDRECV, data),
        };
        let header_bytes = if message_type == CONNECT { CONNECT_HEADER_BYTES } else { DATA_HEADER_BYTES };
        out.reserve(header_bytes + data.len());
        out.extend(message_type.to_be_bytes());
        out.extend([0; 2]);
        out.extend(length_field(header_bytes + data.len()));
        out.extend(self.xid.to_be_bytes());
        out.extend(self.ctxt.to_be_bytes());
        if message_type == CONNECT {
            out.extend(VERSION);
            out.extend(SIGNATURE);
        }
        out.extend(length_field(data.len()));
        out.extend(data);
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode_into(&mut out);
        out
    }

    /// Decodes one whole message (`bytes` is exactly as long as its header declares).
    fn decode(message_type: u16, bytes: &[u8]) -> Result<Frame, ZapError> {
        let too_short = || ZapError::Length { message_type, length_bytes: bytes.len() };
        let mut fields = Fields::new(bytes);
        fields.bytes(8).ok_or_else(too_short)?;
        let xid = fields.u32().ok_or_else(too_short)?;
        let ctxt = fields.u64().ok_or_else(too_short)?;
        if message_type == CONNECT {
            let version: [u8; 4] = fields.array().ok_or_else(too_short)?;
            let signature: [u8; 8] = fields.array().ok_or_else(too_short)?;
            if version[..2] != VERSION[..2] {
                return Err(ZapError::Version(version));
            }
            if signature != SIGNATURE {
                return Err(ZapError::Signature);
            }
        }
        let data_bytes = fields.length().ok_or_else(too_short)?;
        let data = fields.rest();
        if data.len() != data_bytes {
            return Err(ZapError::DataLength { length_bytes: bytes.len(), data_bytes });
        }
        let body = match message_type {
            CONNECT => FrameBody::Connect(data.to_vec()),
            SENDRECV => FrameBody::SendRecv(data.to_vec()),
            ACCEPTED => FrameBody::Accepted(data.to_vec()),
            REJECTED => FrameBody::Rejected(data.to_vec()),
            ACK_ACCEPTED => FrameBody::AckAccepted,
            other => return Err(ZapError::UnknownType(other)),
        };
        Ok(Frame { xid, ctxt, body })
    }
}

/// Splits a byte stream into messages, regardless of how TCP segmented it.
///
/// Remote memory messages are skipped. The decoder buffers at most [`MAX_FRAME_BYTES`] plus what was pushed since
/// [`FrameDecoder::next_frame`] last returned `None`. Until the peer has authenticated itself, only short messages are
/// accepted, and remote memory messages are rejected.
#[derive(Debug, Default)]
pub struct FrameDecoder {
    buffer: Vec<u8>,
    /// The offset of the first unconsumed byte in `buffer`.
    start: usize,
    /// The number of bytes of a skipped message that have yet to arrive.
    skip_bytes: usize,
    /// The peer has not authenticated itself yet.
    is_unauthenticated: bool,
}

impl FrameDecoder {
    pub fn new() -> FrameDecoder {
        FrameDecoder::default()
    }

    /// Creates a decoder for a new connection whose peer still has to authenticate itself.
    pub(crate) fn unauthenticated() -> FrameDecoder {
        FrameDecoder { is_unauthenticated: true, ..FrameDecoder::default() }
    }

    /// Records that the peer has authenticated itself, which lifts the restrictions on its messages.
    pub(crate) fn trust(&mut self) {
        self.is_unauthenticated = false;
    }

    /// Returns the number of bytes that are buffered for incomplete messages.
    pub(crate) fn held_bytes(&self) -> usize {
        self.buffer.len() - self.start
    }

    pub fn push(&mut self, bytes: &[u8]) {
        let skipped = self.skip_bytes.min(bytes.len());
        self.skip_bytes -= skipped;
        self.buffer.extend_from_slice(&bytes[skipped..]);
    }

    /// Returns the next complete message, or `None` if more bytes are needed.
    ///
    /// # Errors
    /// Fails if the stream violates the zap protocol. Further calls return the same error.
    pub fn next_frame(&mut self) -> Result<Option<Frame>, ZapError> {
        let frame = self.take_frame()?;
        if frame.is_none() {
            self.reclaim();
        }
        Ok(frame)
    }

    /// Frees the memory of consumed messages. There may be a decoder for each of 30,000 daemons, so an idle decoder
    /// must not keep the capacity of the longest message that it has ever seen.
    fn reclaim(&mut self) {
        // Compact only once at least half of the buffer is consumed, so that no more bytes are moved than were
        // consumed.
        if self.start >= self.buffer.len() - self.start {
            self.buffer.drain(..self.start);
            self.start = 0;
        }
        if self.buffer.is_empty() {
            self.buffer.shrink_to(IDLE_BYTES);
        }
    }

    fn take_frame(&mut self) -> Result<Option<Frame>, ZapError> {
        loop {
            let available = &self.buffer[self.start..];
            let mut fields = Fields::new(available);
            let (Some(message_type), Some(_reserved), Some(length_bytes)) =
                (fields.u16(), fields.u16(), fields.length())
            else {
                return Ok(None);
            };
            if REMOTE_MEMORY.contains(&message_type) && !self.is_unauthenticated {
                check_length(message_type, length_bytes, HEADER_BYTES)?;
                let held = length_bytes.min(available.len());
                self.start += held;
                self.skip_bytes = length_bytes - held;
                continue;
            }
            let min_bytes = match message_type {
                CONNECT => CONNECT_HEADER_BYTES,
                SENDRECV | ACCEPTED | REJECTED | ACK_ACCEPTED => DATA_HEADER_BYTES,
                other => return Err(ZapError::UnknownType(other)),
            };
            check_length(message_type, length_bytes, min_bytes)?;
            if self.is_unauthenticated && length_bytes > MAX_HANDSHAKE_FRAME_BYTES {
                return Err(ZapError::Length { message_type, length_bytes });
            }
            let Some(bytes) = available.get(..length_bytes) else { return Ok(None) };
            let frame = Frame::decode(message_type, bytes)?;
            self.start += length_bytes;
            return Ok(Some(frame));
        }
    }
}

/// Rejects a length that is too short for its type, or longer than a peer may send.
fn check_length(message_type: u16, length_bytes: usize, min_bytes: usize) -> Result<(), ZapError> {
    let unlimited = matches!(message_type, READ_RESP | WRITE_REQ);
    if length_bytes < min_bytes || (length_bytes > MAX_FRAME_BYTES && !unlimited) {
        return Err(ZapError::Length { message_type, length_bytes });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode_all(decoder: &mut FrameDecoder) -> Vec<Frame> {
        std::iter::from_fn(|| decoder.next_frame().unwrap()).collect()
    }

    fn header(message_type: u16, length_bytes: u32) -> Vec<u8> {
        let mut bytes = message_type.to_be_bytes().to_vec();
        bytes.extend([0; 2]);
        bytes.extend(length_bytes.to_be_bytes());
        bytes.extend([0; 12]);
        bytes
    }

    #[test]
    fn remote_memory_messages_are_skipped_even_when_larger_than_the_limit() {
        let mut stream = header(READ_RESP, 3_000_000);
        stream.resize(3_000_000, 7);
        stream.extend(header(3, 40));
        stream.extend([1; 20]);
        let expected = Frame::new(9, FrameBody::SendRecv(b"hello".to_vec()));
        expected.encode_into(&mut stream);

        let mut decoder = FrameDecoder::new();
        let mut frames = Vec::new();
        for piece in stream.chunks(70_000) {
            decoder.push(piece);
            frames.extend(decode_all(&mut decoder));
            assert!(decoder.buffer.len() <= 2 * 70_000, "holds {} bytes of a skipped message", decoder.buffer.len());
        }
        assert_eq!(frames, [expected]);
    }

    #[test]
    fn memory_is_released_when_messages_are_consumed() {
        let mut decoder = FrameDecoder::new();
        let small = Frame::new(1, FrameBody::SendRecv(vec![0; 100])).encode();
        let large = Frame::new(1, FrameBody::SendRecv(vec![0; MAX_PAYLOAD_BYTES])).encode();
        decoder.push(&large);
        assert_eq!(decode_all(&mut decoder).len(), 1);
        assert!(decoder.buffer.capacity() <= IDLE_BYTES);
        for _ in 0..1000 {
            // Always a message and a half, so that the buffer is never empty.
            decoder.push(&small[..50]);
            decode_all(&mut decoder);
            decoder.push(&small[50..]);
            decoder.push(&small[..70]);
            decode_all(&mut decoder);
            decoder.push(&small[70..]);
        }
        assert!(decoder.buffer.len() <= 4 * small.len(), "{} bytes", decoder.buffer.len());
    }

    #[test]
    fn lengths_outside_the_limits_are_refused_from_the_header_alone() {
        for (message_type, length_bytes) in
            [(SENDRECV, 23), (SENDRECV, 1_048_577), (CONNECT, 35), (3, 19), (4, 2_000_000)]
        {
            let mut decoder = FrameDecoder::new();
            decoder.push(&header(message_type, length_bytes));
            let length_bytes = length_bytes as usize;
            assert_eq!(decoder.next_frame(), Err(ZapError::Length { message_type, length_bytes }));
            assert_eq!(decoder.next_frame(), Err(ZapError::Length { message_type, length_bytes }), "asked again");
        }
        let mut decoder = FrameDecoder::new();
        decoder.push(&header(11, 24));
        assert_eq!(decoder.next_frame(), Err(ZapError::UnknownType(11)));
    }

    #[test]
    fn data_length_that_disagrees_with_the_message_is_refused() {
        let mut bytes = Frame::new(1, FrameBody::SendRecv(vec![0; 10])).encode();
        bytes[23] = 9;
        let mut decoder = FrameDecoder::new();
        decoder.push(&bytes);
        assert_eq!(decoder.next_frame(), Err(ZapError::DataLength { length_bytes: 34, data_bytes: 9 }));
    }
}
