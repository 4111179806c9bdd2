//! The files of the search index. All functions here block.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::sync::Mutex;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use skep_cipher::DiskKey;
use skep_metadata::wire::meta::v1::EntryKind;
use skep_placement::ids::{DatasourceId, EntryId};
use tantivy::indexer::{IndexWriterOptions, UserOperation};
use tantivy::schema::IndexRecordOption::{Basic, WithFreqsAndPositions};
use tantivy::schema::{
    FAST, Field, INDEXED, STORED, STRING, Schema, TextFieldIndexing, TextOptions, Value,
};
use tantivy::{Index, IndexReader, IndexWriter, ReloadPolicy, TantivyDocument, TantivyError, Term};

use super::limits;
use super::request::{SearchScope, SearchTerms, extension_of};
use super::text::DueTexts;
use super::text_turns::TextAccount;
use super::words::spell_out;

mod candidates;
mod columns;
mod document_set;
mod encrypted_directory;
mod folders;
mod matching;
mod opening;
mod segment_search;
mod texts;
mod tokens;

use columns::OpenColumns;
use matching::MatchClass;
use segment_search::{BestMatches, SegmentSearch};
pub(crate) use texts::TextEnd;
use tokens::TermSplitter;

/// The names of the numeric columns.
const SIZE: &str = "size";
const MTIME: &str = "mtime";
const STORED_AT: &str = "stored_at";
const TEXT_DUE: &str = "text_due";
const ACCOUNT: &str = "account";

/// The index term that flags a file whose text has yet to be read.
const UNREAD: &str = "unread";

/// The tokenizers by name. The names are part of the schema, so a new one rebuilds the index.
const SPLITTERS: [(&str, TermSplitter); 4] = [
    ("name_grams", TermSplitter(tokens::name_grams)),
    ("name_words", TermSplitter(tokens::name_words)),
    ("text_words", TermSplitter(tokens::text_words)),
    ("word_starts", TermSplitter(tokens::word_starts)),
];

/// An entry together with everything below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub(crate) struct SubtreeKey {
    #[serde(with = "super::as_text")]
    pub(crate) datasource: DatasourceId,
    #[serde(with = "super::as_text")]
    pub(crate) entry: EntryId,
}

impl SubtreeKey {
    fn to_bytes(self) -> Vec<u8> {
        [self.datasource.0.to_be_bytes().as_slice(), &self.entry.0].concat()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (datasource, entry) = bytes.split_first_chunk()?;
        let entry = EntryId::try_from(entry).ok()?;
        Some(Self { datasource: DatasourceId(u64::from_be_bytes(*datasource)), entry })
    }
}

/// An entry that matched when it was indexed.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct SearchHit {
    pub(crate) key: SubtreeKey,
    /// The version that was indexed. It is empty for a folder.
    pub(crate) version: Vec<u8>,
    /// The ids from the root of the tree to the entry itself. A search returns only those that it
    /// has named as scopes.
    #[serde(with = "super::as_text::each")]
    pub(crate) chain: Vec<EntryId>,
    /// The class of the match and the time of modification. Greater is better.
    pub(super) rank: (u8, u64),
    /// The class with which the entry itself matches each pattern, if names of folders took part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) own_classes: Vec<Option<u8>>,
}

/// Returns true for the class of a phrase or a part of a word in the text. Repeating such searches
/// spells out the text.
pub(crate) fn reveals_text(class: u8) -> bool {
    class == MatchClass::TextDetail as u8
}

/// The searchable parts of an entry.
#[derive(Debug)]
pub(super) struct IndexedEntry {
    pub(super) hit: SearchHit,
    pub(super) kind: EntryKind,
    pub(super) size: u64,
    pub(super) mtime: u64,
    /// The stamp at which a file's current version was stored, or a folder was last changed.
    pub(super) stored_at: u64,
    pub(super) name: String,
    pub(super) tags: String,
    /// The id of the version's author. It is empty for a folder.
    pub(super) author: Bytes,
    pub(super) text: String,
    /// True if `text` is only the beginning.
    pub(super) is_cut: bool,
    /// The time in microseconds from which to read the text, or `None` if `text` is final.
    pub(super) text_due: Option<u64>,
    /// The account that is charged for reading the text, if it is due.
    pub(super) account: TextAccount,
}

/// One change to the index.
#[derive(Debug)]
pub(super) enum IndexUpdate {
    /// Adds an entry that the index lacks, which saves looking for it in every segment.
    Add(Box<IndexedEntry>),
    Put(Box<IndexedEntry>),
    Remove(SubtreeKey),
}

impl IndexUpdate {
    /// Returns the memory that the update takes while it waits for the index's writer.
    pub(super) fn size_bytes(&self) -> usize {
        let (Self::Add(entry) | Self::Put(entry)) = self else { return size_of::<Self>() };
        // The document has each of these in two fields. Names and tags also have marks, and may
        // have a second spelling.
        let words = 8 * (entry.name.len() + entry.tags.len()) + 2 * entry.text.len();
        size_of::<IndexedEntry>() + size_of_val(entry.hit.chain.as_slice()) + words
    }
}

/// An open index, with one document per entry.
pub(super) struct SearchIndex {
    index: Index,
    reader: IndexReader,
    columns: OpenColumns,
    /// The writer with its threads, or `None` while the index is idle.
    writer: Mutex<Option<IndexWriter>>,
    key: Field,
    version: Field,
    /// The keys of the entry and of all folders above it.
    within: Field,
    name: Field,
    name_words: Field,
    tags: Field,
    tag_words: Field,
    /// The words of the text.
    text: Field,
    text_starts: Field,
    /// A piece of the text, for passages.
    text_piece: Field,
    /// The counterpart of `within` for the further pieces of a text.
    pieces_within: Field,
    /// A [`TextEnd`], if the text is only a beginning.
    text_end: Field,
    extension: Field,
    author: Field,
    /// The entry's kind, its whole name and tags, and [`UNREAD`] if that applies.
    marks: Field,
    size: Field,
    mtime: Field,
    stored_at: Field,
    text_due: Field,
    account: Field,
}

impl fmt::Debug for SearchIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SearchIndex").finish_non_exhaustive()
    }
}

impl SearchIndex {
    /// Opens or creates the index, and verifies its checksums.
    pub(super) fn open(folder: &Path, disk_key: Option<&DiskKey>) -> tantivy::Result<Self> {
        let mut schema = Schema::builder();
        let split = |(tokenizer, _): (&str, TermSplitter), detail| {
            let indexing = TextFieldIndexing::default().set_tokenizer(tokenizer);
            let indexing = indexing.set_index_option(detail).set_fieldnorms(false);
            TextOptions::default().set_indexing_options(indexing)
        };
        let [grams, whole, words, starts] = SPLITTERS;
        let key = schema.add_bytes_field("key", INDEXED | STORED);
        let version = schema.add_bytes_field("version", STORED);
        let within = schema.add_bytes_field("within", INDEXED | STORED);
        let author = schema.add_bytes_field("author", INDEXED);
        let text = schema.add_text_field("text", split(words, WithFreqsAndPositions));
        let text_starts = schema.add_text_field("text_starts", split(starts, Basic));
        let [name, tags] = ["name", "tags"]
            .map(|field| schema.add_text_field(field, split(grams, WithFreqsAndPositions)));
        let [name_words, tag_words] = ["name_words", "tag_words"]
            .map(|field| schema.add_text_field(field, split(whole, Basic)));
        let [extension, marks] =
            ["extension", "marks"].map(|field| schema.add_text_field(field, STRING));
        let [size, mtime, text_due, account] =
            [SIZE, MTIME, TEXT_DUE, ACCOUNT].map(|field| schema.add_u64_field(field, FAST));
        let stored_at = schema.add_u64_field(STORED_AT, FAST);
        schema.add_bytes_field(super::text::TEXT_EDITION, STORED);
        let text_piece = schema.add_text_field("text_piece", STORED);
        let pieces_within = schema.add_bytes_field("pieces_within", INDEXED);
        let text_end = schema.add_bytes_field("text_end", STORED);
        let index = opening::open(&schema.build(), folder, disk_key)?;
        for (name, splitter) in SPLITTERS {
            index.tokenizers().register(name, splitter);
        }
        let reader = index.reader_builder().reload_policy(ReloadPolicy::Manual);
        let reader = reader.doc_store_cache_num_blocks(limits::CACHED_BLOCKS).try_into()?;
        Ok(Self {
            index,
            reader,
            columns: OpenColumns::default(),
            writer: Mutex::new(None),
            key,
            version,
            within,
            name,
            name_words,
            tags,
            tag_words,
            text,
            text_starts,
            text_piece,
            pieces_within,
            text_end,
            extension,
            author,
            marks,
            size,
            mtime,
            stored_at,
            text_due,
            account,
        })
    }

    /// Returns the feed positions of the last commit, or `None` for a new index.
    pub(super) fn positions(&self) -> tantivy::Result<Option<String>> {
        Ok(self.index.load_metas()?.payload)
    }

    /// Returns the number of entries that take room, including deleted ones that await a merge.
    pub(super) fn stored_documents(&self) -> u64 {
        let searcher = self.reader.searcher();
        let all = searcher.segment_readers().iter().map(|segment| u64::from(segment.max_doc()));
        all.sum::<u64>().saturating_sub(self.stored_pieces(&searcher))
    }

    /// Applies the updates and stores the feed positions, atomically.
    pub(super) fn commit(&self, updates: &[IndexUpdate], positions: &str) -> tantivy::Result<()> {
        let mut open = self.writer.lock()?;
        let writer = open.take().map_or_else(|| self.open_writer(), Ok)?;
        let writer = open.insert(writer);
        for update in updates {
            match update {
                IndexUpdate::Remove(key) => {
                    writer.delete_term(term_of(self.pieces_within, *key));
                    writer.delete_term(term_of(self.within, *key))
                }
                IndexUpdate::Add(entry) | IndexUpdate::Put(entry) => {
                    if matches!(update, IndexUpdate::Put(_)) {
                        writer.delete_term(term_of(self.key, entry.hit.key));
                    }
                    writer.run(self.documents(entry)?.into_iter().map(UserOperation::Add))?
                }
            };
        }
        let mut commit = writer.prepare_commit()?;
        commit.set_payload(positions);
        commit.commit()?;
        self.reload()
    }

    fn reload(&self) -> tantivy::Result<()> {
        self.reader.reload()?;
        self.columns.keep_only(self.reader.searcher().segment_readers())
    }

    fn open_writer(&self) -> tantivy::Result<IndexWriter> {
        let options = IndexWriterOptions::builder().memory_budget_per_thread(limits::WRITER_BYTES);
        self.index.writer_with_options(options.num_merge_threads(limits::MERGE_THREADS).build())
    }

    /// Ends the writer's threads. Returns false if they have segments to merge, because waiting for
    /// that would delay the next commit.
    pub(super) fn close_writer(&self) -> tantivy::Result<bool> {
        let (mut open, segments) = (self.writer.lock()?, self.index.searchable_segment_metas()?);
        let is_done = |writer: &mut IndexWriter| {
            writer.get_merge_policy().compute_merge_candidates(&segments).is_empty()
        };
        if let Some(writer) = open.take_if(is_done) {
            // The reader keeps the segments that were merged since the last commit.
            self.reload()?;
            writer.garbage_collect_files().wait()?;
            writer.wait_merging_threads()?;
        }
        Ok(open.is_none())
    }

    fn document(&self, indexed: &IndexedEntry) -> TantivyDocument {
        let key = indexed.hit.key;
        let mut document = TantivyDocument::new();
        document.add_bytes(self.key, &key.to_bytes());
        document.add_bytes(self.version, &indexed.hit.version);
        for &entry in &indexed.hit.chain {
            document.add_bytes(self.within, &SubtreeKey { entry, ..key }.to_bytes());
        }
        for (fields, words) in [
            ([self.name, self.name_words], &indexed.name),
            ([self.tags, self.tag_words], &indexed.tags),
        ] {
            for field in fields {
                document.add_text(field, words);
            }
        }
        for (field, words) in [(self.name, &indexed.name), (self.tags, &indexed.tags)] {
            spell_out(words).into_iter().for_each(|other| document.add_text(field, other));
        }
        let stem = indexed.name.rsplit_once('.').filter(|_| indexed.kind == EntryKind::File);
        let names = stem.map(|(stem, _)| stem).into_iter().chain([indexed.name.as_str()]);
        for mark in names.flat_map(tokens::name_marks).chain(tokens::tag_marks(&indexed.tags)) {
            document.add_text(self.marks, mark);
        }
        document.add_text(self.extension, extension_of(&indexed.name));
        document.add_bytes(self.author, &indexed.author);
        document.add_text(self.marks, indexed.kind.as_str_name());
        if indexed.text_due.is_some() {
            document.add_text(self.marks, UNREAD);
        }
        document.add_u64(self.size, indexed.size);
        document.add_u64(self.mtime, indexed.mtime);
        document.add_u64(self.stored_at, indexed.stored_at);
        document.add_u64(self.text_due, indexed.text_due.unwrap_or(DueTexts::NEVER));
        document.add_u64(self.account, indexed.account.0);
        document
    }

    /// Returns the best matches: names first, then tags, then texts, and the newest of each first.
    ///
    /// Word frequencies do not affect the ranking, because they depend on other people's files and
    /// could reveal something about them.
    pub(super) fn find(
        &self,
        terms: &SearchTerms,
        scopes: &[SearchScope],
        count: usize,
    ) -> tantivy::Result<Vec<SearchHit>> {
        let mut hits = folders::best_matches(self, terms, scopes, count)?;
        let tops: BTreeSet<EntryId> = scopes.iter().map(|scope| scope.top.entry).collect();
        for hit in &mut hits {
            hit.chain.retain(|id| tops.contains(id));
        }
        Ok(hits)
    }

    /// Returns the accounts with files whose text should be read now, and the number of files.
    pub(super) fn waiting_accounts(
        &self,
        due: DueTexts,
    ) -> tantivy::Result<(BTreeSet<TextAccount>, usize)> {
        let mut files = 0;
        let (searcher, mut waiting) = (self.reader.searcher(), BTreeSet::new());
        for (number, segment) in (0..).zip(searcher.segment_readers()) {
            SegmentSearch { fields: self, segment, number }.for_each_unread(
                due,
                |account, _| {
                    waiting.insert(account);
                    files += 1;
                },
            )?;
        }
        Ok((waiting, files))
    }

    /// Returns files of one account whose text should be read now, smallest first.
    pub(super) fn unread(
        &self,
        account: TextAccount,
        due: DueTexts,
    ) -> tantivy::Result<Vec<SearchHit>> {
        self.best(limits::TEXTS_PER_BATCH, |segment, best| {
            segment.for_each_unread(due, |charged, rank| {
                if charged == account {
                    best.offer(rank);
                }
            })
        })
    }

    fn best(
        &self,
        count: usize,
        offer: impl Fn(&SegmentSearch<'_>, &mut BestMatches) -> tantivy::Result<()>,
    ) -> tantivy::Result<Vec<SearchHit>> {
        let (searcher, mut best) = (self.reader.searcher(), BestMatches::new(count));
        for (number, segment) in (0..).zip(searcher.segment_readers()) {
            offer(&SegmentSearch { fields: self, segment, number }, &mut best)?;
        }
        let mut own_classes = std::mem::take(&mut best.own_classes);
        let mut hits = Vec::new();
        for (class, key, address) in best.into_ranks() {
            let hit = self.hit(&searcher.doc(address)?, (class, key))?;
            hits.push(SearchHit {
                own_classes: own_classes.remove(&address).unwrap_or_default(),
                ..hit
            });
        }
        Ok(hits)
    }

    fn hit(&self, document: &TantivyDocument, rank: (u8, u64)) -> tantivy::Result<SearchHit> {
        let values = |field| document.get_all(field).filter_map(|value| value.as_bytes());
        let keys = |field| values(field).filter_map(SubtreeKey::from_bytes);
        let damaged = || TantivyError::InternalError("a document has no key".to_owned());
        Ok(SearchHit {
            key: keys(self.key).next().ok_or_else(damaged)?,
            version: values(self.version).next().unwrap_or_default().to_vec(),
            chain: keys(self.within).map(|key| key.entry).collect(),
            rank,
            own_classes: Vec::new(),
        })
    }
}

fn term_of(field: Field, key: SubtreeKey) -> Term {
    Term::from_field_bytes(field, &key.to_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_has_a_writer_only_from_a_commit_until_it_rests() {
        let folder = tempfile::TempDir::new().unwrap();
        let index = SearchIndex::open(folder.path(), None).unwrap();
        for position in ["1", "2"] {
            assert!(index.open_writer().is_ok(), "no other writer holds the lock");
            index.commit(&[], position).unwrap();
            assert!(index.open_writer().is_err());
            assert!(index.close_writer().unwrap());
            assert_eq!(index.positions().unwrap().as_deref(), Some(position));
        }
    }

    #[test]
    fn the_size_of_an_update_covers_its_document() {
        let key = SubtreeKey { datasource: DatasourceId(1), entry: EntryId::ROOT };
        let entry = IndexedEntry {
            hit: SearchHit {
                key,
                version: Vec::new(),
                chain: Vec::new(),
                rank: (0, 0),
                own_classes: Vec::new(),
            },
            kind: EntryKind::File,
            size: 0,
            mtime: 0,
            stored_at: 0,
            name: String::new(),
            tags: (0..70).map(|number| format!("{number:013}")).collect::<Vec<_>>().join(","),
            author: Bytes::new(),
            text: String::new(),
            is_cut: false,
            text_due: None,
            account: TextAccount::default(),
        };
        let folder = tempfile::TempDir::new().unwrap();
        let document = SearchIndex::open(folder.path(), None).unwrap().document(&entry);
        let terms = document.field_values().filter_map(|(_, value)| value.as_str());
        let expanded: usize = terms.map(str::len).sum();
        assert!(IndexUpdate::Put(entry.into()).size_bytes() >= expanded, "{expanded}");
    }
}
