//! The LDMS transport: connect messages ([`crate::ldmsd::protocol::connect`]), and the messages inside a SENDRECV
//! ([`crate::ldmsd::protocol::messages`]).

use super::field::{Fields, length_field, until_nul};
use crate::ldmsd::verb::Numbering;

const VERSION: [u8; 4] = [4, 2, 0, 0];
const AUTH_NAME_BYTES: usize = 16;
const LEGACY_CONNECT_BYTES: usize = 20;
const RAIL_CONNECT_BYTES: usize = 64;
/// Connect messages below this length are treated as the legacy form.
const MIN_RAIL_CONNECT_BYTES: usize = 24;
/// The `conn_type` of the rail form.
const RAIL: u32 = 1;

/// The message by which each side introduces itself, in CONNECT and ACCEPTED.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConnectMessage {
    /// The authentication plugin that the sender uses; at most 15 bytes.
    pub auth_plugin: String,
    /// Added by LDMS 4.5 and later; without it the message is the legacy form of 20 bytes.
    pub rail: Option<Rail>,
}

/// Describes the rail that a connection belongs to. A rail is a group of TCP connections that act as one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rail {
    /// The message-service traffic that the sender accepts, in bytes per second; −1 is unlimited.
    pub rate_limit_bytes: i64,
    /// The bytes of message-service traffic that the sender is prepared to buffer; −1 is unlimited.
    pub recv_quota_bytes: i64,
    pub connections: u32,
    /// The zero-based index of this connection in the rail.
    pub index: u32,
    pub pid: u32,
    /// Distinguishes the rails from one client process to one server. Two live rails with the same client address,
    /// process ID and number collide, so clients choose the number at random.
    pub rail_gn: u64,
    /// Whether the sender takes part in the message service (1) or not (0).
    pub msg_enabled: u32,
}

impl Rail {
    /// Returns a rail of one connection, without limits and without the message service.
    pub fn single(pid: u32, rail_gn: u64) -> Rail {
        Rail { rate_limit_bytes: -1, recv_quota_bytes: -1, connections: 1, index: 0, pid, rail_gn, msg_enabled: 0 }
    }
}

/// The reason why a connect message is rejected. Each text is the one that an LDMS server sends in its REJECTED
/// message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConnectError {
    /// Fewer than 4 bytes.
    #[error("Bad conn msg")]
    Truncated,
    /// The LDMS protocol version is not 4.2.0.0.
    #[error("Version mismatch")]
    Version([u8; 4]),
    /// The peer uses a different authentication plugin.
    #[error("Auth mismatch")]
    Auth { peer: String },
    /// The rail form has a wrong length or connection type.
    #[error("Bad msg")]
    Form,
}

impl ConnectMessage {
    /// Encodes the message, which takes 20 bytes, or 64 with a rail.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(RAIL_CONNECT_BYTES);
        out.extend(VERSION);
        // The last byte of the field stays zero: the peer compares the name as a C string.
        out.extend(self.auth_plugin.bytes().take(AUTH_NAME_BYTES - 1));
        out.resize(LEGACY_CONNECT_BYTES, 0);
        if let Some(rail) = &self.rail {
            out.extend(RAIL.to_be_bytes());
            out.extend(rail.rate_limit_bytes.to_be_bytes());
            out.extend(rail.recv_quota_bytes.to_be_bytes());
            out.extend(rail.connections.to_be_bytes());
            out.extend(rail.index.to_be_bytes());
            out.extend(rail.pid.to_be_bytes());
            out.extend(rail.rail_gn.to_be_bytes());
            out.extend(rail.msg_enabled.to_be_bytes());
        }
        out
    }

    /// Decodes the peer's message, with the same checks and in the same order as an LDMS server: version,
    /// authentication plugin, form. The client checks the server's message the same way.
    ///
    /// # Errors
    /// Returns the reason to reject the peer.
    pub fn decode(bytes: &[u8], auth_plugin: &str) -> Result<ConnectMessage, ConnectError> {
        let mut fields = Fields::new(bytes);
        let version = fields.array().ok_or(ConnectError::Truncated)?;
        if version != VERSION {
            return Err(ConnectError::Version(version));
        }
        let name_end = bytes.len().min(LEGACY_CONNECT_BYTES);
        let name = String::from_utf8_lossy(until_nul(&bytes[VERSION.len()..name_end])).into_owned();
        if name != auth_plugin {
            return Err(ConnectError::Auth { peer: name });
        }
        let rail = if bytes.len() < MIN_RAIL_CONNECT_BYTES {
            None
        } else if bytes.len() == RAIL_CONNECT_BYTES {
            Some(decode_rail(&bytes[LEGACY_CONNECT_BYTES..]).ok_or(ConnectError::Form)?)
        } else {
            return Err(ConnectError::Form);
        };
        Ok(ConnectMessage { auth_plugin: name, rail })
    }

    /// Returns the numbering of a server that sends this message ([`crate::ldmsd::protocol::numbering`]).
    pub fn numbering(&self) -> Numbering {
        if self.rail.is_some() { Numbering::V45 } else { Numbering::V44 }
    }
}

fn decode_rail(bytes: &[u8]) -> Option<Rail> {
    let mut fields = Fields::new(bytes);
    if fields.u32()? != RAIL {
        return None;
    }
    Some(Rail {
        rate_limit_bytes: fields.i64()?,
        recv_quota_bytes: fields.i64()?,
        connections: fields.u32()?,
        index: fields.u32()?,
        pid: fields.u32()?,
        rail_gn: fields.u64()?,
        msg_enabled: fields.u32()?,
    })
}

const DIR: u32 = 0;
const DIR_CANCEL: u32 = 1;
const SEND_MSG: u32 = 5;
const AUTH_MSG: u32 = 6;
const SET_DELETE: u32 = 9;
const DIR_REPLY: u32 = 0x101;
const DIR_CANCEL_REPLY: u32 = 0x102;
const DIR_UPDATE_REPLY: u32 = 0x103;
const SET_DELETE_REPLY: u32 = 0x10a;

const REQUEST_HEADER_BYTES: usize = 16;

/// One message of the LDMS transport ([`crate::ldmsd::protocol::messages`]).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LdmsMessage {
    /// Requests the directory of metric sets ([`crate::ldmsd::protocol::directory`]). The replies repeat the xid.
    Dir {
        /// Chosen by the client.
        xid: u64,
        /// 0: list once; otherwise list, then report changes.
        flags: u32,
    },
    /// Cancels the notifications of directory changes.
    DirCancel {
        /// Chosen by the client.
        xid: u64,
    },
    /// Carries one record of the request protocol.
    Send(Vec<u8>),
    /// Carries one message of the authentication plugin.
    Auth(Vec<u8>),
    /// Announces the deletion of a metric set, which the peer must acknowledge.
    SetDelete {
        /// Chosen by the server; the answer repeats it.
        xid: u64,
        instance: String,
    },
    /// A part of the directory.
    DirReply(Directory),
    /// The answer to DIR_CANCEL.
    DirCancelReply {
        /// The xid of the DIR_CANCEL.
        xid: u64,
        /// 0 or an errno.
        code: i32,
    },
    /// A change of the directory.
    DirUpdate(Directory),
    /// Acknowledges the deletion of a set.
    SetDeleteReply {
        /// The xid of the SET_DELETE.
        xid: u64,
        /// 0 or an errno.
        code: i32,
        /// When the SET_DELETE was received, in seconds and nanoseconds since 1970. LDMS 4.4 omits it.
        received: Option<(u64, u64)>,
    },
    /// Anything else, which is ignored: quotas, the message service, remote sets.
    Other {
        xid: u64,
        command: u32,
        /// Everything after the 16-byte header.
        body: Vec<u8>,
    },
}

/// The contents of a DIR_REPLY or DIR_UPDATE_REPLY.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Directory {
    /// The xid of the DIR.
    pub xid: u64,
    /// 0 or an errno; with an errno there is no text.
    pub code: i32,
    /// 0 list, 1 deleted, 2 added, 3 updated.
    pub kind: u32,
    /// Whether further messages with the same xid follow.
    pub more: bool,
    /// JSON text, which may be NUL-terminated and may not be strictly valid ([`crate::ldmsd::protocol::directory`]).
    pub json: Vec<u8>,
}

/// The reason why the payload of a SENDRECV is not a valid LDMS message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The payload ends within a field.
    #[error("an LDMS message of {0} bytes is truncated")]
    Truncated(usize),
    /// A length field disagrees with the length of the payload.
    #[error("an LDMS message of {actual_bytes} bytes declares a length of {declared_bytes} bytes")]
    Length { declared_bytes: usize, actual_bytes: usize },
}

impl LdmsMessage {
    /// Encodes the message as the payload of a SENDRECV.
    pub fn encode(&self) -> Vec<u8> {
        match self {
            LdmsMessage::Dir { xid, flags } => message(*xid, DIR, &[&flags.to_be_bytes()]),
            LdmsMessage::DirCancel { xid } => message(*xid, DIR_CANCEL, &[]),
            LdmsMessage::Send(record) => message(0, SEND_MSG, &[&length_field(record.len()), record]),
            LdmsMessage::Auth(bytes) => message(0, AUTH_MSG, &[&length_field(bytes.len()), bytes]),
            LdmsMessage::SetDelete { xid, instance } => {
                message(*xid, SET_DELETE, &[&length_field(instance.len() + 1), instance.as_bytes(), &[0]])
            }
            LdmsMessage::DirReply(directory) => directory.encode(DIR_REPLY),
            LdmsMessage::DirUpdate(directory) => directory.encode(DIR_UPDATE_REPLY),
            LdmsMessage::DirCancelReply { xid, code } => message(*xid, DIR_CANCEL_REPLY, &[&code.to_be_bytes()]),
            LdmsMessage::SetDeleteReply { xid, code, received: None } => {
                message(*xid, SET_DELETE_REPLY, &[&code.to_be_bytes()])
            }
            LdmsMessage::SetDeleteReply { xid, code, received: Some((seconds, nanoseconds)) } => message(
                *xid,
                SET_DELETE_REPLY,
                &[&code.to_be_bytes(), &seconds.to_be_bytes(), &nanoseconds.to_be_bytes()],
            ),
            LdmsMessage::Other { xid, command, body } => message(*xid, *command, &[body]),
        }
    }

    /// Decodes the payload of a SENDRECV.
    ///
    /// # Errors
    /// Fails if the payload is malformed. The connection must then be closed.
    pub fn decode(bytes: &[u8]) -> Result<LdmsMessage, TransportError> {
        let too_short = || TransportError::Truncated(bytes.len());
        let mut fields = Fields::new(bytes);
        let xid = fields.u64().ok_or_else(too_short)?;
        let command = fields.u32().ok_or_else(too_short)?;
        let declared_bytes = fields.length().ok_or_else(too_short)?;
        if declared_bytes != bytes.len() {
            return Err(TransportError::Length { declared_bytes, actual_bytes: bytes.len() });
        }
        Ok(match command {
            DIR => LdmsMessage::Dir { xid, flags: fields.u32().ok_or_else(too_short)? },
            DIR_CANCEL => LdmsMessage::DirCancel { xid },
            SEND_MSG => LdmsMessage::Send(length_prefixed(fields)?.to_vec()),
            AUTH_MSG => LdmsMessage::Auth(length_prefixed(fields)?.to_vec()),
            SET_DELETE => {
                let instance = String::from_utf8_lossy(until_nul(length_prefixed(fields)?)).into_owned();
                LdmsMessage::SetDelete { xid, instance }
            }
            DIR_REPLY => LdmsMessage::DirReply(Directory::decode(xid, fields).ok_or_else(too_short)?),
            DIR_UPDATE_REPLY => LdmsMessage::DirUpdate(Directory::decode(xid, fields).ok_or_else(too_short)?),
            DIR_CANCEL_REPLY => LdmsMessage::DirCancelReply { xid, code: fields.i32().ok_or_else(too_short)? },
            SET_DELETE_REPLY => {
                let code = fields.i32().ok_or_else(too_short)?;
                LdmsMessage::SetDeleteReply { xid, code, received: fields.u64().zip(fields.u64()) }
            }
            command => LdmsMessage::Other { xid, command, body: fields.rest().to_vec() },
        })
    }
}

fn message(xid: u64, command: u32, parts: &[&[u8]]) -> Vec<u8> {
    let length = REQUEST_HEADER_BYTES + parts.iter().map(|part| part.len()).sum::<usize>();
    let mut out = Vec::with_capacity(length);
    out.extend(xid.to_be_bytes());
    out.extend(command.to_be_bytes());
    out.extend(length_field(length));
    for part in parts {
        out.extend_from_slice(part);
    }
    out
}

/// Reads a length field, and returns the remaining bytes, which must have exactly that length.
fn length_prefixed(mut fields: Fields<'_>) -> Result<&[u8], TransportError> {
    let declared_bytes = fields.length().ok_or(TransportError::Truncated(REQUEST_HEADER_BYTES))?;
    let content = fields.rest();
    if content.len() == declared_bytes {
        Ok(content)
    } else {
        Err(TransportError::Length { declared_bytes, actual_bytes: content.len() })
    }
}

impl Directory {
    fn encode(&self, command: u32) -> Vec<u8> {
        message(
            self.xid,
            command,
            &[
                &self.code.to_be_bytes(),
                &self.kind.to_be_bytes(),
                &u32::from(self.more).to_be_bytes(),
                &length_field(self.json.len()),
                &self.json,
            ],
        )
    }

    fn decode(xid: u64, mut fields: Fields<'_>) -> Option<Directory> {
        let code = fields.i32()?;
        let kind = fields.u32()?;
        let more = fields.u32()? != 0;
        // The length field of the text is unreliable, so the text is read up to the end of the message.
        let _json_length = fields.u32()?;
        Some(Directory { xid, code, kind, more, json: fields.rest().to_vec() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn length_that_disagrees_with_the_payload_is_an_error() {
        let mut bytes = LdmsMessage::Send(b"abc".to_vec()).encode();
        bytes[19] = 2;
        let error = TransportError::Length { declared_bytes: 2, actual_bytes: 3 };
        assert_eq!(LdmsMessage::decode(&bytes), Err(error));
        bytes.pop();
        let error = TransportError::Length { declared_bytes: 23, actual_bytes: 22 };
        assert_eq!(LdmsMessage::decode(&bytes), Err(error));
    }
}
