//! Derives the keys of S3's Signature Version 4, and remembers the latest one of each key pair.
//!
//! Invariant: a signing key depends only on the sealed secret and the scope under which it is
//! remembered. It says nothing about whether the pair is still valid.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use ring::hmac;

use crate::limits;

/// The key that signs requests for one day, region and service.
#[derive(Debug)]
pub(crate) struct SigningKey {
    scope: String,
    pub(crate) hmac: hmac::Key,
}

impl SigningKey {
    pub(crate) fn derive(secret: &str, scope: &str) -> Arc<Self> {
        let key_of = |bytes: &[u8]| hmac::Key::new(hmac::HMAC_SHA256, bytes);
        let key = scope.split('/').fold(key_of(format!("AWS4{secret}").as_bytes()), |key, step| {
            key_of(hmac::sign(&key, step.as_bytes()).as_ref())
        });
        Arc::new(Self { scope: scope.to_owned(), hmac: key })
    }
}

/// The signing keys that clients have recently used, by sealed secret.
#[derive(Debug, Default)]
pub(crate) struct SigningKeys(RwLock<BTreeMap<Vec<u8>, Arc<SigningKey>>>);

impl SigningKeys {
    pub(crate) fn get(&self, sealed_secret: &[u8], scope: &str) -> Option<Arc<SigningKey>> {
        let keys = self.0.read().unwrap_or_else(PoisonError::into_inner);
        keys.get(sealed_secret).filter(|key| key.scope == scope).cloned()
    }

    pub(crate) fn remember(&self, sealed_secret: &[u8], key: &Arc<SigningKey>) {
        if key.scope.len() > limits::S3_SCOPE_BYTES {
            return;
        }
        let mut keys = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if keys.len() >= limits::S3_SIGNING_KEYS {
            keys.clear();
        }
        keys.insert(sealed_secret.to_vec(), Arc::clone(key));
    }
}

#[cfg(test)]
mod tests {
    use super::{SigningKey, SigningKeys, limits};

    #[test]
    fn a_key_is_found_only_by_its_secret_and_scope_and_not_forever() {
        let (keys, key) = (SigningKeys::default(), SigningKey::derive("secret", "today"));
        keys.remember(b"sealed", &key);
        assert!(keys.get(b"sealed", "today").is_some());
        assert!(keys.get(b"sealed", "tomorrow").is_none() && keys.get(b"other", "today").is_none());
        (0..limits::S3_SIGNING_KEYS).for_each(|other| keys.remember(&other.to_be_bytes(), &key));
        assert!(keys.get(b"sealed", "today").is_none());
    }
}
