//! Something that works otherwise than it seems, as it is found at one place. The same at many places becomes one fact.

use crate::notation::{Name, NameSet};

#[derive(Debug)]
pub(crate) struct Finding {
    /// The fact, before and after the names of the daemons or groups. It is the same for the same finding.
    pub(crate) what: [String; 2],
    /// The objects that it is about, where there may be many.
    pub(crate) objects: NameSet,
    /// Why, and what to do about it.
    pub(crate) cure: String,
    pub(crate) loss: Loss,
}

/// The loss because of a finding.
#[derive(Debug)]
pub(crate) enum Loss {
    Nothing,
    /// Some samples, again and again.
    Samples,
    /// None, but samples carry a wrong time.
    Time,
    /// So many metric sets at each place are not stored, which a storage policy is for.
    NotStored {
        policy: Name,
        sets: usize,
    },
}

impl Finding {
    pub(crate) fn new(before: impl Into<String>, after: &str, cure: impl Into<String>) -> Finding {
        let what = [before.into(), after.to_owned()];
        Finding { what, objects: NameSet::default(), cure: cure.into(), loss: Loss::Nothing }
    }
}
