//! Collects and formats the errors and warnings of a file, each with its position and a suggested fix.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use super::hostlist_cache::HostlistCache;
use super::lines::Lines;
use super::node::Node;
use super::places::ClusterPart;
pub use super::position::Position;
use super::secret_values::secrets_of;
use crate::util::hostlist::MAX_BYTES;
use crate::util::input::with_line_feeds;
use crate::util::printable;
use crate::util::secrets::{appear_in, hide_values};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum DiagnosticLevel {
    /// The file cannot be used.
    Error,
    /// The file can be used, but probably does not do what the operator intends.
    Warning,
    /// Advice about a file that works. Only `maestro_ctrl check` gives it, and `--strict` allows it.
    Note,
}

impl fmt::Display for DiagnosticLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            DiagnosticLevel::Error => "error",
            DiagnosticLevel::Warning => "warning",
            DiagnosticLevel::Note => "note",
        })
    }
}

/// An error or a warning. Prints as `FILE:LINE:COLUMN: error: message`, the source line with a caret, and the help.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnostic {
    pub severity: DiagnosticLevel,
    /// The name of the file as the operator gave it.
    pub file: Arc<str>,
    pub position: Position,
    pub message: String,
    /// The offending line, or the part around the position if the line is very long.
    pub excerpt: String,
    /// The column at which the excerpt begins.
    pub excerpt_column: usize,
    /// The suggested fix.
    pub help: Option<String>,
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Position { line, column } = self.position;
        write!(f, "{}:{line}:{column}: {}: {}", printable(&self.file), self.severity, printable(&self.message))?;
        if !self.excerpt.is_empty() {
            let number = line.to_string();
            let gutter = " ".repeat(number.len());
            let indent = " ".repeat(column.saturating_sub(self.excerpt_column));
            write!(f, "\n {number} | {}\n {gutter} | {indent}^", self.excerpt)?;
        }
        if let Some(help) = &self.help {
            write!(f, "\n help: {}", printable(help))?;
        }
        Ok(())
    }
}

/// The maximum length of an excerpt, in characters.
const EXCERPT_COLUMNS: usize = 160;

/// A source line longer than this is not quoted in a diagnostic: it was not written manually, and finding the column
/// would be slow.
const MAX_LINE_BYTES: usize = 64 << 10;

/// A diagnostic's message or help text longer than this is shortened in the middle.
const MAX_MESSAGE_CHARS: usize = 600;

/// The limit on the errors of one file, and separately on its warnings. A file with more comes from a faulty generator.
const MAX_DIAGNOSTICS: usize = 1_000;

/// Collects the diagnostics of one file.
///
/// All readers of the file share one report, and continue after an error.
pub(crate) struct Report {
    file: Arc<str>,
    lines: Lines,
    diagnostics: RefCell<Vec<Diagnostic>>,
    /// Errors and warnings are counted separately, so that many warnings cannot hide an error.
    errors: Cell<usize>,
    warnings: Cell<usize>,
    /// The position, message and help of each warning from [`Report::defer_warning`].
    deferred: RefCell<Vec<(Position, String, &'static str)>>,
    reported: RefCell<HashSet<(Position, String)>>,
    /// The memory used by the expanded hostlists and the objects built from them. An expansion that would exceed
    /// [`MAX_BYTES`] is rejected, and sets this field to `usize::MAX`.
    expanded_bytes: Cell<usize>,
    pub(super) hostlists: HostlistCache,
    /// The size and position of the largest contribution to `expanded_bytes`.
    largest: Cell<(usize, Position)>,
    /// Set for a file that may hold secrets. Returns the prefix of a line that is safe to show.
    pub(crate) safe_prefix: Option<fn(&str) -> &str>,
    /// The parsed document, whose secrets no diagnostic may show.
    pub(super) document: OnceCell<Node>,
    /// Checks whether a secret file exists.
    pub(crate) file_exists: &'static dyn Fn(&Path) -> bool,
    /// Whether the document comes from etcd, with one key per line. Its values were validated when they were loaded,
    /// and are accepted unchanged.
    pub(crate) is_from_etcd: bool,
    /// Whether the document is read only to generate ldmsd configuration files, so that maestro connects to no daemon.
    pub(crate) is_for_files: bool,
    /// Whether only the file of one daemon is generated.
    pub(crate) is_for_one_daemon: bool,
    /// Whether only the file is judged, and not this host or the other programs of the site.
    pub(crate) is_for_check: bool,
    /// The position in the file of each [`ClusterPart`], for warnings that are found after parsing.
    positions: RefCell<BTreeMap<ClusterPart, Position>>,
}

impl Report {
    pub(crate) fn new(file: &str, text: &str) -> Report {
        Report {
            file: file.into(),
            lines: Lines::new(with_line_feeds(text.trim_prefix('\u{feff}')).into_owned()),
            diagnostics: RefCell::default(),
            errors: Cell::new(0),
            warnings: Cell::new(0),
            deferred: RefCell::default(),
            reported: RefCell::default(),
            expanded_bytes: Cell::new(0),
            hostlists: HostlistCache::default(),
            largest: Cell::new((0, Position { line: 1, column: 1 })),
            safe_prefix: None,
            document: OnceCell::new(),
            file_exists: &|path| path.exists(),
            is_from_etcd: false,
            is_for_files: false,
            is_for_one_daemon: false,
            is_for_check: false,
            positions: RefCell::default(),
        }
    }

    /// Returns a report for a document that is stored in etcd.
    pub(crate) fn for_etcd() -> Report {
        Report { is_from_etcd: true, ..Report::new("", "") }
    }

    /// Charges `count` times `bytes_of_each` to the memory budget for hostlist expansion. Reports an error and returns
    /// `false` if the budget is exceeded.
    pub(crate) fn try_reserve(&self, count: usize, bytes_of_each: usize, position: Position) -> bool {
        let bytes = count.saturating_mul(bytes_of_each);
        let expanded = self.expanded_bytes.get().saturating_add(bytes);
        let fits = expanded <= MAX_BYTES;
        if bytes > self.largest.get().0 {
            self.largest.set((bytes, position));
        }
        if fits {
            self.expanded_bytes.set(expanded);
        } else if self.expanded_bytes.replace(usize::MAX) != usize::MAX {
            // This is reported once: later hostlists would only repeat it.
            let help = format!("check the ranges; the largest so far is on line {}", self.largest.get().1.line);
            self.error(position, "the hostlists in this file expand to more text than maestro allows", help);
        }
        fits
    }

    /// Returns whether the memory budget for hostlist expansion has been exceeded.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.expanded_bytes.get() == usize::MAX
    }

    pub(crate) fn error(&self, position: Position, message: impl Into<String>, help: impl Into<String>) {
        self.add(DiagnosticLevel::Error, position, message.into(), help.into());
    }

    /// Reports a nonsensical value, unless it is stored: earlier releases have saved such values, which must still open.
    pub(crate) fn new_error(&self, position: Position, message: impl Into<String>, help: impl Into<String>) {
        if !self.is_from_etcd {
            self.error(position, message, help);
        }
    }

    pub(super) fn remove_excerpts(&self) {
        self.diagnostics.borrow_mut().iter_mut().for_each(|diagnostic| diagnostic.excerpt.clear());
    }

    pub(crate) fn has_diagnostic_at(&self, position: Position) -> bool {
        self.diagnostics.borrow().iter().any(|diagnostic| diagnostic.position == position)
    }

    pub(crate) fn warning(&self, position: Position, message: impl Into<String>, help: impl Into<String>) {
        self.add(DiagnosticLevel::Warning, position, message.into(), help.into());
    }

    /// Reports a finding that depends on this host or on other programs. It is no fault of the file, so `check` gives
    /// only a note.
    pub(crate) fn environment_warning(&self, position: Position, message: String, help: &str) {
        let level = if self.is_for_check { DiagnosticLevel::Note } else { DiagnosticLevel::Warning };
        self.add(level, position, message, help.to_owned());
    }

    pub(crate) fn note(&self, position: Position, message: impl Into<String>, help: impl Into<String>) {
        self.add(DiagnosticLevel::Note, position, message.into(), help.into());
    }

    /// Adds a warning after all other diagnostics, so that it does not suppress one ([`Report::has_diagnostic_at`]).
    pub(crate) fn defer_warning(&self, position: Position, message: String, help: &'static str) {
        self.deferred.borrow_mut().push((position, message, help));
    }

    /// Records the position of a part of the cluster. Only the first position is kept.
    pub(crate) fn record_position(&self, part: ClusterPart, position: Position) {
        self.positions.borrow_mut().entry(part).or_insert(position);
    }

    pub(crate) fn position_of(&self, part: &ClusterPart) -> Option<Position> {
        self.positions.borrow().get(part).copied()
    }

    /// Warns about a part of the cluster, if its position is known.
    pub(crate) fn warn_at(&self, part: &ClusterPart, message: impl Into<String>, help: impl Into<String>) {
        if let Some(position) = self.position_of(part) {
            self.warning(position, message, help);
        }
    }

    /// Gives advice about a part of the cluster, if its position is known.
    pub(crate) fn note_at(&self, part: &ClusterPart, message: String, help: String) {
        if let Some(position) = self.position_of(part) {
            self.add(DiagnosticLevel::Note, position, message, help);
        }
    }

    /// Returns the position of byte `offset` within the scalar at `position`. Falls back to the start of the scalar if
    /// the line does not contain `text` verbatim, as with an alias, an escape or a multi-line scalar.
    pub(crate) fn within(&self, position: Position, text: &str, offset: usize) -> Position {
        let Some(before) = text.get(..offset) else { return position };
        let line = self.line(position.line);
        if line.len() > MAX_LINE_BYTES {
            return position;
        }
        let line: Vec<char> = line.chars().collect();
        let mut start = position.column - 1;
        if line.get(start) == Some(&'&') {
            let anchor = line[start..].iter().take_while(|c| !c.is_whitespace()).count();
            let space = line[start + anchor..].iter().take_while(|c| c.is_whitespace()).count();
            start += anchor + space;
        }
        start += usize::from(matches!(line.get(start), Some('"' | '\'')));
        let is_verbatim =
            line.get(start..).is_some_and(|rest| text.chars().eq(rest.iter().copied().take(text.chars().count())));
        if is_verbatim { Position { column: start + 1 + before.chars().count(), ..position } } else { position }
    }

    pub(crate) fn has_errors(&self) -> bool {
        self.errors.get() > 0
    }

    /// Returns whether further errors would be dropped.
    pub(crate) fn has_too_many_errors(&self) -> bool {
        self.errors.get() > MAX_DIAGNOSTICS
    }

    /// Returns all diagnostics, in file order.
    pub(crate) fn into_diagnostics(self) -> Vec<Diagnostic> {
        for (position, message, help) in self.deferred.take() {
            self.warning(position, message, help);
        }
        let mut diagnostics = self.diagnostics.take();
        if !diagnostics.is_empty()
            && self.safe_prefix.is_none()
            && let Some(document) = self.document.get()
        {
            let secrets = secrets_of(document);
            for diagnostic in &mut diagnostics {
                redact(diagnostic, self.line(diagnostic.position.line), &secrets);
            }
        }
        diagnostics.sort_by_key(|diagnostic| diagnostic.position);
        diagnostics
    }

    fn line(&self, line: usize) -> &str {
        self.lines.get(line, MAX_LINE_BYTES + 1)
    }

    pub(crate) fn add(&self, severity: DiagnosticLevel, position: Position, message: String, help: String) {
        let mut diagnostics = self.diagnostics.borrow_mut();
        if self.is_from_etcd && severity == DiagnosticLevel::Warning {
            return;
        }
        let count = if severity == DiagnosticLevel::Error { &self.errors } else { &self.warnings };
        if count.get() > MAX_DIAGNOSTICS {
            return;
        }
        let mut message = shortened(message);
        let mut help = shortened(help);
        if count.get() == MAX_DIAGNOSTICS {
            message = format!("too many {severity}s; only the first {MAX_DIAGNOSTICS} are shown");
            help = format!("fix the {severity}s above, then check the file again");
        }
        // A value that is shared through an alias is read several times, and would be reported each time.
        if !self.reported.borrow_mut().insert((position, message.clone())) {
            return;
        }
        count.set(count.get() + 1);
        let (excerpt, excerpt_column) = self.excerpt(position);
        diagnostics.push(Diagnostic {
            severity,
            file: Arc::clone(&self.file),
            position,
            message,
            excerpt,
            excerpt_column,
            help: Some(help).filter(|help| !help.is_empty()),
        });
    }

    /// Returns the part of a line around `position`, and the column at which that part begins.
    fn excerpt(&self, position: Position) -> (String, usize) {
        let mut line = self.line(position.line);
        if line.len() > MAX_LINE_BYTES {
            return (String::new(), 1);
        }
        if let Some(safe_prefix) = self.safe_prefix {
            line = safe_prefix(line);
        }
        let column = position.column;
        let skipped = if column > EXCERPT_COLUMNS { column - EXCERPT_COLUMNS / 2 } else { 0 };
        let shown = line.chars().skip(skipped).take(EXCERPT_COLUMNS);
        let shown: String = shown.map(|c| if c.is_control() { ' ' } else { c }).collect();
        (shown.trim_end().to_owned(), skipped + 1)
    }
}

/// Cuts the middle out of a very long text.
fn shortened(text: String) -> String {
    let length = text.chars().count();
    if length <= MAX_MESSAGE_CHARS {
        return text;
    }
    let half = MAX_MESSAGE_CHARS / 2;
    text.chars().take(half).chain(['…']).chain(text.chars().skip(length - half)).collect()
}

/// Returns the candidate of which `word` is probably a misspelling.
pub(crate) fn nearest<'c>(word: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<&'c str> {
    if word.len() > MAX_LINE_BYTES {
        return None;
    }
    let word = word.to_lowercase();
    let limit = (word.chars().count() / 3).clamp(1, 3);
    candidates
        .into_iter()
        .filter_map(|candidate| Some((distance_within(&word, &candidate.to_lowercase(), limit)?, candidate)))
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

/// Returns the edit distance between two words, or `None` if it exceeds `limit`. Swapping adjacent letters is one edit.
fn distance_within(left: &str, right: &str, limit: usize) -> Option<usize> {
    // The difference in length is a lower bound, and far cheaper to compute than the distance.
    if left.chars().count().abs_diff(right.chars().count()) > limit {
        return None;
    }
    let distance = strsim::osa_distance(left, right);
    (distance <= limit).then_some(distance)
}

/// Hides `secrets` in the texts of a diagnostic. If its source `line` has one, that line is not quoted.
fn redact(diagnostic: &mut Diagnostic, line: &str, secrets: &BTreeSet<&str>) {
    let hidden = |text: &str| hide_values(text, secrets.iter().copied());
    if appear_in(line) || hidden(line) != line {
        diagnostic.excerpt.clear();
    }
    diagnostic.message = hidden(&diagnostic.message);
    diagnostic.help = diagnostic.help.as_deref().map(hidden);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_line_is_truncated_around_the_position() {
        let text = format!("{}x{}", "a".repeat(1000), "b".repeat(1000));
        let report = Report::new("f", &text);
        report.warning(Position { line: 1, column: 1001 }, "m", "");
        let printed = report.into_diagnostics()[0].to_string();
        let lines: Vec<&str> = printed.lines().collect();
        assert_eq!(lines[1].find('x'), lines[2].find('^'));
        assert!(lines[1].len() < 200, "{printed}");
    }

    #[test]
    fn position_points_into_a_verbatim_scalar() {
        let report = Report::new("f", "a: \"node-[1\"\nb: *alias\nc: &c node-[1\n");
        let quoted = Position { line: 1, column: 4 };
        assert_eq!(report.within(quoted, "node-[1", 5), Position { line: 1, column: 10 });
        let anchored = Position { line: 3, column: 4 };
        assert_eq!(report.within(anchored, "node-[1", 5), Position { line: 3, column: 12 });
        let alias = Position { line: 2, column: 4 };
        assert_eq!(report.within(alias, "node-[1", 5), alias);
    }
}
