//! Sets of names, with a JSON form in which a run of numbered names takes little more space than one name.

use std::collections::BTreeSet;
use std::ops::{Deref, DerefMut};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::hostlist::{self, MAX_DIGITS, Run};
use super::{Name, excerpt};

/// A set of names in natural order. Thousands of them may be numbered consecutively.
///
/// The JSON form is a list. A string in the list is one name. An inner list such as `["node-","9","12","-10002"]`
/// represents the names `node-9-10002` to `node-12-10002`: it holds the prefix, the first number, the last number and
/// the suffix. Numbers with leading zeros keep their width.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct NameSet(BTreeSet<Name>);

/// The minimum number of consecutively numbered names that the JSON form writes as a range.
const MIN_RUN_LENGTH: usize = 3;
/// The maximum number of names in a JSON range. More are an error, or an attempt to exhaust the reader's memory.
const MAX_RUN_LENGTH: u64 = 10_000_000;

impl NameSet {
    /// Returns the names as a hostlist, such as `node-[1-3]`.
    pub fn folded(&self) -> String {
        hostlist::fold(&self.0)
    }

    /// Returns the hostlist, truncated for use in a message.
    pub(crate) fn excerpt(&self) -> String {
        excerpt(&self.folded())
    }
}

impl Deref for NameSet {
    type Target = BTreeSet<Name>;

    fn deref(&self) -> &BTreeSet<Name> {
        &self.0
    }
}

impl DerefMut for NameSet {
    fn deref_mut(&mut self) -> &mut BTreeSet<Name> {
        &mut self.0
    }
}

impl FromIterator<Name> for NameSet {
    fn from_iter<I: IntoIterator<Item = Name>>(names: I) -> NameSet {
        NameSet(names.into_iter().collect())
    }
}

impl<'a> IntoIterator for &'a NameSet {
    type Item = &'a Name;
    type IntoIter = std::collections::btree_set::Iter<'a, Name>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter()
    }
}

impl Serialize for NameSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let names: Vec<&Name> = self.0.iter().collect();
        let mut items = Vec::new();
        let mut rest = names.as_slice();
        while let [first, others @ ..] = rest {
            rest = match Run::at_start_of(rest).filter(|(_, length)| *length >= MIN_RUN_LENGTH) {
                Some((run, length)) => {
                    let ends = [run.before, run.first, &run.number(length - 1), run.after];
                    items.push(Item::Run(ends.map(str::to_owned)));
                    &rest[length..]
                }
                None => {
                    items.push(Item::One(first.to_string()));
                    others
                }
            };
        }
        items.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for NameSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<NameSet, D::Error> {
        let mut names = BTreeSet::new();
        for item in Vec::<Item>::deserialize(deserializer)? {
            match item {
                Item::One(name) => {
                    names.insert(Name::from(name));
                }
                Item::Run([before, first, last, after]) => {
                    let length = run_length(&first, &last).ok_or_else(|| {
                        de::Error::custom(format!("{first:?} to {last:?} is not a valid range of numbers"))
                    })?;
                    let run = Run { before: &before, first: &first, after: &after };
                    names.extend((0..length).map(|index| Name::from(run.name(index))));
                }
            }
        }
        Ok(NameSet(names))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Item {
    One(String),
    Run([String; 4]),
}

/// Returns the length of the run from `first` to `last`, both formatted as by [`Run::number`].
fn run_length(first: &str, last: &str) -> Option<usize> {
    let number = |text: &str| {
        let is_number = (1..=MAX_DIGITS).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
        if is_number { text.parse::<u64>().ok() } else { None }
    };
    let more = number(last)?.checked_sub(number(first)?).filter(|more| *more < MAX_RUN_LENGTH)?;
    usize::try_from(more + 1).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn set(names: &[&str]) -> NameSet {
        names.iter().map(|name| Name::from(*name)).collect()
    }

    fn json(names: &[&str]) -> String {
        serde_json::to_string(&set(names)).unwrap()
    }

    #[test]
    fn consecutive_names_serialize_as_runs() {
        let names: Vec<String> = (8..=11).map(|number| format!("node-{number}-10002")).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        assert_eq!(json(&names), r#"[["node-","8","11","-10002"]]"#);
        assert_eq!(json(&["n008", "n009", "n010", "n012"]), r#"[["n","008","010",""],"n012"]"#);
        assert_eq!(json(&["a-1", "a-2"]), r#"["a-1","a-2"]"#, "two are shorter as they are");
        assert_eq!(json(&["r1-n9", "r1-n10", "r1-n11", "r2-n9"]), r#"[["r1-n","9","11",""],"r2-n9"]"#);
        assert_eq!(json(&[]), "[]");
    }

    #[test]
    fn thirty_thousand_names_take_no_more_than_three() {
        let names: NameSet = (1..=30_000).map(|number| Name::from(format!("node-{number}"))).collect();
        assert_eq!(serde_json::to_string(&names).unwrap(), r#"[["node-","1","30000",""]]"#);
    }

    #[test]
    fn invalid_runs_are_rejected() {
        for text in [
            r#"[["n","3","1",""]]"#,
            r#"[["n","a","b",""]]"#,
            r#"[["n","","",""]]"#,
            r#"[["n","1","999999999999",""]]"#,
            r#"[["n","1","+2",""]]"#,
            r#"[["n","1","2"]]"#,
        ] {
            assert!(serde_json::from_str::<NameSet>(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn json_round_trips(names in proptest::collection::btree_set("[a-b]?-?[0-9]{0,2}[-x]?[0-9]{0,4}(é|\\[1)?", 0..60)) {
            let set: NameSet = names.iter().map(|name| Name::from(name.as_str())).collect();
            let text = serde_json::to_string(&set).unwrap();
            prop_assert_eq!(serde_json::from_str::<NameSet>(&text).unwrap(), set, "{}", text);
        }

        #[test]
        fn deserialization_never_panics(text in "\\[(\"[a-z0-9]{0,3}\"|\\[\"n\",\"[0-9]{0,4}\",\"[0-9]{0,4}\",\"\"\\]|,){0,5}\\]") {
            let _ = serde_json::from_str::<NameSet>(&text);
        }
    }
}
