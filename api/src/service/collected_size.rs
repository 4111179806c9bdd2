//! Limits the memory that one request uses for results that are not streamed. A limit on their
//! number is not enough, because an entry can have large notes and a long path.

use skep_metadata::query::path_bytes;
use skep_metadata::wire::meta::v1::Entry;

use crate::error_code::{ErrorCode, Failure};
use crate::limits;

/// The estimated size of the results that a request has collected so far.
#[derive(Debug, Default)]
pub(crate) struct CollectedSize {
    bytes: usize,
}

impl CollectedSize {
    /// Counts an entry with its notes and its path.
    pub(crate) fn add_entry(&mut self, entry: &Entry, path: &[String]) -> Result<(), Failure> {
        let notes = entry
            .meta
            .iter()
            .map(|note| size_of_val(note) + note.namespace.len() + note.json.len());
        self.add(size_of::<Entry>() + entry.name.len() + path_bytes(path) + notes.sum::<usize>())
    }

    /// Counts more bytes, and fails if the total exceeds the limit.
    pub(crate) fn add(&mut self, bytes: usize) -> Result<(), Failure> {
        self.bytes += bytes;
        if self.bytes <= limits::COLLECTED_BYTES {
            return Ok(());
        }
        let why = format!(
            "the selected entries have more than {} bytes of metadata; select fewer at a time",
            limits::COLLECTED_BYTES
        );
        Err(Failure::new(ErrorCode::TooLarge, why))
    }
}
