//! Expands and folds hostlists such as `sampler-[1-8]`, `node-[01-10]-[10001-10002]` and `a[1-3,5],b`.
//!
//! Brackets hold numbers and ranges of numbers. If a word has several brackets, the last one varies fastest. Commas,
//! inside or outside brackets, separate alternatives. Names keep their written order, and duplicates are kept: `a,a` is
//! two names.

use std::fmt::Write as _;

use itertools::Itertools;

use super::{Name, ParseError};

/// The maximum number of names in one hostlist.
pub const MAX_NAMES: u64 = 1_000_000;

/// The maximum memory for the names of all hostlists in one document, including the objects built from them. A cluster
/// of 30,000 nodes with four daemons each and four endpoints per daemon stays below this limit.
pub(crate) const MAX_BYTES: usize = 768 << 20;

/// The memory that a name takes in addition to its text.
const NAME_OVERHEAD_BYTES: usize = 64;

/// Returns the names in a hostlist, in their written order.
///
/// White space around names and numbers is ignored. A range that begins with a zero keeps its width: `[08-10]` is `08`,
/// `09`, `10`.
///
/// # Errors
///
/// Returns the first [`ParseError`]. The number of names is checked before any name is allocated.
pub fn expand(text: &str) -> Result<Vec<String>, ParseError> {
    Hostlist::parse(text).map(|list| list.expand())
}

/// Returns the number of names in a hostlist, even above [`MAX_NAMES`], or `None` if the text is not a hostlist.
pub fn count(text: &str) -> Option<u64> {
    Some(parse_words(text).ok()?.iter().map(Word::count).fold(0, u64::saturating_add))
}

/// A parsed hostlist that has not been expanded yet.
pub(crate) struct Hostlist<'t> {
    words: Vec<Word<'t>>,
}

impl<'t> Hostlist<'t> {
    pub(crate) fn parse(text: &'t str) -> Result<Hostlist<'t>, ParseError> {
        let words = parse_words(text)?;
        check_size(&words)?;
        Ok(Hostlist { words })
    }

    pub(crate) fn count(&self) -> usize {
        self.words.iter().map(|word| usize::try_from(word.count()).unwrap_or(usize::MAX)).sum()
    }

    /// Returns the approximate memory that the expanded names will take.
    pub(crate) fn bytes(&self) -> usize {
        self.words.iter().map(Word::bytes).sum()
    }

    pub(crate) fn longest_name(&self) -> usize {
        self.words.iter().map(Word::longest_name).max().unwrap_or(0)
    }

    pub(crate) fn expand(&self) -> Vec<String> {
        self.expand_as()
    }

    pub(crate) fn expand_as<N: for<'n> From<&'n str>>(&self) -> Vec<N> {
        let mut names = Vec::with_capacity(self.count());
        for word in &self.words {
            word.expand_into(&mut names);
        }
        names
    }
}

/// Formats names as a hostlist, in which runs of consecutive numbers become ranges.
///
/// For names without commas, brackets and white space, [`expand`] gives the same names in the same order.
pub fn fold<S: AsRef<str>>(names: impl IntoIterator<Item = S>) -> String {
    let names: Vec<S> = names.into_iter().collect();
    let mut words = Vec::new();
    let mut rest = names.as_slice();
    while let Some(first) = rest.first() {
        let (word, length) = match Run::at_start_of(rest) {
            Some((run, length)) => {
                let Run { before, first, after } = &run;
                (format!("{before}[{first}-{}]{after}", run.number(length - 1)), length)
            }
            None => (first.as_ref().to_owned(), 1),
        };
        words.push(word);
        rest = &rest[length..];
    }
    words.join(",")
}

/// Returns sorted names in the order of their hostlist, in which lists of values are paired with them. If the hostlist
/// has other names, they stay sorted.
pub(crate) fn in_written_order(hostlist: &str, sorted: &[Name]) -> Vec<Name> {
    let written: Vec<Name> = Hostlist::parse(hostlist).map_or_default(|list| list.expand_as());
    let is_whole = written.len() == sorted.len() && written.iter().all(|name| sorted.binary_search(name).is_ok());
    if is_whole { written } else { sorted.to_vec() }
}

/// Returns the first and the last name in natural order, as a label for a list that is too long to repeat.
pub(crate) fn outline(names: &[Name]) -> String {
    names.iter().minmax().into_option().map_or_default(|(first, last)| format!("{first}...{last}"))
}

/// Like [`fold`], but names that differ in one number share a bracket even if the numbers have gaps: `n[1,3-4]`.
pub(crate) fn fold_compactly(names: &[&str]) -> String {
    let mut words = Vec::new();
    let mut rest = names;
    while let Some(first) = rest.first() {
        let run = rest.get(1).and_then(|next| Run::between(first, next));
        let numbers: Vec<&str> = run.iter().flat_map(|run| rest.iter().map_while(|name| run.number_in(name))).collect();
        words.push(match run {
            Some(Run { before, after, .. }) if numbers.len() > 1 => {
                format!("{before}[{}]{after}", fold(&numbers).replace(['[', ']'], ""))
            }
            _ => (*first).to_owned(),
        });
        rest = &rest[numbers.len().max(1)..];
    }
    words.join(",")
}

/// A comma-separated item of a hostlist: a sequence of text and brackets.
struct Word<'t> {
    offset: usize,
    parts: Vec<Part<'t>>,
}

enum Part<'t> {
    Text(&'t str),
    Numbers(Vec<Range>),
}

/// Consecutive numbers, printed at least `width` digits wide.
struct Range {
    first: u64,
    last: u64,
    width: usize,
}

impl Range {
    fn count(&self) -> u64 {
        // `first` is never greater than `last`. Only the range 0-u64::MAX would overflow, by one.
        (self.last - self.first).saturating_add(1)
    }

    /// Returns the number of digits of the longest number.
    fn digits(&self) -> usize {
        self.width.max(self.last.checked_ilog10().map_or(1, |log| log as usize + 1))
    }
}

impl Word<'_> {
    fn count(&self) -> u64 {
        self.parts.iter().fold(1, |count: u64, part| match part {
            Part::Text(_) => count,
            Part::Numbers(ranges) => {
                count.saturating_mul(ranges.iter().fold(0, |sum: u64, range| sum.saturating_add(range.count())))
            }
        })
    }

    fn longest_name(&self) -> usize {
        let lengths = self.parts.iter().map(|part| match part {
            Part::Text(text) => text.len(),
            Part::Numbers(ranges) => ranges.iter().map(Range::digits).max().unwrap_or(0),
        });
        lengths.sum()
    }

    /// Returns the approximate memory of the names, assuming that all are as long as the longest.
    fn bytes(&self) -> usize {
        let count = usize::try_from(self.count()).unwrap_or(usize::MAX);
        count.saturating_mul(self.longest_name() + NAME_OVERHEAD_BYTES)
    }

    /// Appends the word's names, varying the last bracket fastest. Each name takes time linear in its length.
    fn expand_into<N: for<'n> From<&'n str>>(&self, names: &mut Vec<N>) {
        let brackets: Vec<Vec<(u64, usize)>> = self.parts.iter().map(Part::numbers).collect();
        let mut positions = vec![0; brackets.len()];
        let mut name = String::new();
        for _ in 0..self.count() {
            name.clear();
            for ((part, numbers), position) in self.parts.iter().zip(&brackets).zip(&positions) {
                match part {
                    Part::Text(text) => name.push_str(text),
                    Part::Numbers(_) => {
                        let (number, width) = numbers[*position];
                        let _infallible = write!(name, "{number:0width$}");
                    }
                }
            }
            names.push(N::from(&name));
            for (position, numbers) in positions.iter_mut().zip(&brackets).rev() {
                *position += 1;
                if *position < numbers.len() {
                    break;
                }
                *position = 0;
            }
        }
    }
}

impl Part<'_> {
    /// Returns each number of a bracket with its minimum width. Text has no numbers.
    fn numbers(&self) -> Vec<(u64, usize)> {
        let Part::Numbers(ranges) = self else { return Vec::new() };
        ranges.iter().flat_map(|range| (range.first..=range.last).map(|number| (number, range.width))).collect()
    }
}

fn parse_words(text: &str) -> Result<Vec<Word<'_>>, ParseError> {
    split_words(text)?.into_iter().map(|(offset, word)| parse_word(offset, word)).collect()
}

/// Splits a hostlist at the commas outside brackets. Returns each word with its byte offset.
fn split_words(text: &str) -> Result<Vec<(usize, &str)>, ParseError> {
    let mut words = Vec::new();
    let mut start = 0;
    let mut opened = None;
    for (offset, character) in text.char_indices() {
        match (character, opened) {
            ('[', Some(_)) => {
                let help = "list the numbers in one pair of brackets: `node-[1-4,7]`";
                return Err(ParseError::at(offset, "nested brackets", help));
            }
            ('[', None) => opened = Some(offset),
            (']', None) => {
                let help = "write `[` before the first number: `node-[1-8]`";
                return Err(ParseError::at(offset, "unmatched `]`", help));
            }
            (']', Some(_)) => opened = None,
            (',', None) if words.len() as u64 >= MAX_NAMES => return Err(too_many_names_error(start)),
            (',', None) => {
                words.push((start, &text[start..offset]));
                start = offset + 1;
            }
            _ => {}
        }
    }
    if let Some(offset) = opened {
        let help = "write `]` after the last number: `node-[1-8]`";
        return Err(ParseError::at(offset, "unclosed `[`", help));
    }
    words.push((start, &text[start..]));
    Ok(words)
}

fn parse_word(offset: usize, word: &str) -> Result<Word<'_>, ParseError> {
    let (offset, word) = trim(offset, word);
    if word.is_empty() {
        let help = "write a name, such as `node-[1-8]`, or remove the comma";
        return Err(ParseError::at(offset, "missing name", help));
    }
    let mut parts = Vec::new();
    let mut rest = word;
    while !rest.is_empty() {
        let here = offset + word.len() - rest.len();
        let end = if let Some(inside) = rest.strip_prefix('[') {
            // split_words has checked that the brackets come in pairs, so the end is always found.
            let length = inside.find(']').unwrap_or(inside.len());
            parts.push(Part::Numbers(parse_ranges(here + 1, &inside[..length])?));
            (length + 2).min(rest.len())
        } else {
            let end = rest.find('[').unwrap_or(rest.len());
            if let Some(space) = rest[..end].find(char::is_whitespace) {
                let help = "separate names with commas: `a,b`";
                return Err(ParseError::at(here + space, "unexpected whitespace", help));
            }
            parts.push(Part::Text(&rest[..end]));
            end
        };
        rest = &rest[end..];
    }
    Ok(Word { offset, parts })
}

/// Parses the content of a pair of brackets.
fn parse_ranges(offset: usize, text: &str) -> Result<Vec<Range>, ParseError> {
    let mut ranges = Vec::new();
    let mut start = 0;
    for piece in text.split(',') {
        let (here, range) = trim(offset + start, piece);
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let numbers = (parse_number(here, first)?, parse_number(here + range.len() - last.len(), last)?);
        if numbers.0 > numbers.1 {
            let (first, last) = (first.trim(), last.trim());
            let message = format!("descending range {first}-{last}");
            return Err(ParseError::at(here, message, format!("write `[{last}-{first}]`")));
        }
        ranges.push(Range { first: numbers.0, last: numbers.1, width: first.trim().len() });
        start += piece.len() + 1;
    }
    Ok(ranges)
}

fn parse_number(offset: usize, text: &str) -> Result<u64, ParseError> {
    let (offset, digits) = trim(offset, text);
    if digits.is_empty() {
        return Err(ParseError::at(offset, "missing number", "write a number or a range: `[1-8]`"));
    }
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        let help =
            "write only numbers and ranges in brackets, such as `[1-4,7]`; list other names with commas, such as `a,b`";
        return Err(ParseError::at(offset, format!("invalid number `{digits}`"), help));
    }
    digits.parse().map_err(|_| too_many_names_error(offset))
}

fn check_size(words: &[Word<'_>]) -> Result<(), ParseError> {
    let mut names = 0_u64;
    let mut bytes = 0_usize;
    for word in words {
        names = names.saturating_add(word.count());
        bytes = bytes.saturating_add(word.bytes());
        if names > MAX_NAMES || bytes > MAX_BYTES {
            return Err(too_many_names_error(word.offset));
        }
    }
    Ok(())
}

/// Trims white space. Returns the new offset and the trimmed text.
fn trim(offset: usize, text: &str) -> (usize, &str) {
    let trimmed = text.trim_start();
    (offset + text.len() - trimmed.len(), trimmed.trim_end())
}

fn too_many_names_error(offset: usize) -> ParseError {
    let message = format!("too many names (the limit is {MAX_NAMES})");
    ParseError::at(offset, message, "check the ranges, or split the list")
}

/// The maximum digits of a number in a [`Run`]. Longer numbers count as text, so incrementing cannot overflow a `u64`.
pub(super) const MAX_DIGITS: usize = 18;

/// A sequence of names that differ only in one consecutive number.
pub(super) struct Run<'n> {
    pub(super) before: &'n str,
    pub(super) first: &'n str,
    pub(super) after: &'n str,
}

impl<'n> Run<'n> {
    /// Returns the run at the start of a list and its length, or `None` if the first two names do not form a run.
    pub(super) fn at_start_of<S: AsRef<str>>(names: &'n [S]) -> Option<(Run<'n>, usize)> {
        let [name, next, ..] = names else { return None };
        let run = Run::between(name.as_ref(), next.as_ref())?;
        let length = names.iter().enumerate().take_while(|(index, name)| name.as_ref() == run.name(*index)).count();
        (length > 1).then_some((run, length))
    }

    /// Splits `name` around the number in which it first differs from `next`.
    fn between(name: &'n str, next: &str) -> Option<Run<'n>> {
        let common = name.bytes().zip(next.bytes()).take_while(|(a, b)| a == b).count();
        let is_digit = |byte: &&u8| byte.is_ascii_digit();
        let begin = common - name.as_bytes()[..common].iter().rev().take_while(is_digit).count();
        let digits = name.as_bytes()[begin..].iter().take_while(is_digit).count();
        if !(1..=MAX_DIGITS).contains(&digits) {
            return None;
        }
        // Digits are characters of one byte each, so both cuts fall between characters.
        let (before, rest) = name.split_at(begin);
        let (first, after) = rest.split_at(digits);
        Some(Run { before, first, after })
    }

    /// Returns the number in a name that has the same text around it as the run.
    fn number_in<'o>(&self, name: &'o str) -> Option<&'o str> {
        let number = name.strip_prefix(self.before)?.strip_suffix(self.after)?;
        ((1..=MAX_DIGITS).contains(&number.len()) && number.bytes().all(|byte| byte.is_ascii_digit())).then_some(number)
    }

    pub(super) fn name(&self, index: usize) -> String {
        format!("{}{}{}", self.before, self.number(index), self.after)
    }

    /// Returns the number of the name at `index`, padded to the width of the first number.
    pub(super) fn number(&self, index: usize) -> String {
        let number = self.first.parse::<u64>().unwrap_or(0) + index as u64;
        format!("{number:0width$}", width = self.first.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn compact_form_shares_brackets_and_expands_to_the_same_names() {
        for compact in ["nid[0017,0044,0101-0116,0250]-ep", "agg[1,3-4],top", "r1n[1,9-11],r2n[1,3]", "a,b1", "n[1,01]"]
        {
            let names = expand(compact).unwrap();
            assert_eq!(fold_compactly(&names.iter().map(String::as_str).collect::<Vec<_>>()), compact);
        }
    }

    #[track_caller]
    fn assert_expands(text: &str, names: &[&str]) {
        assert_eq!(expand(text).unwrap(), names, "{text}");
    }

    #[test]
    fn expands_in_the_order_of_writing() {
        assert_expands("l2-agg,n[3,1-2]x", &["l2-agg", "n3x", "n1x", "n2x"]);
        assert_expands(" a , b[ 1 - 2 , 4 ] ", &["a", "b1", "b2", "b4"]);
        assert_expands("[10002]", &["10002"]);
        assert_expands("n[099-101]", &["n099", "n100", "n101"]);
        assert_expands("n[08-9],n[8-08]", &["n08", "n09", "n8"]);
    }

    #[test]
    fn size_is_checked_before_expansion() {
        assert_eq!(expand("n[1-1000000]").unwrap().len(), 1_000_000);
        for text in [
            "n[1-1000001]",
            "n[0-999999],m",
            "n[0-18446744073709551615]",
            "n[1-99999999999999999999]",
            "[0-9999][0-9999][0-9999][0-9999][0-9999][0-9999]",
        ] {
            assert!(expand(text).unwrap_err().message.contains(&MAX_NAMES.to_string()), "{text}");
        }
        let long_name = format!("{}[1-100000]", "x".repeat(10_000));
        assert!(expand(&long_name).unwrap_err().message.contains(&MAX_NAMES.to_string()));
        // Linear, not quadratic, in the number of brackets.
        assert_eq!(expand(&"[1]".repeat(100_000)).unwrap(), ["1".repeat(100_000)]);
    }

    #[test]
    fn folds_runs_of_numbers() {
        assert_eq!(fold(["node-11", "node-12", "node-13"]), "node-[11-13]");
        assert_eq!(fold(["node-1-10002", "node-2-10002"]), "node-[1-2]-10002");
        assert_eq!(fold(["n09", "n10", "x", "n3"]), "n[09-10],x,n3");
        assert_eq!(fold(["n9", "n10", "n12"]), "n[9-10],n12");
        assert_eq!(fold(["n1", "n02"]), "n1,n02");
        assert_eq!(fold([""; 0]), "");
    }

    /// Generates one word for the naive model: each part as it is written, with its expansions.
    fn word() -> impl Strategy<Value = Vec<(String, Vec<String>)>> {
        let bracket = prop::collection::vec((0_u32..30, 0_u32..4, 1_usize..4), 1..3).prop_map(|ranges| {
            let pieces = ranges.iter().map(|(first, more, width)| format!("{first:0width$}-{}", first + more));
            let numbers = ranges
                .iter()
                .flat_map(|(first, more, width)| {
                    let width = format!("{first:0width$}").len();
                    (*first..=first + more).map(move |n| format!("{n:0width$}"))
                })
                .collect();
            (format!("[{}]", pieces.collect::<Vec<_>>().join(",")), numbers)
        });
        let text = "[a-z][a-z0-9-]{0,4}".prop_map(|text| (text.clone(), vec![text]));
        prop::collection::vec(prop_oneof![bracket, text], 1..4)
    }

    proptest! {
        #[test]
        fn agrees_with_the_naive_model(words in prop::collection::vec(word(), 1..4)) {
            let text: Vec<String> = words.iter().map(|word| word.iter().map(|part| part.0.as_str()).collect()).collect();
            let expected: Vec<String> = words
                .iter()
                .flat_map(|word| {
                    word.iter().fold(vec![String::new()], |names, (_, choices)| {
                        names.iter().flat_map(|name| choices.iter().map(move |c| format!("{name}{c}"))).collect()
                    })
                })
                .collect();
            prop_assert_eq!(expand(&text.join(",")).unwrap(), expected);
        }

        #[test]
        fn fold_and_expand_round_trip(names in prop::collection::vec("[ab]{0,1}-?[0-9]{1,3}", 1..12)) {
            prop_assert_eq!(expand(&fold(&names)).unwrap(), names);
        }
    }
}
