//! Finds the workspaces that have an entry as a root.
//!
//! A listing asks this for each of its entries, and few of them are roots. A view therefore caches
//! a filter for each first byte of their ids, instead of scanning the store every time.
//!
//! Invariant: the cache is never stale, because it belongs to one snapshot.

use std::sync::{PoisonError, RwLock};

use bytes::Bytes;
use skep_placement::ids::{DatasourceId, EntryId, RecordId};

use super::SystemView;
use crate::keys::indexes::RootFilterKey;
use crate::keys::{WorkspaceByRootKey, WorkspaceKey};
use crate::state::indexes::derived::fingerprint;
use crate::state::{limits, read};
use crate::store::cache_map::CacheMap;
use crate::store::{Direction, StateError};

/// The filters that have been read. `None` lets every entry pass.
#[derive(Default)]
pub(super) struct RootBuckets(RwLock<CacheMap<u8, Option<Bytes>>>);

impl RootBuckets {
    pub(super) fn clear(&self) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = CacheMap::default();
    }
}

impl SystemView {
    /// Returns the ids of the workspaces, cells and links that have an entry as a root. One user
    /// can make thousands of them, so do not hold all their records at once.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn workspaces_at(
        &self,
        datasource: DatasourceId,
        entry: EntryId,
    ) -> Result<Vec<RecordId>, StateError> {
        if !self.may_be_root(entry)? {
            return Ok(Vec::new());
        }
        read::rows::<WorkspaceByRootKey>(self.state(), &[&entry, &datasource], Direction::Forward)
            .map(|row| Ok(row?.0.workspace))
            .collect()
    }

    /// Returns the ids of all workspaces, cells and links.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn workspace_ids(&self) -> Result<Vec<RecordId>, StateError> {
        let rows = read::rows::<WorkspaceKey>(self.state(), &[], Direction::Forward);
        rows.map(|row| Ok(row?.0.workspace)).collect()
    }

    /// Returns true if an entry is the root of any workspace, cell or link.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn is_root(&self, datasource: DatasourceId, entry: EntryId) -> Result<bool, StateError> {
        let rows = || {
            read::rows::<WorkspaceByRootKey>(
                self.state(),
                &[&entry, &datasource],
                Direction::Forward,
            )
        };
        Ok(self.may_be_root(entry)? && rows().next().transpose()?.is_some())
    }

    /// Returns false only if no workspace has this entry as a root.
    fn may_be_root(&self, entry: EntryId) -> Result<bool, StateError> {
        let (buckets, [first, ..]) = (&self.roots.0, entry.0);
        let may_contain = |bucket: Option<&[u8]>| {
            bucket.is_none_or(|it| it.as_chunks::<2>().0.binary_search(&fingerprint(entry)).is_ok())
        };
        if let Some(bucket) = buckets.read().unwrap_or_else(PoisonError::into_inner).get(&first) {
            return Ok(may_contain(bucket.as_deref()));
        }
        let bucket = self.root_filter(first)?;
        let answer = may_contain(bucket.as_deref());
        buckets.write().unwrap_or_else(PoisonError::into_inner).insert(first, bucket);
        Ok(answer)
    }

    fn root_filter(&self, first: u8) -> Result<Option<Bytes>, StateError> {
        if self.is_indexed()? {
            return Ok(Some(self.one(&RootFilterKey { first })?.unwrap_or_default()));
        }
        let mut roots =
            read::rows::<WorkspaceByRootKey>(self.state(), &[&first], Direction::Forward)
                .take(limits::ROOTS_PER_BUCKET_MAX + 1)
                .map(|row| Ok(fingerprint(row?.0.entry)))
                .collect::<Result<Vec<_>, StateError>>()?;
        roots.sort_unstable();
        Ok((roots.len() <= limits::ROOTS_PER_BUCKET_MAX).then(|| roots.into_flattened().into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::StateKey;
    use crate::store::{Changes, MemoryStore, StateStore};

    fn entry(first: u8, last: u8) -> EntryId {
        let mut id = [0; 16];
        (id[0], id[15]) = (first, last);
        EntryId(id)
    }

    fn view_with(roots: impl Iterator<Item = EntryId>) -> SystemView {
        let (store, mut changes) = (MemoryStore::new(), Changes::new());
        for entry in roots {
            let (datasource, workspace) = (DatasourceId(1), RecordId(entry.0));
            let key = WorkspaceByRootKey { entry, datasource, workspace };
            changes.put(WorkspaceByRootKey::FAMILY, key.to_bytes(), Bytes::new());
        }
        store.commit(changes).expect("memory commits");
        SystemView::new(store.snapshot())
    }

    #[test]
    fn only_roots_need_a_scan() {
        let view = view_with([entry(0, 1), entry(255, 1)].into_iter());
        for _twice in 0..2 {
            for first in [0, 255] {
                assert!(view.may_be_root(entry(first, 1)).expect("read"));
                assert!(!view.may_be_root(entry(first, 2)).expect("read"));
            }
            assert!(!view.may_be_root(entry(1, 1)).expect("read"));
        }
    }

    #[test]
    fn a_root_beyond_a_full_bucket_is_not_missed() {
        let view = view_with((0..=u8::MAX).map(|last| entry(7, last)));
        for _twice in 0..2 {
            assert!(view.may_be_root(entry(7, u8::MAX)).expect("read"));
        }
    }
}
