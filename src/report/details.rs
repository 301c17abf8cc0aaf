//! Keeps the typed details of a condition or event next to its texts.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

/// The catalog entry from which a report was built. Details stay within the process: a deserialized report has none.
#[derive(Clone, Default)]
pub struct Details(Option<Arc<dyn Any + Send + Sync>>);

impl Details {
    pub(super) fn new(entry: impl Any + Send + Sync) -> Details {
        Details(Some(Arc::new(entry)))
    }

    /// Returns the details if they are of type `T`.
    pub fn get<T: Any>(&self) -> Option<&T> {
        self.0.as_deref()?.downcast_ref()
    }
}

/// Details do not take part in comparisons, so that a report equals its deserialized copy.
impl PartialEq for Details {
    fn eq(&self, _: &Details) -> bool {
        true
    }
}

impl Eq for Details {}

impl fmt::Debug for Details {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}
