//! Checks the repair queue and the surplus list against the chunk records.

use skep_placement::ids::ChunkId;

use super::{InvariantChecker, count};
use crate::keys::{DamagedKey, RepairKey, SurplusKey, TotalsKey};
use crate::state::contents::{chunk, repair_queue};
use crate::state::read;
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::ChunkRecord;

impl InvariantChecker<'_> {
    /// Checks the rows that belong to one chunk.
    pub(super) fn queued(
        &mut self,
        chunk: ChunkId,
        record: &ChunkRecord,
    ) -> Result<(), StateError> {
        let (wanted, row) =
            (repair_queue::row_of(record), read::get(self.state, &RepairKey { chunk })?);
        self.ensure(wanted == row, || {
            let (wants, queued) = (wanted.is_some(), row.is_some());
            format!("chunk {chunk} wants repair: {wants}, is queued: {queued}, as {row:?}")
        });
        if let Some(row) = row {
            repair_queue::count(&mut self.totals, row);
        }
        if let Some(spare) = wanted.and_then(|row| row.spare) {
            let is_listed = read::get(self.state, &DamagedKey { spare, chunk })?.is_some();
            self.ensure(is_listed, || format!("chunk {chunk} is not listed as damaged"));
        }
        let instance = chunk::stored_instance(record)?;
        for row in read::rows::<SurplusKey>(self.state, &[&instance], Direction::Forward) {
            let (key, surplus) = row?;
            let is_named =
                (0..).zip(record.device_ids()).any(|named| named == (key.shard, key.device));
            self.ensure(surplus.index + u64::from(is_named) <= record.revision, || {
                format!("chunk {chunk} may depend on the surplus copy {surplus:?}")
            });
        }
        Ok(())
    }

    /// Counts the rows of all chunks.
    pub(super) fn moves(&mut self) -> Result<(), StateError> {
        let (listed, known) = (count(self.all::<DamagedKey>()?.len()), self.totals.damaged_chunks);
        self.ensure(listed == known, || {
            format!("{listed} chunks are listed as damaged, {known} are")
        });
        for (_, surplus) in self.all::<SurplusKey>()? {
            self.totals.surplus_copies += 1;
            self.totals.surplus_bytes += surplus.bytes;
        }
        // The progress of background work cannot be recomputed.
        let stored = read::get(self.state, &TotalsKey {})?.unwrap_or_default();
        self.totals.repaired_bytes = stored.repaired_bytes;
        self.totals.moved_bytes = stored.moved_bytes;
        self.totals.topology = stored.topology;
        self.totals.scanned_topology = stored.scanned_topology;
        self.totals.scanned_until = stored.scanned_until;
        Ok(())
    }
}
