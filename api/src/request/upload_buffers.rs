//! Charges an upload for the buffers between its connection and the chunk that it fills. The chunk
//! itself is charged by the node.
//!
//! Invariants:
//! - No byte of a file is read before its upload has been charged.
//! - Each account can run one upload outside the budget, so stalled uploads of others cannot stop
//!   it. So can its other addresses while spare slots last, because the visitors of an owner's
//!   links share an account without knowing each other.

use std::net::IpAddr;

use axum::body::{Body, HttpBody};
use futures_util::StreamExt;
use skep_admission::Limit;
use skep_admission::budget::{Budget, network_of};
use skep_admission::fair_queue::{FairQueue, Turn};
use skep_placement::ids::RecordId;
use skep_ports::ByteStream;
use skep_ports::error_code::Failure;
use tokio::time::timeout;

use crate::limits;
use crate::request::account;
use crate::request::body::{Leftover, streamed};

/// The most memory that the buffers of a short upload take for each byte of its body.
const COPIES: usize = 4;

/// The memory for the buffers of all uploads on a node.
#[derive(Debug)]
pub(crate) struct UploadBuffers {
    shared: Budget<RecordId>,
    /// The one upload of each account and network that may run outside the budget.
    outside: FairQueue<(RecordId, IpAddr)>,
    own: FairQueue<RecordId>,
    spare: FairQueue<(RecordId, IpAddr)>,
}

impl UploadBuffers {
    pub(crate) fn new(total_bytes: usize) -> Self {
        Self {
            shared: Budget::new(total_bytes, 0),
            outside: FairQueue::per_holder(Limit::UploadBuffers),
            own: FairQueue::per_holder(Limit::UploadBuffers),
            spare: FairQueue::new(Limit::UploadBuffers, limits::UPLOADS_SPARE),
        }
    }

    /// Charges the current account up to `bytes_max` bytes, until both results are dropped. This
    /// may wait, so the caller needs a fresh deadline afterwards.
    ///
    /// # Errors
    /// `TooBusy` if no room comes free in time.
    pub(crate) async fn open(
        &self,
        body: Body,
        remote: IpAddr,
        bytes_max: usize,
    ) -> Result<(ByteStream, Leftover), Failure> {
        let length = body.size_hint().upper().and_then(|length| usize::try_from(length).ok());
        let bytes = length.unwrap_or(usize::MAX).saturating_mul(COPIES).min(bytes_max);
        let (account, wait) = (account::id(), limits::BODY_MEMORY_WAIT);
        let room = async {
            tokio::select! {
                biased;
                Some(permit) = self.shared.take(&account, bytes, wait) => (Some(permit), None),
                turns = self.wait_outside(account, network_of(remote)) => (None, Some(turns)),
            }
        };
        let Ok(room) = Box::pin(timeout(wait, room)).await else {
            let (_unread, leftover) = Leftover::split(streamed(body));
            leftover.discard().await;
            let why = "too many uploads are in progress; try again";
            return Err(Failure::overloaded(Limit::UploadBuffers, why));
        };
        let charged = streamed(body).inspect(move |_piece| {
            let _held = &room;
        });
        Ok(Leftover::split(Box::pin(charged)))
    }

    async fn wait_outside(&self, account: RecordId, network: IpAddr) -> [Turn; 2] {
        let first = self.outside.wait((account, network)).await;
        tokio::select! {
            biased;
            own = self.own.wait(account) => [first, own],
            spare = self.spare.wait((account, network)) => [first, spare],
        }
    }
}
