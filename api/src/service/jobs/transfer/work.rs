//! Tracks the progress of a job's current item as its bytes are streamed.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::StreamExt;
use skep_metadata::wire::meta::v1::FolderSums;
use skep_ports::ByteStream;

/// The fixed cost of an entry, so that many small files also count as much work.
const ENTRY_BYTES: u64 = 64 << 10;

/// The progress of one item, measured in bytes plus [`ENTRY_BYTES`] per entry.
#[derive(Clone, Debug, Default)]
pub(in crate::service::jobs) struct ItemProgress {
    all: Arc<AtomicU64>,
    done: Arc<AtomicU64>,
}

impl ItemProgress {
    /// Returns the total work for a folder.
    pub(in crate::service::jobs) fn of(sums: &FolderSums) -> u64 {
        sums.files
            .saturating_add(sums.folders)
            .saturating_mul(ENTRY_BYTES)
            .saturating_add(sums.bytes)
    }

    /// Starts or resumes an item.
    pub(in crate::service::jobs) fn begin(&self, all: u64, done: u64) {
        self.all.store(all, Ordering::Relaxed);
        self.done.store(done, Ordering::Relaxed);
    }

    /// Adds work that was not known at the start.
    pub(in crate::service::jobs) fn add(&self, bytes: u64) {
        self.all.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Counts a finished entry, plus any of its bytes that no stream has counted.
    pub(in crate::service::jobs) fn entry_done(&self, bytes: u64) {
        self.done.fetch_add(bytes.saturating_add(ENTRY_BYTES), Ordering::Relaxed);
    }

    /// Wraps a stream so that its bytes count as progress.
    pub(in crate::service::jobs) fn counted(&self, body: ByteStream) -> ByteStream {
        let done = Arc::clone(&self.done);
        Box::pin(body.inspect(move |piece| {
            let bytes = piece.as_ref().map_or(0, |piece| u64::try_from(piece.len()).unwrap_or(0));
            done.fetch_add(bytes, Ordering::Relaxed);
        }))
    }

    pub(in crate::service::jobs) fn done(&self) -> u64 {
        self.done.load(Ordering::Relaxed)
    }

    /// Scales `share` by the fraction of the work that is done.
    pub(in crate::service::jobs) fn part_of(&self, share: u64) -> u64 {
        let all = self.all.load(Ordering::Relaxed);
        // Retried bytes are counted twice, so cap the count at the total.
        share.saturating_mul(self.done().min(all)).checked_div(all).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures_util::{StreamExt, stream};
    use skep_metadata::wire::meta::v1::FolderSums;

    use super::{ENTRY_BYTES, ItemProgress};

    #[tokio::test]
    async fn progress_follows_the_bytes() {
        let work = ItemProgress::default();
        assert_eq!(work.part_of(1_000), 0, "nothing is known yet");
        let sums = FolderSums { bytes: 3 * ENTRY_BYTES, files: 1, ..FolderSums::default() };
        work.begin(ItemProgress::of(&sums), 0);
        let piece = Bytes::from(vec![0; usize::try_from(ENTRY_BYTES).expect("it is small")]);
        let mut body =
            work.counted(Box::pin(stream::iter([Ok(piece.clone()), Ok(piece.clone()), Ok(piece)])));
        for part in [250, 500, 750] {
            assert!(body.next().await.is_some_and(|piece| piece.is_ok()));
            assert_eq!(work.part_of(1_000), part, "within one file");
        }
        work.entry_done(0);
        assert_eq!((work.part_of(1_000), work.part_of(500)), (1_000, 500));
        work.entry_done(7);
        assert_eq!(work.part_of(1_000), 1_000, "never more than all");
    }
}
