//! Reads key ranges from etcd. Large ranges are read in pages, all at the same revision.

use etcd_client::{Client, GetOptions, GetResponse, KeyValue, TxnOpResponse, TxnResponse};

use super::errors::{Cause, ErrorClass, classify};
use super::session::{MAX_RESPONSE_BYTES, Session};
use crate::config_store::StoreError;
use crate::config_store::etcd_keys::prefix_end;

/// The maximum number of attempts at a read whose revision etcd compacts before the read finishes.
pub(super) const MAX_ATTEMPTS: usize = 3;

/// The maximum number of keys in the first page. At 100 bytes per key, this is about one megabyte.
const FIRST_PAGE_KEYS: i64 = 10_000;
/// The number of pages for the other keys. etcd counts all remaining keys for each page, so few pages are faster.
const FURTHER_PAGES: i64 = 5;
/// Keeps the response time of a page well below the request timeout and the lease of the save lock.
const MAX_PAGE_KEYS: i64 = 200_000;

pub(super) struct Pages {
    start: Vec<u8>,
    end: Vec<u8>,
    /// The revision to read. Before the first page, 0 means the current revision.
    revision: i64,
    page_size: i64,
    is_done: bool,
}

pub(super) enum Page {
    Of(Vec<KeyValue>),
    End,
    /// etcd has compacted the revision.
    Compacted,
}

impl Pages {
    /// Prepares to read the keys with the prefix `root` at `revision`, where 0 means the current revision.
    pub(super) fn of(root: &str, revision: i64) -> Pages {
        let end = prefix_end(root).into_bytes();
        Pages { start: root.into(), end, revision, page_size: FIRST_PAGE_KEYS, is_done: false }
    }

    pub(super) async fn next(&mut self, session: &Session) -> Result<Page, StoreError> {
        if self.is_done {
            return Ok(Page::End);
        }
        let options = GetOptions::new().with_range(&*self.end).with_limit(self.page_size);
        let response = get(session, &self.start, &options.with_revision(self.revision)).await?;
        let Some(mut response) = response else { return Ok(Page::Compacted) };
        if self.revision == 0 {
            self.revision = response_revision(&response);
        }
        self.page_size = (response.count() / FURTHER_PAGES).clamp(self.page_size, MAX_PAGE_KEYS);
        self.is_done = !response.more();
        let entries = response.take_kvs();
        if let Some(last) = entries.last() {
            self.start = last.key().to_vec();
            self.start.push(0);
        }
        Ok(Page::Of(entries))
    }
}

/// Reads all entries with the prefix `root` at the current revision, and returns them with that revision.
///
/// # Errors
///
/// The errors of [`Session::call`], and [`StoreError::Failed`] if etcd compacts the revision in every attempt.
pub(super) async fn read_all(session: &Session, root: &str) -> Result<(Vec<KeyValue>, i64), StoreError> {
    'attempts: for _ in 0..MAX_ATTEMPTS {
        let mut pages = Pages::of(root, 0);
        let mut entries = Vec::new();
        loop {
            match pages.next(session).await? {
                Page::Of(page) => entries.extend(page),
                Page::End => return Ok((entries, pages.revision)),
                Page::Compacted => continue 'attempts,
            }
        }
    }
    let cause =
        Cause::Message(format!("etcd repeatedly compacted its history before maestro had finished reading {root}"));
    Err(StoreError::Failed { member: session.endpoints(), cause })
}

/// Reads a range of keys. Returns `None` if etcd has compacted the revision.
pub(super) async fn get(
    session: &Session,
    start: &[u8],
    options: &GetOptions,
) -> Result<Option<GetResponse>, StoreError> {
    session
        .call(|client: Client| async move {
            let mut kv = client.kv_client().max_decoding_message_size(MAX_RESPONSE_BYTES);
            match kv.get(start, Some(options.clone())).await {
                Err(error) if classify(&error) == ErrorClass::Compacted => Ok(None),
                response => response.map(Some),
            }
        })
        .await
}

pub(super) fn response_revision(response: &GetResponse) -> i64 {
    response.header().map_or(0, etcd_client::ResponseHeader::revision)
}

/// Returns the entries that each operation of a transaction read.
pub(super) fn entries_by_operation(response: &TxnResponse) -> impl Iterator<Item = Vec<KeyValue>> {
    response.op_responses().into_iter().map(|response| match response {
        TxnOpResponse::Get(mut found) => found.take_kvs(),
        _ => Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config_store::{EtcdOptions, EtcdStore};
    use crate::simulation::testbed::Etcd;

    #[tokio::test]
    async fn all_pages_show_the_revision_of_the_first() {
        let etcd = Etcd::start().await;
        let mut client = etcd.client().await;
        for key in ["/site/a", "/site/b"] {
            client.put(key, "old", None).await.unwrap();
        }
        let options = EtcdOptions { endpoints: vec![etcd.endpoint()], ..EtcdOptions::default() };
        let session = EtcdStore::new(&options).unwrap().session();
        let mut pages = Pages { page_size: 1, ..Pages::of("/site/", 0) };
        pages.next(&session).await.unwrap();
        client.put("/site/b", "new", None).await.unwrap();
        assert!(matches!(pages.next(&session).await, Ok(Page::Of(second)) if second[0].value() == b"old"));
    }
}
