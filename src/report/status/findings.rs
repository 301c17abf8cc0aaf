//! Writes `Status::findings` for maestro 0.10.0, which cannot read a finding without `cure`, a copy of `doing`.

use serde::{Serialize, Serializer};

use crate::report::Condition;

#[derive(Serialize)]
struct WithCure<'c> {
    cure: &'c str,
    #[serde(flatten)]
    condition: &'c Condition,
}

pub(super) fn serialize<S: Serializer>(conditions: &[Condition], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(conditions.iter().map(|condition| WithCure { cure: &condition.advice, condition }))
}
