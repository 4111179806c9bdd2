//! The context in which commands run: the state with the log entry's pending changes, the stamp,
//! the caller and the group's counters.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use bytes::{Bytes, BytesMut};
use prost::Message;
use skep_placement::ids::{ContentId, EntryId, RecordId};

use crate::keys::{
    Counter, CounterKey, FormatKey, RightsIndexKey, StampKey, StateKey, SumsKey, TotalsKey,
};
use crate::level::Level;
use crate::state::overlay::Overlay;
use crate::state::path::Located;
use crate::state::reach::{Reaches, Sight};
use crate::state::rejection::{Stop, refuse};
use crate::state::{ApplyPosition, GroupKind, limits, read};
use crate::store::{Changes, Family, ReadState, StateError};
use crate::wire::meta::v1::{
    Actor, Batch, Command, FolderSums, GroupTotals, RejectionCode, Restrictions, Saver,
};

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
    /// True if the command has changed something that is covered by the lock whose fence (fencing
    /// token) it carries.
    fence_met: bool,
    /// The number of recycle bins that the command has created.
    bins_made: u64,
    folder_cache: FolderCache,
}

/// A cache of the folder that the previous batch step wrote to. The next step usually writes to the
/// same one.
///
/// Invariant: the cache is enabled only during steps that do not move or delete entries or write
/// notes.
#[derive(Default)]
enum FolderCache {
    /// Caching is off, because the current step could invalidate the folder.
    #[default]
    Disabled,
    /// Caching is on, but no folder has been looked up yet.
    Empty,
    /// The cached folder and its path.
    Cached { base: EntryId, names: Vec<String>, folder: Rc<Located> },
}

/// The caller of the current command, and the context of its request.
#[derive(Clone, Debug, Default)]
struct CommandContext {
    actor: Actor,
    account: Option<RecordId>,
    rights_index: u64,
    request_id: String,
    from: String,
    lock_tokens: Vec<Bytes>,
    /// The number of entries inspected for rules on the properties of files.
    inspected: Cell<u64>,
    fence: u64,
    restrictions: Restrictions,
    saver: Option<Saver>,
    /// The caller's reaches (rights by entry) for the command, or for the batch step that is
    /// running.
    reaches: Reaches,
    /// The reaches of those batch steps that have their own, by index.
    step_reaches: BTreeMap<u32, Reaches>,
    /// True if the command has changed access rights.
    changed_rights: bool,
    /// The chunked contents that the command has committed.
    new_contents: Vec<ContentId>,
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
        Ok(Self {
            overlay,
            kind,
            level: Level::of(state)?,
            position,
            stamp,
            clock: 0,
            contended: false,
            buffer: BytesMut::with_capacity(BUFFER_BYTES),
            context: CommandContext::default(),
            sub: 0,
            fence_met: false,
            bins_made: 0,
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
            self.put(&FormatKey {}, &level.state_format());
            self.keep();
        }
    }

    /// Sets the caller and request context from a command.
    pub(crate) fn set_caller(&mut self, command: &Command) -> Result<(), StateError> {
        assert!(self.overlay.is_at_savepoint(), "a rejection would roll back earlier changes");
        assert!(!self.is_folder_cache_enabled(), "the folder cache outlived its batch");
        self.context = CommandContext {
            account: command.charged_account(),
            actor: command.actor.clone().unwrap_or_default(),
            rights_index: command.rights_index,
            request_id: command.request_id.clone(),
            from: command.from.clone(),
            lock_tokens: command.lock_tokens.clone(),
            fence: command.fence,
            saver: command.saver.clone().filter(|it| it.credential.len() <= 32),
            restrictions: command.restrictions.clone().unwrap_or_default(),
            inspected: Cell::new(0),
            reaches: Reaches::default(),
            step_reaches: BTreeMap::new(),
            changed_rights: false,
            new_contents: Vec::new(),
        };
        self.fence_met = false;
        self.bins_made = 0;
        let highest = self.get(&RightsIndexKey {})?.unwrap_or(0);
        if command.rights_index > highest {
            self.put(&RightsIndexKey {}, &command.rights_index);
        }
        Ok(())
    }

    /// Resolves a command's reaches, which can be expensive. Nothing is restricted before this.
    pub(crate) fn set_reaches(&mut self, command: &Command) -> Result<(), StateError> {
        let reaches_of = |sent| Reaches::of(&self.overlay, sent, self.stamp);
        self.context.reaches = reaches_of((&command.reach, &command.source_reach))?;
        for own in &command.step_reaches {
            let reaches = reaches_of((&own.reach, &own.source_reach))?;
            self.context.step_reaches.extend(own.steps.iter().map(|step| (*step, reaches.clone())));
        }
        Ok(())
    }

    pub(crate) fn note_new_content(&mut self, content: ContentId) {
        self.context.new_contents.push(content);
    }

    pub(crate) fn take_new_contents(&mut self) -> Vec<ContentId> {
        std::mem::take(&mut self.context.new_contents)
    }

    /// Sets a savepoint: the changes so far can no longer be rolled back.
    pub(crate) fn keep(&mut self) {
        self.overlay.mark();
    }

    /// Returns the number of reads of the current command, even if it was rolled back.
    pub(crate) fn reads(&self) -> usize {
        self.overlay.reads()
    }

    /// Returns the number of reads of the whole log entry so far.
    pub(crate) fn entry_reads(&self) -> usize {
        self.overlay.earlier_reads + self.reads()
    }

    /// Returns the size of the rows that the whole log entry has written or rolled back so far.
    pub(crate) fn entry_bytes(&self) -> usize {
        self.overlay.earlier_bytes + self.overlay.written_bytes
    }

    /// Runs `work`, and rejects it as soon as it has made more than `reads_max` reads.
    pub(crate) fn with_read_limit<T>(
        &mut self,
        reads_max: usize,
        work: impl FnOnce(&mut Self) -> Result<T, Stop>,
    ) -> Result<T, Stop> {
        self.overlay.reads_max = reads_max;
        let result = work(self);
        self.overlay.reads_max = usize::MAX;
        result.map_err(|stop| match stop {
            Stop::Failed(error @ StateError::TooManyReads) => {
                refuse(RejectionCode::TooManyEntries, error.to_string())
            }
            Stop::Failed(_) | Stop::Refused(_) => stop,
        })
    }

    /// Rejects the command if it has written too much. Commands that can write far more than their
    /// size suggests call this as they proceed.
    pub(crate) fn check_size(&self) -> Result<(), Stop> {
        if self.overlay.written_bytes <= limits::WRITTEN_BYTES_MAX {
            return Ok(());
        }
        let detail =
            format!("one change may write at most {} bytes of metadata", limits::WRITTEN_BYTES_MAX);
        Err(refuse(RejectionCode::TooManyEntries, detail))
    }

    /// Returns true if this log entry has written so much that it must not start another command.
    pub(crate) fn is_full(&self) -> bool {
        self.overlay.earlier_bytes > limits::WRITTEN_BYTES_MAX
    }

    /// Counts an entry that is inspected for a security policy, and rejects the command if there
    /// are too many.
    pub(crate) fn count_inspection(&self) -> Result<(), Stop> {
        let inspected = &self.context.inspected;
        if inspected.replace(inspected.get() + 1) < limits::ENTRIES_INSPECTED_MAX {
            return Ok(());
        }
        let detail = "this folder is too large to check against the rules on its files; \
                      select its parts instead";
        Err(refuse(RejectionCode::LimitReached, detail))
    }

    /// Undoes all changes since the last savepoint.
    pub(crate) fn roll_back(&mut self) {
        self.overlay.roll_back();
        self.disable_folder_cache();
    }

    pub(crate) fn into_changes(self) -> Changes {
        self.overlay.into_changes()
    }

    /// Returns the state, including pending changes.
    pub(crate) fn state(&self) -> &dyn ReadState {
        &self.overlay
    }

    /// Returns the state as the caller may see it.
    pub(crate) fn sight(&self) -> Sight<'_> {
        Sight::new(&self.overlay, self.context.reaches.target.as_deref())
    }

    /// Returns the state as the caller may see it at the source of a move or copy.
    pub(crate) fn source_sight(&self) -> Sight<'_> {
        Sight::new(&self.overlay, self.context.reaches.source.as_deref())
    }

    /// Runs `work` with the rights that the caller has at the source of a move or copy.
    pub(crate) fn as_source<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let source = &self.context.reaches.source;
        self.with_reaches(Reaches { target: source.clone(), source: source.clone() }, work)
    }

    /// Runs `work` with the rights that the caller has in a step of a batch.
    pub(crate) fn as_step<T>(&mut self, step: usize, work: impl FnOnce(&mut Self) -> T) -> T {
        match u32::try_from(step).ok().and_then(|step| self.context.step_reaches.remove(&step)) {
            Some(reaches) => self.with_reaches(reaches, work),
            None => work(self),
        }
    }

    fn with_reaches<T>(&mut self, reaches: Reaches, work: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.context.reaches, reaches);
        let result = work(self);
        self.context.reaches = before;
        result
    }

    /// Returns the restrictions that must survive if the command replaces an entry.
    pub(crate) fn restrictions(&self) -> &Restrictions {
        &self.context.restrictions
    }

    /// Returns the client, if the command may be a step of a save. No upload in a batch is one.
    pub(crate) fn saver(&self) -> Option<&Saver> {
        self.context.saver.as_ref().filter(|_| !self.is_folder_cache_enabled())
    }

    /// Records that the command has changed access rights.
    pub(crate) fn note_change_of_rights(&mut self) {
        self.context.changed_rights = true;
    }

    pub(crate) fn has_changed_rights(&self) -> bool {
        self.context.changed_rights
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

    pub(crate) fn actor(&self) -> &Actor {
        &self.context.actor
    }

    /// Returns the account that is charged, or `None` for the cluster's own commands.
    pub(crate) fn account(&self) -> Option<RecordId> {
        self.context.account
    }

    /// Returns [`Transaction::account`] in the form that records store.
    pub(crate) fn account_bytes(&self) -> Bytes {
        self.account().map(|id| Bytes::copy_from_slice(&id.0)).unwrap_or_default()
    }

    /// Returns true if others are waiting for the group, or if the earlier commands of this log
    /// entry have already made many reads.
    pub(crate) fn is_contended(&self) -> bool {
        self.contended || self.overlay.earlier_reads > limits::READS_FREE_ALONE
    }

    pub(crate) fn rights_index(&self) -> u64 {
        self.context.rights_index
    }

    /// Returns the id of the request that the command belongs to.
    pub(crate) fn request_id(&self) -> &str {
        &self.context.request_id
    }

    /// Returns the client's address, which is empty for internal commands.
    pub(crate) fn client_address(&self) -> &str {
        &self.context.from
    }

    /// Returns the lock tokens that the caller submitted.
    pub(crate) fn lock_tokens(&self) -> &[Bytes] {
        &self.context.lock_tokens
    }

    /// Returns the fence of the lock that the command relies on, or 0 if there is none.
    pub(crate) fn fence(&self) -> u64 {
        self.context.fence
    }

    /// Records that the command has changed something that its fence's lock covers.
    pub(crate) fn meet_fence(&mut self) {
        self.fence_met = true;
    }

    /// Returns true if the command has changed something that its fence's lock covers.
    pub(crate) fn fence_is_met(&self) -> bool {
        self.fence_met
    }

    /// Records that the command has created a recycle bin.
    pub(crate) fn count_bin(&mut self) {
        self.bins_made += 1;
    }

    /// Returns the number of recycle bins that the command has created.
    pub(crate) fn bins_made(&self) -> u64 {
        self.bins_made
    }

    /// Enables the folder cache. Until it is disabled, the caller may only create entries and
    /// versions.
    pub(crate) fn enable_folder_cache(&mut self) {
        if !self.is_folder_cache_enabled() {
            self.folder_cache = FolderCache::Empty;
        }
    }

    /// Disables and clears the folder cache, which makes any change safe again.
    pub(crate) fn disable_folder_cache(&mut self) {
        self.folder_cache = FolderCache::Disabled;
    }

    pub(crate) fn is_folder_cache_enabled(&self) -> bool {
        !matches!(self.folder_cache, FolderCache::Disabled)
    }

    /// Returns the folder at a path, if it is cached.
    pub(crate) fn cached_folder(&self, base: EntryId, names: &[String]) -> Option<Rc<Located>> {
        match &self.folder_cache {
            FolderCache::Cached { base: of, names: known, folder }
                if *of == base && known == names =>
            {
                Some(Rc::clone(folder))
            }
            FolderCache::Cached { .. } | FolderCache::Empty | FolderCache::Disabled => None,
        }
    }

    /// Caches a resolved folder, if the cache is enabled.
    pub(crate) fn cache_folder(&mut self, base: EntryId, names: &[String], folder: &Rc<Located>) {
        if self.is_folder_cache_enabled() {
            self.folder_cache =
                FolderCache::Cached { base, names: names.to_vec(), folder: Rc::clone(folder) };
        }
    }

    /// Allocates the sequence number for this log entry's next feed or audit row.
    pub(crate) fn next_sub(&mut self) -> u32 {
        self.sub += 1;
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

    /// Returns a folder's sums, or `None` if it has none yet.
    pub(crate) fn sums(&self, folder: EntryId) -> Result<Option<FolderSums>, StateError> {
        match self.overlay.sums.get(folder) {
            Some(sums) => Ok(Some(sums)),
            None => self.get(&SumsKey { folder }),
        }
    }

    pub(crate) fn set_sums(&mut self, folder: EntryId, mut sums: FolderSums) {
        sums.etag_has_id |= self.level >= Level::TWO && sums.changed_at == self.stamp();
        self.overlay.sums.set(folder, sums);
    }

    /// Increments a counter and returns its new value. The first value is 1.
    pub(crate) fn next(&mut self, which: Counter) -> Result<u64, StateError> {
        let last = match self.overlay.counters.get(which) {
            Some(last) => last,
            None => self.get(&CounterKey { which })?.unwrap_or(0),
        };
        self.overlay.counters.set(which, last + 1);
        Ok(last + 1)
    }

    /// Returns the group's totals.
    pub(crate) fn totals(&self) -> GroupTotals {
        self.overlay.totals.get(()).unwrap_or_default()
    }

    /// Updates the group's totals.
    pub(crate) fn count(
        &mut self,
        change: impl FnOnce(&mut GroupTotals) -> Result<(), StateError>,
    ) -> Result<(), StateError> {
        let was = self.totals();
        let mut is = was;
        change(&mut is)?;
        if is != was {
            self.overlay.totals.set((), is);
        }
        Ok(())
    }
}

/// Subtracts from a counter. An underflow is reported as corruption.
pub(crate) fn take(counter: &mut u64, amount: u64, what: &str) -> Result<(), StateError> {
    *counter = counter.checked_sub(amount).ok_or_else(|| {
        StateError::corrupt(format!("{what}: cannot subtract {amount} from {counter}"))
    })?;
    Ok(())
}

/// Subtracts from a counter, stopping at 0. This is for counters that may be too low, such as one
/// that has stopped at its maximum.
pub(crate) fn take_saturating(counter: &mut u64, amount: u64) {
    *counter = counter.saturating_sub(amount);
}
