//! File system access behind traits, so that tests can inject disk faults.

use std::fmt;
use std::fs::{File, OpenOptions};
use std::io::{self, IoSlice, IoSliceMut};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use bytes::BytesMut;
use rustix::buffer::spare_capacity;
use rustix::fs::{Advice, FallocateFlags, Mode, OFlags};
use rustix::io::{ReadWriteFlags, pread, preadv2, pwritev, retry_on_intr};

use super::direct_read;

/// A segment file. It has no cursor; every read and write takes an offset.
pub trait SegmentFile: Send + Sync + fmt::Debug {
    /// Fills `bytes` from `offset`.
    ///
    /// # Errors
    /// `UnexpectedEof` if the file is too short, or any file system error.
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()>;

    /// Reads `length` bytes from `offset` into a new buffer.
    ///
    /// # Errors
    /// `UnexpectedEof` if the file is too short, or any file system error.
    fn read_vec_at(&self, length: usize, offset: u64) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.read_exact_at(&mut bytes, offset)?;
        Ok(bytes)
    }

    /// Fills `parts` from `offset` without waiting for the disk. Returns false if it cannot.
    fn read_cached_at(&self, _parts: &mut [IoSliceMut<'_>], _offset: u64) -> bool {
        false
    }

    /// Like [`Self::read_cached_at`], but into a new buffer of `length` bytes.
    fn read_cached_vec_at(&self, length: usize, offset: u64) -> Option<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.read_cached_at(&mut [IoSliceMut::new(&mut bytes)], offset).then_some(bytes)
    }

    /// Reads `length` bytes from an aligned `offset` without the page cache. Returns `None` if they
    /// have been read recently, or must be read through the cache for another reason.
    ///
    /// # Errors
    /// Any file system error.
    fn read_uncached_at(&self, _length: usize, _offset: u64) -> io::Result<Option<BytesMut>> {
        Ok(None)
    }

    /// Asks the kernel to fetch only the bytes that are read.
    fn disable_read_ahead(&self) {}

    /// Writes all of `bytes`. After an error, any part of them may have been written.
    ///
    /// # Errors
    /// Any file system error.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Writes all of `bytes` without going through the page cache, if the file system and their
    /// alignment allow it. They still need a sync to be durable.
    ///
    /// # Errors
    /// Any file system error.
    fn write_uncached_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }

    /// Writes `parts` one behind the other, like [`Self::write_all_at`].
    ///
    /// # Errors
    /// Any file system error.
    fn write_parts_at(&self, parts: [&[u8]; 2], mut offset: u64) -> io::Result<()> {
        for part in parts.into_iter().filter(|part| !part.is_empty()) {
            self.write_all_at(part, offset)?;
            offset += part.len() as u64;
        }
        Ok(())
    }

    /// Writes `parts` one behind the other, like [`Self::write_uncached_at`].
    ///
    /// # Errors
    /// Any file system error.
    fn write_parts_uncached_at(&self, parts: [&[u8]; 3], offset: u64) -> io::Result<()> {
        self.write_uncached_at(&parts.concat(), offset)
    }

    /// Makes everything written so far durable.
    ///
    /// # Errors
    /// Any file system error. Data written since the last successful sync may then be lost.
    fn sync_data(&self) -> io::Result<()>;

    /// Punches a hole: the range is deallocated and reads as zeros afterwards.
    ///
    /// # Errors
    /// Any file system error, including lack of support for holes.
    fn punch(&self, offset: u64, length: u64) -> io::Result<()>;

    /// Returns the file length in bytes.
    ///
    /// # Errors
    /// Any file system error.
    fn length(&self) -> io::Result<u64>;

    /// Returns true if no folder lists the file any more.
    ///
    /// # Errors
    /// Any file system error.
    fn is_unlinked(&self) -> io::Result<bool>;

    /// Truncates or extends the file.
    ///
    /// # Errors
    /// Any file system error.
    fn set_length(&self, length: u64) -> io::Result<()>;

    /// Drops clean pages from the page cache, so that the next read comes from the disk.
    ///
    /// # Errors
    /// Any file system error.
    fn forget_cached(&self) -> io::Result<()>;
}

/// Total and free bytes of a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// The size of the file system.
    pub total_bytes: u64,
    /// The space available to an unprivileged process.
    pub free_bytes: u64,
}

/// Opens segment files.
pub trait DeviceFiles: Send + Sync + fmt::Debug {
    /// Opens an existing file for reading and writing.
    ///
    /// # Errors
    /// Any file system error.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn SegmentFile>>;

    /// Creates a file that must not exist yet.
    ///
    /// # Errors
    /// Any file system error.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn SegmentFile>>;

    /// Removes a file durably.
    ///
    /// # Errors
    /// Any file system error.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Returns the space of the file system that holds `folder`.
    ///
    /// # Errors
    /// Any file system error.
    fn space(&self, folder: &Path) -> io::Result<Space>;
}

/// The real file system.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemFiles;

impl DeviceFiles for SystemFiles {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn SegmentFile>> {
        Ok(Arc::new(SystemFile::new(OpenOptions::new().read(true).write(true).open(path)?)))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn SegmentFile>> {
        Ok(Arc::new(SystemFile::new(
            OpenOptions::new().read(true).write(true).create_new(true).open(path)?,
        )))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)?;
        path.parent().map_or(Ok(()), sync_folder)
    }

    fn space(&self, folder: &Path) -> io::Result<Space> {
        let found = rustix::fs::statvfs(folder)?;
        Ok(Space {
            total_bytes: found.f_blocks.saturating_mul(found.f_frsize),
            free_bytes: found.f_bavail.saturating_mul(found.f_frsize),
        })
    }
}

#[derive(Debug)]
struct SystemFile {
    file: File,
    /// The same file with `O_DIRECT`, opened on first use. `None` if that failed.
    direct: OnceLock<Option<File>>,
}

impl SystemFile {
    fn new(file: File) -> Self {
        Self { file, direct: OnceLock::new() }
    }

    fn direct(&self) -> Option<&File> {
        let open = || {
            // The file may have been renamed, so open it through its descriptor.
            let path = format!("/proc/self/fd/{}", self.file.as_raw_fd());
            let flags = OFlags::RDWR | OFlags::DIRECT | OFlags::CLOEXEC;
            rustix::fs::open(path, flags, Mode::empty()).ok().map(File::from)
        };
        self.direct.get_or_init(open).as_ref()
    }
}

impl SegmentFile for SystemFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(bytes, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, offset)
    }

    fn read_vec_at(&self, length: usize, offset: u64) -> io::Result<Vec<u8>> {
        // Reading into spare capacity saves filling the buffer with zeros first.
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            let at = offset + bytes.len() as u64;
            if retry_on_intr(|| pread(&self.file, spare_capacity(&mut bytes), at))? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        bytes.truncate(length);
        Ok(bytes)
    }

    fn read_cached_at(&self, parts: &mut [IoSliceMut<'_>], offset: u64) -> bool {
        let length: usize = parts.iter().map(|part| part.len()).sum();
        preadv2(&self.file, parts, offset, ReadWriteFlags::NOWAIT) == Ok(length)
    }

    #[expect(unsafe_code, reason = "rustix reads with flags only into initialised buffers")]
    fn read_cached_vec_at(&self, length: usize, offset: u64) -> Option<Vec<u8>> {
        let mut bytes = Vec::<u8>::with_capacity(length);
        let room = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: length };
        let offset = offset.try_into().ok()?;
        // SAFETY: `room` describes memory that `bytes` owns, and the file is open.
        let read = unsafe {
            libc::preadv2(self.file.as_raw_fd(), &raw const room, 1, offset, libc::RWF_NOWAIT)
        };
        if usize::try_from(read) != Ok(length) {
            return None;
        }
        // SAFETY: the kernel has just written this many bytes, and they fit.
        unsafe { bytes.set_len(length) };
        Some(bytes)
    }

    fn read_uncached_at(&self, length: usize, offset: u64) -> io::Result<Option<BytesMut>> {
        let direct = direct_read::is_first_read(&self.file, offset).then(|| self.direct());
        direct.flatten().map_or(Ok(None), |direct| direct_read::read(direct, length, offset))
    }

    fn disable_read_ahead(&self) {
        let _only_advice = rustix::fs::fadvise(&self.file, 0, None, Advice::Random);
    }

    fn write_uncached_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_parts_uncached_at([bytes, &[], &[]], offset)
    }

    fn write_parts_at(&self, parts: [&[u8]; 2], offset: u64) -> io::Result<()> {
        write_vectored_at(&self.file, &mut parts.map(IoSlice::new), offset)
    }

    fn write_parts_uncached_at(&self, parts: [&[u8]; 3], offset: u64) -> io::Result<()> {
        let write = |file: &File| write_vectored_at(file, &mut parts.map(IoSlice::new), offset);
        match write(self.direct().unwrap_or(&self.file)) {
            // The file system needs a larger alignment.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => write(&self.file),
            written => written,
        }
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn punch(&self, offset: u64, length: u64) -> io::Result<()> {
        let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        Ok(rustix::fs::fallocate(&self.file, flags, offset, length)?)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn is_unlinked(&self) -> io::Result<bool> {
        Ok(self.file.metadata()?.nlink() == 0)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    fn forget_cached(&self) -> io::Result<()> {
        Ok(rustix::fs::fadvise(&self.file, 0, None, Advice::DontNeed)?)
    }
}

fn write_vectored_at(
    file: &File,
    mut parts: &mut [IoSlice<'_>],
    mut offset: u64,
) -> io::Result<()> {
    while parts.iter().any(|part| !part.is_empty()) {
        let written = retry_on_intr(|| pwritev(file, parts, offset))?;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        IoSlice::advance_slices(&mut parts, written);
        offset += written as u64;
    }
    Ok(())
}

/// Makes file creations, renames and removals in a folder durable.
pub(super) fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}
