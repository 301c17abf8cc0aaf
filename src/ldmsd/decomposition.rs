//! Parses a decomposition file into the metrics that a set must have to get rows.
//!
//! ldmsd reads the file once, at `strgp_add`, and only the development branch shows that it produces no rows.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::status::short_digest;

/// Follows the advice to add `decomposition: FILE`. A sentence without its period.
pub(crate) const SIMPLEST_FILE: &str = r#"The simplest such file contains `{ "type": "as_is" }`"#;

/// Keeps the checkpoint record of a daemon small.
const MAX_RECORDED_METRICS: usize = 2_000;

/// The decomposition files that maestro can read, by path.
pub type Decompositions = BTreeMap<String, Decomposition>;

/// One version of a decomposition file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decomposition {
    /// Identifies the content, whatever its layout.
    pub(crate) fingerprint: u64,
    /// `None` if they are unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rules: Option<Rules>,
}

/// The parts of a decomposition, by the metric sets that they apply to. If one part fails, a set gets no row at all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Rules {
    /// The digests are shortened as in [`crate::ldmsd::status::SetInfo::metrics`].
    pub by_digest: Vec<(u64, Needs)>,
    /// For every other digest: the whole of a `static` or `as_is` file, or the `*` of a `flex` file.
    pub any_digest: Option<Needs>,
    /// The `matches` of LDMS 4.5, which apply in addition. maestro does not evaluate which sets they select.
    pub matches: Vec<Needs>,
    /// The `default` of LDMS 4.5, which applies if nothing else does.
    pub default: Option<Needs>,
}

/// The columns that have no `fill`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Needs {
    /// For a member of a record, this is its list.
    pub metrics: BTreeSet<String>,
    /// maestro cannot read the names of the members of a record.
    pub has_record_members: bool,
    /// A column is a property of the set, such as `M_schema`. LDMS 4.4 has no such names.
    pub has_set_properties: bool,
}

impl Decomposition {
    pub fn parse(text: &str) -> Decomposition {
        let file: Option<Value> = serde_json::from_str(text).ok();
        let digest = Sha256::digest(file.as_ref().map_or_else(|| text.to_owned(), Value::to_string));
        let fingerprint = digest.into_iter().take(8).fold(0, |number, byte| number << 8 | u64::from(byte));
        Decomposition { fingerprint, rules: file.as_ref().and_then(Rules::of) }
    }

    /// Returns the form for the checkpoint, which has only the fingerprint of a very large file.
    pub(crate) fn to_record(&self) -> Decomposition {
        let count = |rules: &Rules| rules.parts().map(|needs| needs.metrics.len()).sum::<usize>();
        let rules = self.rules.as_ref().filter(|rules| count(rules) <= MAX_RECORDED_METRICS);
        Decomposition { fingerprint: self.fingerprint, rules: rules.cloned() }
    }

    /// Returns whether every metric set gets rows, as with `as_is`.
    pub(crate) fn takes_any_set(&self) -> bool {
        let needs_nothing = |rules: &Rules| rules.parts().all(|needs| *needs == Needs::default());
        self.rules.as_ref().is_some_and(|rules| rules.any_digest.is_some() && needs_nothing(rules))
    }
}

impl Rules {
    fn of(file: &Value) -> Option<Rules> {
        let needs_of = |names: &Value| {
            let names = names.as_array().map_or(std::slice::from_ref(names), Vec::as_slice);
            Needs::of(names.iter().filter_map(Value::as_str).map(|name| &file["decomposition"][name]))
        };
        match file["type"].as_str()? {
            "static" | "as_is" => Some(Rules { any_digest: Some(Needs::of([file])), ..Rules::default() }),
            "flex" => {
                let digests = file["digest"].as_object().into_iter().flatten();
                let matches = file["matches"].as_array().into_iter().flatten();
                Some(Rules {
                    by_digest: digests
                        .filter_map(|(digest, names)| Some((short_digest(digest)?, needs_of(names))))
                        .collect(),
                    any_digest: file["digest"].get("*").map(needs_of),
                    matches: matches.map(|entry| needs_of(&entry["apply"])).collect(),
                    default: file.get("default").map(needs_of),
                })
            }
            _ => None,
        }
    }

    /// Returns the part that certainly applies to the sets of a digest.
    pub(crate) fn for_digest(&self, digest: u64) -> Option<&Needs> {
        let listed = self.by_digest.iter().find(|(listed, _)| *listed == digest);
        listed.map(|(_, needs)| needs).or(self.any_digest.as_ref())
    }

    fn parts(&self) -> impl Iterator<Item = &Needs> {
        self.by_digest.iter().map(|(_, needs)| needs).chain(&self.any_digest).chain(&self.matches).chain(&self.default)
    }
}

impl Needs {
    fn of<'v>(decompositions: impl IntoIterator<Item = &'v Value>) -> Needs {
        let rows = decompositions.into_iter().filter_map(|decomposition| decomposition["rows"].as_array()).flatten();
        let columns = rows.filter_map(|row| row["cols"].as_array()).flatten();
        let mut needs = Needs::default();
        for column in columns.filter(|column| column.get("fill").is_none()) {
            let Some(source) = column["src"].as_str() else { continue };
            let metric = source.split_once('[').map_or(source, |(list, _)| list);
            needs.has_record_members |= metric != source || column.get("rec_member").is_some();
            if metric.starts_with("M_") {
                needs.has_set_properties = true;
            } else if !["timestamp", "producer", "instance"].contains(&metric) {
                needs.metrics.insert(metric.to_owned());
            }
        }
        needs
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn columns_without_a_fill_are_needed_also_inside_a_flex_decomposition() {
        let columns = json!([{ "src": "timestamp" }, { "src": "devices[name]" }, { "src": "New", "fill": 0 }]);
        let rows = json!({ "type": "static", "rows": [{ "cols": columns }] });
        let needs = Needs { metrics: ["devices".to_owned()].into(), has_record_members: true, ..Needs::default() };
        assert_eq!(Rules::of(&rows).unwrap().for_digest(1), Some(&needs));

        let flex =
            json!({ "type": "flex", "decomposition": { "net": rows }, "digest": { "00000000000000fFAB": "net" } });
        let rules = Rules::of(&flex).unwrap();
        assert_eq!((rules.for_digest(255), rules.for_digest(1)), (Some(&needs), None));
    }

    #[test]
    fn another_layout_is_no_other_version() {
        let [dense, spaced, other] =
            [r#"{"type":"as_is"}"#, "{ \"type\": \"as_is\" }\n", r#"{"type":"as_is","indices":[]}"#]
                .map(Decomposition::parse);
        assert_eq!(dense, spaced);
        assert_ne!(dense.fingerprint, other.fingerprint);
        assert!(dense.takes_any_set());
    }
}
