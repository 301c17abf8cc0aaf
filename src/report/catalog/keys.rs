//! The `key` of conditions and notifications: the code or its [`Family`], and the object.

use super::meaning::Family;
use crate::report::ConditionId;

impl ConditionId {
    pub fn key(&self) -> String {
        let ConditionId { code, object } = self;
        match code.meaning().family {
            Family::Configuration => "CONFIGURATION".to_owned(),
            Family::Collection => format!("COLLECTION {object}"),
            Family::Storage => format!("STORAGE {object}"),
            Family::Own if object.is_empty() => code.to_string(),
            Family::Own => format!("{code} {object}"),
        }
    }
}
