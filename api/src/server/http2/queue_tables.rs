//! Charges a peer for the tables in which the HTTP/2 library queues a connection's frames and
//! streams. An entry is far larger than a small frame, and the tables never shrink. An open request
//! or a field in the compression table can also keep the buffers of earlier heads alive.
//!
//! Invariant: the largest size that the tables may have reached stays charged until the connection
//! closes. It is charged before the library sees the frames. A frame that no request reads counts
//! as queued forever, so the estimate can only be too high.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use skep_admission::budget::{Budget, BudgetPermit, network_of};
use skep_admission::client_connection::ClientConnection;

use crate::server::activity::Activity;

/// The estimated memory for one queued DATA frame.
const FRAME_BYTES: usize = 288;
/// The estimated memory for one open stream, with its entries for the heads and the response.
const STREAM_BYTES: usize = 2_048;
/// The size of the buffers for each byte that the decoder of heads has read.
const BUFFER_FACTOR: usize = 3;
/// The size of a head whose buffers are covered by the charge for its request.
const BLOCK_BYTES_FREE: usize = 8 * 1024;
/// The size that is not charged, because the limit on connections already bounds it.
const BYTES_FREE: usize = 32 * 1024;
/// The numbers of entries that flow control and the library's own limits keep the tables below.
const ENTRIES_MAX: TableEntries = TableEntries { frames: 8_192, streams: 256 };
/// The estimate beyond which the connection is closed. No ordinary client gets there.
const BYTES_MAX: usize = 4 << 20;

/// A number of entries in the tables.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::server) struct TableEntries {
    /// The DATA frames that are not empty.
    pub(in crate::server) frames: usize,
    pub(in crate::server) streams: usize,
}

/// Everything that a client has ever sent on a connection, as far as the library may keep it.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::server) struct Arrivals {
    pub(in crate::server) entries: TableEntries,
    /// The size of the largest header block.
    pub(in crate::server) block_bytes_max: usize,
    /// The bytes up to the last block that added to the compression table. The server asks clients
    /// to turn that table off, so normally these are only their first requests.
    pub(in crate::server) indexed_bytes: usize,
}

/// The charge of one connection.
pub(in crate::server) struct QueueTables {
    budget: Budget<IpAddr>,
    network: IpAddr,
    client: ClientConnection,
    activity: Arc<Activity>,
    /// The largest estimate so far, rounded up as the tables grow. It doubles with each permit.
    peak_bytes: usize,
    permits: Vec<BudgetPermit<IpAddr>>,
}

impl QueueTables {
    pub(in crate::server) fn new(
        budget: Budget<IpAddr>,
        peer: IpAddr,
        client: ClientConnection,
        activity: Arc<Activity>,
    ) -> Self {
        let network = network_of(peer);
        Self { budget, network, client, activity, peak_bytes: BYTES_FREE, permits: Vec::new() }
    }

    /// Raises the charge if necessary.
    pub(in crate::server) fn charge(&mut self, arrived: Arrivals) -> io::Result<()> {
        let (entries, left) = (arrived.entries, self.activity.left_tables());
        let frames = entries.frames.saturating_sub(left.frames).min(ENTRIES_MAX.frames);
        let streams = entries.streams.saturating_sub(left.streams).min(ENTRIES_MAX.streams);
        let head_bytes = BUFFER_FACTOR * arrived.block_bytes_max.saturating_sub(BLOCK_BYTES_FREE);
        let bytes = (frames * FRAME_BYTES + streams * (STREAM_BYTES + head_bytes))
            .saturating_add(arrived.indexed_bytes.saturating_mul(BUFFER_FACTOR));
        if bytes > BYTES_MAX {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        while bytes > self.peak_bytes {
            let permit = self.budget.try_take_or_reclaim(&self.network, self.peak_bytes);
            let permit = permit.ok_or(io::ErrorKind::OutOfMemory)?;
            self.permits.push(permit.lent_to(Some(&self.client)));
            self.peak_bytes *= 2;
        }
        Ok(())
    }
}
