//! Keeps the index of an earlier release answering while its successor is built.
//!
//! An index with other fields is moved aside, and never updated again. The successor reads the
//! change feed from its first moment, so it soon knows every entry that changes.
//!
//! Invariant: the former index answers only for the entries and texts that its successor lacks.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};

use skep_cipher::DiskKey;
use tantivy::directory::{Directory, MmapDirectory};
use tantivy::schema::{BytesOptions, Field, FieldEntry, NumericOptions, Schema, TextOptions};
use tantivy::{Index, Result, TantivyError};

use super::encrypted_directory::EncryptedDirectory;
use super::matching::MatchClass;
use super::{SearchHit, SearchIndex};
use crate::search::request::{SearchScope, SearchTerms};

/// The end of the name of a former index's folder.
pub(in crate::search) const FORMER_SUFFIX: &str = ".former";

/// Returns the place of the index that the one in `folder` replaces.
pub(in crate::search) fn former_folder(folder: &Path) -> PathBuf {
    let mut name = folder.as_os_str().to_owned();
    name.push(FORMER_SUFFIX);
    name.into()
}

/// The fields of an index. A former index keeps its own, and gets the missing ones as empty ones.
#[derive(Default)]
pub(super) struct IndexFields {
    entries: Vec<FieldEntry>,
    former: Option<Index>,
}

impl IndexFields {
    fn of_former(folder: &Path, key: Option<&DiskKey>) -> Result<Self> {
        let index = Index::open(directory(folder, key)?)?;
        let entries = index.schema().fields().map(|(_, entry)| entry.clone()).collect();
        Ok(Self { entries, former: Some(index) })
    }

    pub(super) fn add_bytes_field(&mut self, name: &str, how: impl Into<BytesOptions>) -> Field {
        self.add(FieldEntry::new_bytes(name.to_owned(), how.into()))
    }

    pub(super) fn add_text_field(&mut self, name: &str, how: impl Into<TextOptions>) -> Field {
        self.add(FieldEntry::new_text(name.to_owned(), how.into()))
    }

    pub(super) fn add_u64_field(&mut self, name: &str, how: impl Into<NumericOptions>) -> Field {
        self.add(FieldEntry::new_u64(name.to_owned(), how.into()))
    }

    fn add(&mut self, entry: FieldEntry) -> Field {
        let earlier = self.entries.iter().take_while(|known| known.name() != entry.name());
        let field = Field::from_field_id(earlier.map(|_| 1).sum());
        if field.field_id() as usize == self.entries.len() {
            self.entries.push(entry);
        }
        field
    }

    /// Opens or creates the files, and verifies them. Those of another release are moved aside.
    pub(super) fn open(self, folder: &Path, key: Option<&DiskKey>) -> Result<Index> {
        let mut schema = Schema::builder();
        for entry in self.entries {
            schema.add_field(entry);
        }
        let schema = schema.build();
        if let Some(index) = self.former.filter(|index| index.schema() != schema) {
            let mut metas = index.load_metas()?;
            metas.schema = schema.clone();
            index.directory().atomic_write(Path::new("meta.json"), &serde_json::to_vec(&metas)?)?;
        }
        let open = || -> Result<Index> {
            std::fs::create_dir_all(folder)?;
            Index::open_or_create(directory(folder, key)?, schema.clone())
        };
        let index = match open() {
            Err(TantivyError::SchemaError(_)) => {
                tracing::info!("the search index has another format and will be renewed");
                // If an earlier renewal is unfinished, the index that it replaces has more.
                std::fs::rename(folder, former_folder(folder))
                    .or_else(|_taken| std::fs::remove_dir_all(folder))?;
                open()?
            }
            opened => opened?,
        };
        verified(index, folder, key)
    }
}

fn verified(index: Index, folder: &Path, disk_key: Option<&DiskKey>) -> Result<Index> {
    let damaged = match disk_key {
        Some(disk_key) => EncryptedDirectory::open(folder, disk_key)?.find_damage(&index)?,
        None => index.validate_checksum()?.into_iter().min(),
    };
    match damaged {
        Some(file) => Err(TantivyError::InternalError(format!("{} is damaged", file.display()))),
        None => Ok(index),
    }
}

fn directory(folder: &Path, key: Option<&DiskKey>) -> Result<Box<dyn Directory>> {
    Ok(match key {
        Some(key) => Box::new(EncryptedDirectory::open(folder, key)?),
        None => Box::new(MmapDirectory::open(folder)?),
    })
}

impl SearchIndex {
    /// Opens or creates the index, and the one that it replaces. Verifies their checksums.
    pub(in crate::search) fn open(folder: &Path, key: Option<&DiskKey>) -> Result<Self> {
        let index = Self::with_fields(IndexFields::default(), folder, key)?;
        let aside = former_folder(folder);
        if aside.exists() {
            let fields = IndexFields::of_former(&aside, key);
            match fields.and_then(|fields| Self::with_fields(fields, &aside, key)) {
                Ok(former) => *index.former.lock()? = Some(Arc::new(former)),
                Err(error) => {
                    tracing::warn!(%error, "the former search index is unusable");
                    std::fs::remove_dir_all(aside)?;
                }
            }
        }
        Ok(index)
    }

    /// Returns the index that this one replaces, while that still answers.
    pub(in crate::search) fn former(&self) -> Option<Arc<Self>> {
        self.former.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Stops asking the former index. Returns true if there was one.
    pub(in crate::search) fn close_former(&self) -> bool {
        self.former.lock().unwrap_or_else(PoisonError::into_inner).take().is_some()
    }

    /// Like [`SearchIndex::find`], and adds the matches that only the former index knows.
    pub(in crate::search) fn find_with_former(
        &self,
        terms: &SearchTerms,
        scopes: &[SearchScope],
        count: usize,
    ) -> Result<Vec<SearchHit>> {
        let Some(former) = self.former() else { return self.find(terms, scopes, count) };
        // The former index is asked first, so that an entry which is indexed meanwhile is found.
        let mut earlier = Vec::new();
        let found = former.find(terms, scopes, count);
        let found = found.inspect_err(|error| tracing::debug!(%error, "the former index failed"));
        for hit in found.unwrap_or_default() {
            let needs_text = hit.rank.0 < MatchClass::Tag as u8;
            if self.awaits_text(hit.key)?.is_none_or(|awaits_text| awaits_text && needs_text) {
                earlier.push(hit);
            }
        }
        let mut hits = self.find(terms, scopes, count)?;
        let known: BTreeSet<_> = hits.iter().map(|hit| hit.key).collect();
        hits.extend(earlier.into_iter().filter(|hit| !known.contains(&hit.key)));
        hits.sort_by_key(|hit| Reverse(hit.rank));
        hits.truncate(count);
        Ok(hits)
    }
}
