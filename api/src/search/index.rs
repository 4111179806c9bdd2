//! The files of the search index. All functions here block.

use std::fmt;
use std::path::Path;
use std::sync::Mutex;

use bytes::Bytes;
use skep_placement::ids::{DatasourceId, EntryId};
use tantivy::collector::TopDocs;
use tantivy::directory::MmapDirectory;
use tantivy::query::{BooleanQuery, ConstScoreQuery, FuzzyTermQuery, Query, TermQuery};
use tantivy::schema::{
    Field, INDEXED, IndexRecordOption, STORED, Schema, TextFieldIndexing, TextOptions, Value,
};
use tantivy::tokenizer::{
    AsciiFoldingFilter, LowerCaser, RemoveLongFilter, SimpleTokenizer, TextAnalyzer,
};
use tantivy::{Index, IndexReader, IndexWriter, ReloadPolicy, TantivyDocument, TantivyError, Term};

use super::limits;

/// The name under which [`analyzer`] is registered.
const WORDS: &str = "words";

/// An entry together with everything below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

/// The words to search for. An entry must have all of them.
#[derive(Clone, Debug, Default)]
pub(crate) struct SearchWords {
    pub(crate) in_name: String,
    pub(crate) in_text: String,
    pub(crate) anywhere: String,
    /// True if `anywhere` includes tags, which not every caller may read.
    pub(crate) with_tags: bool,
}

/// An entry that matched when it was indexed.
#[derive(Clone, Debug)]
pub(crate) struct SearchHit {
    pub(crate) key: SubtreeKey,
    /// The version that was indexed. It is empty for a folder.
    pub(crate) version: Bytes,
}

/// The searchable parts of an entry.
#[derive(Debug)]
pub(super) struct IndexedEntry {
    pub(super) hit: SearchHit,
    pub(super) ancestors: Vec<EntryId>,
    pub(super) name: String,
    pub(super) tags: String,
    pub(super) text: String,
}

/// One change to the index. Repeating it has no further effect.
#[derive(Debug)]
pub(super) enum IndexUpdate {
    Put(IndexedEntry),
    Remove(SubtreeKey),
}

impl IndexUpdate {
    /// Returns the memory that the update takes.
    pub(super) fn size_bytes(&self) -> usize {
        let Self::Put(entry) = self else { return size_of::<Self>() };
        let words = entry.name.len() + entry.tags.len() + entry.text.len();
        size_of::<Self>() + size_of_val(entry.ancestors.as_slice()) + words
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
    name: Field,
    tags: Field,
    text: Field,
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
        let within = schema.add_bytes_field("within", INDEXED);
        let [name, tags, text] =
            ["name", "tags", "text"].map(|field| schema.add_text_field(field, words.clone()));
        std::fs::create_dir_all(folder)?;
        let index = Index::open_or_create(MmapDirectory::open(folder)?, schema.build())?;
        if let Some(file) = index.validate_checksum()?.into_iter().min() {
            return Err(TantivyError::InternalError(format!("{} is damaged", file.display())));
        }
        index.tokenizers().register(WORDS, analyzer());
        let writer = Mutex::new(index.writer_with_num_threads(1, limits::WRITER_BYTES)?);
        let reader = index.reader_builder().reload_policy(ReloadPolicy::Manual).try_into()?;
        Ok(Self { index, reader, writer, key, version, within, name, tags, text })
    }

    /// Returns the feed positions of the last commit, or `None` for a new index.
    pub(super) fn positions(&self) -> tantivy::Result<Option<String>> {
        Ok(self.index.load_metas()?.payload)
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
        for &entry in indexed.ancestors.iter().chain([&key.entry]) {
            document.add_bytes(self.within, &SubtreeKey { entry, ..key }.to_bytes());
        }
        document.add_text(self.name, &indexed.name);
        document.add_text(self.tags, &indexed.tags);
        document.add_text(self.text, &indexed.text);
        document
    }

    /// Returns the best matches: names first, then tags, then texts.
    ///
    /// Scores are constants. Scores by word frequency would depend on other people's files.
    pub(super) fn find(
        &self,
        words: &SearchWords,
        within: &[SubtreeKey],
    ) -> tantivy::Result<Vec<SearchHit>> {
        let in_name = |word: &str| scored(starting_with(self.name, word), 4.0);
        let in_text = |word: &str| scored(exactly(Term::from_field_text(self.text, word)), 1.0);
        let mut required = Vec::new();
        required.extend(split(&words.in_name).iter().map(|word| in_name(word)));
        required.extend(split(&words.in_text).iter().map(|word| in_text(word)));
        for word in split(&words.anywhere) {
            let mut places = vec![in_name(&word), in_text(&word)];
            places.extend(words.with_tags.then(|| scored(starting_with(self.tags, &word), 2.0)));
            required.push(Box::new(BooleanQuery::union(places)));
        }
        if required.is_empty() || within.is_empty() {
            return Ok(Vec::new());
        }
        let subtrees = within.iter().map(|key| exactly(term_of(self.within, *key))).collect();
        required.push(scored(Box::new(BooleanQuery::union(subtrees)), 1.0));
        let searcher = self.reader.searcher();
        let best = TopDocs::with_limit(limits::CANDIDATES_MAX).order_by_score();
        let mut hits = Vec::new();
        for (_score, address) in searcher.search(&BooleanQuery::intersection(required), &best)? {
            hits.extend(self.hit(&searcher.doc(address)?));
        }
        Ok(hits)
    }

    fn hit(&self, document: &TantivyDocument) -> Option<SearchHit> {
        Some(SearchHit {
            key: SubtreeKey::from_bytes(document.get_first(self.key)?.as_bytes()?)?,
            version: Bytes::copy_from_slice(document.get_first(self.version)?.as_bytes()?),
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

fn split(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    analyzer().token_stream(text).process(&mut |token| words.push(token.text.clone()));
    words.sort_unstable();
    words.dedup();
    words
}

fn term_of(field: Field, key: SubtreeKey) -> Term {
    Term::from_field_bytes(field, &key.to_bytes())
}

fn exactly(term: Term) -> Box<dyn Query> {
    Box::new(TermQuery::new(term, IndexRecordOption::Basic))
}

fn starting_with(field: Field, word: &str) -> Box<dyn Query> {
    Box::new(FuzzyTermQuery::new_prefix(Term::from_field_text(field, word), 0, false))
}

fn scored(query: Box<dyn Query>, score: f32) -> Box<dyn Query> {
    Box::new(ConstScoreQuery::new(query, score))
}
