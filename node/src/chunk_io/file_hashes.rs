//! Computes whole-file hashes while a file is streamed: always BLAKE3, and MD5 on request.
//!
//! MD5 exists only for `Content-MD5`; integrity does not depend on it. Its use is confined to this
//! file.

use bytes::Bytes;
use md5::{Digest, Md5};
use skep_placement::chunk::{ChunkChecksum, ChunkedHasher};

use super::encoded::run_cpu_bound;

/// The running hashes of a file.
#[derive(Clone, Debug)]
pub(super) struct FileHashes {
    blake3: ChunkedHasher,
    md5: Option<Md5>,
}

impl FileHashes {
    /// Creates the hashers for an empty file.
    pub(super) fn new(want_md5: bool) -> Self {
        Self { blake3: ChunkedHasher::default(), md5: want_md5.then(Md5::new) }
    }

    /// Hashes the next chunk without blocking the runtime, and returns its checksum.
    pub(super) async fn update(&mut self, bytes: &Bytes) -> ChunkChecksum {
        let (mut hashes, bytes) = (self.clone(), bytes.clone());
        let (hashes, checksum) = run_cpu_bound(bytes.len(), move || {
            let checksum = hashes.blake3.push(&bytes);
            if let Some(md5) = &mut hashes.md5 {
                md5.update(&bytes);
            }
            (hashes, checksum)
        })
        .await;
        *self = hashes;
        checksum
    }

    /// Returns the BLAKE3 hash of the bytes so far.
    pub(super) fn blake3(&self) -> [u8; 32] {
        self.blake3.file_hash()
    }

    /// Returns the MD5 hash of the bytes so far, if it was requested.
    pub(super) fn md5(&self) -> Option<[u8; 16]> {
        self.md5.clone().map(|md5| md5.finalize().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn hashing_in_pieces_gives_the_hash_of_the_whole_file() {
        let whole: Bytes = (0..200_000_u32).flat_map(u32::to_le_bytes).collect();
        let mut hashes = FileHashes::new(true);
        for piece in [0..0, 0..3, 3..100_000, 100_000..whole.len()] {
            hashes.update(&whole.slice(piece)).await;
        }
        assert_eq!(
            hashes.blake3(),
            skep_placement::chunk::hash(&whole),
            "short pieces are hashed inline and long ones on a blocking thread"
        );
        assert_eq!(hashes.md5(), Some(Md5::digest(&whole).into()));
    }

    #[tokio::test]
    async fn md5_is_computed_where_it_is_asked_for() {
        let mut hashes = FileHashes::new(false);
        hashes.update(&Bytes::from_static(b"hello world")).await;
        assert_eq!(hashes.md5(), None);
        let mut hashes = FileHashes::new(true);
        assert_eq!(
            hashes.md5().map(|md5| md5[..2].to_vec()),
            Some(vec![0xd4, 0x1d]),
            "the MD5 of empty input (RFC 1321, A.5)"
        );
        hashes.update(&Bytes::from_static(b"abc")).await;
        let of_abc = [
            0x90, 0x01, 0x50, 0x98, 0x3c, 0xd2, 0x4f, 0xb0, 0xd6, 0x96, 0x3f, 0x7d, 0x28, 0xe1,
            0x7f, 0x72,
        ];
        assert_eq!(hashes.md5(), Some(of_abc), "the test vector from RFC 1321");
    }
}
