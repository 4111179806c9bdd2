//! AES-256-CTR at any offset. The counter is the number of the 16-byte block, from zero.

use std::fmt;
use std::sync::Arc;

use aes::Aes256Enc;
use aes::cipher::{InnerIvInit, KeyInit, StreamCipher, StreamCipherSeek};
use ctr::{Ctr64BE, CtrCore};

/// The cipher of one file or record. Applying it twice restores the bytes. Cheap to clone.
#[derive(Clone)]
pub struct Keystream(Arc<Aes256Enc>);

impl Keystream {
    pub(crate) fn new(key: &[u8; 32]) -> Self {
        Self(Arc::new(Aes256Enc::new(key.into())))
    }

    /// Encrypts or decrypts, in place, the bytes that belong at `offset`.
    #[inline(never)]
    pub fn apply(&self, offset: u64, data: &mut [u8]) {
        self.at(offset).apply_keystream(data);
    }

    /// Like [`Self::apply`], but writes the result to another buffer.
    ///
    /// # Panics
    /// The buffers differ in length.
    #[inline(never)]
    pub fn apply_to(&self, offset: u64, from: &[u8], to: &mut [u8]) {
        self.at(offset).apply_keystream_b2b(from, to);
    }

    fn at(&self, offset: u64) -> Ctr64BE<&Aes256Enc> {
        let mut cipher = Ctr64BE::from_core(CtrCore::inner_iv_init(&*self.0, &[0; 16].into()));
        cipher.seek(offset);
        cipher
    }
}

impl fmt::Debug for Keystream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keystream").finish_non_exhaustive()
    }
}
