//! Limits the bytes of the uploads that one account has in flight to a folder with a quota.
//!
//! A quota counts a file only at its commit. Without this limit, many uploads that each fit into
//! the quota could fill the disks by never finishing.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::StreamExt;
use skep_metadata::wire::meta::v1::QuotaLimit;
use skep_placement::ids::RecordId;

use crate::limits;
use crate::ports::{BodyError, ByteStream};

/// An account, and the size of the quota that it writes under. The size stands for the folder,
/// which a share and its workspace name by different paths.
type QuotaWriter = (RecordId, u64);

/// The bytes that this node has received of each writer's unfinished bodies. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct ArrivingBytes(Arc<Mutex<BTreeMap<QuotaWriter, u64>>>);

/// One body's part of the count, until this is dropped.
struct ArrivingBody {
    all: ArrivingBytes,
    writer: QuotaWriter,
    bytes: u64,
}

impl ArrivingBytes {
    /// Wraps a body so that it fails while the account's other bodies exceed the smallest quota.
    pub(super) fn limit(&self, quotas: &[QuotaLimit], body: ByteStream) -> ByteStream {
        let least = quotas.iter().map(|quota| quota.bytes_max).filter(|bytes| *bytes != 0).min();
        let Some(least) = least else { return body };
        let writer = (crate::account::id(), least.max(limits::ARRIVING_BYTES_FREE));
        let mut own = ArrivingBody { all: self.clone(), writer, bytes: 0 };
        Box::pin(body.map(move |piece| {
            let piece = piece?;
            own.add(piece.len() as u64)?;
            Ok(piece)
        }))
    }
}

impl ArrivingBody {
    fn add(&mut self, bytes: u64) -> Result<(), BodyError> {
        let mut all = self.all.0.lock().unwrap_or_else(PoisonError::into_inner);
        let total = all.entry(self.writer).or_default();
        if *total - self.bytes > self.writer.1 {
            return Err(BodyError::QuotaInFlight);
        }
        *total += bytes;
        self.bytes += bytes;
        Ok(())
    }
}

impl Drop for ArrivingBody {
    fn drop(&mut self) {
        let mut all = self.all.0.lock().unwrap_or_else(PoisonError::into_inner);
        let left = all.remove(&self.writer).unwrap_or(0) - self.bytes;
        all.extend((left > 0).then_some((self.writer, left)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn unfinished_bodies_take_at_most_twice_the_quota() {
        let (all, bytes_max) = (ArrivingBytes::default(), limits::ARRIVING_BYTES_FREE);
        let piece = bytes::Bytes::from(vec![0; usize::try_from(bytes_max).expect("it fits")]);
        let begin = async |bytes_max| {
            let body = Box::pin(futures_util::stream::iter([Ok(piece.clone())]));
            let mut body = all.limit(&[QuotaLimit { bytes_max, ..QuotaLimit::default() }], body);
            body.next().await?.ok().map(|_piece| body)
        };
        let held = [begin(bytes_max).await, begin(bytes_max).await];
        assert!(held.iter().all(Option::is_some) && begin(bytes_max).await.is_none());
        assert!(begin(0).await.is_some(), "a folder without a quota has no limit");
        drop(held);
        assert!(begin(bytes_max).await.is_some());
        assert!(all.0.lock().expect("nothing has panicked").is_empty());
    }
}
