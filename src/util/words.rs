//! Formats durations, rates, counts and lists of names for messages.

use std::fmt::Display;

use textwrap::WordSplitter;

use super::{Name, NameSet, hostlist};

/// The maximum width of a list of names in a log line.
pub(crate) const NAMES_WIDTH: usize = 60;

/// The end of the year 9999 in milliseconds since the epoch: the latest time that RFC 3339 can express.
pub(crate) const MAX_RFC3339_TIME_MS: u64 = 253_402_300_799_999;

/// Formats an elapsed time: `8 s`, `12 min`, `3 h`, `5 days`.
pub(crate) fn format_elapsed(ms: u64) -> String {
    let s = ms / 1_000;
    match s {
        0..120 => format!("{s} s"),
        120..7_200 => format!("{} min", s / 60),
        7_200..172_800 => format!("{} h", s / 3_600),
        _ => format!("{} days", s / 86_400),
    }
}

/// Formats the age of a sample. An age below 10 s has a resolution of a tenth of a second.
pub fn age(ms: u64) -> String {
    if ms < 10_000 { format!("{}.{} s", ms / 1_000, ms % 1_000 / 100) } else { format_elapsed(ms) }
}

/// Formats a data rate, such as `31.2 kB/s`.
pub fn rate(bytes_per_s: f64) -> String {
    match bytes_per_s {
        ..1e3 => format!("{bytes_per_s:.0} B/s"),
        1e3..1e6 => format!("{:.1} kB/s", bytes_per_s / 1e3),
        _ => format!("{:.1} MB/s", bytes_per_s / 1e6),
    }
}

/// Formats a count with its noun: `1 producer`, `2 producers`, `2 policies`.
pub(crate) fn pluralize<N: Display + PartialEq + From<u8>>(count: N, thing: &str) -> String {
    match thing.strip_suffix('y').filter(|stem| !stem.ends_with(['a', 'e', 'o', 'u'])) {
        _ if count == N::from(1) => format!("{count} {thing}"),
        Some(stem) => format!("{count} {stem}ies"),
        None => format!("{count} {thing}s"),
    }
}

/// Returns "is" or "are" to agree with a count.
pub(crate) fn are(count: usize) -> &'static str {
    if count == 1 { "is" } else { "are" }
}

/// Capitalizes the first word of a sentence. Names of programs, daemons and files keep their case.
pub(crate) fn capitalize(text: &str) -> String {
    let first = text.split_whitespace().next().unwrap_or_default().trim_end_matches([',', ';', ':']);
    if ["maestro", "etcd", "ldmsd"].contains(&first) || !first.chars().all(char::is_alphabetic) {
        return text.to_owned();
    }
    let mut letters = text.chars();
    letters.next().map_or_default(|first| first.to_uppercase().chain(letters).collect())
}

/// Formats names as a hostlist, truncated after a whole name if it exceeds `width` characters. The result has at least
/// one name, and ends with the number of omitted names.
pub(crate) fn truncated_hostlist(names: &NameSet, width: Option<usize>) -> String {
    truncated(names, width, |names| hostlist::fold(names))
}

/// Like [`truncated_hostlist`], in the shorter form of [`hostlist::fold_compactly`].
pub(crate) fn compact_hostlist(names: &NameSet, width: Option<usize>) -> String {
    truncated(names, width, hostlist::fold_compactly)
}

/// Wraps one line between words. The lines that follow the first are indented by `hanging` more columns than it is.
pub(crate) fn wrap(line: &str, width: usize, hanging: usize) -> String {
    let indent = " ".repeat(line.len() - line.trim_start().len() + hanging);
    let options = textwrap::Options::new(width).break_words(false).word_splitter(WordSplitter::NoHyphenation);
    textwrap::fill(line, options.subsequent_indent(&indent))
}

fn truncated(names: &NameSet, width: Option<usize>, fold: fn(&[&str]) -> String) -> String {
    let names: Vec<&str> = names.iter().map(Name::as_str).collect();
    let whole = fold(&names);
    let Some(width) = width.filter(|width| whole.chars().count() > *width) else { return whole };
    let cut = |count: usize| format!("{} and {} more", fold(&names[..count]), names.len() - count);
    // A longer list occasionally folds to a shorter text, so the binary search may miss a name or two.
    let (mut fits, mut too_many) = (1, names.len());
    while fits + 1 < too_many {
        let middle = fits.midpoint(too_many);
        if cut(middle).chars().count() <= width {
            fits = middle;
        } else {
            too_many = middle;
        }
    }
    if names.len() == 1 { whole } else { cut(fits) }
}

/// Chooses the singular or the plural form for a count.
pub(crate) fn plural<'a>(count: usize, one: &'a str, several: &'a str) -> &'a str {
    if count == 1 { one } else { several }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_truncated_after_a_whole_name() {
        let names: NameSet = (1..=500).map(|number| Name::from(format!("orion-{}", number * 3))).collect();
        let text = truncated_hostlist(&names, Some(40));
        assert!(text.chars().count() <= 40 && text.starts_with("orion-3,orion-6,"), "{text}");
        let (list, rest) = text.split_once(" and ").unwrap();
        let shown = hostlist::expand(list).unwrap().len();
        assert_eq!(rest, format!("{} more", 500 - shown));
        assert_eq!(truncated_hostlist(&names, None).matches(',').count(), 499);
        let one: NameSet = [Name::from("a-very-long-name")].into_iter().collect();
        assert_eq!(truncated_hostlist(&one, Some(3)), "a-very-long-name");
        let range: NameSet = (1..=30_000).map(|number| Name::from(format!("orion-{number}"))).collect();
        assert_eq!(truncated_hostlist(&range, Some(40)), "orion-[1-30000]");
    }

    #[test]
    fn durations_use_a_suitable_unit() {
        assert_eq!([8_000, 720_000, 10_800_000, 432_000_000].map(format_elapsed), ["8 s", "12 min", "3 h", "5 days"]);
        assert_eq!([840, 59_000].map(age), ["0.8 s", "59 s"]);
    }
}
