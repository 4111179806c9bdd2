//! Checks the invariants of a datasource group by recomputing its counters and indexes from the raw
//! rows. Used by tests and to verify a live replica. It reads the entire state.

mod contents;
mod moves;
mod multipart;
mod objects;
mod people;
mod rights;
mod shares;
mod upkeep;

pub use people::people_violations;
pub use rights::rights_violations;
pub use shares::share_violations;

use std::collections::{BTreeMap, BTreeSet};

use skep_placement::ids::{ChunkId, EntryId, Stamp};

use crate::command::by_value;
use crate::keys::{
    ByIdKey, ChangeKey, CurrentKey, Descending, EntryMetaKey, GoneKey, HistoryKey, LockBelowKey,
    LockByAccountKey, LockExpiryKey, LockKey, MetaValueKey, NoteIndexKey, NoteUserKey, PruneDueKey,
    StampKey, StateKey, SumsKey, TotalsKey, TrailingName, UserNoteKey, VersionKey,
};
use crate::state::files::{lock, path};
use crate::state::read;
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{ByIdRecord, CurrentRecord, EntryKind, FolderSums, GroupTotals};

/// Returns a description of every violated invariant. The list is empty if the state is consistent.
///
/// # Errors
/// Fails if the store cannot be read, or if a key or record cannot be decoded.
pub fn violations(state: &dyn ReadState) -> Result<Vec<String>, StateError> {
    let mut check = InvariantChecker::of(state);
    check.tree()?;
    check.locks()?;
    check.contents()?;
    check.chunks()?;
    check.notes()?;
    check.upkeep()?;
    check.rooms()?;
    let stored = read::get(state, &TotalsKey {})?.unwrap_or_default();
    // This counter cannot be recomputed: the state does not record which devices respond.
    check.totals.silent_chunks = stored.silent_chunks;
    if stored != check.totals {
        check.found.push(format!("totals are {stored:?}, recounted {:?}", check.totals));
    }
    Ok(check.found)
}

/// Recomputes a group's totals from the raw rows.
///
/// # Errors
/// See [`violations`].
pub fn recount(state: &dyn ReadState) -> Result<GroupTotals, StateError> {
    let mut check = InvariantChecker::of(state);
    check.tree()?;
    check.locks()?;
    check.contents()?;
    check.chunks()?;
    Ok(check.totals)
}

struct InvariantChecker<'a> {
    state: &'a dyn ReadState,
    found: Vec<String>,
    totals: GroupTotals,
    /// The number of manifest references to each chunk.
    named: BTreeMap<ChunkId, u64>,
}

impl<'a> InvariantChecker<'a> {
    fn of(state: &'a dyn ReadState) -> Self {
        Self { state, found: Vec::new(), totals: GroupTotals::default(), named: BTreeMap::new() }
    }
}

impl InvariantChecker<'_> {
    fn ensure(&mut self, holds: bool, what: impl FnOnce() -> String) {
        if !holds {
            self.found.push(what());
        }
    }

    fn all<K: StateKey>(&self) -> Result<Vec<(K, K::Record)>, StateError> {
        read::rows::<K>(self.state, &[], Direction::Forward).collect()
    }

    fn tree(&mut self) -> Result<(), StateError> {
        let by_id: BTreeMap<EntryId, ByIdRecord> =
            self.all::<ByIdKey>()?.into_iter().map(|(key, record)| (key.entry, record)).collect();
        let mut members: BTreeMap<EntryId, Vec<CurrentRecord>> = BTreeMap::new();
        for (key, current) in self.all::<CurrentKey>()? {
            let entry: EntryId = read::stored_id(&current.entry, "an entry id")?;
            let points_back = by_id.get(&entry).is_some_and(|record| {
                record.parent.as_ref() == key.parent.0.as_slice()
                    && record.name == key.name.0
                    && record.kind == current.kind
                    && record.unlinked_at == 0
            });
            self.ensure(points_back, || {
                format!("entry {entry} does not point back to {}/{}", key.parent, key.name.0)
            });
            let has_copies = by_id.get(&entry).is_none_or(|record| {
                record.created_at == current.created_at && record.unnoted == current.unnoted
            });
            let is_fresh = has_version_copies(self.state, entry, &current)?;
            self.ensure((current.created_at == 0 || has_copies) && is_fresh, || {
                format!("the current record of entry {entry} has stale copies")
            });
            let gone = read::get(self.state, &GoneKey::new(key.parent, &key.name.0))?.is_some();
            self.ensure(!gone, || {
                format!("{}/{} has both an entry and a tombstone", key.parent, key.name.0)
            });
            members.entry(key.parent).or_default().push(current);
        }
        let linked = members.values().map(Vec::len).sum::<usize>();
        let known = by_id
            .values()
            .filter(|record| record.unlinked_at == 0 && !record.parent.is_empty())
            .count();
        self.ensure(linked == known, || {
            format!("{linked} current records for {known} linked entries")
        });
        self.prune_queue(&by_id)?;
        self.history()?;
        let mut roots = vec![EntryId::ROOT];
        roots.extend(
            by_id
                .iter()
                .filter(|(_, record)| record.parent.is_empty() || record.unlinked_at != 0)
                .map(|(entry, _)| *entry),
        );
        let mut seen = 0;
        for root in roots {
            seen += self.sums(root, &members)?;
        }
        self.ensure(seen == linked, || {
            format!("{seen} entries are reachable from a root, {linked} have a current record")
        });
        let root = read::get(self.state, &SumsKey { folder: EntryId::ROOT })?.unwrap_or_default();
        self.totals.entries = root.files + root.folders;
        self.totals.logical_bytes = root.bytes;
        self.totals.entries_ever = count(by_id.len());
        for (entry, record) in
            by_id.iter().filter(|(_, record)| record.unlinked_at != 0 && !record.reaped)
        {
            self.totals.unlinked_bytes += self.weight(*entry, record)?;
        }
        Ok(())
    }

    /// Checks that the pruning queue matches the due times in the by-id records.
    fn prune_queue(&mut self, by_id: &BTreeMap<EntryId, ByIdRecord>) -> Result<(), StateError> {
        let waiting: BTreeMap<EntryId, Stamp> =
            self.all::<PruneDueKey>()?.into_iter().map(|(key, ())| (key.entry, key.due)).collect();
        let rows = self.all::<PruneDueKey>()?.len();
        self.ensure(rows == waiting.len(), || "a file is queued twice for pruning".to_owned());
        for (entry, record) in by_id {
            let due = waiting.get(entry).map_or(0, |due| due.0);
            self.ensure(due == record.prune_due, || {
                format!(
                    "entry {entry} is queued for pruning at {due}, but its record has {}",
                    record.prune_due
                )
            });
        }
        let known_waiting = waiting.keys().filter(|entry| by_id.contains_key(*entry)).count();
        self.ensure(known_waiting == waiting.len(), || {
            "an unknown file is queued for pruning".to_owned()
        });
        Ok(())
    }

    /// Checks that each lock is on a linked entry, records the right ancestors, has an expiry row,
    /// and does not conflict with another exclusive lock.
    fn locks(&mut self) -> Result<(), StateError> {
        let stamp = read::get(self.state, &StampKey {})?.unwrap_or(0);
        let locks = self.all::<LockKey>()?;
        let (mut above, mut exclusive) = (0, BTreeMap::new());
        for (key, lock) in &locks {
            let chain = lock::chain(lock)?;
            let located = path::locate(self.state, key.entry)?;
            self.ensure(located.is_some_and(|located| located.chain == chain), || {
                format!("a lock on {} has the wrong ancestors", key.entry)
            });
            let ends = read::get(self.state, &lock::expiry(key, lock))?.is_some();
            self.ensure(ends, || format!("a lock on {} has no expiry row", key.entry));
            above += chain.len();
            for folder in chain {
                let known = read::get(
                    self.state,
                    &LockBelowKey { folder, entry: key.entry, token: key.token },
                )?
                .is_some();
                self.ensure(known, || {
                    format!("folder {folder} has no index row for the lock on {}", key.entry)
                });
            }
            if !lock.shared && lock::is_live(lock, stamp) {
                let alone = exclusive.insert((key.entry, lock.kind), lock.fence).is_none();
                self.ensure(alone, || format!("two exclusive locks of one kind on {}", key.entry));
            }
        }
        let rows = (self.all::<LockExpiryKey>()?.len(), self.all::<LockBelowKey>()?.len());
        self.ensure(rows == (locks.len(), above), || {
            format!("{rows:?} rows for {} locks with {above} folders above", locks.len())
        });
        let due: BTreeSet<_> =
            locks.iter().flat_map(|(key, it)| lock::by_account(key, it)).collect();
        let stored = self.all::<LockByAccountKey>()?.into_iter().map(|(key, ())| key);
        self.ensure(stored.eq(due), || "the index of locks by account is wrong".to_owned());
        self.totals.locks = count(locks.len());
        Ok(())
    }

    /// Checks that history rows correspond one-to-one to the feed changes that superseded a record.
    fn history(&mut self) -> Result<(), StateError> {
        let mut in_feed = BTreeSet::new();
        for (key, change) in self.all::<ChangeKey>()? {
            let Some(place) =
                change.from.as_ref().or(change.to.as_ref()).filter(|_| change.superseded)
            else {
                continue;
            };
            let parent: EntryId = read::stored_id(&place.parent, "a parent id")?;
            let is_new = in_feed.insert((parent, place.name.clone(), change.stamp));
            self.ensure(is_new, || {
                format!("change {}.{} shares a history row with another change", key.index, key.sub)
            });
        }
        for (key, _) in self.all::<HistoryKey>()? {
            let is_in_feed = in_feed.remove(&(key.parent, key.name.0.clone(), key.until.0));
            self.ensure(is_in_feed, || {
                format!(
                    "history of {}/{} until {} belongs to no change",
                    key.parent, key.name.0, key.until.0
                )
            });
        }
        self.ensure(in_feed.is_empty(), || {
            format!("changes refer to missing history rows: {in_feed:?}")
        });
        Ok(())
    }

    /// Verifies the sums of every folder in a tree. Returns the number of entries below its root.
    fn sums(
        &mut self,
        root: EntryId,
        members: &BTreeMap<EntryId, Vec<CurrentRecord>>,
    ) -> Result<usize, StateError> {
        let mut order = vec![root];
        let mut next = 0;
        let mut below = 0;
        while let Some(folder) = order.get(next).copied() {
            next += 1;
            for member in members.get(&folder).into_iter().flatten() {
                below += 1;
                if member.kind == i32::from(EntryKind::Folder) {
                    order.push(read::stored_id(&member.entry, "an entry id")?);
                }
            }
        }
        let mut counted: BTreeMap<EntryId, FolderSums> = BTreeMap::new();
        for folder in order.into_iter().rev() {
            let mut sums = FolderSums::default();
            for member in members.get(&folder).into_iter().flatten() {
                if member.kind == i32::from(EntryKind::Folder) {
                    let inner = counted
                        .get(&read::stored_id(&member.entry, "an entry id")?)
                        .copied()
                        .unwrap_or_default();
                    sums.bytes += inner.bytes;
                    sums.files += inner.files;
                    sums.folders += inner.folders + 1;
                    sums.member_folders += 1;
                } else {
                    sums.bytes += member.size;
                    sums.files += 1;
                    sums.member_files += 1;
                }
            }
            let stored = read::get(self.state, &SumsKey { folder })?.unwrap_or_default();
            let has_members = !stored.members_counted
                || (stored.member_files, stored.member_folders)
                    == (sums.member_files, sums.member_folders);
            let same = has_members
                && (stored.bytes, stored.files, stored.folders)
                    == (sums.bytes, sums.files, sums.folders);
            self.ensure(same, || format!("sums of {folder} are {stored:?}, recounted {sums:?}"));
            counted.insert(folder, sums);
        }
        Ok(below)
    }

    /// Checks that the note indexes match the notes, and that every note belongs to an existing
    /// entry.
    fn notes(&mut self) -> Result<(), StateError> {
        let known = |entry: EntryId| {
            Ok::<bool, StateError>(
                entry == EntryId::ROOT || read::get(self.state, &ByIdKey { entry })?.is_some(),
            )
        };
        let mut found = Vec::new();
        for (key, ()) in self.all::<MetaValueKey>()? {
            let note =
                EntryMetaKey { entry: key.entry, namespace: TrailingName(key.namespace.0.clone()) };
            let has_value = read::get(self.state, &note)?
                .is_some_and(|note| by_value(key.entry, &key.namespace.0, &note.json) == key);
            if !has_value {
                found.push(format!(
                    "entry {} is indexed under a stale value of {}",
                    key.entry, key.namespace.0
                ));
            }
        }
        for (key, note) in self.all::<EntryMetaKey>()? {
            if note.json.is_empty() || !known(key.entry)? {
                found.push(format!(
                    "the note {} is empty, or its entry {} is missing",
                    key.namespace.0, key.entry
                ));
            }
            if read::get(self.state, &ByIdKey { entry: key.entry })?
                .is_some_and(|record| record.unnoted)
            {
                found.push(format!(
                    "entry {} has the note {} but is flagged as unnoted",
                    key.entry, key.namespace.0
                ));
            }
            let index = read::get(self.state, &NoteIndexKey { namespace: key.namespace.clone() })?;
            let is_found =
                read::get(self.state, &by_value(key.entry, &key.namespace.0, &note.json))?
                    .is_some();
            if index.is_some_and(|index| index.complete) && !is_found {
                found.push(format!(
                    "entry {} is not found by its note {}, which is indexed",
                    key.entry, key.namespace.0
                ));
            }
        }
        let own = self.all::<UserNoteKey>()?;
        for (key, _) in &own {
            let of_entry = NoteUserKey {
                entry: key.entry,
                user: key.user,
                namespace: TrailingName(key.namespace.0.clone()),
            };
            if read::get(self.state, &of_entry)?.is_none() || !known(key.entry)? {
                found.push(format!(
                    "a note {} of user {} would outlive entry {}",
                    key.namespace.0, key.user, key.entry
                ));
            }
        }
        let of_entries = self.all::<NoteUserKey>()?.len();
        if of_entries != own.len() {
            found.push(format!(
                "{of_entries} notes of users by their entries, {} by users",
                own.len()
            ));
        }
        self.found.extend(found);
        Ok(())
    }

    fn weight(&self, entry: EntryId, record: &ByIdRecord) -> Result<u64, StateError> {
        if record.kind == i32::from(EntryKind::Folder) {
            return Ok(read::get(self.state, &SumsKey { folder: entry })?
                .unwrap_or_default()
                .bytes);
        }
        if let Some(size) = record.purged_size {
            return Ok(size);
        }
        let number = Descending(record.last_version);
        Ok(read::expect(self.state, &VersionKey { entry, number })?.size)
    }
}

fn count(length: usize) -> u64 {
    u64::try_from(length).expect("a length fits 64 bits")
}

/// Returns false if a current record's copies differ from its version.
fn has_version_copies(
    state: &dyn ReadState,
    entry: EntryId,
    current: &CurrentRecord,
) -> Result<bool, StateError> {
    if current.stored_at == 0 {
        return Ok(true);
    }
    let key = VersionKey { entry, number: Descending(current.version_number) };
    Ok(read::get(state, &key)?.is_none_or(|version| {
        version.created_at == current.stored_at
            && version.content == current.content
            && version.author.unwrap_or_default().user == current.author
    }))
}
