//! The half of the request protocol that only a server needs: it reads requests, and writes responses.

use std::borrow::Cow;

use crate::ldmsd::codec::record::{MessageKind, UNIDENTIFIED};
use crate::ldmsd::codec::request::{decode_attributes, encode_attributes};
use crate::ldmsd::codec::{Message, RecordError, WireAttribute};
use crate::ldmsd::{Attribute, Command, Numbering, Request, Response, Verb};

impl WireAttribute {
    /// Creates a NUL-terminated text attribute, as most commands send it.
    pub fn text(text: impl Into<String>) -> WireAttribute {
        let mut value = text.into().into_bytes();
        value.push(0);
        WireAttribute { id: WireAttribute::STRING, value }
    }

    /// Creates a text attribute without a NUL, as the record layer sends it.
    pub fn raw_text(text: impl Into<String>) -> WireAttribute {
        WireAttribute { id: WireAttribute::STRING, value: text.into().into_bytes() }
    }

    pub fn json(text: impl Into<String>) -> WireAttribute {
        WireAttribute { id: WireAttribute::JSON, value: text.into().into_bytes() }
    }
}

impl Request {
    /// Returns the first value of an attribute. An empty value counts as absent.
    pub fn get(&self, attribute: Attribute, numbering: Numbering) -> Option<Cow<'_, str>> {
        let id = attribute.id(numbering)?;
        let found = self.attributes.iter().find(|attribute| attribute.id == id)?;
        Some(until_nul(&found.value)).filter(|text| !text.is_empty())
    }

    /// Converts the request to a command, or returns `None` if its number is unknown. If several attributes share a
    /// number, the most general one is used. Attributes with unknown numbers are omitted.
    pub fn to_command(&self, numbering: Numbering) -> Option<Command> {
        let mut command = Command::new(Verb::from_id(self.id, numbering)?);
        for WireAttribute { id, value } in &self.attributes {
            if let Some(attribute) = Attribute::from_id(*id, numbering) {
                command = command.with(attribute, until_nul(value));
            }
        }
        Some(command)
    }

    /// Reads a message as a request, with the checks of an ldmsd.
    ///
    /// # Errors
    /// [`RecordError::Attributes`] where the attribute list is malformed.
    pub fn decode(message: &Message) -> Result<Request, RecordError> {
        let msg_no = message.msg_no;
        let attributes = decode_attributes(&message.body).ok_or(RecordError::Attributes { msg_no })?;
        if attributes.iter().any(|attribute| attribute.value.last().is_some_and(|last| *last != 0)) {
            return Err(RecordError::Attributes { msg_no });
        }
        Ok(Request { msg_no, id: message.code, attributes })
    }
}

impl Response {
    /// Returns the daemon's maximum record size, which it reports in response to an oversized record (code 7).
    pub fn max_record_bytes(&self) -> Option<usize> {
        let attribute = self.attributes.iter().find(|attribute| attribute.id == WireAttribute::RECORD_LENGTH)?;
        let bytes: [u8; 4] = attribute.value.as_slice().try_into().ok()?;
        usize::try_from(u32::from_le_bytes(bytes)).ok()
    }

    pub fn encode(&self) -> Message {
        let body = encode_attributes(&self.attributes);
        Message { kind: MessageKind::Response, msg_no: self.msg_no, code: self.code.cast_unsigned(), body }
    }
}

impl RecordError {
    /// Returns ldmsd's response to the client that caused the error, or `None` if ldmsd closes the connection.
    pub fn answer(&self) -> Option<Response> {
        // The texts of the record layer are not NUL-terminated, except that about a malformed request. The codes are
        // errnos.
        let (msg_no, code, attribute) = match *self {
            RecordError::Marker => (UNIDENTIFIED, 22, WireAttribute::raw_text(self.to_string())),
            RecordError::TooLong { msg_no, max_record_bytes, .. } => {
                // In the server's native order, which is little-endian on every machine in use.
                let advice = u32::try_from(max_record_bytes).unwrap_or(u32::MAX).to_le_bytes();
                (msg_no, 7, WireAttribute { id: WireAttribute::RECORD_LENGTH, value: advice.to_vec() })
            }
            RecordError::NotStarted { msg_no } => (msg_no, 2, WireAttribute::raw_text(self.to_string())),
            RecordError::Duplicate { msg_no } => (msg_no, 98, WireAttribute::raw_text(self.to_string())),
            // The result code of a malformed request is 0, so a client must check the text.
            RecordError::Attributes { msg_no } => (msg_no, 0, WireAttribute::text(self.to_string())),
            RecordError::Truncated(_) | RecordError::Length { .. } | RecordError::TooMuch { .. } => return None,
        };
        Some(Response { msg_no, code, attributes: vec![attribute] })
    }
}

impl Verb {
    pub fn from_id(id: u32, numbering: Numbering) -> Option<Verb> {
        Verb::ALL.iter().copied().find(|verb| verb.id(numbering) == Some(id))
    }
}

impl Attribute {
    /// Returns the most general attribute that has the number `id` in a numbering family.
    pub fn from_id(id: u32, numbering: Numbering) -> Option<Attribute> {
        Attribute::ALL.iter().copied().find(|attribute| attribute.id(numbering) == Some(id))
    }
}

fn until_nul(bytes: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(bytes.split(|byte| *byte == 0).next().unwrap_or_default())
}
