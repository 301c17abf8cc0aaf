//! Expands each long hostlist of a file only once. A file typically refers to its samplers three or four times.

use std::cell::RefCell;
use std::collections::HashMap;

use crate::util::Name;
use crate::util::hostlist::Hostlist;

/// Shorter hostlists are not kept, because a file may have an entry for each of 30,000 daemons.
const MIN_CACHED_NAMES: usize = 100;

/// The names of the long hostlists of a file, by their text.
#[derive(Default)]
pub(super) struct HostlistCache(RefCell<HashMap<String, Vec<Name>>>);

impl HostlistCache {
    /// Returns the names of `hostlist`, which was parsed from `text`. Repeated hostlists share the text of their names.
    pub(super) fn expand(&self, text: &str, hostlist: &Hostlist<'_>) -> Vec<Name> {
        if hostlist.count() < MIN_CACHED_NAMES {
            return hostlist.expand_as();
        }
        self.0.borrow_mut().entry(text.to_owned()).or_insert_with(|| hostlist.expand_as()).clone()
    }
}
