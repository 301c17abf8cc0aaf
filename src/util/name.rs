//! Names of daemons, endpoints, producers and other objects, with natural sort order.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use arcstr::ArcStr;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::encoding::escape;

/// A name that is cheap to clone and sorts in natural order: `node-2` comes before `node-10`.
///
/// Names that differ only in leading zeros (`node-1`, `node-01`) are different names; the shorter one comes first. The
/// order is total and agrees with equality, so a name can be the key of a `BTreeMap`. Look names up there with a
/// `Name`, not with a plain `str`, which is ordered differently.
#[derive(Clone)]
pub struct Name {
    /// The first bytes of the [`sort_key`]. A change to a large cluster causes millions of comparisons. These bytes
    /// decide most of them without a pointer dereference.
    head: (u64, u64),
    /// One character whose code point is the length of the sort key, then the key, then the text. If the key is empty,
    /// the text serves as the key.
    key_and_text: ArcStr,
}

impl Name {
    /// Returns the name for use in a file name. `/` and `%` are escaped, so that different names get different files.
    pub fn file_stem(&self) -> String {
        escape(self).into_owned()
    }

    pub fn as_str(&self) -> &str {
        self.sort_key_and_text().1
    }

    fn sort_key(&self) -> &str {
        let (key, text) = self.sort_key_and_text();
        if key.is_empty() { text } else { key }
    }

    fn sort_key_and_text(&self) -> (&str, &str) {
        let mut characters = self.key_and_text.chars();
        let length = characters.next().map_or(0, u32::from);
        characters.as_str().split_at(length as usize)
    }

    fn cmp_in_full(&self, other: &Name) -> Ordering {
        if self.key_and_text == other.key_and_text {
            return Ordering::Equal;
        }
        // Names that differ only in leading zeros have the same sort key.
        let by_text = || self.len().cmp(&other.len()).then_with(|| self.as_str().cmp(other));
        self.sort_key().cmp(other.sort_key()).then_with(by_text)
    }
}

impl Default for Name {
    fn default() -> Name {
        Name { head: (0, 0), key_and_text: arcstr::literal!("\0") }
    }
}

impl From<&str> for Name {
    fn from(text: &str) -> Name {
        // Some lengths above 50,000 are not valid code points. A name with such a key length is stored without a key.
        let key = sort_key(text).and_then(|key| Some((char::from_u32(key.len().try_into().ok()?)?, key)));
        let (length, mut key) = key.unwrap_or_default();
        let head = head(if key.is_empty() { text } else { &key });
        key.insert(0, length);
        Name { head, key_and_text: (key + text).into() }
    }
}

impl From<String> for Name {
    fn from(text: String) -> Name {
        Name::from(text.as_str())
    }
}

impl PartialEq for Name {
    fn eq(&self, other: &Name) -> bool {
        self.head == other.head && self.key_and_text == other.key_and_text
    }
}

impl Eq for Name {}

impl Hash for Name {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_str().hash(state);
    }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self)
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Name, D::Error> {
        String::deserialize(deserializer).map(Name::from)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

impl std::ops::Deref for Name {
    type Target = str;

    fn deref(&self) -> &str {
        self.as_str()
    }
}

impl AsRef<str> for Name {
    fn as_ref(&self) -> &str {
        self
    }
}

impl PartialEq<str> for Name {
    fn eq(&self, other: &str) -> bool {
        self.as_str() == other
    }
}

impl PartialEq<&str> for Name {
    fn eq(&self, other: &&str) -> bool {
        self.as_str() == *other
    }
}

impl PartialOrd for Name {
    fn partial_cmp(&self, other: &Name) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Name {
    #[inline]
    fn cmp(&self, other: &Name) -> Ordering {
        self.head.cmp(&other.head).then_with(|| self.cmp_in_full(other))
    }
}

/// Returns the first bytes of a sort key as integers that compare in the same order.
fn head(key: &str) -> (u64, u64) {
    let mut bytes = [0; 16];
    let length = key.len().min(bytes.len());
    bytes[..length].copy_from_slice(&key.as_bytes()[..length]);
    let (parts, _) = bytes.as_chunks();
    (u64::from_be_bytes(parts[0]), u64::from_be_bytes(parts[1]))
}

/// Returns a key whose byte order is the natural order of the text, or `None` if the text contains no number. Each
/// number is replaced by its digit count and its digits without leading zeros, so a longer number sorts later.
fn sort_key(text: &str) -> Option<String> {
    /// Starts each number in the sort key. It is a digit, so that a number sorts where its first digit would.
    const NUMBER_MARKER: char = '0';
    /// The largest digit count in one byte. A larger byte would not be valid UTF-8.
    const MAX_DIGIT_COUNT: u8 = 127;
    // The caller appends the text, so reserve room for it.
    let mut key = String::with_capacity(2 * text.len() + 8);
    let mut rest = text;
    while let Some(start) = rest.bytes().position(|byte| byte.is_ascii_digit()) {
        let (before, number) = rest.split_at(start);
        let (number, after) = number.split_at(number.bytes().take_while(u8::is_ascii_digit).count());
        let digits = number.trim_start_matches('0');
        key += before;
        key.push(NUMBER_MARKER);
        let mut count = digits.len();
        while count >= usize::from(MAX_DIGIT_COUNT) {
            key.push(char::from(MAX_DIGIT_COUNT));
            count -= usize::from(MAX_DIGIT_COUNT);
        }
        key.extend(u8::try_from(count).map(char::from));
        key += digits;
        rest = after;
    }
    (rest.len() < text.len()).then(|| key + rest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn names_sort_in_natural_order() {
        let mut names: Vec<Name> =
            ["node-10", "node-2", "node-1", "node-01", "node", "n1-b2", "n1-b10", "a"].map(Name::from).to_vec();
        names.sort();
        let sorted: Vec<&str> = names.iter().map(Name::as_str).collect();
        assert_eq!(sorted, ["a", "n1-b2", "n1-b10", "node", "node-1", "node-01", "node-2", "node-10"]);
    }

    /// Some lengths of a sort key are not valid code points.
    #[test]
    fn very_long_name_keeps_its_text() {
        for length in [126, 127, 128, 55_293, 55_294, 57_341, 57_342, 70_000] {
            let text = format!("{}7", "a".repeat(length));
            let (name, next) = (Name::from(&*text), Name::from(format!("{text}0")));
            assert!(name == *text && name < next, "{length}");
        }
    }

    /// Returns a reference sort key: runs of digits as numbers, and everything else as text.
    fn naive(text: &str) -> (Vec<(String, u64)>, usize, &str) {
        let mut runs: Vec<(String, u64)> = Vec::new();
        let mut rest = text;
        while !rest.is_empty() {
            let word = rest.find(|c: char| c.is_ascii_digit()).unwrap_or(rest.len());
            let number = rest[word..].find(|c: char| !c.is_ascii_digit()).map_or(rest.len(), |end| word + end);
            // A number comes before any letter, and after the end of the text.
            runs.extend(rest[..word].chars().map(|c| (c.to_string(), 0)));
            runs.extend(rest[word..number].parse().ok().map(|number| ("0".into(), number)));
            rest = &rest[number..];
        }
        (runs, text.len(), text)
    }

    proptest! {
        #[test]
        fn agrees_with_the_naive_order(a in "(a-long-beginning-)?[a-b0-2]{0,8}", b in "(a-long-beginning-)?[a-b0-2]{0,8}") {
            prop_assert_eq!(Name::from(&*a).cmp(&Name::from(&*b)), naive(&a).cmp(&naive(&b)));
        }

        /// Covers numbers with hundreds of digits.
        #[test]
        fn numbers_of_any_length_are_in_order(a in "[0-1]{1,400}", b in "[0-1]{1,400}") {
            let (digits_a, digits_b) = (a.trim_start_matches('0'), b.trim_start_matches('0'));
            let by_value = digits_a.len().cmp(&digits_b.len()).then(digits_a.cmp(digits_b));
            prop_assert_eq!(Name::from(&*a).cmp(&Name::from(&*b)), by_value.then(a.len().cmp(&b.len())));
        }

        #[test]
        fn name_equals_its_text(a in "\\PC{0,8}", b in "(a-long-beginning-)?[a0-1]{0,3}", c in "(a-long-beginning-)?[a0-1]{0,3}") {
            prop_assert_eq!(Name::from(&*a).to_string(), a);
            let (name, other) = (Name::from(&*b), Name::from(&*c));
            prop_assert_eq!(name == other, b == c);
        }
    }
}
