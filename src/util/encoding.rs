//! Writes names and digests in a form that can be part of a key or a file name.

use std::borrow::Cow;

/// Escapes `/` and `%`, so that different texts give different segments of a path.
pub(crate) fn escape(text: &str) -> Cow<'_, str> {
    if text.contains(['%', '/']) { text.replace('%', "%25").replace('/', "%2F").into() } else { text.into() }
}

/// Reverses [`escape`]. Other sequences with `%` are left unchanged, because the Python maestro does not escape.
pub(crate) fn unescape(segment: &str) -> Cow<'_, str> {
    if segment.contains('%') { segment.replace("%2F", "/").replace("%25", "%").into() } else { segment.into() }
}

/// Returns two lower-case hexadecimal digits for each byte.
pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
