//! Keeps a maestro instance from sending changes after another instance may have taken over.

use std::fmt;
use std::sync::Arc;

/// Checks whether this maestro instance still has its lease and a quorum, and so may send the changes that it has
/// decided on.
///
/// The check runs right before the changes are sent, because the process may have been suspended since the decision.
#[derive(Clone)]
pub struct LeaseCheck(Option<Arc<dyn Fn() -> bool + Send + Sync>>);

impl LeaseCheck {
    pub fn new(is_valid: Arc<dyn Fn() -> bool + Send + Sync>) -> LeaseCheck {
        LeaseCheck(Some(is_valid))
    }

    /// Returns a check that always passes, for a maestro instance that runs alone.
    pub fn unlimited() -> LeaseCheck {
        LeaseCheck(None)
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.0.as_ref().is_none_or(|is_valid| is_valid())
    }
}

impl fmt::Debug for LeaseCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "LeaseCheck(limited)" } else { "LeaseCheck(unlimited)" })
    }
}
