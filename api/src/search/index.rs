//! The files of the search index. All functions here block.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::sync::Mutex;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::EntryKind;
use skep_placement::ids::{DatasourceId, EntryId};
use tantivy::directory::MmapDirectory;
use tantivy::schema::{
    FAST, Field, INDEXED, STORED, STRING, Schema, TextFieldIndexing, TextOptions, Value,
};
use tantivy::tokenizer::{
    AsciiFoldingFilter, LowerCaser, RemoveLongFilter, SimpleTokenizer, TextAnalyzer,
};
use tantivy::{
    DocAddress, Index, IndexReader, IndexWriter, ReloadPolicy, Searcher, TantivyDocument,
    TantivyError, Term,
};

use super::limits;
use super::request::{SearchScope, SearchTerms, extension_of};
use super::text_turns::TextAccount;

mod document_set;
mod segment_search;

use segment_search::{BestMatches, SegmentSearch};

/// The names of the numeric columns.
const SIZE: &str = "size";
const MTIME: &str = "mtime";
const TEXT_DUE: &str = "text_due";
const ACCOUNT: &str = "account";

/// The index term that flags a file whose text has yet to be read.
const UNREAD: &str = "unread";

/// The name under which [`analyzer`] is registered.
const WORDS: &str = "words";

/// An entry together with everything below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SubtreeKey {
    pub(crate) datasource: DatasourceId,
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
#[derive(Clone, Debug)]
pub(crate) struct SearchHit {
    pub(crate) key: SubtreeKey,
    /// The version that was indexed. It is empty for a folder.
    pub(crate) version: Bytes,
    /// The ids from the root of the tree to the entry itself.
    pub(crate) chain: Vec<EntryId>,
}

/// The searchable parts of an entry.
#[derive(Debug)]
pub(super) struct IndexedEntry {
    pub(super) hit: SearchHit,
    pub(super) kind: EntryKind,
    pub(super) size: u64,
    pub(super) mtime: u64,
    pub(super) name: String,
    pub(super) tags: String,
    /// The id of the version's author. It is empty for a folder.
    pub(super) author: Bytes,
    pub(super) text: String,
    /// The time in microseconds from which to read the text, or `None` if `text` is final.
    pub(super) text_due: Option<u64>,
    /// The account that is charged for reading the text, if it is due.
    pub(super) account: TextAccount,
}

/// One change to the index. Repeating it has no further effect.
#[derive(Debug)]
pub(super) enum IndexUpdate {
    Put(Box<IndexedEntry>),
    Remove(SubtreeKey),
}

impl IndexUpdate {
    /// Returns the memory that the update takes once its words have been expanded to prefixes.
    pub(super) fn size_bytes(&self) -> usize {
        let Self::Put(entry) = self else { return size_of::<Self>() };
        // Each letter of the name and the tags ends at most one term.
        let words = (entry.name.len() + entry.tags.len()) * limits::TERM_BYTES + entry.text.len();
        size_of::<IndexedEntry>() + size_of_val(entry.hit.chain.as_slice()) + words
    }
}

/// An open index, with one document per entry.
pub(super) struct SearchIndex {
    index: Index,
    reader: IndexReader,
    writer: Mutex<IndexWriter>,
    key: Field,
    version: Field,
    /// The keys of the entry and of all folders above it.
    within: Field,
    /// The words of the name, and their prefixes.
    name: Field,
    /// The words of the tags, and their prefixes.
    tags: Field,
    text: Field,
    extension: Field,
    author: Field,
    /// The entry's kind, and [`UNREAD`] if that applies.
    marks: Field,
    size: Field,
    mtime: Field,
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
    pub(super) fn open(folder: &Path) -> tantivy::Result<Self> {
        let indexing = TextFieldIndexing::default().set_tokenizer(WORDS);
        let words = TextOptions::default().set_indexing_options(indexing);
        let mut schema = Schema::builder();
        let key = schema.add_bytes_field("key", INDEXED | STORED);
        let version = schema.add_bytes_field("version", STORED);
        let within = schema.add_bytes_field("within", INDEXED | STORED);
        let author = schema.add_bytes_field("author", INDEXED);
        let text = schema.add_text_field("text", words);
        let [name, tags, extension, marks] = ["name", "tags", "extension", "marks"]
            .map(|field| schema.add_text_field(field, STRING));
        let [size, mtime, text_due, account] =
            [SIZE, MTIME, TEXT_DUE, ACCOUNT].map(|field| schema.add_u64_field(field, FAST));
        std::fs::create_dir_all(folder)?;
        let index = Index::open_or_create(MmapDirectory::open(folder)?, schema.build())?;
        if let Some(file) = index.validate_checksum()?.into_iter().min() {
            return Err(TantivyError::InternalError(format!("{} is damaged", file.display())));
        }
        index.tokenizers().register(WORDS, analyzer());
        let writer = Mutex::new(index.writer_with_num_threads(1, limits::WRITER_BYTES)?);
        let reader = index.reader_builder().reload_policy(ReloadPolicy::Manual).try_into()?;
        Ok(Self {
            index,
            reader,
            writer,
            key,
            version,
            within,
            name,
            tags,
            text,
            extension,
            author,
            marks,
            size,
            mtime,
            text_due,
            account,
        })
    }

    /// Returns the feed positions of the last commit, or `None` for a new index.
    pub(super) fn positions(&self) -> tantivy::Result<Option<String>> {
        Ok(self.index.load_metas()?.payload)
    }

    /// Returns the number of documents that take room, including deleted ones that await a merge.
    pub(super) fn stored_documents(&self) -> u64 {
        let searcher = self.reader.searcher();
        searcher.segment_readers().iter().map(|segment| u64::from(segment.max_doc())).sum()
    }

    /// Applies the updates and stores the feed positions, atomically.
    pub(super) fn commit(&self, updates: &[IndexUpdate], positions: &str) -> tantivy::Result<()> {
        let mut writer = self.writer.lock()?;
        for update in updates {
            match update {
                IndexUpdate::Remove(key) => writer.delete_term(term_of(self.within, *key)),
                IndexUpdate::Put(entry) => {
                    writer.delete_term(term_of(self.key, entry.hit.key));
                    writer.add_document(self.document(entry))?
                }
            };
        }
        let mut commit = writer.prepare_commit()?;
        commit.set_payload(positions);
        commit.commit()?;
        self.reader.reload()
    }

    fn document(&self, indexed: &IndexedEntry) -> TantivyDocument {
        let key = indexed.hit.key;
        let mut document = TantivyDocument::new();
        document.add_bytes(self.key, &key.to_bytes());
        document.add_bytes(self.version, &indexed.hit.version);
        for &entry in &indexed.hit.chain {
            document.add_bytes(self.within, &SubtreeKey { entry, ..key }.to_bytes());
        }
        for (field, words) in [(self.name, &indexed.name), (self.tags, &indexed.tags)] {
            for word in split(words) {
                // Index the prefixes too. Otherwise a search for one digit would have to visit
                // every number.
                for (end, _) in word.char_indices().skip(1).take(limits::PREFIX_LETTERS_MAX) {
                    document.add_text(field, &word[..end]);
                }
                document.add_text(field, word);
            }
        }
        document.add_text(self.text, &indexed.text);
        document.add_text(self.extension, extension_of(&indexed.name));
        document.add_bytes(self.author, &indexed.author);
        document.add_text(self.marks, indexed.kind.as_str_name());
        if indexed.text_due.is_some() {
            document.add_text(self.marks, UNREAD);
        }
        document.add_u64(self.size, indexed.size);
        document.add_u64(self.mtime, indexed.mtime);
        document.add_u64(self.text_due, indexed.text_due.unwrap_or(0));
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
        self.best(count, |segment, best| segment.offer_matches(terms, scopes, best))
    }

    /// Returns the accounts with files whose text should be read now.
    pub(super) fn waiting_accounts(
        &self,
        now_micros: u64,
    ) -> tantivy::Result<BTreeSet<TextAccount>> {
        let (searcher, mut waiting) = (self.reader.searcher(), BTreeSet::new());
        for (number, segment) in (0..).zip(searcher.segment_readers()) {
            SegmentSearch { fields: self, segment, number }.for_each_unread(
                now_micros,
                |account, _| {
                    waiting.insert(account);
                },
            )?;
        }
        Ok(waiting)
    }

    /// Returns files of one account whose text should be read now, smallest first.
    pub(super) fn unread(
        &self,
        account: TextAccount,
        now_micros: u64,
    ) -> tantivy::Result<Vec<SearchHit>> {
        self.best(limits::TEXTS_PER_BATCH, |segment, best| {
            segment.for_each_unread(now_micros, |charged, rank| {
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
        best.into_addresses().map(|address| self.hit(&searcher, address)).collect()
    }

    fn hit(&self, searcher: &Searcher, address: DocAddress) -> tantivy::Result<SearchHit> {
        let document: TantivyDocument = searcher.doc(address)?;
        let values = |field| document.get_all(field).filter_map(|value| value.as_bytes());
        let keys = |field| values(field).filter_map(SubtreeKey::from_bytes);
        let damaged = || TantivyError::InternalError("a document has no key".to_owned());
        Ok(SearchHit {
            key: keys(self.key).next().ok_or_else(damaged)?,
            version: Bytes::copy_from_slice(values(self.version).next().unwrap_or_default()),
            chain: keys(self.within).map(|key| key.entry).collect(),
        })
    }
}

/// Returns the analyzer that splits text into words, and ignores case and accents.
fn analyzer() -> TextAnalyzer {
    TextAnalyzer::builder(SimpleTokenizer::default())
        .filter(RemoveLongFilter::limit(limits::WORDS_BYTES_MAX))
        .filter(LowerCaser)
        .filter(AsciiFoldingFilter)
        .build()
}

/// Returns the different words of a text, as they are indexed.
pub(super) fn split(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    analyzer().token_stream(text).process(&mut |token| words.push(token.text.clone()));
    words.sort_unstable();
    words.dedup();
    words
}

fn term_of(field: Field, key: SubtreeKey) -> Term {
    Term::from_field_bytes(field, &key.to_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_of_an_update_covers_its_prefixes() {
        let key = SubtreeKey { datasource: DatasourceId(1), entry: EntryId::ROOT };
        let entry = IndexedEntry {
            hit: SearchHit { key, version: Bytes::new(), chain: Vec::new() },
            kind: EntryKind::File,
            size: 0,
            mtime: 0,
            name: String::new(),
            tags: (0..70).map(|number| format!("{number:013}")).collect::<Vec<_>>().join(","),
            author: Bytes::new(),
            text: String::new(),
            text_due: None,
            account: TextAccount::default(),
        };
        let folder = tempfile::TempDir::new().unwrap();
        let document = SearchIndex::open(folder.path()).unwrap().document(&entry);
        let terms = document.field_values().filter_map(|(_, value)| value.as_str());
        let expanded: usize = terms.map(str::len).sum();
        assert!(IndexUpdate::Put(entry.into()).size_bytes() >= expanded, "{expanded}");
    }
}
