//! The keys that name and seal everything in a target. They are derived from the master key, so
//! the target has no key file that could be lost.
//!
//! A sealed value is its AES-256-GCM ciphertext, the tag and a random salt. Its key is derived from
//! its name and the salt, so no key is used twice, and no value can stand in for another.

use bytes::Bytes;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use skep_chunks::clock::System;
use skep_cluster::master_key::MasterKey;
use skep_cluster::tls::authority::hex;
use skep_metadata::wire::meta::v1::ChunkRecord;
use skep_placement::chunk::{derive_key, hash, keyed_hash};
use zeroize::Zeroizing;

pub(super) const SALT_BYTES: usize = 16;

/// The keys of one cluster's backups.
pub(crate) struct BackupKey {
    naming: Zeroizing<[u8; 32]>,
    sealing: Zeroizing<[u8; 32]>,
}

impl BackupKey {
    pub(crate) fn of(master: &MasterKey) -> Self {
        Self {
            naming: Zeroizing::new(derive_key("skep backup names 1", master.expose())),
            sealing: Zeroizing::new(derive_key("skep backup seals 1", master.expose())),
        }
    }

    /// Returns a public value by which a target recognises its key.
    pub(super) fn fingerprint(&self) -> String {
        hex(&self.name(&[b"fingerprint"]))
    }

    /// Returns the blob id of a chunk. It survives re-encoding and moves between datasources.
    pub(super) fn chunk_id(&self, record: &ChunkRecord) -> Bytes {
        self.name(&[b"chunk", &record.length.to_be_bytes(), &record.blake3])
    }

    /// Returns the blob id of an encoded page of rows.
    pub(super) fn page_id(&self, page: &[u8]) -> Bytes {
        self.name(&[b"page", &hash(page)])
    }

    pub(super) fn seal(&self, name: &[u8], plain: &[u8]) -> Bytes {
        let mut salt = [0; SALT_BYTES];
        System.fill(&mut salt);
        let mut sealed = Vec::with_capacity(plain.len() + AES_256_GCM.tag_len() + SALT_BYTES);
        sealed.extend_from_slice(plain);
        let (cipher, nonce) = self.cipher(name, &salt);
        let tagged = cipher.seal_in_place_append_tag(nonce, Aad::empty(), &mut sealed);
        tagged.expect("AES-GCM seals up to 64 GiB");
        sealed.extend_from_slice(&salt);
        sealed.into()
    }

    /// Returns `None` if the value is damaged, or was sealed under another name or key.
    pub(super) fn open(&self, name: &[u8], sealed: Bytes) -> Option<Bytes> {
        let mut buffer = Vec::from(sealed);
        let salt = buffer.split_off(buffer.len().checked_sub(SALT_BYTES)?);
        let (cipher, nonce) = self.cipher(name, &salt);
        let length = cipher.open_in_place(nonce, Aad::empty(), &mut buffer).ok()?.len();
        buffer.truncate(length);
        Some(buffer.into())
    }

    fn name(&self, parts: &[&[u8]]) -> Bytes {
        Bytes::copy_from_slice(&keyed_hash(&self.naming, &parts.concat()))
    }

    fn cipher(&self, name: &[u8], salt: &[u8]) -> (LessSafeKey, Nonce) {
        let key = Zeroizing::new(keyed_hash(&self.sealing, &[salt, name].concat()));
        let key = UnboundKey::new(&AES_256_GCM, key.as_slice()).expect("32 bytes fit AES-256");
        (LessSafeKey::new(key), Nonce::assume_unique_for_key([0; NONCE_LEN]))
    }
}
