//! Fragments of messages that tests expect to be absent, or rare.
//!
//! A check for an absent message passes forever once the message is reworded. To prevent that, each fragment here is
//! also used by a test that expects the message, and that test fails until the fragment is updated.

/// A daemon keeps exiting soon after it is configured.
pub(crate) const CRASH_LOOP: &str = "soon after it was configured";
/// Another writer has stopped reverting maestro's changes.
pub(crate) const CONFLICT_ENDED: &str = "nobody undoes any more";
/// A planned move of producers has begun.
pub(crate) const HANDOVER: &str = "handing over";
/// A sampler plugin has stopped after an error.
pub(crate) const PLUGIN_STOPPED: &str = "has stopped";
/// A sampler plugin that had stopped or hung has recovered.
pub(crate) const PLUGIN_RECOVERED: &str = "samples again";
