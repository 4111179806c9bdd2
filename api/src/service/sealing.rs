//! Encrypts the secrets that the cluster must be able to read again, with AES-256-GCM.
//!
//! The key is not part of the metadata. Each secret's purpose is included as associated data, so
//! that one sealed secret cannot be substituted for another.

use bytes::Bytes;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use skep_ports::Random;
use skep_ports::error_code::{ErrorCode, Failure};
use zeroize::Zeroizing;

use super::Service;

/// The key of the secrets of one cluster.
pub(crate) struct SealingKey(LessSafeKey);

impl SealingKey {
    pub(crate) fn new(bytes: &[u8; 32]) -> Self {
        Self(LessSafeKey::new(UnboundKey::new(&AES_256_GCM, bytes).expect("the key has 256 bits")))
    }

    /// Returns a random nonce followed by the encrypted secret and its tag.
    pub(crate) fn seal(&self, random: &dyn Random, purpose: &str, secret: &[u8]) -> Bytes {
        let mut nonce = [0; NONCE_LEN];
        random.fill(&mut nonce);
        let mut sealed = secret.to_vec();
        self.0
            .seal_in_place_append_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::from(purpose),
                &mut sealed,
            )
            .expect("a secret is far shorter than the limit of AES-GCM");
        [nonce.as_slice(), &sealed].concat().into()
    }

    pub(crate) fn unseal(&self, purpose: &str, sealed: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let (nonce, rest) = sealed.split_first_chunk::<NONCE_LEN>()?;
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let mut secret = Zeroizing::new(rest.to_vec());
        let length = self.0.open_in_place(nonce, Aad::from(purpose), &mut secret).ok()?.len();
        secret.truncate(length);
        Some(secret)
    }
}

impl Service {
    /// Seals a secret. One that is stored also needs a step in [`crate::auth::resealing`].
    pub(crate) fn seal(&self, purpose: &str, secret: &[u8]) -> Bytes {
        self.sealing_key().seal(self.random(), purpose, secret)
    }

    /// Returns the secret, or `None` if this cluster did not seal it for this purpose.
    pub(crate) fn unseal(&self, purpose: &str, sealed: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        self.sealing_key().unseal(purpose, sealed)
    }

    /// Returns a secret from the metadata, where a failure to decrypt is the server's fault.
    pub(crate) fn unseal_stored(
        &self,
        purpose: &str,
        sealed: &[u8],
    ) -> Result<Zeroizing<Vec<u8>>, Failure> {
        self.unseal(purpose, sealed).ok_or_else(|| {
            let why = format!("this node's master key cannot decrypt the stored {purpose}");
            Failure::new(ErrorCode::Internal, why)
        })
    }

    fn sealing_key(&self) -> SealingKey {
        SealingKey::new(&self.node().sealing_key())
    }
}
