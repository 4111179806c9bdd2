//! Computes whole-file hashes while a file is streamed: always BLAKE3, and MD5 on request.
//!
//! MD5 exists only for ETags and `Content-MD5`; integrity does not depend on it.

use bytes::Bytes;
use skep_placement::chunk::{ChunkChecksum, ChunkedHasher};

use super::encoded::run_cpu_bound;
use super::md5_lanes::RunningMd5;

/// The running hashes of a file.
#[derive(Debug)]
pub(crate) struct FileHashes {
    blake3: ChunkedHasher,
    md5: Option<RunningMd5>,
}

impl FileHashes {
    /// Creates the hashers for an empty file.
    pub(crate) fn new(md5: Option<RunningMd5>) -> Self {
        Self { blake3: ChunkedHasher::default(), md5 }
    }

    /// Hashes the next chunk without blocking the runtime, and returns its checksum. Its MD5 goes
    /// on while the caller stores it and reads the next one.
    pub(crate) async fn update(&mut self, bytes: &Bytes) -> ChunkChecksum {
        if let Some(md5) = &mut self.md5 {
            md5.push(bytes).await;
        }
        let mut blake3 = self.blake3.clone();
        let bytes = bytes.clone();
        let (blake3, checksum) = run_cpu_bound(bytes.len(), move || {
            let checksum = blake3.push(&bytes);
            (blake3, checksum)
        })
        .await;
        self.blake3 = blake3;
        checksum
    }

    /// Returns the BLAKE3 hash of the bytes so far.
    pub(crate) fn blake3(&self) -> [u8; 32] {
        self.blake3.file_hash()
    }

    /// Returns the MD5 hash of all bytes, if it was requested.
    pub(crate) async fn into_md5(self) -> Option<[u8; 16]> {
        Some(self.md5?.finish().await)
    }
}

#[cfg(test)]
mod tests {
    use md5::{Digest, Md5};

    use super::*;
    use crate::chunk_io::write::md5_lanes::Md5Lanes;

    fn with_md5() -> FileHashes {
        FileHashes::new(Some(RunningMd5::new(Md5Lanes::new(2))))
    }

    #[tokio::test]
    async fn hashing_in_pieces_gives_the_hash_of_the_whole_file() {
        let whole: Bytes = (0..200_000_u32).flat_map(u32::to_le_bytes).collect();
        let mut hashes = with_md5();
        for piece in [0..0, 0..3, 3..100_000, 100_000..whole.len()] {
            hashes.update(&whole.slice(piece)).await;
        }
        assert_eq!(
            hashes.blake3(),
            skep_placement::chunk::hash(&whole),
            "short pieces are hashed inline and long ones on a blocking thread"
        );
        assert_eq!(hashes.into_md5().await, Some(Md5::digest(&whole).into()));
    }

    #[tokio::test]
    async fn md5_is_computed_where_it_is_asked_for() {
        let mut hashes = FileHashes::new(None);
        hashes.update(&Bytes::from_static(b"hello world")).await;
        assert_eq!(hashes.into_md5().await, None);
        assert_eq!(
            with_md5().into_md5().await.map(|md5| md5[..2].to_vec()),
            Some(vec![0xd4, 0x1d]),
            "the MD5 of empty input (RFC 1321, A.5)"
        );
        let mut hashes = with_md5();
        hashes.update(&Bytes::from_static(b"abc")).await;
        let of_abc = [
            0x90, 0x01, 0x50, 0x98, 0x3c, 0xd2, 0x4f, 0xb0, 0xd6, 0x96, 0x3f, 0x7d, 0x28, 0xe1,
            0x7f, 0x72,
        ];
        assert_eq!(hashes.into_md5().await, Some(of_abc), "the test vector from RFC 1321");
    }
}
