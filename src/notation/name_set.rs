//! Sets of names, and their JSON, in which a run of numbered names takes little more space than one name.

use std::collections::BTreeSet;
use std::ops::{Deref, DerefMut};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::hostlist::{self, MOST_DIGITS, Run};
use super::{Name, excerpt};

/// Names in counting order, thousands of which may be numbered consecutively.
///
/// Its JSON is a list. A text in the list is one name. An inner list such as `["node-","9","12","-10002"]` stands for
/// the names `node-9-10002` to `node-12-10002`: it has the text before the number, the first number, the last number,
/// and the text after it. Numbers with leading zeros keep their width.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct NameSet(BTreeSet<Name>);

/// Fewer names than this are written one by one.
const SHORTEST_RUN: usize = 3;
/// Longer runs are refused: they are a mistake, or an attempt to exhaust the memory of the reader.
const LONGEST_RUN: u64 = 10_000_000;

impl NameSet {
    /// The names as a hostlist, such as `node-[1-3]`.
    pub fn folded(&self) -> String {
        hostlist::fold(&self.0)
    }

    /// The beginning of the hostlist, for a line that people read.
    pub fn excerpt(&self) -> String {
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
            rest = match Run::that_begins(rest).filter(|(_, length)| *length >= SHORTEST_RUN) {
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

/// How many numbers there are from the first to the last, both written as by [`Run::number`].
fn run_length(first: &str, last: &str) -> Option<usize> {
    let number = |text: &str| {
        let is_number = (1..=MOST_DIGITS).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse::<u64>().ok().filter(|_| is_number)
    };
    let more = number(last)?.checked_sub(number(first)?).filter(|more| *more < LONGEST_RUN)?;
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
    fn names_that_count_up_are_written_as_their_ends() {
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
    fn what_is_no_run_is_refused() {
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
        fn come_back_as_they_were(names in proptest::collection::btree_set("[a-b]?-?[0-9]{0,2}[-x]?[0-9]{0,4}(é|\\[1)?", 0..60)) {
            let set: NameSet = names.iter().map(|name| Name::from(name.as_str())).collect();
            let text = serde_json::to_string(&set).unwrap();
            prop_assert_eq!(serde_json::from_str::<NameSet>(&text).unwrap(), set, "{}", text);
        }

        #[test]
        fn reading_anything_is_harmless(text in "\\[(\"[a-z0-9]{0,3}\"|\\[\"n\",\"[0-9]{0,4}\",\"[0-9]{0,4}\",\"\"\\]|,){0,5}\\]") {
            let _ = serde_json::from_str::<NameSet>(&text);
        }
    }
}
