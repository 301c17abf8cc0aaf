//! A serde adapter that writes a set of names as a count and a hostlist: `{"count": 3, "names": "orion-[1-3]"}`. This
//! is readable, and 30,000 consecutive nodes take hardly more space than three.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::{Name, NameSet, hostlist};

#[derive(Serialize, Deserialize)]
struct CountedHostlist {
    count: usize,
    names: String,
}

pub(crate) fn serialize<S: Serializer>(names: &NameSet, serializer: S) -> Result<S::Ok, S::Error> {
    CountedHostlist { count: names.len(), names: names.folded() }.serialize(serializer)
}

pub(crate) fn is_empty(names: &NameSet) -> bool {
    names.iter().next().is_none()
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<NameSet, D::Error> {
    let CountedHostlist { names, .. } = CountedHostlist::deserialize(deserializer)?;
    if names.is_empty() {
        return Ok(NameSet::default());
    }
    Ok(hostlist::expand(&names).map_err(de::Error::custom)?.into_iter().map(Name::from).collect())
}
