//! Explains YAML syntax errors. The parser reports where it failed; the preceding lines usually show the cause.

use saphyr_parser::ScanError;

use super::diagnostic::{Position, nearest};
use crate::util::typography::Artifact;
use crate::util::words::pluralize;

pub(crate) struct SyntaxError {
    pub(crate) position: Position,
    pub(crate) message: String,
    pub(crate) help: String,
}

impl SyntaxError {
    pub(crate) fn new(position: Position, message: impl Into<String>, help: impl Into<String>) -> SyntaxError {
        SyntaxError { position, message: message.into(), help: help.into() }
    }
}

/// A syntax error beyond this line number gets only a general explanation, because a specific one needs memory for each
/// line.
const MAX_EXPLAINED_LINES: usize = 5_000_000;

/// Returns the likely cause of a parser error. With `may_hold_secrets`, the message quotes no part of the text.
pub(crate) fn explain(error: &ScanError, text: &str, may_hold_secrets: bool) -> SyntaxError {
    let position = Position { line: error.marker().line(), column: error.marker().col() + 1 };
    let lines: Vec<&str> =
        if position.line <= MAX_EXPLAINED_LINES { text.lines().take(position.line).collect() } else { Vec::new() };
    let syntax_error = match error.info() {
        info if info.contains("unknown anchor") && may_hold_secrets => Some(SyntaxError::new(
            position,
            "alias refers to an undefined anchor",
            "quote a value that starts with `*`",
        )),
        info if info.contains("unknown anchor") => Some(unknown_anchor(position, text)),
        info if info.contains("recursion") => Some(too_deep(position)),
        info if info.contains("comments must be separated") => {
            Some(SyntaxError::new(position, "a comment must follow a space", "add a space before the `#`"))
        }
        info if info.contains("indentation in quoted") => Some(SyntaxError::new(
            position,
            "this quoted string continues on a line that is not indented far enough",
            "add the closing quote, or indent the following lines of the string at least as far as its opening quote",
        )),
        info if info.contains("quoted") => None,
        info if info.contains("flow") => explain_unclosed_bracket(text, position),
        _ if position.line > MAX_EXPLAINED_LINES => None,
        _ => explain_tab(&lines, text, position)
            .or_else(|| explain_comma_after_alias(&lines, position))
            .or_else(|| explain_unclosed_bracket(text, position))
            .or_else(|| explain_unindented_item(&lines, position))
            .or_else(|| if may_hold_secrets { None } else { missing_colon(&lines, position) })
            .or_else(|| explain_indentation(&lines, position)),
    };
    syntax_error.unwrap_or_else(|| {
        let is_quote = |c| Artifact::of(c) == Some(Artifact::DoubleQuote);
        let help = match error.info() {
            _ if lines.last().is_some_and(|line| line.contains(is_quote)) => {
                "this line has typographic quotes; write \" instead"
            }
            info if info.contains("flow") => "close every `[` and `{`, and quote hostlists inside them: \"node-[1-8]\"",
            info if info.contains("quoted") => "add the closing quote on the same line as the opening quote",
            _ => "check the indentation, and quote values that contain `: ` or start with one of `*&[{%@`",
        };
        SyntaxError::new(position, format!("invalid YAML: {}", error.info()), help)
    })
}

/// The maximum nesting depth of a document.
pub(crate) const MAX_DEPTH: usize = 64;

pub(crate) fn too_deep(position: Position) -> SyntaxError {
    let help = "check for unclosed brackets, and for long chains of aliases";
    SyntaxError::new(position, format!("this value is nested more than {MAX_DEPTH} levels deep"), help)
}

fn unknown_anchor(position: Position, text: &str) -> SyntaxError {
    let name = text
        .lines()
        .nth(position.line.wrapping_sub(1))
        .and_then(|line| line.get(line.char_indices().nth(position.column - 1)?.0..)?.strip_prefix('*'))
        .map_or("", |rest| rest.split([' ', ',', ']', '}', '\t']).next().unwrap_or(""));
    let anchors = text.lines().take(position.line).flat_map(anchors);
    let help = match nearest(name, anchors) {
        Some(near) => format!("did you mean `*{near}`?"),
        None => format!("define the anchor earlier in the file, by writing `&{name}` before the value to reuse"),
    };
    SyntaxError::new(position, format!("anchor `&{name}` is not defined before this alias"), help)
}

/// Returns the anchors that a line defines: `names: &samplers …` defines `samplers`.
fn anchors(line: &str) -> impl Iterator<Item = &str> {
    line.split([' ', '[', '{', ',']).filter_map(|word| word.strip_prefix('&')).filter(|name| !name.is_empty())
}

/// Finds a tab near the error. The parser may fail a few lines before or after the tab.
fn explain_tab(lines: &[&str], text: &str, position: Position) -> Option<SyntaxError> {
    let next = text.lines().nth(position.line);
    let nearby = lines.iter().copied().chain(next).enumerate().skip(position.line.saturating_sub(2));
    nearby.into_iter().find_map(|(index, line)| {
        let tab = line.chars().position(|c| c == '\t')?;
        let in_front = line.trim_start().starts_with('#') || line.chars().take(tab).any(|c| c == '#');
        let position = Position { line: index + 1, column: tab + 1 };
        (!in_front).then(|| SyntaxError::new(position, "YAML does not allow a tab here", "replace the tab with spaces"))
    })
}

/// Finds the innermost `[` or `{` before the error that is never closed.
fn explain_unclosed_bracket(text: &str, error: Position) -> Option<SyntaxError> {
    let mut open: Vec<(char, Position)> = Vec::new();
    for (index, line) in text.lines().enumerate() {
        if index >= error.line && open.first().is_none_or(|(_, position)| *position > error) {
            return None;
        }
        let mut in_anchor = false;
        let mut quote = None;
        let mut before = ' ';
        let mut value_begins = true;
        let mut comment = false;
        for (column, c) in line.chars().enumerate() {
            let position = Position { line: index + 1, column: column + 1 };
            comment |= quote.is_none() && c == '#' && before == ' ';
            match (c, quote) {
                _ if comment => break,
                (c, Some(mark)) => quote = if c == mark { None } else { Some(mark) },
                ('"' | '\'', None) if value_begins => quote = Some(c),
                // In an unquoted scalar outside a flow collection, brackets are ordinary characters: `node-[1-2]`.
                ('[' | '{', None) if open.len() > MAX_DEPTH => return None,
                ('[' | '{', None) if value_begins || !open.is_empty() => open.push((c, position)),
                (']' | '}', None) => {
                    let opening = if c == ']' { '[' } else { '{' };
                    if let Some(depth) = open.iter().rposition(|(bracket, _)| *bracket == opening) {
                        // This closes an outer bracket while an inner one is still open.
                        if let Some(syntax_error) = unclosed_bracket_error(&open[depth + 1..], error) {
                            return Some(syntax_error);
                        }
                        open.truncate(depth);
                    }
                }
                _ => {}
            }
            let ends_anchor = in_anchor && c == ' ';
            in_anchor = (in_anchor && c != ' ') || (value_begins && c == '&');
            value_begins = match c {
                ' ' => value_begins || ends_anchor || matches!(before, ':' | '-' | ','),
                '[' | '{' | ',' => !open.is_empty(),
                _ => false,
            };
            before = c;
        }
    }
    unclosed_bracket_error(&open, error)
}

fn unclosed_bracket_error(open: &[(char, Position)], error: Position) -> Option<SyntaxError> {
    let &(opening, position) = open.iter().rfind(|(_, position)| *position <= error)?;
    let closing = if opening == '[' { ']' } else { '}' };
    Some(SyntaxError::new(
        position,
        format!("this `{opening}` is never closed"),
        format!("add `{closing}` after the last item"),
    ))
}

/// Explains an item of a `[ … ]` or `{ … }` that is not indented further than its key. Some YAML parsers tolerate that.
fn explain_unindented_item(lines: &[&str], position: Position) -> Option<SyntaxError> {
    let (here, above) = lines.split_last()?;
    let mut closed = 0;
    let (index, key) = above.iter().enumerate().rev().find(|(_, line)| {
        let text = content(line).0;
        closed += text.matches([']', '}']).count().cast_signed() - text.matches(['[', '{']).count().cast_signed();
        closed < 0
    })?;
    let column = content_column(key);
    (indent(here) <= column).then(|| {
        SyntaxError::new(
            position,
            format!("this item of the collection on line {} is not indented further than its key", index + 1),
            format!("indent each item by at least {}", pluralize(column + 1, "space")),
        )
    })
}

/// Explains `*cpu,*gpu`, which looks like a hostlist.
fn explain_comma_after_alias(lines: &[&str], position: Position) -> Option<SyntaxError> {
    let line = lines.get(position.line.checked_sub(1)?)?;
    let (before, rest) = line.split_at(line.char_indices().nth(position.column.checked_sub(1)?)?.0);
    let follows_alias = before.split_whitespace().next_back()?.starts_with('*');
    (follows_alias && rest.starts_with(',') && !before.contains(['[', '{'])).then(|| {
        let help = "to combine hostlists, write a list, such as `[ *cpu, *gpu ]`";
        SyntaxError::new(position, "an alias must be the whole value, so no comma can follow it", help)
    })
}

/// Finds a key without a colon. The parser notices it only at the next colon.
fn missing_colon(lines: &[&str], position: Position) -> Option<SyntaxError> {
    let here = lines.get(position.line.checked_sub(1)?)?;
    let (index, line) = lines.iter().enumerate().rev().skip(1).find(|(_, line)| !is_blank(line))?;
    // The continuation of a multi-line scalar is indented further than its key.
    let (content, column) = content(line);
    let aligned = indent(here) == column
        || content_column(here) == column
        || open_blocks(&lines[..index]).iter().any(|block| block.column == column && !block.is_list);
    let word = content.split([' ', ':']).next().unwrap_or("");
    let looks_like_key = !word.is_empty() && word.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '-');
    if !aligned || !looks_like_key || content.contains(": ") || content.ends_with(':') {
        return None;
    }
    let position = Position { line: index + 1, column: column + 1 };
    let message = if content[word.len()..].starts_with(':') {
        format!("missing space after `{word}:`")
    } else {
        format!("missing colon after `{word}`")
    };
    Some(SyntaxError::new(position, message, format!("write `{word}: …`")))
}

/// Explains a line whose indentation matches no enclosing block.
fn explain_indentation(lines: &[&str], position: Position) -> Option<SyntaxError> {
    let (here, above) = lines.split_last()?;
    let is_in_value = here.split_once(": ").is_some_and(|(key, _)| position.column > key.chars().count() + 2);
    if is_blank(here) || is_in_value {
        return None;
    }
    let is_item = begins_item(here);
    let column = indent(here);
    let open = open_blocks(above);
    let syntax_error = |message: String, help: String| {
        Some(SyntaxError::new(Position { line: position.line, column: column + 1 }, message, help))
    };
    if let Some(block) = open.iter().find(|block| block.column == column) {
        return match (is_item, block.is_list) {
            (false, true) => {
                let keys = open.iter().find(|keys| keys.column > column && !keys.is_list)?;
                syntax_error(
                    "expected a list item, but found a key".into(),
                    format!(
                        "indent the key by {} to continue the previous item, or write `- ` before the \
                         key to start a new item",
                        pluralize(keys.column, "space")
                    ),
                )
            }
            (true, false) => syntax_error(
                "expected a key, but found a list item".into(),
                format!("align the item with the rest of its list, indented further than line {}", block.line),
            ),
            _ => None,
        };
    }
    let kind = if is_item { "item" } else { "key" };
    let message =
        format!("this {kind} is indented by {}, which matches no enclosing block", pluralize(column, "space"));
    let alike = open.iter().filter(|block| block.is_list == is_item);
    let nearest = alike.min_by_key(|block| (block.column.abs_diff(column), usize::MAX - block.line))?;
    match open.iter().find(|block| block.column > column) {
        // The item seems to continue a list, but the entry before it is not an item.
        Some(deeper) if is_item && !deeper.is_list && nearest.column > deeper.column => {
            syntax_error(message, format!("add the missing `- ` before the entry on line {}", deeper.line))
        }
        _ => syntax_error(
            message,
            format!("indent the {kind} by {}, like line {}", pluralize(nearest.column, "space"), nearest.line),
        ),
    }
}

/// A list or a mapping that is still open.
struct Block {
    /// The indentation of the items or keys, in spaces.
    column: usize,
    is_list: bool,
    line: usize,
}

/// Returns the blocks that are open after `lines`, the outermost first.
fn open_blocks(lines: &[&str]) -> Vec<Block> {
    let mut open: Vec<Block> = Vec::new();
    for (index, line) in lines.iter().enumerate().filter(|(_, line)| !is_blank(line)) {
        let mut enter = |column: usize, is_list: bool| {
            open.retain(|block| block.column < column || (block.column == column && block.is_list == is_list));
            if open.last().is_none_or(|block| block.column < column) {
                open.push(Block { column, is_list, line: index + 1 });
            }
        };
        let mut column = indent(line);
        let mut rest = line.trim_start();
        while begins_item(rest) {
            enter(column, true);
            let item = rest[1..].trim_start();
            column += rest.len() - item.len();
            rest = item;
        }
        if !rest.is_empty() {
            enter(column, false);
        }
    }
    open
}

fn is_blank(line: &str) -> bool {
    line.trim().is_empty() || line.trim_start().starts_with('#')
}

/// Returns the number of leading spaces.
fn indent(line: &str) -> usize {
    line.len() - line.trim_start_matches(' ').len()
}

fn begins_item(line: &str) -> bool {
    let content = line.trim_start();
    content == "-" || content.starts_with("- ")
}

/// Returns the text of a line without its indentation, `- ` and comment, and the zero-based column of that text.
fn content(line: &str) -> (&str, usize) {
    let column = content_column(line);
    let text = &line[column..];
    (text[..text.find(" #").unwrap_or(text.len())].trim_end(), column)
}

fn content_column(line: &str) -> usize {
    line.len() - line.trim_start_matches(['-', ' ']).len()
}
