//! The stable identifier of a kind of condition or event.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};

/// A code such as `AGGREGATOR_DOWN`.
///
/// This is a string and not an enum, because maestro instances of different releases exchange codes. The default, an
/// empty code, marks a report from a release without codes.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Code(Cow<'static, str>);

impl Code {
    pub(super) const fn new(code: &'static str) -> Code {
        Code(Cow::Borrowed(code))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl From<String> for Code {
    fn from(code: String) -> Code {
        Code(Cow::Owned(code))
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
