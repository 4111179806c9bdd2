//! A reusable buffer for writes that bypass the page cache, which need aligned memory.

use std::fmt;

use skep_cipher::Keystream;

use super::limits::LARGE_ALIGNMENT;

/// A buffer that grows to the size of the longest record it has held.
#[derive(Default)]
pub(super) struct AlignedBuffer(Vec<u8>);

impl AlignedBuffer {
    /// Returns the bytes of a padded record as parts with aligned addresses and lengths. The length
    /// of `front` must be aligned. Of a payload at an aligned address, only the end is copied.
    pub(super) fn align<'a>(&'a mut self, front: &[u8], payload: &'a [u8]) -> [&'a [u8]; 3] {
        let alignment = usize::try_from(LARGE_ALIGNMENT).expect("an alignment is small");
        let is_aligned = payload.as_ptr().addr().is_multiple_of(alignment);
        let in_place = if is_aligned { payload.len() / alignment * alignment } else { 0 };
        let (pages, rest) = payload.split_at(in_place);
        let (front, rest) = self.join(front, rest).split_at(front.len());
        [front, pages, rest]
    }

    /// Joins the two parts and pads them with zeros. The result's address and length are aligned.
    fn join(&mut self, front: &[u8], payload: &[u8]) -> &[u8] {
        let joined = self.frame(front, payload.len());
        joined[front.len()..][..payload.len()].copy_from_slice(payload);
        joined
    }

    /// Like [`Self::join`], but encrypts the payload as it copies it.
    pub(super) fn encrypt(&mut self, front: &[u8], payload: &[u8], stream: &Keystream) -> &[u8] {
        let joined = self.frame(front, payload.len());
        stream.apply_to(0, payload, &mut joined[front.len()..][..payload.len()]);
        joined
    }

    /// Returns `front`, room for a payload, and the padding.
    fn frame(&mut self, front: &[u8], payload_bytes: usize) -> &mut [u8] {
        let alignment = usize::try_from(LARGE_ALIGNMENT).expect("an alignment is small");
        let end = front.len() + payload_bytes;
        let length = end.next_multiple_of(alignment);
        if self.0.len() < length + alignment {
            self.0 = vec![0; length + alignment];
        }
        let start = self.0.as_ptr().align_offset(alignment);
        let joined = &mut self.0[start..start + length];
        joined[..front.len()].copy_from_slice(front);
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
    fn a_record_is_the_same_wherever_its_payload_lies() {
        let folder = tempfile::tempdir().unwrap();
        let file = SystemFiles.create(&folder.path().join("segment")).unwrap();
        let (mut buffer, mut memory) = (AlignedBuffer::default(), AlignedBuffer::default());
        let memory = memory.join(&[], &(0..=250).collect::<Vec<u8>>().repeat(100));
        for (range, in_place) in [(0..8_192, 8_192), (16..9_000, 0), (0..9_000, 8_192), (0..9, 0)] {
            let (front, payload) = ([1_u8; 4096], &memory[range]);
            let parts = buffer.align(&front, payload);
            assert_eq!(parts[1].len(), in_place);
            file.write_parts_uncached_at(parts, 4096).unwrap();
            let mut expected = [front.as_slice(), payload].concat();
            expected.resize(expected.len().next_multiple_of(4096), 0);
            assert!(file.read_vec_at(expected.len(), 4096).unwrap() == expected);
        }
    }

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
