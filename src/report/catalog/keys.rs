//! The `key` of conditions and notifications: the code and the object.
//!
//! A problem can change its code while it lasts. Such codes form a family, whose name replaces the code.

use super::collection::{CollectionUnknown, ProducersNotCollected, WaitingForSamples};
use super::configuration::{ConfigHeldBack, ConfigMissing, FileInvalid, FileUnreadable};
use super::etcd::EtcdUnreachable;
use super::storage::{
    DecompositionNoRows, DecompositionRequired, SchemaMismatch, StoreColumnsChanged, StoreMetricMissing,
    StoreNotSending, StoreNotWriting,
};
use crate::report::{Code, ConditionId};

/// The status shows at most one of these.
const CONFIGURATION: [Code; 5] =
    [ConfigMissing::CODE, FileInvalid::CODE, FileUnreadable::CODE, ConfigHeldBack::CODE, EtcdUnreachable::CODE];
const COLLECTION: [Code; 3] = [ProducersNotCollected::CODE, CollectionUnknown::CODE, WaitingForSamples::CODE];
const STORAGE: [Code; 7] = [
    StoreNotWriting::CODE,
    StoreNotSending::CODE,
    StoreColumnsChanged::CODE,
    StoreMetricMissing::CODE,
    DecompositionNoRows::CODE,
    DecompositionRequired::CODE,
    SchemaMismatch::CODE,
];

impl ConditionId {
    pub fn key(&self) -> String {
        let ConditionId { code, object } = self;
        match code {
            _ if CONFIGURATION.contains(code) => "CONFIGURATION".to_owned(),
            _ if COLLECTION.contains(code) => format!("COLLECTION {object}"),
            _ if STORAGE.contains(code) => format!("STORAGE {object}"),
            _ if object.is_empty() => code.to_string(),
            _ => format!("{code} {object}"),
        }
    }
}
