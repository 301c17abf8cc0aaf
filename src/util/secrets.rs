//! Identifies secret options and redacts their values. All code that shows a configuration uses this module, such as
//! `maestro_ctrl diff` and the log.

use std::ops::Range;

pub(crate) const HIDDEN: &str = "(hidden)";

const QUOTES: [char; 2] = ['"', '\''];

/// The options of an authentication domain that are not secret; `conf` is the path of a file.
const PUBLIC_AUTH_OPTIONS: [&str; 3] = ["name", "plugin", "conf"];

/// The name of a secret contains one of these words. The plugins of LDMS use `password` and `pwd`.
const SECRET_WORDS: [&str; 9] =
    ["password", "passwd", "passphrase", "pwd", "api_key", "secret", "token", "credential", "private_key"];

/// Returns whether an option, an attribute or a variable of this name holds a secret.
pub(crate) fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    SECRET_WORDS.iter().any(|word| name.contains(word))
}

/// Returns whether an option of an authentication domain holds a secret.
pub(crate) fn is_secret_auth_option(option: &str) -> bool {
    !PUBLIC_AUTH_OPTIONS.contains(&option)
}

/// Replaces the value of each secret `name=value` word, and the password of each URL, with [`HIDDEN`]. `is_secret`
/// identifies secrets by name.
pub fn hide(line: &str, is_secret: fn(&str) -> bool) -> String {
    let mut shown = line.to_owned();
    for range in secret_ranges(line, is_secret).into_iter().rev() {
        shown.replace_range(range, HIDDEN);
    }
    shown
}

/// Returns the values that [`hide`] replaces.
pub(crate) fn values_in(line: &str, is_secret: fn(&str) -> bool) -> impl Iterator<Item = &str> {
    secret_ranges(line, is_secret).into_iter().map(|range| &line[range])
}

/// Replaces each word of the secret `values` with [`HIDDEN`], in a text that may quote them in any form.
pub(crate) fn hide_values<'v>(text: &str, values: impl IntoIterator<Item = &'v str>) -> String {
    let mut shown = text.to_owned();
    let words = values.into_iter().flat_map(str::split_whitespace).map(|word| word.trim_matches(QUOTES));
    for word in words.filter(|word| !word.is_empty()) {
        let is_whole = |found: &Range<usize>| {
            !shown[..found.start].ends_with(char::is_alphanumeric)
                && !shown[found.end..].starts_with(char::is_alphanumeric)
        };
        let found: Vec<_> = shown.rmatch_indices(word).map(|(at, _)| at..at + word.len()).filter(is_whole).collect();
        for range in found {
            shown.replace_range(range, HIDDEN);
        }
    }
    shown
}

fn secret_ranges(line: &str, is_secret: fn(&str) -> bool) -> Vec<Range<usize>> {
    let mut ranges: Vec<Range<usize>> = Vec::new();
    // The closing quote, while the rest of a quoted secret is being added.
    let mut closing_quote = None;
    let mut next = 0;
    for word in line.split_inclusive(char::is_whitespace) {
        let start = next;
        next += word.len();
        let word = word.trim_end();
        let end = start + word.len();
        if let (Some(quote), Some(secret)) = (closing_quote, ranges.last_mut()) {
            secret.end = end;
            closing_quote = closing_quote.filter(|_| !word.ends_with(quote));
        } else if let Some(value) = secret_value(word, is_secret) {
            ranges.push(end - value.len()..end);
            let quote = value.chars().next().filter(|first| QUOTES.contains(first));
            closing_quote = quote.filter(|quote| value.len() == 1 || !value.ends_with(*quote));
        } else {
            ranges.extend(password_of_url(word).map(|range| start + range.start..start + range.end));
        }
    }
    ranges
}

/// Returns the value of a secret in `name=value`, or in `option=name=value`.
fn secret_value(mut word: &str, is_secret: fn(&str) -> bool) -> Option<&str> {
    loop {
        let (name, value) = word.split_once('=')?;
        if is_secret(name) && !value.is_empty() {
            return Some(value);
        }
        word = value;
    }
}

/// Returns the value in `NAME=value`, or in a mistyped entry such as `password:value`.
pub(crate) fn after_secret_name(text: &str) -> Option<&str> {
    text.split_once([':', '=', ' ']).filter(|(name, _)| is_secret(name)).map(|(_, value)| value)
}

/// Finds the password in `user:password@host`, which may follow a scheme.
fn password_of_url(word: &str) -> Option<Range<usize>> {
    let end = word.rfind('@')?;
    let user = word[..end].find("://").map_or(0, |scheme| scheme + "://".len());
    Some(user + word[user..end].find(':')? + 1..end)
}

/// Returns whether a YAML text assigns a value to a secret, as `password: …` or `password=…`.
pub(crate) fn appear_in(yaml: &str) -> bool {
    let has_secret = |line: &str| {
        line.match_indices([':', '=']).any(|(at, _)| {
            let before = line[..at].trim_end_matches(['"', '\'', ' ']);
            let name = before.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default();
            is_secret(name) && !line[at + 1..].trim().is_empty()
        }) || line.split_whitespace().any(|word| word.contains("://") && password_of_url(word).is_some())
    };
    yaml.lines().filter(|line| !line.trim_start().starts_with('#')).any(has_secret)
}

/// Like [`appear_in`], but a line that begins with the name of a secret is enough, even without a colon or a value.
pub(crate) fn are_named_in(yaml: &str) -> bool {
    appear_in(yaml)
        || yaml.lines().filter_map(|line| line.split([' ', '-', ':']).find(|word| !word.is_empty())).any(is_secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_secret_values_are_hidden() {
        for (line, expected) in [
            ("host=h password=hunter2 db=d", "host=h password=(hidden) db=d"),
            ("a=b\tPassword='hunter 2' c=d", "a=b\tPassword=(hidden) c=d"),
            ("token=\"a b", "token=(hidden)"),
            ("url=http://me:hunter2@db:80/ by=root@vm", "url=http://me:(hidden)@db:80/ by=root@vm"),
            ("data_auth_opt=secret=hunter2", "data_auth_opt=secret=(hidden)"),
            ("path=/a/b=c perm=0777", "path=/a/b=c perm=0777"),
        ] {
            assert_eq!(hide(line, is_secret), expected);
        }
        assert_eq!(
            hide("name=d plugin=naive conf=/f uid=0", is_secret_auth_option),
            "name=d plugin=naive conf=/f uid=(hidden)"
        );
    }

    #[test]
    fn secrets_in_yaml_are_detected() {
        for yaml in ["a: 1\n  password: hunter2", "config: [ { \"db_password\" : x } ]", "config: host=h token=x"] {
            assert!(appear_in(yaml), "{yaml}");
        }
        for yaml in ["conf: /etc/ldms/secret.conf", "# password: hunter2", "names: secretary-[1-8]", "password:"] {
            assert!(!appear_in(yaml), "{yaml}");
        }
    }
}
