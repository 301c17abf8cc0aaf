//! Encodes and decodes messages. The codec uses no sockets and no clock, and never panics. The server-side handling of
//! requests and responses is part of the simulated daemons.
//!
//! Each layer has one module, from the outside in ([`crate::ldmsd::protocol::layers`]):
//!
//! | layer | module | unit |
//! |---|---|---|
//! | zap `sock` | [`zap`] | [`Frame`]: connection set-up, or a carrier of one LDMS message |
//! | LDMS transport | [`transport`] | [`LdmsMessage`]: authentication, directory, or a carrier of one record |
//! | ldmsd records | [`record`] | a message of the request protocol, split into records |
//! | ldmsd requests | [`request`] | [`Request`] and [`Response`] with their attributes |
//!
//! Integers are big-endian. Fields that the peer only echoes (`xid`, `ctxt`) are read as big-endian too, so that
//! writing them again restores the same bytes.

mod field;
pub(crate) mod lookup;
pub mod record;
pub mod request;
pub(crate) mod set_contents;
pub mod transport;
pub mod zap;

pub use record::{Message, RecordAssembler, RecordError};
pub use request::{EncodeError, Request, Response, WireAttribute};
pub use set_contents::{Arrays, Counter, MetricList};
pub use transport::{ConnectError, ConnectMessage, LdmsMessage, TransportError};
pub use zap::{Frame, FrameBody, FrameDecoder, ZapError};
