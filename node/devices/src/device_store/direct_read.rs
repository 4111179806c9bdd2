//! Reads a large record without the page cache, which saves a copy and leaves the cache to indexes.
//!
//! The record's first page is cached all the same. A record that is read again while that page is
//! still in memory is thereby known to be popular, and goes through the cache.

use std::fs::File;
use std::io::{self, IoSliceMut};
use std::num::NonZeroU64;

use bytes::{Buf, Bytes, BytesMut};
use rustix::fs::{Advice, fadvise};
use rustix::io::{Errno, ReadWriteFlags, pread, preadv2};

use super::limits::LARGE_ALIGNMENT;

/// Returns true if the page at `offset` is known not to be cached, and then has it fetched.
pub(super) fn is_first_read(file: &File, offset: u64) -> bool {
    let probe = preadv2(file, &mut [IoSliceMut::new(&mut [0])], offset, ReadWriteFlags::NOWAIT);
    let is_missing = probe == Err(Errno::AGAIN);
    if is_missing {
        let _only_advice = fadvise(file, offset, Some(NonZeroU64::MIN), Advice::WillNeed);
    }
    is_missing
}

/// Reads from a file with `O_DIRECT`. Returns `None` if an ordinary read must be tried instead.
#[expect(unsafe_code, reason = "zeroing the buffer would cost as much as the copy that is saved")]
pub(super) fn read(direct: &File, length: usize, offset: u64) -> io::Result<Option<BytesMut>> {
    let alignment = usize::try_from(LARGE_ALIGNMENT).expect("an alignment is small");
    let padded = length.next_multiple_of(alignment);
    let mut bytes = Vec::<u8>::with_capacity(padded + alignment);
    let start = bytes.as_ptr().align_offset(alignment);
    bytes.resize(start, 0);
    match pread(direct, &mut bytes.spare_capacity_mut()[..padded], offset) {
        Ok((filled, _)) if filled.len() >= length => {}
        // With `INVAL`, the file system needs a larger alignment.
        Ok(_) | Err(Errno::INVAL | Errno::INTR) => return Ok(None),
        Err(error) => return Err(error.into()),
    }
    // SAFETY: the kernel has just written at least `length` bytes behind the first `start`.
    unsafe { bytes.set_len(start + length) };
    let mut record = BytesMut::from(Bytes::from(bytes));
    record.advance(start);
    Ok(Some(record))
}

#[cfg(test)]
mod tests {
    use crate::device_store::files::{DeviceFiles, SystemFiles};

    #[test]
    fn only_the_first_read_of_a_whole_record_bypasses_the_cache() {
        let folder = tempfile::tempdir().unwrap();
        let file = SystemFiles.create(&folder.path().join("segment")).unwrap();
        let written = (0..=250).collect::<Vec<u8>>().repeat(1_000);
        file.disable_read_ahead();
        file.write_all_at(&written, 0).unwrap();
        file.sync_data().unwrap();
        assert_eq!(file.read_uncached_at(5_000, 4096).unwrap(), None, "it is in the cache");
        for (offset, length) in [(0, 4_096), (8_192, 100_001), (4_096, written.len() - 4_096)] {
            file.forget_cached().unwrap();
            // A file system in memory forgets nothing, and a fast disk may answer the probe.
            if let Some(record) = file.read_uncached_at(length, offset as u64).unwrap() {
                assert!(record == written[offset..][..length]);
            }
            file.read_exact_at(&mut [0], offset as u64).unwrap();
            assert_eq!(file.read_uncached_at(length, offset as u64).unwrap(), None);
        }
        file.forget_cached().unwrap();
        assert_eq!(file.read_uncached_at(written.len(), 4096).unwrap(), None, "the file is short");
    }

    #[test]
    fn a_read_returns_exactly_the_bytes_asked_for() {
        let mut file = tempfile::tempfile().unwrap();
        let written = (0..=250).collect::<Vec<u8>>().repeat(100);
        std::io::Write::write_all(&mut file, &written).unwrap();
        for length in [1, 4_096, 4_097, written.len() - 4_096] {
            let record = super::read(&file, length, 4096).unwrap().unwrap();
            assert!(record == written[4_096..][..length]);
        }
        assert_eq!(super::read(&file, written.len() - 4_095, 4096).unwrap(), None);
    }
}
