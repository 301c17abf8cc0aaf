//! Limits the size of a document, so that no file can exhaust the memory.

use crate::config::yaml::diagnostic::Position;
use crate::config::yaml::syntax::SyntaxError;

/// The maximum number of values in a document with its aliases resolved: 50 for each of 158,976 samplers.
pub(super) const MAX_NODES: u32 = 8_000_000;

/// The maximum weight of a document's punctuation, which estimates the memory of its tokens. The parser can buffer all
/// tokens of a flow collection before it reports the first value, so [`MAX_NODES`] applies too late.
const MAX_WEIGHT: usize = 40_000_000;

/// What a comma and a colon, which each stand for a scalar, count toward [`MAX_WEIGHT`]. Other punctuation and a line
/// weigh 1.
const COMMA_WEIGHT: usize = 6;
const COLON_WEIGHT: usize = 4;

/// The maximum number of entries that YAML merge keys (`<<`) may copy. Unlike aliases, copies do not share memory.
pub(super) const MAX_MERGED_ENTRIES: usize = 1_000_000;

/// The maximum bytes of text in a document with its aliases resolved.
pub(super) const MAX_BYTES: u32 = 256 << 20;

/// Rejects a text whose punctuation exceeds [`MAX_WEIGHT`], before the parser buffers its tokens.
pub(super) fn check_punctuation_weight(text: &str) -> Result<(), SyntaxError> {
    if text.len() <= MAX_WEIGHT / COMMA_WEIGHT {
        return Ok(());
    }
    let mut weight = 0;
    for (line, content) in (1..).zip(text.lines().map(str::trim_start)) {
        // A line that starts with `#` can also be the end of a quoted value.
        if content.is_empty() || (content.starts_with('#') && !content.contains('"') && !content.contains('\'')) {
            continue;
        }
        let mut quotes = 0;
        for byte in content.bytes() {
            match byte {
                b':' => weight += COLON_WEIGHT,
                b',' => weight += COMMA_WEIGHT,
                b'[' | b']' | b'{' | b'}' | b'&' | b'*' | b'!' | b'?' => weight += 1,
                b'"' | b'\'' => quotes += 1,
                _ => {}
            }
        }
        weight += 1 + quotes / 2;
        if weight > MAX_WEIGHT {
            let message = "the file exceeds the limit on values: about 8,000,000 in block style, 3,000,000 as JSON";
            return Err(SyntaxError::new(Position { line, column: 1 }, message, "use hostlists, or split the cluster"));
        }
    }
    Ok(())
}

pub(super) fn too_large(position: Position) -> SyntaxError {
    let message = format!(
        "with its aliases expanded, the file exceeds the limit of {MAX_NODES} values or {} MiB of text",
        MAX_BYTES >> 20
    );
    SyntaxError::new(position, message, "use fewer aliases, or split the cluster")
}
