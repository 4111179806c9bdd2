//! A reusable buffer for writes that bypass the page cache, which need aligned memory.

use std::fmt;

use super::limits::LARGE_ALIGNMENT;

/// A buffer that grows to the size of the longest record it has held.
#[derive(Default)]
pub(super) struct AlignedBuffer(Vec<u8>);

impl AlignedBuffer {
    /// Joins the two parts and pads them with zeros. The result's address and length are aligned.
    pub(super) fn join(&mut self, front: &[u8], payload: &[u8]) -> &[u8] {
        let alignment = usize::try_from(LARGE_ALIGNMENT).expect("an alignment is small");
        let end = front.len() + payload.len();
        let length = end.next_multiple_of(alignment);
        if self.0.len() < length + alignment {
            self.0 = vec![0; length + alignment];
        }
        let start = self.0.as_ptr().align_offset(alignment);
        let joined = &mut self.0[start..start + length];
        joined[..front.len()].copy_from_slice(front);
        joined[front.len()..end].copy_from_slice(payload);
        joined[end..].fill(0);
        joined
    }
}

impl fmt::Debug for AlignedBuffer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AlignedBuffer({} bytes)", self.0.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::device_store::files::{DeviceFiles, SystemFiles};

    #[test]
    fn cached_and_uncached_writes_alternate_and_padding_holds_no_old_bytes() {
        let folder = tempfile::tempdir().unwrap();
        let file = SystemFiles.create(&folder.path().join("segment")).unwrap();
        let (mut buffer, mut expected) = (AlignedBuffer::default(), Vec::new());
        for length in [20_000, 4_096, 1, 70_000] {
            file.write_all_at(&[9; 4096], expected.len() as u64).unwrap();
            expected.extend([9; 4096]);
            let joined = buffer.join(&[1; 4096], &vec![2; length]);
            assert_eq!(joined.as_ptr().addr() % 4096, 0);
            file.write_uncached_at(joined, expected.len() as u64).unwrap();
            expected.extend([vec![1; 4096], vec![2; length]].concat());
            expected.resize(expected.len().next_multiple_of(4096), 0);
            assert!(file.read_vec_at(expected.len(), 0).unwrap() == expected);
        }
        let beyond = file.read_vec_at(expected.len(), 1).unwrap_err();
        assert_eq!(beyond.kind(), std::io::ErrorKind::UnexpectedEof);
    }
}
