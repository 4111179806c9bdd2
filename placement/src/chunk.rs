//! Checksums of chunks and files, and the mapping of chunks to placement groups. This is the only
//! file that uses BLAKE3 directly.
//!
//! Invariant: the mapping is the same on every node and in every release, because it determines
//! where shards are stored.

mod one_pass;

use std::fmt;

use blake3::hazmat::{HasherExt, Mode, merge_subtrees_non_root, merge_subtrees_root};

use crate::ids::{ChunkId, PgId, PoolId};
use crate::limits::{PLACEMENT_GROUPS_PER_POOL, PLACEMENT_GROUPS_PER_POOL_MAX};

pub use one_pass::{ChunkChecksum, ChunkedHasher};

/// Returns the BLAKE3 hash of `bytes`. It verifies a chunk's integrity and plays no part in
/// placement.
pub fn hash(bytes: &[u8]) -> [u8; 32] {
    *blake3::hash(bytes).as_bytes()
}

/// Returns a message authentication code, which only holders of `key` can create or verify.
pub fn keyed_hash(key: &[u8; 32], message: &[u8]) -> [u8; 32] {
    *blake3::keyed_hash(key, message).as_bytes()
}

/// Derives a key for one purpose from secret key material.
///
/// `purpose` must be a constant that no other use shares.
pub fn derive_key(purpose: &'static str, material: &[u8]) -> [u8; 32] {
    blake3::derive_key(purpose, material)
}

/// An incremental BLAKE3 hasher, for whole files and other data that needs a cryptographic
/// checksum.
#[derive(Clone, Default)]
pub struct FileHasher(blake3::Hasher);

impl FileHasher {
    /// Creates a hasher with no input.
    pub fn new() -> Self {
        Self::default()
    }

    /// Appends bytes to the input.
    pub fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    /// Returns the hash of the input so far. More input may follow.
    pub fn hash(&self) -> [u8; 32] {
        *self.0.finalize().as_bytes()
    }

    /// Returns the length of the input so far.
    pub fn length_bytes(&self) -> u64 {
        self.0.count()
    }
}

impl fmt::Debug for FileHasher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FileHasher").field("length_bytes", &self.length_bytes()).finish()
    }
}

/// Hashes one part of a file, so that different processes can compute the file's hash together.
///
/// All parts but the last must have the same length, a power of two of at least 1 KiB, and no part
/// may be empty. Each part is then a subtree of the file's hash tree.
///
/// Source: the BLAKE3 specification, section 5.1.2.
#[derive(Clone, Debug)]
pub struct PartHasher {
    hasher: Box<blake3::Hasher>,
    part: u64,
}

impl PartHasher {
    /// Starts the part with this number, from 0.
    pub fn new(part: u64, part_bytes: u32) -> Self {
        let mut hasher = Box::new(blake3::Hasher::new());
        hasher.set_input_offset(part * u64::from(part_bytes));
        Self { hasher, part }
    }

    /// Appends bytes. The input must not become longer than a part.
    pub fn update(&mut self, bytes: &[u8]) {
        self.hasher.update(bytes);
    }

    /// Adds this part's hash to `subtrees`, the stack of complete subtree hashes for the earlier
    /// parts, and merges the subtrees that this completes. Must not be called for the last part.
    pub fn push_onto(&self, subtrees: &mut Vec<[u8; 32]>) {
        let merged = usize::try_from(self.part.trailing_ones()).unwrap_or(usize::MAX);
        let siblings = subtrees.split_off(subtrees.len().saturating_sub(merged));
        subtrees.push(self.merged_with(&siblings));
    }

    /// Returns the hash of the whole file. This part must be the last, and `subtrees` must cover
    /// all earlier ones.
    pub fn file_hash(&self, subtrees: &[[u8; 32]]) -> [u8; 32] {
        match subtrees.split_first() {
            Some((left, rest)) => merge_subtrees_root(left, &self.merged_with(rest), Mode::Hash),
            None => self.hasher.finalize(),
        }
        .into()
    }

    /// Returns the plain hash of the first part, or the subtree hash of any other.
    fn checksum(&self) -> [u8; 32] {
        if self.part == 0 { self.hasher.finalize().into() } else { self.hasher.finalize_non_root() }
    }

    fn merged_with(&self, subtrees: &[[u8; 32]]) -> [u8; 32] {
        subtrees.iter().rfold(self.hasher.finalize_non_root(), |right, left| {
            merge_subtrees_non_root(left, &right, Mode::Hash)
        })
    }
}

/// The number of placement groups in a pool. It is a power of two, so that doubling splits each
/// group without mixing groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PgCount(u32);

impl PgCount {
    /// The count of a new pool.
    pub const NEW_POOL: PgCount = PgCount(PLACEMENT_GROUPS_PER_POOL);

    /// Validates a count.
    ///
    /// # Errors
    /// [`InvalidPgCount`] if it is not a power of two or exceeds [`PLACEMENT_GROUPS_PER_POOL_MAX`].
    pub const fn new(count: u32) -> Result<Self, InvalidPgCount> {
        if count.is_power_of_two() && count <= PLACEMENT_GROUPS_PER_POOL_MAX {
            Ok(Self(count))
        } else {
            Err(InvalidPgCount { count })
        }
    }

    /// Returns the count as an integer.
    pub const fn get(self) -> u32 {
        self.0
    }

    /// Returns the placement group of a chunk: the first log₂(count) bits of the BLAKE3 of its id.
    pub fn group_of(self, pool: PoolId, chunk: &ChunkId) -> PgId {
        let [first, second, third, fourth, ..] = hash(&chunk.0.to_bytes());
        let first_bits = u32::from_be_bytes([first, second, third, fourth]);
        // With a single group the shift by 32 overflows, and the index is 0.
        PgId { pool, index: first_bits.checked_shr(32 - self.0.trailing_zeros()).unwrap_or(0) }
    }
}

/// An invalid number of placement groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{count} placement groups: must be a power of two up to {PLACEMENT_GROUPS_PER_POOL_MAX}")]
pub struct InvalidPgCount {
    /// The rejected count.
    pub count: u32,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{BootNumber, InstanceId, NodeId};

    fn hex(bytes: [u8; 32]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    fn chunk(node: u64, boot: u64, counter: u64) -> ChunkId {
        ChunkId(InstanceId { node: NodeId(node), boot: BootNumber(boot), counter })
    }

    #[test]
    fn hashes_are_frozen() {
        assert_eq!(
            hex(hash(b"skep")),
            "1de45ac8576b33961f587b317c2742920e3c85215142328aae69b4b0645d4457"
        );
        assert_eq!(
            hex(derive_key("skep test 1", b"skep")),
            "fda2d0c6b5b7d6afa42ff519fad66d42499eeafd80b42352f1dda121731b53d9"
        );
    }

    #[test]
    fn incremental_and_one_shot_hashes_match() {
        let bytes: Vec<u8> = (0..100_000_u32).flat_map(u32::to_le_bytes).collect();
        let mut hasher = FileHasher::new();
        bytes.chunks(777).for_each(|piece| hasher.update(piece));
        assert_eq!(hasher.hash(), hash(&bytes));
        assert_eq!(hasher.length_bytes(), 400_000);
    }

    #[test]
    fn groups_are_frozen() {
        let index = |chunk| PgCount::NEW_POOL.group_of(PoolId(1), &chunk).index;
        assert_eq!(
            [chunk(1, 1, 1), chunk(1, 1, 2), chunk(3, 70_000, 1 << 40)].map(index),
            [160, 979, 682]
        );
    }

    #[test]
    fn groups_are_the_first_bits_and_split_when_doubled() {
        let pool = PoolId(1);
        let doubled = PgCount::new(2 * PgCount::NEW_POOL.get()).unwrap();
        for counter in 0..500 {
            let id = chunk(1, 2, counter);
            let [first, second, ..] = hash(&id.0.to_bytes());
            let index = PgCount::NEW_POOL.group_of(pool, &id).index;
            assert_eq!(index, u32::from(u16::from_be_bytes([first, second]) >> 6));
            assert_eq!(doubled.group_of(pool, &id).index / 2, index);
            assert_eq!(PgCount::new(1).unwrap().group_of(pool, &id).index, 0);
        }
    }

    #[test]
    fn counts_are_powers_of_two() {
        assert!([0, 3, 1000, 1 << 17].into_iter().all(|count| PgCount::new(count).is_err()));
        assert!(PgCount::new(1 << 16).is_ok());
    }
}
