//! The context in which commands run: the state with the log entry's pending changes, the stamp,
//! the caller and the group's counters.

mod command_context;
mod cost;
mod counters;
mod folder_cache;

use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};
use prost::Message;

use self::command_context::CommandContext;
pub(crate) use self::counters::{take, take_saturating};
use self::folder_cache::FolderCache;
use crate::keys::{FormatKey, StampKey, StateKey, TotalsKey};
use crate::level::Level;
use crate::state::overlay::{ChangedRow, Overlay};
use crate::state::{ApplyPosition, GroupKind, limits, read};
use crate::store::{Changes, Family, ReadState, StateError};
use crate::wire::meta::v1::Batch;

/// The size of the buffers that keys and records are encoded into. Dozens of rows share one
/// allocation.
const BUFFER_BYTES: usize = 16 << 10;

/// The transaction that applies one log entry.
pub(crate) struct Transaction<'a> {
    overlay: Overlay<'a>,
    kind: GroupKind,
    level: Level,
    position: ApplyPosition,
    stamp: u64,
    clock: u64,
    /// True if the leader has seen that others are waiting for the group.
    contended: bool,
    /// The buffer that keys and records are encoded into.
    buffer: BytesMut,
    context: CommandContext,
    /// The last sequence number assigned to a feed or audit row of this log entry.
    sub: u32,
    folder_cache: FolderCache,
}

impl<'a> Transaction<'a> {
    pub(crate) fn begin(
        state: &'a dyn ReadState,
        kind: GroupKind,
        position: ApplyPosition,
    ) -> Result<Self, StateError> {
        let stamp = read::get(state, &StampKey {})?.unwrap_or(0);
        let mut overlay = Overlay::over(state);
        if let Some(totals) = read::get(state, &TotalsKey {})? {
            overlay.totals.hold((), totals);
        }
        let level = Level::of(state)?;
        overlay.level = Some(level);
        Ok(Self {
            overlay,
            kind,
            level,
            position,
            stamp,
            clock: 0,
            contended: false,
            buffer: BytesMut::with_capacity(BUFFER_BYTES),
            context: CommandContext::default(),
            sub: 0,
            folder_cache: FolderCache::Disabled,
        })
    }

    /// Starts the next proposal: keeps the changes so far and assigns a higher stamp.
    pub(crate) fn advance(&mut self, entry: &Batch) {
        self.keep();
        self.clock = entry.clock.min(limits::CLOCK_MAX);
        self.contended = entry.contended;
        let stamp = (self.stamp + 1).max(self.clock).max(entry.stamp_min.min(limits::CLOCK_MAX));
        assert!(stamp > self.stamp, "stamps must increase, or history rows would be overwritten");
        self.stamp = stamp;
    }

    /// Returns the group's level. Asking does not count as a read.
    pub(crate) fn level(&self) -> Level {
        self.level
    }

    /// Raises the group's level if it is lower. This sets a savepoint, so no command may call it.
    pub(crate) fn raise_level(&mut self, level: Level) {
        if level > self.level {
            self.level = level;
            self.overlay.level = Some(level);
            self.put(&FormatKey {}, &level.state_format());
            self.keep();
        }
    }

    /// Sets a savepoint: the changes so far can no longer be rolled back.
    pub(crate) fn keep(&mut self) {
        self.overlay.mark();
    }

    /// Undoes all changes since the last savepoint.
    pub(crate) fn roll_back(&mut self) {
        self.overlay.roll_back();
        self.disable_folder_cache();
    }

    /// Returns the rows of accounts, grants and settings that the current command has written.
    pub(crate) fn changed_rows(&self) -> Result<BTreeMap<Bytes, ChangedRow>, StateError> {
        self.overlay.changed_rows(Family::Meta)
    }

    pub(crate) fn into_changes(self) -> Changes {
        self.overlay.into_changes()
    }

    /// Returns the state, including pending changes.
    pub(crate) fn state(&self) -> &dyn ReadState {
        &self.overlay
    }

    pub(crate) fn kind(&self) -> GroupKind {
        self.kind
    }

    pub(crate) fn position(&self) -> ApplyPosition {
        self.position
    }

    /// Returns the stamp of the current command.
    pub(crate) fn stamp(&self) -> u64 {
        self.stamp
    }

    /// Returns the cluster's wall-clock time, or 0 if the leader does not know it. It is never
    /// later than the stamp.
    ///
    /// **Users' data must be deleted by [`Self::ages`] instead**, because this time can be wrong.
    pub(crate) fn clock(&self) -> u64 {
        self.clock
    }

    /// Returns the stamp that is `seconds` after the current one.
    pub(crate) fn stamp_in(&self, seconds: u64) -> u64 {
        self.stamp.saturating_add(seconds.saturating_mul(1_000_000))
    }

    /// Allocates the sequence number for this log entry's next feed or audit row.
    pub(crate) fn next_sub(&mut self) -> u32 {
        self.sub += 1;
        self.sub
    }

    /// Returns the sequence number that [`Self::next_sub`] has allocated last.
    pub(crate) fn last_sub(&self) -> u32 {
        self.sub
    }

    pub(crate) fn get<K: StateKey>(&self, key: &K) -> Result<Option<K::Record>, StateError> {
        read::get(&self.overlay, key)
    }

    pub(crate) fn put<K: StateKey>(&mut self, key: &K, record: &K::Record) {
        let key = self.key(key);
        record.encode(&mut self.buffer).expect("the buffer grows as needed");
        let record = self.buffer.split().freeze();
        self.overlay.set(K::FAMILY, key, Some(record));
    }

    pub(crate) fn delete<K: StateKey>(&mut self, key: &K) {
        let key = self.key(key);
        self.overlay.set(K::FAMILY, key, None);
    }

    fn key<K: StateKey>(&mut self, key: &K) -> Bytes {
        assert!(self.buffer.is_empty(), "leftover bytes in the buffer would corrupt the next key");
        key.write(&mut self.buffer);
        self.buffer.split().freeze()
    }

    pub(crate) fn put_bytes(&mut self, family: Family, key: Bytes, value: Bytes) {
        self.overlay.set(family, key, Some(value));
    }

    pub(crate) fn delete_bytes(&mut self, family: Family, key: Bytes) {
        self.overlay.set(family, key, None);
    }
}
