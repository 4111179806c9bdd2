//! Appends to a file with group commit: one fdatasync covers all queued writes.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;

use bytes::Bytes;
use rustix::buffer::spare_capacity;
use rustix::io::pread;
use tokio::sync::oneshot;

/// The size at which a batch is closed.
const BATCH_BYTES_MAX: usize = 8 << 20;
/// The alignment of batches. A real store needs it so that no write touches a durable sector.
const SECTOR_BYTES: u64 = 4096;

struct QueuedAppend {
    bytes: Bytes,
    written: oneshot::Sender<u64>,
}

/// The file and the thread that writes it.
#[derive(Clone, Debug)]
pub(super) struct BatchAppender {
    queue: mpsc::Sender<QueuedAppend>,
    file: Arc<File>,
    syncs: Arc<AtomicU64>,
}

/// The state of the writer thread.
struct AppendThread {
    file: Arc<File>,
    syncs: Arc<AtomicU64>,
    offset: u64,
    /// The preallocated length at which writes wrap around, or `None` if the file grows.
    ring_bytes: Option<u64>,
}

impl BatchAppender {
    /// Creates an appender whose file grows.
    pub(super) fn growing(path: &Path) -> io::Result<Self> {
        Self::start(path, None)
    }

    /// Creates an appender that cycles through a preallocated file. This is the fastest possible
    /// log, since it never allocates blocks.
    pub(super) fn ring(path: &Path, length: u64) -> io::Result<Self> {
        Self::start(path, Some(length))
    }

    fn start(path: &Path, ring_bytes: Option<u64>) -> io::Result<Self> {
        let file = Arc::new(
            File::options().read(true).write(true).create(true).truncate(true).open(path)?,
        );
        if let Some(length) = ring_bytes {
            // Write page by page. Larger writes would create larger page cache folios, and the
            // kernel would then count each later small write as a whole folio, which inflates the
            // measured write volume.
            let zeros = vec![0; usize::try_from(SECTOR_BYTES).map_err(io::Error::other)?];
            for block in 0..length / SECTOR_BYTES {
                file.write_all_at(&zeros, block * SECTOR_BYTES)?;
            }
            file.sync_all()?;
        }
        let syncs = Arc::new(AtomicU64::new(0));
        let (queue, waiting) = mpsc::channel();
        let mut writer = AppendThread {
            file: Arc::clone(&file),
            syncs: Arc::clone(&syncs),
            offset: 0,
            ring_bytes,
        };
        std::thread::Builder::new()
            .name("appender".to_owned())
            .spawn(move || writer.run(&waiting))?;
        Ok(Self { queue, file, syncs })
    }

    /// Appends the bytes and returns their offset once they are durable.
    pub(super) async fn append(&self, bytes: Bytes) -> io::Result<u64> {
        let (written, wait) = oneshot::channel();
        let ended = || io::Error::other("the writer has ended");
        self.queue.send(QueuedAppend { bytes, written }).map_err(|_gone| ended())?;
        wait.await.map_err(|_gone| ended())
    }

    /// Reads what was written.
    pub(super) async fn read(&self, offset: u64, length: usize) -> io::Result<Bytes> {
        let file = Arc::clone(&self.file);
        let read = tokio::task::spawn_blocking(move || {
            let mut bytes = Vec::with_capacity(length);
            if pread(&file, spare_capacity(&mut bytes), offset)? != length {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            Ok(Bytes::from(bytes))
        });
        read.await.map_err(io::Error::other)?
    }

    /// Returns the number of fdatasync calls so far.
    pub(super) fn syncs(&self) -> u64 {
        self.syncs.load(Ordering::Relaxed)
    }
}

impl AppendThread {
    /// Writes batches until the queue closes. After a write error, all further appends fail.
    fn run(&mut self, waiting: &mpsc::Receiver<QueuedAppend>) {
        while let Ok(first) = waiting.recv() {
            let mut batch = vec![first];
            let mut length = batch.iter().map(|one| one.bytes.len()).sum::<usize>();
            while length < BATCH_BYTES_MAX
                && let Ok(next) = waiting.try_recv()
            {
                length += next.bytes.len();
                batch.push(next);
            }
            if self.write(batch).is_err() {
                return;
            }
        }
    }

    fn write(&mut self, batch: Vec<QueuedAppend>) -> io::Result<()> {
        self.offset = self.offset.next_multiple_of(SECTOR_BYTES);
        let length: u64 =
            batch.iter().map(|one| u64::try_from(one.bytes.len()).expect("usize fits u64")).sum();
        if self.ring_bytes.is_some_and(|ring| self.offset + length > ring) {
            self.offset = 0;
        }
        let mut places = Vec::with_capacity(batch.len());
        let mut joined = Vec::new();
        for one in &batch {
            places.push(self.offset);
            // Coalesce small batches into one write, and write large ones without copying.
            if length <= 1 << 20 {
                joined.extend_from_slice(&one.bytes);
            } else {
                self.file.write_all_at(&one.bytes, self.offset)?;
            }
            self.offset += u64::try_from(one.bytes.len()).expect("usize fits u64");
        }
        if let (Some(first), false) = (places.first(), joined.is_empty()) {
            self.file.write_all_at(&joined, *first)?;
        }
        self.file.sync_data()?;
        self.syncs.fetch_add(1, Ordering::Relaxed);
        for (one, place) in batch.into_iter().zip(places) {
            let _gone = one.written.send(place);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::BatchAppender;

    #[tokio::test]
    async fn appended_bytes_are_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let appender = BatchAppender::growing(&folder.path().join("x")).unwrap();
        for text in ["one", "another"] {
            let place = appender.append(Bytes::from(text)).await.unwrap();
            assert_eq!(appender.read(place, text.len()).await.unwrap(), text);
        }
        assert_eq!(appender.syncs(), 2);
    }

    #[tokio::test]
    async fn a_ring_does_not_grow() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("x");
        let ring = BatchAppender::ring(&path, 1 << 20).unwrap();
        for _ in 0..5 {
            ring.append(vec![7; 400_000].into()).await.unwrap();
        }
        assert_eq!(path.metadata().unwrap().len(), 1 << 20);
    }
}
