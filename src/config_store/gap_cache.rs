//! Remembers the pages of the record of gaps that have been read from etcd, so that a report reads only what is new.
//!
//! etcd loads the values even to list keys. Only the recent names are therefore listed again, unless the number of keys
//! shows that an older page has come or gone, or an hour has passed.

use std::collections::BTreeMap;

use itertools::Itertools;

use super::{StateKind, StateStore, StoreError};
use crate::report::completeness::Pages;
use crate::report::completeness::record::{first_name_at, is_needed};

/// A page is stored for the last time within this time of its start, unless etcd is down.
const SETTLING_MS: u64 = 3 * 3_600_000;
/// All names are listed this often, because a restored etcd can have other pages in the same number.
const FULL_LISTING_MS: u64 = 3_600_000;
/// The texts are kept for this long after their last use. That exceeds the time between two requests of the web UI.
const IDLE_MS: u64 = 15 * 60_000;

#[derive(Debug, Default)]
pub(super) struct PageCache {
    /// The revision of each page, and its text if that has been read.
    pages: BTreeMap<String, (i64, Option<String>)>,
    used_at_ms: u64,
    fully_listed_at_ms: u64,
}

impl PageCache {
    /// Returns all pages, with the texts that a period needs which begins at `from_ms`.
    pub(super) async fn read(
        &mut self,
        store: &mut StateStore,
        from_ms: u64,
        now_ms: u64,
    ) -> Result<Pages, StoreError> {
        let recent_ms = self.used_at_ms.min(now_ms).saturating_sub(SETTLING_MS);
        let is_due = now_ms.abs_diff(self.fully_listed_at_ms) > FULL_LISTING_MS;
        if !is_due {
            self.list(store, first_name_at(recent_ms)).await?;
        }
        if is_due || store.count(StateKind::Gaps).await? != self.pages.len() {
            self.list(store, String::new()).await?;
            self.fully_listed_at_ms = now_ms;
        }
        self.used_at_ms = now_ms;

        for (first, last) in self.lacking_runs(from_ms) {
            let read = store.read_range(StateKind::Gaps, (&first, Some(&last)), true).await?;
            self.pages.extend(read.into_iter().map(|(name, revision, text)| (name, (revision, text))));
        }
        let page = |(name, (_, text)): (&String, &(i64, Option<String>))| {
            (name.clone(), text.as_ref().filter(|_| is_needed(name, from_ms)).cloned().unwrap_or_default())
        };
        Ok(self.pages.iter().map(page).collect())
    }

    /// Returns the first and the last name of each run of needed pages whose texts have not been read.
    fn lacking_runs(&self, from_ms: u64) -> Vec<(String, String)> {
        let runs = self.pages.iter().chunk_by(|(name, (_, text))| text.is_none() && is_needed(name, from_ms));
        let lacking = runs.into_iter().filter(|(is_lacking, _)| *is_lacking);
        lacking.filter_map(|(_, run)| run.map(|(name, _)| name.clone()).minmax().into_option()).collect()
    }

    /// Lists the pages from a name on, and keeps the texts of those that are unchanged.
    async fn list(&mut self, store: &mut StateStore, first: String) -> Result<(), StoreError> {
        let listed = store.read_range(StateKind::Gaps, (&first, None), false).await?;
        let mut known = self.pages.split_off(&first);
        for (name, revision, _) in listed {
            let unchanged = known.remove(&name).filter(|(own, _)| *own == revision);
            self.pages.insert(name, unchanged.unwrap_or((revision, None)));
        }
        Ok(())
    }

    pub(super) fn forget_if_idle(&mut self, now_ms: u64) {
        if now_ms.abs_diff(self.used_at_ms) > IDLE_MS {
            self.pages.values_mut().for_each(|(_, text)| *text = None);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config_store::{EtcdOptions, EtcdStore, StateKey};
    use crate::simulation::testbed::Etcd;

    const HOUR_MS: u64 = 3_600_000;

    #[tokio::test]
    async fn reads_only_needed_texts_and_sees_each_new_changed_and_deleted_page() {
        let etcd = Etcd::start().await;
        let options = EtcdOptions { endpoints: vec![etcd.endpoint()], ..EtcdOptions::default() };
        let store = EtcdStore::new(&options).unwrap();
        let write = async |hour: u64, suffix: &str, text: Option<&str>| {
            let key = StateKey { kind: StateKind::Gaps, name: first_name_at(hour * HOUR_MS) + suffix, part: None };
            store.state("site").unwrap().write(&[(key, text.map(str::to_owned))].into(), None).await.unwrap();
        };
        let mut cache = PageCache::default();
        let mut texts_from = async |hour: u64| {
            let pages = cache.read(&mut store.state("site").unwrap(), hour * HOUR_MS, 100 * HOUR_MS).await.unwrap();
            (pages.into_values().join(","), cache.pages.values().filter(|(_, text)| text.is_some()).count())
        };
        for (hour, suffix, text) in [(1, "-0-nodes", "list"), (2, "-0", "old"), (98, "-0", "a"), (99, "-0", "b")] {
            write(hour, suffix, Some(text)).await;
        }
        assert_eq!(texts_from(99).await, ("list,,a,b".to_owned(), 3));
        write(99, "-0", Some("grown")).await;
        assert_eq!(texts_from(0).await.0, "list,old,a,grown");
        write(50, "-0", Some("late")).await;
        assert_eq!(texts_from(0).await.0, "list,old,late,a,grown");
        write(2, "-0", None).await;
        assert_eq!(texts_from(0).await.0, "list,late,a,grown");
        write(50, "-0", Some("restored")).await;
        let later = cache.read(&mut store.state("site").unwrap(), 0, 102 * HOUR_MS).await.unwrap();
        assert_eq!(later.into_values().join(","), "list,restored,a,grown");
    }
}
