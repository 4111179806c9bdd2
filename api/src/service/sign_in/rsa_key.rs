//! The key for ID tokens that are signed with RS256.
//!
//! `ring` signs, and checks the key and each signature, but cannot generate a key. The `rsa` crate
//! does only that.

use std::convert::Infallible;

use ring::rsa::{KeyPair, KeyPairComponents, PublicKeyComponents};
use rsa::rand_core::{TryCryptoRng, TryRng, utils};
use rsa::traits::{PrivateKeyParts, PublicKeyParts};
use rsa::{BoxedUint, PrivateKey};
use skep_ports::Random;
use zeroize::Zeroizing;

const MODULUS_BITS: usize = 2048;

/// Returns a new key in its stored form: a JSON array of eight big-endian numbers without leading
/// zeros. This blocks the thread.
pub(crate) fn generate(random: &dyn Random) -> Zeroizing<Vec<u8>> {
    let key = PrivateKey::new(&mut Generator(random), MODULUS_BITS)
        .expect("the size is allowed, and the generator cannot fail");
    let ([p, q], Some(d_p), Some(d_q), Some(inverse)) =
        (key.primes(), key.dp(), key.dq(), key.qinv())
    else {
        unreachable!("a new key has two primes and the values that follow from them");
    };
    let inverse = Zeroizing::new(inverse.retrieve());
    let parts: [&BoxedUint; 8] = [key.n(), key.e(), d_p, d_q, key.d(), p, q, &inverse];
    let parts = Zeroizing::new(parts.map(|part| part.to_be_bytes_trimmed_vartime().into_vec()));
    Zeroizing::new(serde_json::to_vec(&*parts).expect("bytes can be serialized"))
}

/// Returns `None` if these bytes are not a stored key.
pub(super) fn key_pair(stored: &[u8]) -> Option<KeyPair> {
    let [n, e, d_p, d_q, d, p, q, inverse] = serde_json::from_slice::<[Vec<u8>; 8]>(stored).ok()?;
    let public_key = PublicKeyComponents { n, e };
    let parts = KeyPairComponents { public_key, d, p, q, dP: d_p, dQ: d_q, qInv: inverse };
    KeyPair::from_components(&parts).ok()
}

/// Gives the `rsa` crate the node's source of randomness.
struct Generator<'a>(&'a dyn Random);

impl TryRng for Generator<'_> {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        utils::next_word_via_fill(self)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        utils::next_word_via_fill(self)
    }

    fn try_fill_bytes(&mut self, buffer: &mut [u8]) -> Result<(), Infallible> {
        self.0.fill(buffer);
        Ok(())
    }
}

impl TryCryptoRng for Generator<'_> {}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::atomic::{AtomicU64, Ordering};

    use ring::digest::{SHA256, digest};
    use ring::rand::SystemRandom;
    use ring::signature::{RSA_PKCS1_2048_8192_SHA256, RSA_PKCS1_SHA256, UnparsedPublicKey};

    use super::*;

    struct Seeded(AtomicU64);

    impl Random for Seeded {
        fn fill(&self, buffer: &mut [u8]) {
            for byte in buffer {
                let count = self.0.fetch_add(1, Ordering::Relaxed);
                *byte = digest(&SHA256, &count.to_be_bytes()).as_ref()[0];
            }
        }
    }

    #[test]
    fn ring_signs_with_a_new_key_whichever_prime_is_larger() {
        let mut orders = BTreeSet::new();
        for seed in 0..32 {
            let stored = generate(&Seeded(AtomicU64::new(seed << 32)));
            let [_, e, _, _, _, p, q, _] = serde_json::from_slice::<[Vec<u8>; 8]>(&stored).unwrap();
            assert_eq!(e, [1, 0, 1]);
            orders.insert(p > q);

            let key = key_pair(&stored).unwrap();
            let mut signature = [0; MODULUS_BITS / 8];
            key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), b"claims", &mut signature).unwrap();
            let public_key = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, key.public());
            public_key.verify(b"claims", &signature).unwrap();
            if orders.len() == 2 {
                return;
            }
        }
        panic!("the seeds must cover both orders");
    }
}
