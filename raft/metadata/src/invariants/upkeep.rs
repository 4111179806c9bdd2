//! Checks the rows that background cleanup relies on: the feed, the audit log, the reap and recycle
//! queues, workspace root marks and idempotency records.

use std::collections::{BTreeMap, BTreeSet};

use skep_placement::ids::{EntryId, RecordId};

use super::InvariantChecker;
use crate::keys::{
    AppliedIndexKey, AuditKey, ByIdKey, ChangeKey, CurrentKey, FeedBeginKey, FolderNameKey,
    GoneKey, HistoryHorizonKey, HistoryKey, IdempotentExpiryKey, IdempotentKey, LineageKey,
    ReapKey, RecycledKey, RelativeKey, RootWithinKey, StampKey, SumsKey, TrailingName,
};
use crate::state::files::path;
use crate::state::{lineage, read};
use crate::store::StateError;
use crate::wire::meta::v1::{ByIdRecord, ChangeKind, EntryKind, IdempotentRecord};

/// The reserved step id of the row that represents an idempotent request as a whole.
const REQUEST: [u8; 32] = [0; 32];

impl InvariantChecker<'_> {
    pub(super) fn upkeep(&mut self) -> Result<(), StateError> {
        let by_id: BTreeMap<EntryId, ByIdRecord> =
            self.all::<ByIdKey>()?.into_iter().map(|(key, record)| (key.entry, record)).collect();
        let stamp = read::get(self.state, &StampKey {})?.unwrap_or(0);
        self.reaping(&by_id)?;
        self.bins(&by_id)?;
        self.lineages(&by_id)?;
        self.roots()?;
        self.feed(stamp)?;
        self.gone_names()?;
        self.audit(stamp)?;
        self.repeatable(stamp)
    }

    /// Checks that the index of a lineage has its linked entries, and no others.
    fn lineages(&mut self, by_id: &BTreeMap<EntryId, ByIdRecord>) -> Result<(), StateError> {
        let mut rows: BTreeMap<_, _> = self.all::<RelativeKey>()?.into_iter().collect();
        for (LineageKey { lineage }, next) in self.all::<LineageKey>()? {
            let all = by_id.range(EntryId(lineage::successor(&lineage, [0; 16]))..);
            let mut all = all.take_while(|(entry, _)| entry.0.starts_with(&lineage)).peekable();
            self.ensure(all.peek().is_some(), || format!("the lineage {lineage:02x?} is empty"));
            for (entry, record) in all.filter(|(_, record)| record.unlinked_at == 0) {
                let Ok(parent) = EntryId::try_from(record.parent.as_ref()) else { continue };
                let name = TrailingName(record.name.clone());
                let row = rows.remove(&RelativeKey { lineage, parent, name });
                let is_pending = !next.is_empty() && next[..] <= entry.0[..];
                self.ensure(row.map_or(is_pending, |id| id == entry.0[..]), || {
                    format!("the index of its lineage lacks entry {entry}")
                });
            }
        }
        self.ensure(rows.is_empty(), || format!("the index of lineages has stale rows: {rows:?}"));
        Ok(())
    }

    /// Checks that permanently deleted entries are queued for reaping, and that linked ones are
    /// not.
    fn reaping(&mut self, by_id: &BTreeMap<EntryId, ByIdRecord>) -> Result<(), StateError> {
        let mut waiting = BTreeMap::new();
        for (key, _) in self.all::<ReapKey>()? {
            let again = waiting.insert(key.entry, key.since.0).is_some();
            self.ensure(!again, || format!("entry {} is queued twice for reaping", key.entry));
            // A queue row for an entry that is already removed is harmless: reaping skips it.
            let unlinked_at =
                by_id.get(&key.entry).map_or(key.since.0, |record| record.unlinked_at);
            self.ensure(unlinked_at == key.since.0, || {
                format!(
                    "entry {} is queued as deleted at {}, but its record has {unlinked_at}",
                    key.entry, key.since.0
                )
            });
        }
        for (entry, record) in by_id.iter().filter(|(_, record)| record.unlinked_at != 0) {
            let is_whole = record.kind == i32::from(EntryKind::Folder) || !record.reaped;
            self.ensure(!is_whole || waiting.contains_key(entry), || {
                format!("entry {entry} was deleted but is not queued for reaping")
            });
        }
        Ok(())
    }

    /// Checks that each workspace root exists, and that the root and its ancestors are marked, but
    /// no other folder is.
    fn roots(&mut self) -> Result<(), StateError> {
        let mut known: BTreeMap<(EntryId, RecordId), BTreeSet<EntryId>> = BTreeMap::new();
        for (key, _) in self.all::<RootWithinKey>()? {
            known.entry((key.root, key.workspace)).or_default().insert(key.folder);
        }
        for ((root, workspace), folders) in known {
            let above = path::locate(self.state, root)?
                .map(|located| located.chain_with_self().into_iter().collect());
            self.ensure(above.as_ref() == Some(&folders), || {
                format!("the root {root} of {workspace} is marked in {folders:?}, not in {above:?}")
            });
        }
        Ok(())
    }

    /// Checks that the recycle queue contains exactly the recycled entries.
    fn bins(&mut self, by_id: &BTreeMap<EntryId, ByIdRecord>) -> Result<(), StateError> {
        let rows = self.all::<RecycledKey>()?;
        let count = rows.len();
        for (key, ()) in rows {
            let is_recycled =
                by_id.get(&key.entry).is_some_and(|record| record.recycled_at == key.since.0);
            self.ensure(is_recycled, || {
                format!(
                    "entry {} is queued as recycled at {}, but is not in a bin",
                    key.entry, key.since
                )
            });
        }
        let known = by_id.values().filter(|record| record.recycled_at != 0).count();
        self.ensure(count == known, || {
            format!("{count} entries are queued as recycled, {known} are in bins")
        });
        Ok(())
    }

    /// Checks that the feed is in stamp order, stays between its start position and the applied
    /// index, and covers every entry changed since the horizon.
    fn feed(&mut self, stamp: u64) -> Result<(), StateError> {
        let begin = read::get(self.state, &FeedBeginKey {})?.unwrap_or_default();
        let applied = read::get(self.state, &AppliedIndexKey {})?.unwrap_or(0);
        let horizon = read::get(self.state, &HistoryHorizonKey {})?.unwrap_or(0);
        self.ensure(horizon <= stamp, || {
            format!("history reaches back to {horizon} only, after the last stamp {stamp}")
        });
        self.ensure(begin.index <= applied, || {
            format!("the feed begins at {}, only {applied} was applied", begin.index)
        });
        let mut last = 0;
        let mut in_feed = BTreeSet::new();
        for (key, change) in self.all::<ChangeKey>()? {
            in_feed.insert((change.entry.clone(), change.stamp));
            let kept = (key.index, key.sub) > (begin.index, begin.sub) && key.index <= applied;
            self.ensure(kept, || format!("change {}.{} is outside the feed", key.index, key.sub));
            let in_order = change.stamp >= last && change.stamp <= stamp;
            self.ensure(in_order, || {
                format!(
                    "change {}.{} has the stamp {} following {last}",
                    key.index, key.sub, change.stamp
                )
            });
            last = change.stamp;
        }
        for (key, _) in self.all::<FolderNameKey>()? {
            let change = read::get(self.state, &ChangeKey { index: key.index, sub: key.sub })?
                .unwrap_or_default();
            let is_in_feed = change.kind() == ChangeKind::Moved
                && change.entry.as_ref() == key.folder.0.as_slice();
            self.ensure(is_in_feed, || {
                format!(
                    "folder {} was renamed at {}.{}, which is not in the feed",
                    key.folder, key.index, key.sub
                )
            });
        }
        for (key, current) in self.all::<CurrentKey>()? {
            let is_in_feed = current.changed_at <= horizon
                || in_feed.contains(&(current.entry, current.changed_at));
            self.ensure(is_in_feed, || {
                format!(
                    "{}/{} changed at {}, which is not in the feed",
                    key.parent, key.name.0, current.changed_at
                )
            });
        }
        Ok(())
    }

    /// Checks that each tombstone has a feed change and is reflected in its folder's sums, and that
    /// each name with history has a current record or a tombstone.
    fn gone_names(&mut self) -> Result<(), StateError> {
        let mut left = BTreeSet::new();
        for (_, change) in self.all::<ChangeKey>()? {
            let leaves = matches!(change.kind(), ChangeKind::Moved | ChangeKind::Deleted);
            if let Some(place) = change.from.as_ref().filter(|_| leaves) {
                left.insert((
                    read::stored_id::<EntryId>(&place.parent, "a parent id")?,
                    place.name.clone(),
                    change.stamp,
                ));
            }
        }
        for (key, record) in self.all::<GoneKey>()? {
            let is_in_feed = left.contains(&(key.parent, key.name.0.clone(), record.since));
            self.ensure(is_in_feed, || {
                format!(
                    "{}/{} was removed at {}, which is not in the feed",
                    key.parent, key.name.0, record.since
                )
            });
            let is_denied = read::get(self.state, &SumsKey { folder: key.parent })?
                .is_some_and(|sums| sums.no_name_gone);
            self.ensure(!is_denied, || {
                format!(
                    "{}/{} has a tombstone, but the folder has no_name_gone set",
                    key.parent, key.name.0
                )
            });
        }
        for (key, _) in self.all::<HistoryKey>()? {
            let is_there =
                read::get(self.state, &CurrentKey::new(key.parent, &key.name.0))?.is_some();
            let is_gone = read::get(self.state, &GoneKey::new(key.parent, &key.name.0))?.is_some();
            self.ensure(is_there || is_gone, || {
                format!("{}/{} has history but no entry or tombstone", key.parent, key.name.0)
            });
        }
        Ok(())
    }

    /// Checks that audit records are in stamp order.
    fn audit(&mut self, stamp: u64) -> Result<(), StateError> {
        let applied = read::get(self.state, &AppliedIndexKey {})?.unwrap_or(0);
        let mut last = 0;
        for (key, line) in self.all::<AuditKey>()? {
            let in_order = line.stamp >= last && line.stamp <= stamp && key.index <= applied;
            self.ensure(in_order, || {
                format!(
                    "line {}.{} of the audit has the stamp {} following {last}",
                    key.index, key.sub, line.stamp
                )
            });
            last = line.stamp;
        }
        Ok(())
    }

    /// Checks that each step belongs to an idempotent request, and that each request has an expiry
    /// row at the stamp of its first use.
    fn repeatable(&mut self, stamp: u64) -> Result<(), StateError> {
        let mut requests: BTreeMap<[u8; 32], IdempotentRecord> = BTreeMap::new();
        for (key, record) in self.all::<IdempotentKey>()? {
            // The request's own row sorts before the rows of its steps, so it is always seen first.
            if key.step == REQUEST {
                self.ensure(record.stamp <= stamp, || {
                    format!(
                        "an idempotent request was sent at {}, after the last stamp",
                        record.stamp
                    )
                });
                requests.insert(key.key, record);
                continue;
            }
            let belongs = requests.get(&key.key).is_some_and(|first| {
                first.request == record.request && first.stamp <= record.stamp
            });
            self.ensure(belongs, || format!("a step of {:02x?} belongs to no request", key.key));
        }
        let mut ending = 0;
        for (key, ()) in self.all::<IdempotentExpiryKey>()? {
            ending += 1;
            let is_its = requests.get(&key.key).is_some_and(|first| first.stamp == key.since.0);
            self.ensure(is_its, || {
                format!("the request {:02x?} has an expiry row with the wrong stamp", key.key)
            });
        }
        self.ensure(ending == requests.len(), || {
            format!("{ending} expiry rows for {} idempotent requests", requests.len())
        });
        Ok(())
    }
}
