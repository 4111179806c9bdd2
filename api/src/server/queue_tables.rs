//! Charges a peer for the tables in which the HTTP/2 library queues a connection's frames and
//! streams. An entry is far larger than a small frame, and the tables never shrink.
//!
//! Invariant: the largest size that the tables may have reached stays charged until the connection
//! closes. It is charged before the library sees the frames. A frame that no request reads counts
//! as queued forever, so the estimate can only be too high.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use super::activity::Activity;
use crate::budget::{Budget, BudgetPermit, network_of};
use crate::client_connection::ClientConnection;

/// The estimated memory for one queued DATA frame.
const FRAME_BYTES: usize = 288;
/// The estimated memory for one open stream, with its entries for the heads and the response.
const STREAM_BYTES: usize = 1_280;
/// The size that is not charged, because the limit on connections already bounds it.
const BYTES_FREE: usize = 32 * 1024;
/// The size that flow control and the library's own limit on small frames keep the tables below.
const BYTES_MAX: usize = 4 << 20;

/// A number of entries in the tables.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct TableEntries {
    /// The DATA frames that are not empty.
    pub(super) frames: usize,
    pub(super) streams: usize,
}

/// The charge of one connection.
pub(super) struct QueueTables {
    budget: Budget<IpAddr>,
    network: IpAddr,
    client: ClientConnection,
    activity: Arc<Activity>,
    /// The largest estimate so far, rounded up as the tables grow.
    peak_bytes: usize,
    permit: Option<BudgetPermit<IpAddr>>,
}

impl QueueTables {
    pub(super) fn new(
        budget: Budget<IpAddr>,
        peer: IpAddr,
        client: ClientConnection,
        activity: Arc<Activity>,
    ) -> Self {
        let network = network_of(peer);
        Self { budget, network, client, activity, peak_bytes: BYTES_FREE, permit: None }
    }

    /// Raises the charge if necessary, given all entries that have ever arrived.
    pub(super) fn charge(&mut self, arrived: TableEntries) -> io::Result<()> {
        let left = self.activity.left_tables();
        let bytes = arrived.frames.saturating_sub(left.frames) * FRAME_BYTES
            + arrived.streams.saturating_sub(left.streams) * STREAM_BYTES;
        if bytes.min(BYTES_MAX) > self.peak_bytes {
            (self.peak_bytes, self.permit) = (bytes.next_power_of_two().min(BYTES_MAX), None);
            let permit = self.budget.try_take_or_reclaim(&self.network, self.peak_bytes);
            let permit = permit.ok_or(io::ErrorKind::OutOfMemory)?;
            self.permit = Some(permit.lent_to(Some(&self.client)));
        }
        Ok(())
    }
}
