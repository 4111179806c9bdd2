//! Computes the hash of a file and the checksums of its chunks in one pass.
//!
//! BLAKE3 is a tree of hashes. A chunk that starts at a multiple of 4 MiB is a subtree of its file,
//! so the hash of that subtree can serve as the chunk's checksum.

use super::PartHasher;
use crate::limits::CHUNK_LENGTH_BYTES_MAX;

/// The checksum of a chunk's plaintext.
///
/// The stored form is the 32-byte hash, followed by the position (little-endian) unless that is 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChunkChecksum {
    hash: [u8; 32],
    /// The offset at which the chunk was hashed, in units of 4 MiB. At 0 the hash is plain BLAKE3.
    position: u32,
}

impl ChunkChecksum {
    /// Computes the checksum of a chunk without regard to its file.
    pub fn of(chunk: &[u8]) -> Self {
        Self { hash: super::hash(chunk), position: 0 }
    }

    /// Parses the stored form. Returns `None` if it has the wrong length.
    pub fn from_bytes(stored: &[u8]) -> Option<Self> {
        let (hash, rest) = stored.split_first_chunk()?;
        let position = if rest.is_empty() { 0 } else { u32::from_le_bytes(rest.try_into().ok()?) };
        Some(Self { hash: *hash, position })
    }

    /// Returns the stored form.
    pub fn to_bytes(self) -> Vec<u8> {
        match self.position {
            0 => self.hash.to_vec(),
            position => [&self.hash[..], &position.to_le_bytes()].concat(),
        }
    }

    /// Returns true if the concatenation of `pieces` has this checksum.
    pub fn matches(self, pieces: &[impl AsRef<[u8]>]) -> bool {
        let length: usize = pieces.iter().map(|piece| piece.as_ref().len()).sum();
        // BLAKE3 panics on a subtree that is empty or too long.
        if length == 0 || length > CHUNK_LENGTH_BYTES_MAX {
            return false;
        }
        let mut subtree = subtree_at(self.position.into());
        pieces.iter().for_each(|piece| subtree.update(piece.as_ref()));
        subtree.checksum() == self.hash
    }
}

/// Hashes a file chunk by chunk.
#[derive(Clone, Debug)]
pub struct ChunkedHasher {
    /// The hashes of the complete subtrees before `current`.
    complete: Vec<[u8; 32]>,
    current: PartHasher,
    /// The number of bytes in `current`.
    filled: usize,
}

impl Default for ChunkedHasher {
    fn default() -> Self {
        Self { complete: Vec::new(), current: subtree_at(0), filled: 0 }
    }
}

impl ChunkedHasher {
    /// Appends a chunk to the file and returns the chunk's checksum.
    ///
    /// A chunk that does not start at a multiple of 4 MiB is hashed a second time.
    pub fn push(&mut self, chunk: &[u8]) -> ChunkChecksum {
        let mut rest = chunk;
        while !rest.is_empty() {
            if self.filled == CHUNK_LENGTH_BYTES_MAX {
                self.current.push_onto(&mut self.complete);
                self.current = subtree_at(self.current.part + 1);
                self.filled = 0;
            }
            let (now, later) = rest.split_at(rest.len().min(CHUNK_LENGTH_BYTES_MAX - self.filled));
            self.current.update(now);
            self.filled += now.len();
            rest = later;
        }
        match u32::try_from(self.current.part) {
            Ok(position) if self.filled == chunk.len() => {
                ChunkChecksum { hash: self.current.checksum(), position }
            }
            _not_a_subtree => ChunkChecksum::of(chunk),
        }
    }

    /// Returns the BLAKE3 hash of all chunks so far.
    pub fn file_hash(&self) -> [u8; 32] {
        self.current.file_hash(&self.complete)
    }
}

fn subtree_at(position: u64) -> PartHasher {
    PartHasher::new(position, u32::try_from(CHUNK_LENGTH_BYTES_MAX).expect("4 MiB fits u32"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chunk::hash;

    const FULL: usize = CHUNK_LENGTH_BYTES_MAX;

    #[test]
    fn any_chunking_gives_the_file_hash_and_checksums_that_detect_changes() {
        let file = (0..=250).collect::<Vec<u8>>().repeat(5 * FULL / 250);
        // Each pair is a chunk's length and the position that its checksum must have.
        let cuts: [&[(usize, u32)]; 3] = [
            &[(FULL, 0), (FULL, 1), (FULL, 2), (FULL, 3), (1, 4)],
            &[(FULL, 0), (7, 1), (FULL, 0), (FULL - 7, 0), (FULL, 3)],
            &[(5, 0), (5, 0)],
        ];
        for cut in cuts {
            let (mut hasher, mut end) = (ChunkedHasher::default(), 0);
            for (length, position) in cut {
                let chunk = &file[end..end + length];
                let checksum = hasher.push(chunk);
                assert_eq!(checksum.position, *position);
                assert_eq!(ChunkChecksum::from_bytes(&checksum.to_bytes()), Some(checksum));
                assert!(checksum.matches(&[&chunk[..1], &chunk[1..]]));
                assert!(!checksum.matches(&[&[!chunk[0]], &chunk[1..]]));
                assert!(!checksum.matches(&[chunk, chunk]) && !checksum.matches(&[b""]));
                end += length;
                hasher.push(&[]);
                assert_eq!(hasher.file_hash(), hash(&file[..end]));
            }
        }
        assert_eq!(ChunkedHasher::default().file_hash(), hash(b""));
    }

    #[test]
    fn the_stored_form_is_frozen() {
        assert_eq!(ChunkChecksum::of(b"skep").to_bytes(), hash(b"skep"));
        assert_eq!(
            ChunkChecksum { hash: [7; 32], position: 258 }.to_bytes()[31..],
            [7, 2, 1, 0, 0]
        );
        for length in [0, 31, 33, 37] {
            assert_eq!(ChunkChecksum::from_bytes(&vec![1; length]), None);
        }
    }
}
