//! Encodes requests and decodes responses, with their attributes ([`crate::ldmsd::protocol::requests`]).

use std::borrow::Cow;

use super::field::{Fields, length_field, without_trailing_nuls};
use super::record::{Message, MessageKind, RecordError};
use crate::ldmsd::attribute::Attribute;
use crate::ldmsd::command::Command;
use crate::ldmsd::verb::{Numbering, Verb};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WireAttribute {
    /// The attribute's number, in the numbering of the daemon.
    pub id: u32,
    /// In a request, NUL-terminated text, or empty for a keyword.
    pub value: Vec<u8>,
}

impl WireAttribute {
    /// The number of the attribute that carries a text, the same in all numberings.
    pub const STRING: u32 = 16;
    /// The number of the attribute that carries the maximum record length, the same in all numberings.
    pub const RECORD_LENGTH: u32 = 25;
    /// The number of the attribute that carries a JSON text, the same in all numberings.
    pub const JSON: u32 = 26;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// Unique among the outstanding requests of the connection.
    pub msg_no: u32,
    /// The number of the command, in the numbering of the daemon.
    pub id: u32,
    /// If an attribute is repeated, ldmsd uses the first.
    pub attributes: Vec<WireAttribute>,
}

/// A command that cannot be encoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// The daemon has no such command.
    #[error("ldmsd 4.4 does not support the command {0}")]
    Verb(Verb),
    /// The daemon has no such attribute, and without it the command would mean something else.
    #[error("{verb}: ldmsd 4.4 does not support the attribute {attribute}")]
    Attribute { verb: Verb, attribute: Attribute },
    /// A value contains a NUL, which would end it on the wire.
    #[error("{verb}: the value of {attribute} contains a NUL")]
    Nul { verb: Verb, attribute: Attribute },
}

impl Request {
    /// Converts a command to a request for a daemon with the given numbering.
    ///
    /// Attributes without a value are omitted, since ldmsd treats them as absent. Only the keyword `test` is sent
    /// without a value.
    ///
    /// LDMS 4.4 lacks the attributes `rail`, `quota`, `rx_rate` and `exclusive_thread`. They are omitted for 4.4,
    /// because the command has the same effect without them. Any other attribute that the daemon lacks is an error. The
    /// development branch shares the numbering of 4.5 but has a few more attributes (`state`), which a 4.5 daemon
    /// ignores.
    ///
    /// # Errors
    /// Fails if the daemon does not support the command or an attribute, or if a value contains a NUL.
    pub fn from_command(command: &Command, numbering: Numbering, msg_no: u32) -> Result<Request, EncodeError> {
        let verb = command.verb;
        let id = verb.id(numbering).ok_or(EncodeError::Verb(verb))?;
        let mut attributes = Vec::with_capacity(command.attributes.len());
        for &(attribute, ref value) in &command.attributes {
            if value.is_empty() && !is_keyword(attribute) {
                continue;
            }
            if value.contains('\0') {
                return Err(EncodeError::Nul { verb, attribute });
            }
            let Some(id) = attribute_id(verb, attribute, numbering)? else { continue };
            let value = if value.is_empty() { Vec::new() } else { [value.as_bytes(), &[0]].concat() };
            attributes.push(WireAttribute { id, value });
        }
        Ok(Request { msg_no, id, attributes })
    }

    pub fn encode(&self) -> Message {
        let body = encode_attributes(&self.attributes);
        Message { kind: MessageKind::Request, msg_no: self.msg_no, code: self.id, body }
    }
}

impl Command {
    /// Returns the command without the attributes that [`Request::from_command`] omits for a numbering.
    ///
    /// # Errors
    /// Fails if the daemon does not support the command, or an attribute that cannot be omitted.
    pub(crate) fn supported_by(&self, numbering: Numbering) -> Result<Command, EncodeError> {
        self.verb.id(numbering).ok_or(EncodeError::Verb(self.verb))?;
        let mut supported = Command::new(self.verb);
        for (attribute, value) in &self.attributes {
            if attribute_id(self.verb, *attribute, numbering)?.is_some() {
                supported = supported.with(*attribute, value);
            }
        }
        Ok(supported)
    }
}

/// Returns the number of an attribute, or `None` if the numbering lacks the attribute and it can be omitted.
fn attribute_id(verb: Verb, attribute: Attribute, numbering: Numbering) -> Result<Option<u32>, EncodeError> {
    match attribute.id(numbering) {
        None if !is_tuning(attribute) => Err(EncodeError::Attribute { verb, attribute }),
        id => Ok(id),
    }
}

/// Returns whether an attribute is meaningful without a value.
fn is_keyword(attribute: Attribute) -> bool {
    attribute == Attribute::Test
}

/// Returns whether an attribute only tunes a feature of 4.5, so that it can be omitted for a 4.4 daemon.
fn is_tuning(attribute: Attribute) -> bool {
    use Attribute::{ExclusiveThread, Quota, Rail, RxRate, Xthread};
    matches!(attribute, Rail | Quota | RxRate | Xthread | ExclusiveThread)
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// The message number of the request.
    pub msg_no: u32,
    /// The result: 0, or an errno that some commands negate.
    pub code: i32,
    /// Usually empty, or a single attribute.
    pub attributes: Vec<WireAttribute>,
}

/// Decodes text from a daemon, replacing invalid UTF-8. Most text is valid, and validation is much faster than lossy
/// conversion, so it is tried first.
pub(crate) fn decode_text(bytes: &[u8]) -> Cow<'_, str> {
    std::str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
}

impl Response {
    /// Returns what stands for a response that was discarded because of its size.
    pub fn too_large(msg_no: u32) -> Response {
        Response { msg_no, code: libc::EMSGSIZE, attributes: Vec::new() }
    }

    pub fn is_too_large(&self) -> bool {
        self.code == libc::EMSGSIZE && self.attributes.is_empty()
    }

    /// Returns whether the command succeeded. The result code decides, with one exception: ldmsd also answers a
    /// malformed request with code 0, and only the text reveals the error ([`crate::ldmsd::protocol::records`]).
    pub fn is_ok(&self) -> bool {
        self.code == 0 && !self.is_bad_request()
    }

    /// Returns whether the daemon has not even looked at the command, because it is still reading its `-c` file or runs
    /// its own failover.
    pub fn is_daemon_busy(&self) -> bool {
        const EBUSY: i32 = 16;
        self.code == EBUSY && self.text().starts_with("Daemon busy")
    }

    fn is_bad_request(&self) -> bool {
        const BAD_REQUEST_PREFIX: &[u8] = b"LDMSD received a bad request";
        self.text_bytes().is_some_and(|text| text.starts_with(BAD_REQUEST_PREFIX))
    }

    /// Returns the message or result without trailing NULs and whitespace, or an empty string if there is none.
    pub fn text(&self) -> Cow<'_, str> {
        decode_text(self.text_bytes().unwrap_or_default().trim_ascii_end())
    }

    fn text_bytes(&self) -> Option<&[u8]> {
        // Some commands send JSON as STRING, and some send plain text as JSON, so either attribute is accepted.
        let attribute = self
            .attributes
            .iter()
            .find(|attribute| attribute.id == WireAttribute::STRING || attribute.id == WireAttribute::JSON)?;
        Some(without_trailing_nuls(&attribute.value))
    }

    /// Decodes a message as a response.
    ///
    /// # Errors
    /// Returns [`RecordError::Attributes`] if the attribute list is malformed.
    pub fn decode(message: &Message) -> Result<Response, RecordError> {
        let msg_no = message.msg_no;
        let attributes = decode_attributes(&message.body).ok_or(RecordError::Attributes { msg_no })?;
        Ok(Response { msg_no, code: message.code.cast_signed(), attributes })
    }
}

const ATTRIBUTE_FOLLOWS: u32 = 1;
const END_OF_LIST: u32 = 0;

pub(crate) fn encode_attributes(attributes: &[WireAttribute]) -> Vec<u8> {
    let length = attributes.iter().map(|attribute| 12 + attribute.value.len()).sum::<usize>() + 4;
    let mut out = Vec::with_capacity(length);
    for attribute in attributes {
        out.extend(ATTRIBUTE_FOLLOWS.to_be_bytes());
        out.extend(attribute.id.to_be_bytes());
        out.extend(length_field(attribute.value.len()));
        out.extend_from_slice(&attribute.value);
    }
    out.extend(END_OF_LIST.to_be_bytes());
    out
}

/// Decodes an attribute list, ignoring any bytes after its end. Returns `None` if the list is malformed.
pub(crate) fn decode_attributes(body: &[u8]) -> Option<Vec<WireAttribute>> {
    let mut fields = Fields::new(body);
    let mut attributes = Vec::new();
    loop {
        match fields.u32()? {
            END_OF_LIST => return Some(attributes),
            ATTRIBUTE_FOLLOWS => {
                let id = fields.u32()?;
                let length = fields.length()?;
                attributes.push(WireAttribute { id, value: fields.bytes(length)?.to_vec() });
            }
            _ => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn features_missing_in_4_4_are_omitted_or_rejected() {
        let add = Command::new(Verb::PrdcrAdd)
            .with(Attribute::Name, "p")
            .with(Attribute::Rail, "2")
            .with(Attribute::Quota, "1M")
            .with(Attribute::RxRate, "-1");
        let request = Request::from_command(&add, Numbering::V44, 1).unwrap();
        assert_eq!(request.attributes, [WireAttribute { id: 1, value: b"p\0".to_vec() }]);
        assert_eq!(Request::from_command(&add, Numbering::V45, 1).unwrap().attributes.len(), 4);

        let subscribe = Command::new(Verb::PrdcrSubscribe).with(Attribute::MessageTag, "jobs");
        let refused = EncodeError::Attribute { verb: Verb::PrdcrSubscribe, attribute: Attribute::MessageTag };
        assert_eq!(Request::from_command(&subscribe, Numbering::V44, 1), Err(refused));
        let enable = Command::new(Verb::StreamEnable);
        assert_eq!(Request::from_command(&enable, Numbering::V44, 1), Err(EncodeError::Verb(Verb::StreamEnable)));
    }

    #[test]
    fn empty_values_are_absent_and_keywords_have_none() {
        let greeting = Command::new(Verb::Greeting).with(Attribute::Name, "").with(Attribute::Test, "");
        let request = Request::from_command(&greeting, Numbering::V45, 1).unwrap();
        assert_eq!(request.attributes, [WireAttribute { id: 24, value: Vec::new() }]);

        let nul = Command::new(Verb::Greeting).with(Attribute::Name, "a\0b");
        let error = EncodeError::Nul { verb: Verb::Greeting, attribute: Attribute::Name };
        assert_eq!(Request::from_command(&nul, Numbering::V45, 1), Err(error));
    }

    #[test]
    fn only_the_result_code_decides_except_for_malformed_requests() {
        let response = |code, text: &str| Response { msg_no: 1, code, attributes: vec![WireAttribute::text(text)] };
        assert!(Response { msg_no: 1, code: 0, attributes: Vec::new() }.is_ok());
        assert!(response(0, "0").is_ok());
        assert!(!response(-22, "").is_ok());
        assert!(!response(0, "LDMSD received a bad request.").is_ok());
        assert_eq!(response(2, "22Invalid regular expression\n").text(), "22Invalid regular expression");
        assert_eq!(Response { msg_no: 1, code: 0, attributes: Vec::new() }.text(), "");
    }

    proptest! {
        #[test]
        fn commands_survive_the_wire(
            verb in proptest::sample::select(Verb::ALL),
            values in proptest::collection::vec((proptest::sample::select(Attribute::ALL), "[^\\x00]{1,20}"), 0..6),
            msg_no in any::<u32>(),
        ) {
            let mut command = Command::new(verb);
            for (attribute, value) in values {
                command = command.with(attribute, value);
            }
            let request = Request::from_command(&command, Numbering::V45, msg_no).unwrap();
            let received = Request::decode(&request.encode()).unwrap();
            prop_assert_eq!(&received, &request);
            let again = received.to_command(Numbering::V45).unwrap();
            prop_assert_eq!(again.verb, verb);
            let ids = |command: &Command| -> Vec<_> {
                command.attributes.iter().map(|(key, value)| (key.id(Numbering::V45), value.clone())).collect()
            };
            prop_assert_eq!(ids(&again), ids(&command));
        }
    }
}
