//! The JSON of `Status::findings`, the conditions that maestro instances exchange. Earlier releases have no codes, and
//! use the name `cure` for the field `doing`.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::report::Condition;
use crate::report::compatibility::without_codes;

#[derive(Serialize, Deserialize)]
struct WireCondition {
    cure: String,
    #[serde(flatten)]
    condition: Condition,
}

impl From<WireCondition> for Condition {
    fn from(WireCondition { cure, mut condition }: WireCondition) -> Condition {
        condition.advice = cure;
        if condition.code.is_empty() { without_codes::finding(condition) } else { condition }
    }
}

pub(super) fn serialize<S: Serializer>(conditions: &[Condition], serializer: S) -> Result<S::Ok, S::Error> {
    let to_wire =
        |condition: &Condition| WireCondition { cure: condition.advice.clone(), condition: condition.clone() };
    serializer.collect_seq(conditions.iter().map(to_wire))
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Condition>, D::Error> {
    Ok(Vec::<WireCondition>::deserialize(deserializer)?.into_iter().map(Condition::from).collect())
}
