//! A scratch database for the converted rows of one group.

use std::ops::Bound::Unbounded;
use std::path::Path;

use bytes::Bytes;
use prost::Message;
use skep_metadata::keys::{Counter, CounterKey, FormatKey, KeyKind, StateKey};
use skep_metadata::state::read;
use skep_metadata::store::{Changes, Direction, Family, ReadState, StateError, StateStore};
use skep_raft::store::{RocksShared, RocksStore};

/// The value of the format row at level 1.
const STATE_FORMAT: u64 = 2;

/// The rows that other steps rewrite.
const CONVERTED: [KeyKind; 8] = [
    KeyKind::Current,
    KeyKind::History,
    KeyKind::Gone,
    KeyKind::ById,
    KeyKind::Change,
    KeyKind::Content,
    KeyKind::Manifest,
    KeyKind::Chunk,
];

/// The rows about requests in flight, and about shards that are not carried over.
const DROPPED: [KeyKind; 8] = [
    KeyKind::Session,
    KeyKind::Answer,
    KeyKind::Idempotent,
    KeyKind::IdempotentExpiry,
    KeyKind::UploadExpiry,
    KeyKind::Repair,
    KeyKind::Delete,
    KeyKind::Condemned,
];

/// The rows of a group in the format of level 1.
pub(super) struct NewRows(RocksStore);

impl NewRows {
    pub(super) fn create(folder: &Path, shared: &RocksShared) -> Result<Self, StateError> {
        RocksStore::open(folder, shared).map(Self)
    }

    pub(super) fn snapshot(&self) -> Box<dyn ReadState> {
        self.0.snapshot()
    }

    pub(super) fn get<K: StateKey>(&self, key: &K) -> Result<Option<K::Record>, StateError> {
        read::get(self.snapshot().as_ref(), key)
    }

    pub(super) fn put<K: StateKey>(&self, key: &K, record: &K::Record) -> Result<(), StateError> {
        self.put_bytes(K::FAMILY, key.to_bytes(), record.encode_to_vec().into())
    }

    /// Copies the rows whose meaning has not changed, and sets the format and the audit's counter.
    pub(super) fn copy_unchanged(&self, old: &dyn ReadState) -> Result<(), StateError> {
        let mut audit_lines = 0;
        for family in Family::ALL {
            for row in old.scan(family, Unbounded, Unbounded, Direction::Forward) {
                let (key, value) = row?;
                let is = |kind: &KeyKind| key.first() == Some(&kind.number());
                audit_lines += u64::from(is(&KeyKind::Audit));
                if !CONVERTED.iter().chain(&DROPPED).any(is) {
                    self.put_bytes(family, key, value)?;
                }
            }
        }
        self.put(&CounterKey { which: Counter::AuditWritten }, &audit_lines)?;
        self.put(&FormatKey {}, &STATE_FORMAT)
    }

    /// Copies all rows of one kind through `change`. That drops the fields that no longer exist.
    pub(super) fn rewrite<K: StateKey + 'static>(
        &self,
        old: &dyn ReadState,
        change: impl Fn(&mut K, &mut K::Record),
    ) -> Result<(), StateError> {
        all::<K>(old).try_for_each(|row| {
            let (mut key, mut record) = row?;
            change(&mut key, &mut record);
            self.put(&key, &record)
        })
    }

    fn put_bytes(&self, family: Family, key: Bytes, value: Bytes) -> Result<(), StateError> {
        let mut changes = Changes::new();
        changes.put(family, key, value);
        self.0.commit(changes)
    }
}

/// Returns all rows of one kind.
pub(super) fn all<K: StateKey + 'static>(
    state: &dyn ReadState,
) -> impl Iterator<Item = Result<(K, K::Record), StateError>> {
    read::rows::<K>(state, &[], Direction::Forward)
}
