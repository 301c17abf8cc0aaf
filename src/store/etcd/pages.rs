//! Reads ranges of keys, many of them as they were at one moment, a page at a time.

use etcd_client::{Client, GetOptions, GetResponse, KeyValue, TxnOpResponse, TxnResponse};

use super::errors::{Cause, Meaning, meaning};
use super::session::{ANSWER_SIZE_LIMIT_BYTES, Session};
use crate::store::StoreError;
use crate::store::etcd_keys::behind;

/// How often a reading begins anew because etcd has dropped its revision.
pub(super) const ATTEMPTS: usize = 3;

/// How many keys the first page has at most. With 100 bytes a key, this is about one megabyte.
const FIRST_PAGE_KEYS: i64 = 10_000;
/// How many pages follow at most. For each, etcd counts all the keys that are left: with pages of one size, reading would
/// take four times as long for twice as many keys.
const MORE_PAGES: i64 = 16;

pub(super) struct Pages {
    start: Vec<u8>,
    end: Vec<u8>,
    /// The revision that is read; 0 before the first page if it is to be the present one.
    revision: i64,
    keys_a_page: i64,
    is_over: bool,
}

pub(super) enum Page {
    Of(Vec<KeyValue>),
    End,
    /// etcd no longer keeps the revision.
    Compacted,
}

impl Pages {
    /// The keys that begin with `root`, at a revision (0: now).
    pub(super) fn of(root: &str, revision: i64) -> Pages {
        let end = behind(root).into_bytes();
        Pages { start: root.into(), end, revision, keys_a_page: FIRST_PAGE_KEYS, is_over: false }
    }

    pub(super) async fn next(&mut self, session: &Session) -> Result<Page, StoreError> {
        if self.is_over {
            return Ok(Page::End);
        }
        let options = GetOptions::new().with_range(&*self.end).with_limit(self.keys_a_page);
        let answer = get(session, &self.start, &options.with_revision(self.revision)).await?;
        let Some(mut answer) = answer else { return Ok(Page::Compacted) };
        if self.revision == 0 {
            self.revision = revision_of(&answer);
        }
        self.keys_a_page = self.keys_a_page.max(answer.count() / MORE_PAGES);
        self.is_over = !answer.more();
        let entries = answer.take_kvs();
        if let Some(last) = entries.last() {
            self.start = last.key().to_vec();
            self.start.push(0);
        }
        Ok(Page::Of(entries))
    }
}

/// The keys that begin with `root` and their values, as they were at one moment, and the revision of that.
///
/// # Errors
///
/// Those of [`Session::call`], and [`StoreError::Failed`] if etcd drops each revision before it is read.
pub(super) async fn read_all(session: &Session, root: &str) -> Result<(Vec<KeyValue>, i64), StoreError> {
    'attempts: for _ in 0..ATTEMPTS {
        let (mut pages, mut entries) = (Pages::of(root, 0), Vec::new());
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

/// Reads a range of keys; `None` if etcd no longer keeps the revision.
pub(super) async fn get(
    session: &Session,
    start: &[u8],
    options: &GetOptions,
) -> Result<Option<GetResponse>, StoreError> {
    session
        .call(|client: Client| async move {
            let mut kv = client.kv_client().max_decoding_message_size(ANSWER_SIZE_LIMIT_BYTES);
            match kv.get(start, Some(options.clone())).await {
                Err(error) if meaning(&error) == Meaning::Compacted => Ok(None),
                answer => answer.map(Some),
            }
        })
        .await
}

pub(super) fn revision_of(answer: &GetResponse) -> i64 {
    answer.header().map_or(0, etcd_client::ResponseHeader::revision)
}

/// What each reading of a transaction has found.
pub(super) fn found(answer: &TxnResponse) -> impl Iterator<Item = Vec<KeyValue>> {
    answer.op_responses().into_iter().map(|response| match response {
        TxnOpResponse::Get(mut found) => found.take_kvs(),
        _ => Vec::new(),
    })
}
