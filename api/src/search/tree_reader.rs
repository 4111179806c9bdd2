//! Reads entries and texts for the index, without checking any user's rights.

use std::time::Duration;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    Answer, ChangeRecord, ChangesPage, ChangesQuery, Entry, EntryKind, EntryPage, EntryPath,
    ListQuery, LocateQuery, StatQuery, answer, query,
};
use skep_placement::ids::{DatasourceId, EntryId};
use tokio::time::Instant;

use super::index::{IndexUpdate, IndexedEntry, SearchHit, SubtreeKey};
use super::text::{DueTexts, ReadText, TextSource};
use super::text_turns::TextAccount;
use super::{IndexingError, limits, tags_of};
use crate::service::files::tree::entry_id;
use crate::service::{Service, id_bytes, required};

/// Reads one datasource.
pub(super) struct TreeReader {
    pub(super) service: Service,
    pub(super) datasource: DatasourceId,
}

/// The result of trying to read a file's text.
pub(super) struct FetchedText {
    pub(super) key: SubtreeKey,
    source: Option<TextSource>,
    /// `None` if the file could not be read.
    text: Option<ReadText>,
    /// True if the text was shortened for lack of room.
    lacks_room: bool,
}

/// Reads the texts of these files until the batch's time is up, but always at least one. Also
/// returns the time that this took.
pub(super) async fn fetch_texts(
    service: Service,
    files: Vec<SearchHit>,
    has_room: bool,
) -> (Vec<FetchedText>, Duration) {
    let (started, mut texts) = (Instant::now(), Vec::new());
    let mut bytes = 0;
    for SearchHit { key, .. } in files {
        let tree = TreeReader { service: service.clone(), datasource: key.datasource };
        let current = tree.current(key.entry).await.ok().flatten();
        let source = current.and_then(|(entry, _)| TextSource::of(&entry));
        let mut text = None;
        if let Some(source) = &source {
            match source.read(&service, key.datasource).await {
                Ok(read) => text = Some(read),
                Err(error) => tracing::info!(entry = %key.entry, %error, "a text was not indexed"),
            }
        }
        let lacks_room = !has_room && text.as_mut().is_some_and(ReadText::shorten);
        bytes += text.as_ref().map_or(0, |read| read.text.len());
        texts.push(FetchedText { key, source, text, lacks_room });
        if started.elapsed() > limits::TEXT_BATCH_TIME || bytes >= limits::PENDING_BYTES_MAX {
            break;
        }
    }
    (texts, started.elapsed())
}

impl TreeReader {
    pub(super) fn key(&self, entry: EntryId) -> SubtreeKey {
        SubtreeKey { datasource: self.datasource, entry }
    }

    async fn ask(&self, what: query::What) -> Result<Answer, IndexingError> {
        self.service.query_as_cluster(self.datasource, what).await.map_err(IndexingError::Cluster)
    }

    pub(super) async fn changes(&self, wanted: ChangesQuery) -> Result<ChangesPage, IndexingError> {
        let page = match self.ask(query::What::Changes(wanted)).await?.what {
            Some(answer::What::Changes(page)) => Some(page),
            _ => None,
        };
        required(page, "changes").map_err(IndexingError::Cluster)
    }

    /// Returns the update that reflects the current state of a changed entry.
    pub(super) async fn update(&self, change: &ChangeRecord) -> Result<IndexUpdate, IndexingError> {
        let id = id_of(&change.entry);
        Ok(match self.current(id).await? {
            Some((entry, ancestors)) => IndexUpdate::Put(self.describe(&entry, &ancestors).await),
            None => IndexUpdate::Remove(self.key(id)),
        })
    }

    /// Like [`TreeReader::update`], and adds the text unless the file has changed since.
    pub(super) async fn update_with(
        &self,
        fetched: FetchedText,
    ) -> Result<IndexUpdate, IndexingError> {
        let Some((entry, ancestors)) = self.current(fetched.key.entry).await? else {
            return Ok(IndexUpdate::Remove(fetched.key));
        };
        let mut indexed = self.describe(&entry, &ancestors).await;
        if indexed.text_due.is_some() && TextSource::of(&entry) == fetched.source {
            let retry_at = self.service.now_micros() + limits::TEXT_RETRY_SECONDS * 1_000_000;
            indexed.text_due = match fetched.text {
                Some(_) => fetched.lacks_room.then_some(DueTexts::WITH_ROOM),
                None => Some(retry_at),
            };
            let read = fetched.text.unwrap_or_default();
            indexed.text = read.text;
            indexed.is_cut = read.is_cut;
        }
        Ok(IndexUpdate::Put(indexed))
    }

    /// Returns a page of members and its log index, or `None` if the folder no longer exists.
    pub(super) async fn list(
        &self,
        folder: EntryId,
        after: &str,
    ) -> Result<Option<(EntryPage, u64)>, IndexingError> {
        let list = ListQuery {
            path: by_id(folder),
            after: after.to_owned(),
            limit: limits::RESCAN_PAGE_ENTRIES,
            with_meta: true,
            with_author: true,
            ..ListQuery::default()
        };
        let answer = self.ask(query::What::List(list)).await?;
        let Some(answer::What::List(page)) = answer.what else { return Ok(None) };
        Ok(Some((page, answer.index)))
    }

    /// Returns an entry with its ancestors, or `None` if it is not in the tree.
    pub(super) async fn locate(
        &self,
        id: EntryId,
    ) -> Result<Option<(Entry, Vec<EntryId>)>, IndexingError> {
        let answer = self.ask(query::What::Locate(LocateQuery { entry: id_bytes(id.0) })).await?;
        let Some(answer::What::Locate(located)) = answer.what else { return Ok(None) };
        Ok(located.entry.map(|entry| (entry, located.ancestors.iter().map(id_of).collect())))
    }

    /// Returns an entry with its notes and its ancestors, or `None` if it is not in the tree.
    async fn current(&self, id: EntryId) -> Result<Option<(Entry, Vec<EntryId>)>, IndexingError> {
        let stat = StatQuery {
            path: by_id(id),
            with_meta: true,
            with_author: true,
            ..StatQuery::default()
        };
        if let Some((_, ancestors)) = self.locate(id).await?
            && let Some(answer::What::Entry(entry)) = self.ask(query::What::Stat(stat)).await?.what
        {
            return Ok(Some((entry, ancestors)));
        }
        Ok(None)
    }

    /// Returns the searchable parts of an entry. A text that could be slow to read is left for
    /// later.
    pub(super) async fn describe(&self, entry: &Entry, ancestors: &[EntryId]) -> Box<IndexedEntry> {
        let text = match TextSource::of(entry) {
            Some(source) if source.is_cheap() => {
                source.read(&self.service, self.datasource).await.ok()
            }
            Some(_) => None,
            None => Some(ReadText::default()),
        };
        let account = match text {
            Some(_) => TextAccount::default(),
            None => TextAccount::of(&self.service.metadata().system_stale(), &entry.author),
        };
        let (id, tags) = (entry_id(entry), tags_of(entry));
        let (version, chain) = (entry.version.to_vec(), [ancestors, &[id]].concat());
        Box::new(IndexedEntry {
            hit: SearchHit {
                key: self.key(id),
                version,
                chain,
                rank: (0, 0),
                own_classes: Vec::new(),
            },
            kind: entry.kind(),
            size: if entry.kind() == EntryKind::File { entry.size } else { 0 },
            mtime: entry.mtime,
            stored_at: if entry.stored_at == 0 { entry.changed_at } else { entry.stored_at },
            name: entry.name.clone(),
            tags: tags[..tags.floor_char_boundary(limits::TAGS_BYTES_MAX)].to_owned(),
            author: entry.author.clone(),
            account,
            text_due: text.is_none().then_some(DueTexts::AT_ONCE),
            is_cut: text.as_ref().is_some_and(|read| read.is_cut),
            text: text.unwrap_or_default().text,
        })
    }
}

/// Returns the number of files and folders below an entry.
pub(super) fn descendants_of(entry: &Entry) -> u64 {
    entry.sums.as_ref().map_or(0, |sums| sums.files + sums.folders)
}

fn id_of(id: &Bytes) -> EntryId {
    EntryId::try_from(id.as_ref()).unwrap_or_default()
}

fn by_id(entry: EntryId) -> Option<EntryPath> {
    Some(EntryPath::new(id_bytes(entry.0), Vec::new()))
}
