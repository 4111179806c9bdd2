//! The file system interface of the log, which lets a simulator run the real code.
//!
//! The folder has no subfolders. The guarantees are those of POSIX: a write is readable immediately
//! but durable only after [`LogFile::sync_data`], a change to the folder is durable only after
//! [`LogFiles::sync_folder`], and a rename is atomic.

use std::any::Any;
use std::fmt;
use std::io;
use std::sync::Arc;

use skep_cipher::DiskKey;

use super::end_mark::LogEnd;

/// One folder of files.
pub trait LogFiles: fmt::Debug + Send + Sync {
    /// Returns the folder's name for use in messages.
    fn folder(&self) -> String;

    /// Locks the folder exclusively until the returned guard is dropped.
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] if another process holds the lock.
    fn lock(&self) -> io::Result<Box<dyn Any + Send + Sync>>;

    /// Returns the device's sector size in bytes, its unit of atomic writes.
    fn sector_bytes(&self) -> u32;

    /// Returns the key that encrypts the records in this folder.
    fn disk_key(&self) -> Option<DiskKey> {
        None
    }

    /// Lists the names of all files.
    ///
    /// # Errors
    /// Any I/O error.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Creates a file for reading and writing, truncating it if it exists.
    ///
    /// # Errors
    /// Any I/O error.
    fn create(&self, name: &str) -> io::Result<Arc<dyn LogFile>>;

    /// Opens a file for reading.
    ///
    /// # Errors
    /// Any I/O error.
    fn open(&self, name: &str) -> io::Result<Arc<dyn LogFile>>;

    /// Renames a file.
    ///
    /// # Errors
    /// Any I/O error.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Unlinks a file. Open handles remain readable.
    ///
    /// # Errors
    /// Any I/O error.
    fn unlink(&self, name: &str) -> io::Result<()>;

    /// Makes all creations, renames and unlinks durable.
    ///
    /// # Errors
    /// Any I/O error. It is then unknown which changes are durable.
    fn sync_folder(&self) -> io::Result<()>;

    /// Durably stores the newest segment's number in a separate file, so that recovery notices if
    /// that segment goes missing. The segment must already be durable.
    ///
    /// # Errors
    /// Any I/O error.
    fn note_newest_segment(&self, _number: u64) -> io::Result<()> {
        Ok(())
    }

    /// Returns the number that was noted last, or `None` if the note is missing or torn.
    fn newest_segment(&self) -> Option<u64> {
        None
    }

    /// Notes an end that is already durable. The note need not be durable, and may fail silently.
    fn mark_end(&self, _end: LogEnd) {}

    /// Returns the names of the marks which show that the log once went beyond `end`.
    fn marks_beyond(&self, _end: LogEnd) -> Vec<String> {
        Vec::new()
    }

    /// Reserves space while there is plenty, for use when the disk is full.
    ///
    /// # Errors
    /// Any I/O error.
    fn adjust_space(&self) -> io::Result<()> {
        Ok(())
    }

    /// Releases some reserved space. Returns false if none is left.
    ///
    /// # Errors
    /// Any I/O error.
    fn release_space(&self) -> io::Result<bool> {
        Ok(false)
    }
}

/// Runs `write`. While the disk is full, releases reserved space and retries.
///
/// A write that runs out of space may be partial. That is harmless, because the retry overwrites
/// the same range and nothing is acknowledged before the sync. A failed sync is never retried.
///
/// # Errors
/// The error of the last write, or of releasing space.
pub(crate) fn write_with_space<T>(
    files: &dyn LogFiles,
    mut write: impl FnMut() -> io::Result<T>,
) -> io::Result<T> {
    loop {
        match write() {
            Err(error)
                if error.kind() == io::ErrorKind::StorageFull && files.release_space()? => {}
            result => return result,
        }
    }
}

/// One open file.
pub trait LogFile: fmt::Debug + Send + Sync {
    /// Writes all bytes at an offset, extending the file as needed.
    ///
    /// # Errors
    /// Any I/O error. It is then unknown how much was written.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Makes the file's data and length durable.
    ///
    /// # Errors
    /// Any I/O error. It is then unknown which writes are durable, even if a retry succeeds.
    fn sync_data(&self) -> io::Result<()>;

    /// Fills the buffer from an offset.
    ///
    /// # Errors
    /// Any I/O error; [`io::ErrorKind::UnexpectedEof`] if the file is too short.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;

    /// Returns the length in bytes.
    ///
    /// # Errors
    /// Any I/O error.
    fn length(&self) -> io::Result<u64>;

    /// Asks the system to serve the next reads from the disk.
    fn drop_cache(&self) {}
}
