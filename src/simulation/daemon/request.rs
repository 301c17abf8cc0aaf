//! The attributes of a request as a daemon sees them, and its reply.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::ldmsd::codec::WireAttribute;
use crate::ldmsd::{Attribute, Numbering, Response};
use crate::simulation::posix_regex::{PosixRegex, RegcompError};

pub(crate) mod errno {
    pub(crate) const EPERM: i32 = 1;
    pub(crate) const ENOENT: i32 = 2;
    pub(crate) const EAGAIN: i32 = 11;
    pub(crate) const ENOMEM: i32 = 12;
    pub(crate) const EACCES: i32 = 13;
    pub(crate) const EBUSY: i32 = 16;
    pub(crate) const EEXIST: i32 = 17;
    pub(crate) const EINVAL: i32 = 22;
    pub(crate) const ENOSYS: i32 = 38;
    pub(crate) const EOPNOTSUPP: i32 = 95;
}

/// The reply to one request: a result code and an optional plain or JSON text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    /// 0, an errno, or a negative number ([`crate::ldmsd::protocol::requests`]).
    pub code: i32,
    /// The text, as the daemon formats it: JSON strings are *not* escaped
    /// ([`crate::ldmsd::protocol::status_replies`]).
    pub text: Option<String>,
    /// Whether the text is sent as a JSON attribute rather than as a string.
    pub json: bool,
}

impl Reply {
    pub(crate) fn ok() -> Reply {
        Reply { code: 0, text: None, json: false }
    }

    pub(crate) fn text(text: impl Into<String>) -> Reply {
        Reply { code: 0, text: Some(text.into()), json: false }
    }

    pub(crate) fn json(text: impl Into<String>) -> Reply {
        Reply { code: 0, text: Some(text.into()), json: true }
    }

    pub fn error(code: i32, text: impl Into<String>) -> Reply {
        Reply { code, text: Some(text.into()), json: false }
    }

    /// Builds a status reply: a list whose elements are separated by a comma and a newline.
    pub(crate) fn list(elements: impl IntoIterator<Item = String>) -> Reply {
        let elements: Vec<String> = elements.into_iter().collect();
        Reply::json(format!("[{}]", elements.join(",\n")))
    }

    pub(crate) fn unknown_command() -> Reply {
        Reply::error(errno::ENOSYS, "The request is not implemented")
    }

    /// Returns the reply as it is sent to the request with the number `msg_no`.
    pub fn to_response(&self, msg_no: u32) -> Response {
        let attribute = if self.json { WireAttribute::json } else { WireAttribute::text };
        Response { msg_no, code: self.code, attributes: self.text.clone().map(attribute).into_iter().collect() }
    }
}

/// A handler's result. Both variants are replies, so that `?` returns the refusal.
pub(crate) type Outcome = Result<Reply, Reply>;

/// The attributes of a request, with variables expanded.
///
/// As on the wire, attribute names that share a number are the same attribute. If an attribute is repeated, the first
/// value is used. An empty value counts as absent ([`crate::ldmsd::protocol::requests`]).
#[derive(Debug, Default)]
pub(crate) struct Attributes(Vec<(u32, String)>);

impl Attributes {
    /// Reads the attributes of a request, expanding `${NAME}` from the daemon's environment.
    pub(crate) fn new(attributes: &[(Attribute, &str)], environment: &BTreeMap<String, String>) -> Attributes {
        let number = |attribute: Attribute| attribute.id(Numbering::V45).unwrap_or(u32::MAX);
        Attributes(attributes.iter().map(|(key, value)| (number(*key), expand(value, environment))).collect())
    }

    pub(crate) fn get(&self, attribute: Attribute) -> Option<&str> {
        let number = attribute.id(Numbering::V45)?;
        let (_, value) = self.0.iter().find(|(key, _)| *key == number)?;
        (!value.is_empty()).then_some(value.as_str())
    }

    /// Returns whether an attribute was sent, even as a keyword without a value.
    pub(crate) fn has(&self, attribute: Attribute) -> bool {
        self.0.iter().any(|(key, _)| attribute.id(Numbering::V45) == Some(*key))
    }

    pub(crate) fn require(&self, attribute: Attribute, refusal: impl Into<String>) -> Result<&str, Reply> {
        self.get(attribute).ok_or_else(|| Reply::error(errno::EINVAL, refusal))
    }
}

/// Replaces each `${NAME}`; names that are not set expand to nothing.
fn expand(text: &str, environment: &BTreeMap<String, String>) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("${") {
        let Some((name, tail)) = after.split_once('}') else { break };
        out.push_str(before);
        out.push_str(environment.get(name).map_or("", String::as_str));
        rest = tail;
    }
    out.push_str(rest);
    out
}

/// Compiles a regular expression from a request.
pub(crate) fn regular_expression(text: &str) -> Result<Arc<PosixRegex>, RegcompError> {
    thread_local! {
        /// A cache, because the simulated daemons of a thread repeatedly receive the same few expressions.
        static COMPILED: RefCell<BTreeMap<String, Arc<PosixRegex>>> = const { RefCell::new(BTreeMap::new()) };
    }
    COMPILED.with_borrow_mut(|compiled| {
        if let Some(known) = compiled.get(text) {
            return Ok(Arc::clone(known));
        }
        if compiled.len() >= REGEX_CACHE_CAPACITY {
            compiled.clear();
        }
        let new = Arc::new(PosixRegex::new(text)?);
        compiled.insert(text.to_owned(), Arc::clone(&new));
        Ok(new)
    })
}

const REGEX_CACHE_CAPACITY: usize = 1_000;
