//! The status replies of an ldmsd as Rust types ([`crate::ldmsd::protocol::status_replies`]).
//!
//! Unknown fields are ignored, and numbers may be quoted. A response does not parse if it lacks a field, or has an unknown
//! state: a default would turn what maestro cannot read into a claim that something is absent. The few optional fields
//! are `None` if they are missing, and no decision takes that for a value.
//!
//! `response.json::<Vec<ObservedProducer>>()` parses the response to `prdcr_status`. The other commands have these
//! types:
//!
//! | command | type |
//! |---|---|
//! | `prdcr_status` | `Vec<`[`ObservedProducer`](super::observation::ObservedProducer)`>` |
//! | `prdcr_set_status` | `Vec<`[`CollectedSet`]`>` |
//! | `prdcr_stats` | [`ProducerCounts`] |
//! | `set_stats` | [`SetMemory`] |
//! | `store_time_stats` | [`PolicyStats::read`] |
//! | `update_time_stats` | [`FetchStats::read`] |
//! | `stream_status` | [`StreamStats`] |
//! | `msg_stats` | [`MessageStats`] |
//! | `prdcr_listen_status` | `Vec<`[`ObservedListener`](super::observation::ObservedListener)`>` |
//! | `updtr_status` | `Vec<`[`ObservedUpdater`](super::observation::ObservedUpdater)`>` |
//! | `updtr_match_list` | `Vec<`[`UpdaterMatches`](super::observation::UpdaterMatches)`>` |
//! | `strgp_status` | `Vec<`[`ObservedPolicy`](super::observation::ObservedPolicy)`>` |
//! | `plugn_status` | `Vec<`[`ObservedPlugin`](super::observation::ObservedPlugin)`>` |
//! | `plugn_sets` | `Vec<`[`PluginSets`](super::observation::PluginSets)`>` |
//! | `cfg_cntr` | [`config_counter`](crate::ldmsd::Response::config_counter) |
//! | `version` | [`DaemonVersion`] |
//! | `thread_stats` | [`Threads`] |
//! | directory | [`SetInfo`] |

mod daemon;
mod fetches;
pub(super) mod field;
mod json;
mod producer;
mod received;
mod set;
mod stored;

pub use daemon::{DaemonVersion, Threads};
pub use fetches::{CountedSet, FetchCounts, FetchStats};
pub use json::{StatusError, parse};
pub use producer::{CollectedSet, ProducerCounts, SetMemory, SetState};
pub use received::{MessageStats, Received, StreamStats};
pub(crate) use set::short_digest;
pub use set::{SET_GROUP_SCHEMA, SetAccess, SetInfo, SetOrigin, UpdateHint};
pub use stored::{PolicyStats, SenderStats, StoredSet};
