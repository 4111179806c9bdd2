//! Verifies the checksums in some files of a checkpoint, without reading the others.
//!
//! Comparing a copy with its source would miss damage in the source. The bindings cannot open a
//! single table, so RocksDB's repair makes a database of just those tables, which is then read.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use rocksdb::{DB, LiveFile, ReadOptions};
use skep_metadata::store::{Family, StateError};

use super::{RocksShared, RocksStore, failed};

impl RocksStore {
    /// Reads the rows in these files of a read-only store. Blocks.
    pub(crate) fn verify_files(
        &self,
        shared: &RocksShared,
        files: &BTreeSet<PathBuf>,
        scratch: &Path,
        is_stopping: &dyn Fn() -> bool,
    ) -> Result<(), StateError> {
        let mut linked = 0;
        for table in self.db.live_files().map_err(failed)? {
            let name = table.name.trim_start_matches('/');
            let path = self.db.path().join(name);
            if !files.contains(&path) {
                continue;
            }
            // These tables need their blob files. Only new tables refer to a new one, and their
            // keys ascend, so their range usually holds few other rows.
            if table.column_family_name == Family::Inline.name() {
                read(&self.db, Family::Inline.name(), Some(&table), is_stopping)?;
            } else {
                fs::hard_link(path, scratch.join(name)).map_err(unverified)?;
                linked += 1;
            }
        }
        if linked == 0 {
            return Ok(());
        }
        let options = shared.database_options()?;
        DB::repair(&options, scratch).map_err(failed)?;
        let families = DB::list_cf(&options, scratch).map_err(failed)?;
        let part =
            DB::open_cf_for_read_only(&options, scratch, &families, false).map_err(failed)?;
        if part.live_files().map_err(failed)?.len() != linked {
            return Err(unverified("the repair has left out a table that it cannot read"));
        }
        families.iter().try_for_each(|family| read(&part, family, None, is_stopping))
    }
}

/// Reads the rows of a family, or only those in the range of one of its tables.
fn read(
    db: &DB,
    family: &str,
    table: Option<&LiveFile>,
    is_stopping: &dyn Fn() -> bool,
) -> Result<(), StateError> {
    let family = db.cf_handle(family).ok_or_else(|| unverified("a family is missing"))?;
    let mut options = ReadOptions::default();
    options.fill_cache(false);
    if let Some(LiveFile { start_key: Some(first), end_key: Some(last), .. }) = table {
        options.set_iterate_lower_bound(first.as_slice());
        options.set_iterate_upper_bound([last.as_slice(), &[0]].concat());
    }
    let mut rows = db.raw_iterator_cf_opt(family, options);
    rows.seek_to_first();
    while rows.valid() {
        if is_stopping() {
            return Err(unverified("this node is shutting down"));
        }
        rows.next();
    }
    rows.status().map_err(failed)
}

fn unverified(cause: impl std::fmt::Display) -> StateError {
    StateError::Storage { detail: cause.to_string() }
}
