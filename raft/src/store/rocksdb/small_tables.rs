//! Merges runs of small tables of inline contents, with their blob files.
//!
//! Their keys ascend, so RocksDB moves each flushed table down as it is. Every checkpoint of a
//! quiet store would leave two tiny files behind.

use rocksdb::{BottommostLevelCompaction, CompactOptions, LiveFile};
use skep_metadata::store::{Family, StateError};

use super::{BLOB_AGE_CUTOFF, RocksStore, failed, handle};

/// The number of rows from which a table is left alone.
const SMALL_ROWS: u64 = 2_048;
/// The number of tables that are worth a merge.
const RUN_TABLES_MIN: usize = 8;
/// The most tables in one merge.
const RUN_TABLES_MAX: usize = 256;
/// The most rows in one merge.
const RUN_ROWS_MAX: u64 = SMALL_ROWS * RUN_TABLES_MIN as u64;
/// The least size of a row, for the tables whose rows RocksDB has not counted yet.
const ROW_BYTES_MIN: u64 = 8;

/// The keys of a table, or of several that overlap.
#[derive(Debug)]
struct TableSpan {
    first: Vec<u8>,
    last: Vec<u8>,
    rows: u64,
    /// True if a table is in level 0, which RocksDB compacts by itself.
    is_fresh: bool,
}

impl RocksStore {
    /// Merges one run, and returns true if that has left fewer tables. Blocks.
    pub(crate) fn merge_small_tables(&self) -> Result<bool, StateError> {
        if self.has_buffered_deletions()? || small_run(&self.spans()?).is_none() {
            return Ok(false);
        }
        let family = handle(&self.db, Family::Inline)?;
        let set = |cutoff: f64, is_manual: &str| {
            let cutoff = cutoff.to_string();
            let options = [
                ("blob_garbage_collection_age_cutoff", cutoff.as_str()),
                ("disable_auto_compactions", is_manual),
            ];
            self.db.set_options_cf(family, &options).map_err(failed)
        };
        // The bindings cannot set the cutoff for one compaction, so no other may start meanwhile.
        let merged = set(1.0, "true").and_then(|()| self.compact_small_run());
        set(BLOB_AGE_CUTOFF, "false").and(merged)
    }

    fn compact_small_run(&self) -> Result<bool, StateError> {
        let spans = self.spans()?;
        let Some(run @ [first, .., last]) = small_run(&spans) else { return Ok(false) };
        if self.has_buffered_deletions()? {
            return Ok(false);
        }
        let mut options = CompactOptions::default();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
        let family = handle(&self.db, Family::Inline)?;
        self.db.compact_range_cf_opt(family, Some(&first.first), Some(&last.last), &options);
        // The call reports no failure.
        let is_inside = |span: &&TableSpan| span.first >= first.first && span.last <= last.last;
        Ok(self.spans()?.iter().filter(is_inside).count() < run.len())
    }

    /// Returns true if a merge could flush deletions, and so take in every table between them.
    fn has_buffered_deletions(&self) -> Result<bool, StateError> {
        let family = handle(&self.db, Family::Inline)?;
        let count =
            |property: &str| self.db.property_int_value_cf(family, property).map_err(failed);
        Ok(count("rocksdb.num-deletes-active-mem-table")? != Some(0)
            || count("rocksdb.num-deletes-imm-mem-tables")? != Some(0))
    }

    /// Returns disjoint spans in the order of their keys.
    fn spans(&self) -> Result<Vec<TableSpan>, StateError> {
        let mut tables = self.db.live_files().map_err(failed)?;
        tables.retain(|table| table.column_family_name == Family::Inline.name());
        tables.sort_by(|one, other| one.start_key.cmp(&other.start_key));
        let mut spans: Vec<TableSpan> = Vec::new();
        for next in tables.into_iter().map(span_of) {
            match spans.last_mut().filter(|span| next.first <= span.last) {
                Some(span) => {
                    span.last = std::mem::take(&mut span.last).max(next.last);
                    span.rows += next.rows;
                    span.is_fresh |= next.is_fresh;
                }
                None => spans.push(next),
            }
        }
        Ok(spans)
    }
}

fn span_of(table: LiveFile) -> TableSpan {
    let estimate = table.size as u64 / ROW_BYTES_MIN;
    TableSpan {
        first: table.start_key.unwrap_or_default(),
        last: table.end_key.unwrap_or_default(),
        rows: if table.num_entries > 0 { table.num_entries } else { estimate },
        is_fresh: table.level == 0,
    }
}

/// Returns the first run that is worth a merge. Its first table must at least double, so that a
/// row is rewritten only a few times.
fn small_run(spans: &[TableSpan]) -> Option<&[TableSpan]> {
    (0..spans.len()).find_map(|start| {
        let mut rows = 0;
        let fits = |span: &&TableSpan| {
            rows += span.rows;
            !span.is_fresh && span.rows < SMALL_ROWS && rows <= RUN_ROWS_MAX
        };
        let count = spans[start..].iter().take(RUN_TABLES_MAX).take_while(fits).count();
        let run = &spans[start..start + count];
        let total: u64 = run.iter().map(|span| span.rows).sum();
        (count >= RUN_TABLES_MIN && total >= 2 * spans[start].rows).then_some(run)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(parts: &[&[u64]]) -> Vec<u64> {
        let span = |rows| TableSpan { first: Vec::new(), last: Vec::new(), rows, is_fresh: false };
        let spans: Vec<TableSpan> = parts.concat().into_iter().map(span).collect();
        small_run(&spans).unwrap_or_default().iter().map(|span| span.rows).collect()
    }

    #[test]
    fn a_merge_is_bounded_and_spares_larger_tables() {
        assert!(chosen(&[&[1; 7], &[SMALL_ROWS], &[1; 7]]).is_empty());
        assert_eq!(chosen(&[&[100], &[1; 8]]), [1; 8]);
        assert_eq!(chosen(&[&[SMALL_ROWS - 1; 20]]).len(), RUN_TABLES_MIN);
        assert_eq!(chosen(&[&[1; 1_000]]).len(), RUN_TABLES_MAX);
    }
}
