//! Limits the bytes of the uploads that one account has in flight to a folder with a quota.
//!
//! A quota counts a file only at its commit. Without this limit, many uploads that each fit into
//! the quota could fill the disks by never finishing.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::StreamExt;
use skep_admission::Limit;
use skep_metadata::wire::meta::v1::QuotaLimit;
use skep_placement::ids::RecordId;
use skep_ports::{BodyError, ByteStream};

use crate::limits;

/// An account, and the base and names of the path of a folder with a quota.
type QuotaWriter = (RecordId, Bytes, Vec<String>);

/// The bytes that this node has received of each writer's unfinished bodies. Clones share them.
#[derive(Clone, Debug, Default)]
pub(in crate::service) struct ArrivingBytes(Arc<Mutex<BTreeMap<QuotaWriter, u64>>>);

/// One body's part of the count, until this is dropped.
struct ArrivingBody {
    all: ArrivingBytes,
    writer: QuotaWriter,
    bytes: u64,
    others_bytes_max: u64,
}

impl ArrivingBytes {
    /// Wraps a body so that it fails while the account's other bodies exceed one of the quotas.
    pub(in crate::service) fn limit(
        &self,
        quotas: Vec<QuotaLimit>,
        body: ByteStream,
    ) -> ByteStream {
        let mut of_folders = BTreeMap::new();
        for quota in quotas.into_iter().filter(|quota| quota.bytes_max != 0) {
            let folder = quota.root.unwrap_or_default();
            let writer = (crate::request::account::id(), folder.base, folder.names);
            let least = of_folders.entry(writer).or_insert(u64::MAX);
            *least = quota.bytes_max.max(limits::ARRIVING_BYTES_FREE).min(*least);
        }
        of_folders.into_iter().fold(body, |body, (writer, others_bytes_max)| {
            ArrivingBody { all: self.clone(), writer, bytes: 0, others_bytes_max }.wrap(body)
        })
    }
}

impl ArrivingBody {
    fn wrap(mut self, body: ByteStream) -> ByteStream {
        Box::pin(body.map(move |piece| {
            let piece = piece?;
            self.add(piece.len() as u64)?;
            Ok(piece)
        }))
    }

    fn add(&mut self, bytes: u64) -> Result<(), BodyError> {
        let mut all = self.all.0.lock().unwrap_or_else(PoisonError::into_inner);
        let total = all.entry(self.writer.clone()).or_default();
        if *total - self.bytes > self.others_bytes_max {
            Limit::ArrivingBytes.count_refusal();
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
        all.extend((left > 0).then(|| (self.writer.clone(), left)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn unfinished_bodies_take_at_most_twice_the_quota() {
        let (all, bytes_max) = (ArrivingBytes::default(), limits::ARRIVING_BYTES_FREE);
        let piece = Bytes::from(vec![0; usize::try_from(bytes_max).expect("it fits")]);
        let begin = async |bytes_max| {
            let body = Box::pin(futures_util::stream::iter([Ok(piece.clone())]));
            let mut body = all.limit(vec![QuotaLimit { bytes_max, ..QuotaLimit::default() }], body);
            body.next().await?.ok().map(|_piece| body)
        };
        let held = [begin(bytes_max).await, begin(bytes_max).await];
        assert!(held.iter().all(Option::is_some) && begin(bytes_max + 1).await.is_none());
        assert!(begin(0).await.is_some(), "a folder without a quota has no limit");
        drop(held);
        assert!(begin(bytes_max).await.is_some());
        assert!(all.0.lock().expect("nothing has panicked").is_empty());
    }
}
