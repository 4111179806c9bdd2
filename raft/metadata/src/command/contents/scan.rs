//! Records the scan that queues a datasource's chunks after the topology has changed.
//!
//! Invariant: when a scan is complete, every chunk that does not fit its topology is in the repair
//! queue. The pages follow each other without a gap. If a chunk is recorded in the range that the
//! scan has already passed, [`repair_queue::put_placed`] checks it instead.

use skep_placement::ids::ChunkId;

use crate::keys::ChunkKey;
use crate::state::contents::{chunk, repair_queue};
use crate::state::limits;
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{BeginScan, ContinueScan, Done, RejectionCode, ScanFinding};

/// Starts the scan for a newer topology.
pub(crate) fn begin(transaction: &mut Transaction<'_>, command: &BeginScan) -> Result<Done, Stop> {
    transaction.count(|totals| {
        if command.topology > totals.topology {
            (totals.topology, totals.scanned_until) = (command.topology, None);
        }
        Ok(())
    })?;
    Ok(Done::default())
}

/// Records the next page of the scan.
pub(crate) fn advance(
    transaction: &mut Transaction<'_>,
    command: &ContinueScan,
) -> Result<Done, Stop> {
    if command.findings.len() > limits::INSTANCES_NAMED_MAX {
        return Err(invalid("the command lists too many chunks"));
    }
    let totals = transaction.totals();
    if (totals.topology, totals.scanned_until) != (command.topology, command.after)
        || totals.scanned_topology == command.topology
    {
        return Err(refuse(RejectionCode::Stale, "the scan does not stand at this page"));
    }
    for finding in &command.findings {
        note(transaction, command.topology, finding)?;
    }
    transaction.count(|totals| {
        totals.scanned_until = command.last;
        if command.last.is_none() {
            totals.scanned_topology = command.topology;
        }
        Ok(())
    })?;
    Ok(Done::default())
}

fn note(
    transaction: &mut Transaction<'_>,
    topology: u64,
    finding: &ScanFinding,
) -> Result<(), Stop> {
    let chunk = ChunkId(chunk::instance_id(finding.chunk.as_ref(), "chunk id", 0)?);
    let Some(mut record) = transaction.get(&ChunkKey { chunk })? else { return Ok(()) };
    if (record.instance, record.revision) == (finding.instance, finding.revision) {
        chunk::check_missing(finding.gone, chunk::code(record.code.as_ref(), 0)?, 0)?;
        record.missing |= finding.gone;
        (record.away, record.below_profile) = (finding.away, finding.below_profile);
        record.harmless = finding.harmless;
        record.topology = topology;
    } else {
        repair_queue::doubt(&mut record);
    }
    Ok(repair_queue::put(transaction, chunk, &record)?)
}
