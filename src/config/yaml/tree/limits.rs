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

/// The maximum number of tokens in one flow collection: those of 3,000,000 values in mappings. The parser's buffer
/// doubles to 1.7 GB at 2^23 tokens.
const MAX_FLOW_TOKENS: usize = 7_500_000;
/// A colon stands for a key token, a scalar and a value token. No other byte stands for more.
const COLON_TOKENS: usize = 3;

/// Rejects a text with too many tokens, before the parser buffers them.
pub(super) fn check_tokens(text: &str) -> Result<(), SyntaxError> {
    check_flow_collections(text)?;
    check_punctuation_weight(text)
}

fn check_flow_collections(text: &str) -> Result<(), SyntaxError> {
    if text.len() <= MAX_FLOW_TOKENS / COLON_TOKENS {
        return Ok(());
    }
    let (mut depth, mut tokens) = (0_usize, 0);
    for (line, content) in (1..).zip(text.lines()) {
        let mut bytes = content.bytes();
        let mut previous = b' ';
        while let Some(byte) = bytes.next() {
            match byte {
                b'#' if previous == b' ' => break,
                b'"' | b'\'' if b" [{,:".contains(&previous) => skip_quoted(&mut bytes, byte),
                b'[' | b'{' => {
                    tokens = if depth == 0 { 2 } else { tokens + 2 };
                    depth += 1;
                }
                b']' | b'}' => depth = depth.saturating_sub(1),
                b',' if depth > 0 => tokens += 2,
                b':' if depth > 0 => tokens += COLON_TOKENS,
                _ => {}
            }
            if tokens > MAX_FLOW_TOKENS {
                return Err(too_many_values(line));
            }
            previous = byte;
        }
    }
    Ok(())
}

fn skip_quoted(bytes: &mut impl Iterator<Item = u8>, quote: u8) {
    while let Some(byte) = bytes.next().filter(|byte| *byte != quote) {
        if byte == b'\\' && quote == b'"' {
            bytes.next();
        }
    }
}

fn check_punctuation_weight(text: &str) -> Result<(), SyntaxError> {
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
            return Err(too_many_values(line));
        }
    }
    Ok(())
}

fn too_many_values(line: usize) -> SyntaxError {
    let message = "the file exceeds the limit on values: about 8,000,000 in block style, 3,000,000 as JSON";
    SyntaxError::new(Position { line, column: 1 }, message, "use hostlists, or split the cluster")
}

pub(super) fn too_large(position: Position) -> SyntaxError {
    let message = format!(
        "with its aliases expanded, the file exceeds the limit of {MAX_NODES} values or {} MiB of text",
        MAX_BYTES >> 20
    );
    SyntaxError::new(position, message, "use fewer aliases, or split the cluster")
}
