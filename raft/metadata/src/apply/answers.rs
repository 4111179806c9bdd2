//! Keeps the outcomes that a session's sender may still ask for.
//!
//! Below level 4, each outcome is a row that one command writes and a later one deletes. From then
//! on, consecutive numbers share a page, which a log entry reads and writes at most once.
//!
//! Invariant: a session with pages has each kept number in its page. If the page holds no bytes for
//! it, the outcome has a row of its own.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;

use bytes::Bytes;
use prost::Message;

use crate::keys::{AnswerKey, AnswerPageKey, SessionKey};
use crate::level::Level;
use crate::state::read;
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::{AnswerPage, Outcome, SessionRecord};

/// The numbers that share a page.
const PAGE_NUMBERS: u64 = 16;
/// A longer outcome gets a row of its own, because later entries write the page again.
const PAGED_BYTES_MAX: usize = 1_024;

/// The kept outcomes as one log entry sees them.
#[derive(Default)]
pub(super) struct KeptAnswers {
    pages: BTreeMap<AnswerPageKey, OpenPage>,
}

struct OpenPage {
    page: AnswerPage,
    is_changed: bool,
}

impl KeptAnswers {
    /// Gives a session pages once the level allows it.
    pub(super) fn adopt(
        &mut self,
        transaction: &Transaction<'_>,
        key: &SessionKey,
        session: &mut SessionRecord,
    ) -> Result<(), StateError> {
        if session.has_pages || transaction.level() < Level::FOUR {
            return Ok(());
        }
        let first = AnswerKey { session: key.session, number: session.lowest_unanswered };
        for row in read::rows_from(transaction.state(), &[&key.session], &first) {
            let (kept, _outcome) = row?;
            self.list(transaction, &kept, Bytes::new())?;
        }
        session.has_pages = true;
        Ok(())
    }

    pub(super) fn find(
        &mut self,
        transaction: &Transaction<'_>,
        session: &SessionRecord,
        key: &AnswerKey,
    ) -> Result<Option<Outcome>, StateError> {
        if !session.has_pages {
            return transaction.get(key);
        }
        match self.open(transaction, key)?.page.outcomes.get(&key.number) {
            None => Ok(None),
            Some(bytes) if bytes.is_empty() => read::expect(transaction.state(), key).map(Some),
            Some(bytes) => read::decode::<AnswerKey>(&[], bytes.clone()).map(Some),
        }
    }

    pub(super) fn keep(
        &mut self,
        transaction: &mut Transaction<'_>,
        session: &SessionRecord,
        key: &AnswerKey,
        outcome: &Outcome,
    ) -> Result<(), StateError> {
        if session.has_pages && outcome.encoded_len() <= PAGED_BYTES_MAX {
            return self.list(transaction, key, outcome.encode_to_vec().into());
        }
        transaction.put(key, outcome);
        if session.has_pages { self.list(transaction, key, Bytes::new()) } else { Ok(()) }
    }

    /// Deletes outcomes by key. A scan would have to skip the tombstones of all earlier ones.
    pub(super) fn forget(
        &mut self,
        transaction: &mut Transaction<'_>,
        key: &SessionKey,
        session: &SessionRecord,
        numbers: Range<u64>,
    ) -> Result<(), StateError> {
        for number in numbers {
            let kept = AnswerKey { session: key.session, number };
            let has_own_row = !session.has_pages || {
                let open = self.open(transaction, &kept)?;
                let removed = open.page.outcomes.remove(&number);
                open.is_changed |= removed.is_some();
                removed.is_some_and(|bytes| bytes.is_empty())
            };
            if has_own_row {
                transaction.delete(&kept);
            }
        }
        Ok(())
    }

    /// Writes the pages that the entry has changed, except those of sessions that it has closed.
    pub(super) fn store(self, transaction: &mut Transaction<'_>) -> Result<(), StateError> {
        for (key, open) in self.pages.into_iter().filter(|(_, open)| open.is_changed) {
            let is_open = transaction.get(&SessionKey { session: key.session })?.is_some();
            if is_open && !open.page.outcomes.is_empty() {
                transaction.put(&key, &open.page);
            } else {
                transaction.delete(&key);
            }
        }
        Ok(())
    }

    fn list(
        &mut self,
        transaction: &Transaction<'_>,
        key: &AnswerKey,
        outcome: Bytes,
    ) -> Result<(), StateError> {
        let open = self.open(transaction, key)?;
        open.page.outcomes.insert(key.number, outcome);
        open.is_changed = true;
        Ok(())
    }

    fn open(
        &mut self,
        transaction: &Transaction<'_>,
        key: &AnswerKey,
    ) -> Result<&mut OpenPage, StateError> {
        let key = AnswerPageKey { session: key.session, page: key.number / PAGE_NUMBERS };
        Ok(match self.pages.entry(key) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(place) => {
                let page = transaction.get(place.key())?.unwrap_or_default();
                place.insert(OpenPage { page, is_changed: false })
            }
        })
    }
}
