//! Brings the search index up to date with each datasource's tree.
//!
//! A change in the feed only says which entry to look at. The entry is then indexed as it is now,
//! so handling a change twice does no harm.
//!
//! Invariant: a feed position is committed together with, or after, the updates that it covers.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::TryStreamExt;
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use skep_metadata::state::namespace::TAGS;
use skep_metadata::wire::meta::v1::{
    Answer, ChangeKind, ChangeRecord, ChangesPage, ChangesQuery, ContentQuery, Entry, EntryKind,
    EntryPath, ListQuery, LocateQuery, Query, StatQuery, answer, query,
};
use skep_placement::ids::{DatasourceId, EntryId};
use tantivy::TantivyError;
use tokio::time::Instant;

use super::index::{IndexUpdate, IndexedEntry, SearchHit, SearchIndex, SubtreeKey};
use super::text::TextFormat;
use super::{IndexingError, limits, on_blocking_thread};
use crate::limits::{CHUNKS_PER_PAGE, METADATA_WAIT};
use crate::ports::ReadRequest;
use crate::service::tree::entry_id;
use crate::service::{Service, id_bytes, required};

/// The point up to which one datasource is indexed.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
struct IndexedUntil {
    generation: u64,
    index: u64,
    sub: u32,
    /// The log index at which a folder was last listed. A listing can miss a member that is renamed
    /// between its pages, so a folder that was renamed up to this index is listed again.
    listed_at: u64,
}

/// The only writer of the index.
pub(super) struct FeedFollower {
    service: Service,
    index: Arc<SearchIndex>,
    positions: BTreeMap<u64, IndexedUntil>,
    pending: Vec<IndexUpdate>,
    pending_bytes: usize,
}

impl FeedFollower {
    /// Continues from the positions that the index has stored.
    pub(super) fn new(service: Service, index: Arc<SearchIndex>) -> tantivy::Result<Self> {
        let positions = serde_json::from_str(index.positions()?.as_deref().unwrap_or("{}"))?;
        Ok(Self { service, index, positions, pending: Vec::new(), pending_bytes: 0 })
    }

    /// Indexes all changes so far. An unavailable datasource does not stop the others.
    pub(super) async fn catch_up(&mut self) -> Result<(), IndexingError> {
        let datasources = self.service.metadata().system_stale().datasources();
        let datasources = datasources.map_err(|error| IndexingError::Cluster(error.into()))?;
        let mut result = Ok(());
        for datasource in datasources {
            let tree = TreeReader {
                service: self.service.clone(),
                datasource: DatasourceId(datasource.id),
            };
            match self.follow(&tree).await {
                Err(IndexingError::Files(error)) => return Err(error.into()),
                followed => result = result.and(followed),
            }
        }
        self.commit().await?;
        result
    }

    async fn follow(&mut self, tree: &TreeReader) -> Result<(), IndexingError> {
        let mut end_index = None;
        loop {
            let known = self.positions.get(&tree.datasource.0).copied();
            let page = tree.changes_after(known.unwrap_or_default()).await?;
            let usable = known.filter(|known| known.generation == page.generation && !page.too_old);
            let Some(mut until) = usable else { return self.rebuild(tree, &page).await };
            let changes = page.changes.into_iter().filter_map(|one| Some((one.index, one.change?)));
            let changes = changes.filter(|(_, change)| affects_search(change));
            let changes: Vec<(u64, ChangeRecord)> = changes.collect();
            for some in changes.chunks(limits::READS_AT_ONCE) {
                let updates =
                    try_join_all(some.iter().map(|(_, change)| tree.update(change))).await?;
                for ((index, change), update) in some.iter().zip(updates) {
                    if let IndexUpdate::Put(folder) = &update
                        && change.kind() == ChangeKind::Moved
                        && change.entry_kind() == EntryKind::Folder
                        && (!is_rename(change) || *index <= until.listed_at)
                    {
                        let chain = [folder.ancestors.as_slice(), &[folder.hit.key.entry]].concat();
                        until.listed_at = self.add_descendants(tree, chain).await?;
                    }
                    self.push(update).await?;
                }
            }
            (until.index, until.sub) = (page.last_index, page.last_sub);
            self.positions.insert(tree.datasource.0, until);
            // Later changes wait for the next round, so that a busy datasource starves no other.
            if !page.more || until.index > *end_index.get_or_insert(page.end_index) {
                return Ok(());
            }
        }
    }

    /// Indexes a whole tree, and continues its feed from the moment at which `page` was read.
    async fn rebuild(
        &mut self,
        tree: &TreeReader,
        page: &ChangesPage,
    ) -> Result<(), IndexingError> {
        self.positions.remove(&tree.datasource.0);
        self.push(IndexUpdate::Remove(tree.key(EntryId::ROOT))).await?;
        let until = IndexedUntil {
            generation: page.generation,
            index: page.end_index,
            sub: u32::MAX,
            listed_at: self.add_descendants(tree, vec![EntryId::ROOT]).await?,
        };
        self.positions.insert(tree.datasource.0, until);
        Ok(())
    }

    /// Indexes everything below the last folder of `chain`. Returns the log index of the last read.
    async fn add_descendants(
        &mut self,
        tree: &TreeReader,
        mut chain: Vec<EntryId>,
    ) -> Result<u64, IndexingError> {
        let top = chain.pop().unwrap_or(EntryId::ROOT);
        // Each item is a folder, its depth, and the name after which its listing continues.
        let mut unlisted = vec![(top, chain.len(), String::new())];
        let mut listed_at = 0;
        while let Some((folder, depth, after)) = unlisted.pop() {
            chain.truncate(depth);
            chain.push(folder);
            let list =
                ListQuery { path: by_id(folder), after, with_meta: true, ..ListQuery::default() };
            let answer = tree.ask(query::What::List(list)).await?;
            listed_at = answer.index;
            let Some(answer::What::List(page)) = answer.what else { continue };
            if let Some(last) = page.entries.last().filter(|_| page.more) {
                unlisted.push((folder, depth, last.name.clone()));
            }
            let folders = page.entries.iter().filter(|entry| entry.kind() == EntryKind::Folder);
            unlisted.extend(folders.map(|entry| (entry_id(entry), depth + 1, String::new())));
            for some in page.entries.chunks(limits::READS_AT_ONCE) {
                let updates = try_join_all(some.iter().map(|entry| tree.put(entry, chain.clone())));
                for update in updates.await? {
                    self.push(update).await?;
                }
            }
        }
        Ok(listed_at)
    }

    async fn push(&mut self, update: IndexUpdate) -> Result<(), TantivyError> {
        self.pending_bytes += update.size_bytes();
        self.pending.push(update);
        if self.pending_bytes < limits::PENDING_BYTES_MAX { Ok(()) } else { self.commit().await }
    }

    async fn commit(&mut self) -> Result<(), TantivyError> {
        if std::mem::take(&mut self.pending_bytes) == 0 {
            return Ok(());
        }
        let (index, updates) = (Arc::clone(&self.index), std::mem::take(&mut self.pending));
        let positions = serde_json::to_string(&self.positions)?;
        on_blocking_thread(move || index.commit(&updates, &positions)).await
    }
}

/// Reads one datasource in the cluster's own name.
struct TreeReader {
    service: Service,
    datasource: DatasourceId,
}

impl TreeReader {
    fn key(&self, entry: EntryId) -> SubtreeKey {
        SubtreeKey { datasource: self.datasource, entry }
    }

    async fn ask(&self, what: query::What) -> Result<Answer, IndexingError> {
        let question = Query { what: Some(what), ..Query::default() };
        let deadline = Instant::now() + METADATA_WAIT;
        let answer =
            self.service.metadata().query(self.datasource.into(), question, deadline).await;
        answer.map_err(|error| IndexingError::Cluster(error.into()))
    }

    async fn changes_after(&self, until: IndexedUntil) -> Result<ChangesPage, IndexingError> {
        let (after_index, after_sub) = (until.index, until.sub);
        let question = ChangesQuery { after_index, after_sub, ..ChangesQuery::default() };
        let page = match self.ask(query::What::Changes(question)).await?.what {
            Some(answer::What::Changes(page)) => Some(page),
            _ => None,
        };
        required(page, "changes").map_err(IndexingError::Cluster)
    }

    /// Returns the update that reflects the current state of a changed entry.
    async fn update(&self, change: &ChangeRecord) -> Result<IndexUpdate, IndexingError> {
        let id_of = |id: &Bytes| EntryId::try_from(id.as_ref()).unwrap_or_default();
        let id = id_of(&change.entry);
        let located = self.ask(query::What::Locate(LocateQuery { entry: id_bytes(id.0) })).await?;
        let stat = StatQuery { path: by_id(id), with_meta: true, ..StatQuery::default() };
        // The hidden folders of jobs are not below the root.
        if let Some(answer::What::Locate(located)) = located.what
            && located.ancestors.first().map_or(id, id_of) == EntryId::ROOT
            && let Some(answer::What::Entry(entry)) = self.ask(query::What::Stat(stat)).await?.what
        {
            return self.put(&entry, located.ancestors.iter().map(id_of).collect()).await;
        }
        Ok(IndexUpdate::Remove(self.key(id)))
    }

    async fn put(
        &self,
        entry: &Entry,
        ancestors: Vec<EntryId>,
    ) -> Result<IndexUpdate, IndexingError> {
        let tags = entry.meta.iter().find(|note| note.namespace == TAGS);
        Ok(IndexUpdate::Put(IndexedEntry {
            hit: SearchHit { key: self.key(entry_id(entry)), version: entry.version.clone() },
            ancestors,
            tags: tags.and_then(|note| serde_json::from_str(&note.json).ok()).unwrap_or_default(),
            text: self.text(entry).await?,
            name: entry.name.clone(),
        }))
    }

    /// Returns a file's text. An unreadable file has none, so that it cannot block the index.
    async fn text(&self, entry: &Entry) -> Result<String, IndexingError> {
        let Some(format) = TextFormat::of(&entry.name) else { return Ok(String::new()) };
        let length = format.bytes_needed(entry.size);
        if length == 0 || entry.kind() != EntryKind::File {
            return Ok(String::new());
        }
        let question = ContentQuery {
            path: by_id(entry_id(entry)),
            version: entry.version.clone(),
            length,
            chunks_max: CHUNKS_PER_PAGE,
            ..ContentQuery::default()
        };
        let answer = self.ask(query::What::Content(question)).await?;
        let Some(answer::What::Content(first)) = answer.what else { return Ok(String::new()) };
        let (datasource, reader) = (self.datasource, Bytes::new());
        let body = self.service.chunks().read(ReadRequest {
            datasource,
            reader,
            first,
            offset: 0,
            length,
        });
        let bytes =
            body.map_ok(|piece| piece.to_vec()).try_concat().await.unwrap_or_else(|error| {
                tracing::warn!(entry = %entry_id(entry), %error, "a file's text was not indexed");
                Vec::new()
            });
        Ok(tokio::task::spawn_blocking(move || format.extract(&bytes)).await.unwrap_or_default())
    }
}

fn affects_search(change: &ChangeRecord) -> bool {
    use ChangeKind::{Created, Deleted, Moved, NewVersion};
    change.namespace == TAGS || matches!(change.kind(), Created | NewVersion | Moved | Deleted)
}

/// Returns true if a move left the entry in its folder, so that no descendant has new ancestors.
fn is_rename(change: &ChangeRecord) -> bool {
    matches!((&change.from, &change.to), (Some(from), Some(to)) if from.parent == to.parent)
}

fn by_id(entry: EntryId) -> Option<EntryPath> {
    Some(EntryPath { base: id_bytes(entry.0), names: Vec::new() })
}
