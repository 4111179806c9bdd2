//! Encrypts a record's checksum table and payload. Its header stays plain, so scans need no key.
//!
//! **Every put draws a new nonce**, because a failed append is followed by other bytes at the same
//! offset. Only compaction repeats a nonce, for the same bytes: recovery recognises the original of
//! a torn copy by the checksum of the encrypted table.

use std::io;

use skep_cipher::{DiskKey, Keystream, Purpose, fill_random};

use super::record::{decode_table, encode_table};
use super::shard::ShardKey;

/// The place of the table in a record's keystream. The payload starts at 0, and is much shorter.
const TABLE_AT: u64 = 1 << 32;

/// Identifies the key of a device or a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct KeyFingerprint(pub(super) u128);

impl KeyFingerprint {
    pub(super) fn of(key: Option<&DiskKey>) -> Option<Self> {
        key.map(|key| Self(u128::from_be_bytes(key.fingerprint())))
    }
}

/// The random part of a record's key. It is zero in plain records and tombstones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct RecordNonce(pub(super) [u8; 12]);

impl RecordNonce {
    pub(super) fn draw(key: Option<&DiskKey>) -> io::Result<Self> {
        let mut nonce = Self::default();
        if key.is_some() {
            fill_random(&mut nonce.0)?;
        }
        Ok(nonce)
    }
}

/// The cipher of one record. The default is that of a plain record, and changes nothing.
#[derive(Debug, Default)]
pub(super) struct RecordCipher {
    pub(super) nonce: RecordNonce,
    pub(super) stream: Option<Keystream>,
}

impl RecordCipher {
    pub(super) fn new(key: Option<&DiskKey>, shard: ShardKey, nonce: RecordNonce) -> Self {
        let salt = || [&shard.instance.to_bytes()[..], &[shard.shard], &nonce.0].concat();
        Self { nonce, stream: key.map(|key| key.stream(Purpose::Shard, &salt())) }
    }

    /// Encrypts or decrypts the bytes at an offset of the payload.
    pub(super) fn apply(&self, offset: u64, bytes: &mut [u8]) {
        if let Some(stream) = &self.stream {
            stream.apply(offset, bytes);
        }
    }

    /// Returns a table as it is stored. Plain checksums would confirm a guess at the payload.
    pub(super) fn encrypt_table(&self, checksums: &[u32]) -> Vec<u8> {
        let mut table = encode_table(checksums);
        self.apply(TABLE_AT, &mut table);
        table
    }

    /// Returns the checksums in a part of a stored table, which starts with that of block `first`.
    pub(super) fn decrypt_table(&self, first: u32, part: &mut [u8]) -> Vec<u32> {
        self.apply(TABLE_AT + 4 * u64::from(first), part);
        decode_table(part)
    }
}
