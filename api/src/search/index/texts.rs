//! Puts texts into the index, and reads them back.
//!
//! A long text is split, so that a search never has to unpack or cache more than one piece. The
//! entry's own document has all words, but stores only the first piece. Each further one is stored
//! in a document that has the same key and lies in no subtree, so that it matches no search.
//!
//! Invariant: an entry's documents are added together, so they lie in one segment, in their order.

use serde::{Deserialize, Serialize};
use tantivy::collector::DocSetCollector;
use tantivy::query::TermQuery;
use tantivy::schema::IndexRecordOption::Basic;
use tantivy::schema::Value;
use tantivy::{DocAddress, Result, Searcher, TantivyDocument, Term};

use super::{IndexedEntry, SearchIndex, SubtreeKey, term_of};
use crate::search::limits;
use crate::search::text::DueTexts;

/// The index term that flags a document with a further piece of a text.
const PIECE: &str = "piece";

/// The point at which the index leaves off in a file's text.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct TextEnd {
    /// The length of the indexed text.
    pub(crate) bytes: u64,
    pub(crate) last_words: String,
    /// True if more will be indexed once there is room.
    pub(crate) lacks_room: bool,
}

impl TextEnd {
    fn of(entry: &IndexedEntry) -> Self {
        let text = entry.text.as_str();
        let start = word_edge(text, text.len().saturating_sub(limits::LAST_WORDS_BYTES));
        Self {
            bytes: text.len() as u64,
            last_words: text[start..].split_whitespace().collect::<Vec<_>>().join(" "),
            lacks_room: entry.text_due == Some(DueTexts::WITH_ROOM),
        }
    }
}

/// Returns the last end of a word at or shortly before `at`.
fn word_edge(text: &str, at: usize) -> usize {
    if at >= text.len() {
        return text.len();
    }
    let at = text.floor_char_boundary(at);
    let start = text.floor_char_boundary(at.saturating_sub(limits::WORDS_BYTES_MAX));
    let is_gap = |letter: char| letter.is_whitespace() || letter.is_ascii_punctuation();
    text[start..at].rfind(is_gap).map_or(at, |gap| start + gap)
}

/// Splits a text. The pieces overlap, so that each phrase lies wholly in one of them.
fn pieces(text: &str) -> impl Iterator<Item = &str> {
    (0..text.len()).step_by(limits::TEXT_PIECE_BYTES).map(move |start| {
        let end = start + limits::TEXT_PIECE_BYTES + limits::TEXT_OVERLAP_BYTES;
        &text[word_edge(text, start)..word_edge(text, end)]
    })
}

impl SearchIndex {
    /// Returns an entry's own document with its text, and then those of the further pieces.
    pub(super) fn documents(&self, entry: &IndexedEntry) -> Result<Vec<TantivyDocument>> {
        let key = entry.hit.key;
        let mut all = vec![self.document(entry)];
        all[0].add_text(self.text_starts, &entry.text);
        if entry.is_cut {
            all[0].add_bytes(self.text_end, &serde_json::to_vec(&TextEnd::of(entry))?);
        }
        for (number, piece) in pieces(&entry.text).enumerate() {
            all[0].add_text(self.text, piece);
            if number > 0 {
                let mut further = TantivyDocument::new();
                further.add_bytes(self.key, &key.to_bytes());
                for &above in &entry.hit.chain {
                    let subtree = SubtreeKey { entry: above, ..key };
                    further.add_bytes(self.pieces_within, &subtree.to_bytes());
                }
                further.add_text(self.marks, PIECE);
                // Columns without gaps are read faster.
                further.add_u64(self.mtime, entry.mtime);
                further.add_u64(self.stored_at, entry.stored_at);
                for column in [self.size, self.text_due, self.account] {
                    further.add_u64(column, 0);
                }
                all.push(further);
            }
            all[number].add_text(self.text_piece, piece);
        }
        Ok(all)
    }

    /// Returns the number of documents with further pieces, including deleted ones.
    pub(super) fn stored_pieces(&self, searcher: &Searcher) -> u64 {
        searcher.doc_freq(&Term::from_field_text(self.marks, PIECE)).unwrap_or(0)
    }

    /// Returns the addresses of an entry's documents, in their order.
    fn addresses(&self, searcher: &Searcher, key: SubtreeKey) -> Result<Vec<DocAddress>> {
        let query = TermQuery::new(term_of(self.key, key), Basic);
        let mut all = Vec::from_iter(searcher.search(&query, &DocSetCollector)?);
        all.sort_unstable();
        Ok(all)
    }

    fn has_version(&self, document: &TantivyDocument, version: &[u8]) -> bool {
        document.get_first(self.version).and_then(|value| value.as_bytes()) == Some(version)
    }

    /// Returns the first thing that `find` finds in a piece of this version's text.
    pub(in crate::search) fn find_in_text<T>(
        &self,
        key: SubtreeKey,
        version: &[u8],
        find: &dyn Fn(&str) -> Option<T>,
    ) -> Result<Option<T>> {
        let searcher = self.reader.searcher();
        for (number, address) in self.addresses(&searcher, key)?.into_iter().enumerate() {
            let document: TantivyDocument = searcher.doc(address)?;
            if number == 0 && !self.has_version(&document, version) {
                break;
            }
            let piece = document.get_first(self.text_piece).and_then(|value| value.as_str());
            if let Some(found) = piece.and_then(find) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Returns `None` unless the index has only the beginning of this version's text.
    pub(in crate::search) fn text_end(
        &self,
        key: SubtreeKey,
        version: &[u8],
    ) -> Result<Option<TextEnd>> {
        let searcher = self.reader.searcher();
        let Some(own) = self.addresses(&searcher, key)?.into_iter().next() else { return Ok(None) };
        let document: TantivyDocument = searcher.doc(own)?;
        let end = document.get_first(self.text_end).and_then(|value| value.as_bytes());
        let end = end.filter(|_| self.has_version(&document, version));
        Ok(end.map(serde_json::from_slice).transpose()?)
    }
}
