//! The key for ID tokens that are signed with RS256.
//!
//! `ring` signs, and checks the key and each signature, but cannot generate a key. All parts
//! are stored, so that this arithmetic, whose time depends on the secret, runs only once.
//! Source: FIPS 186-5, appendices A.1.3 and B.3.1.

use num_bigint::BigUint;
use ring::rsa::{KeyPair, KeyPairComponents, PublicKeyComponents};
use zeroize::Zeroizing;

use crate::ports::Random;

const PRIME_BYTES: usize = 128;
const EXPONENT: u32 = 65_537;
/// A composite number passes each round of the Miller-Rabin test with at most one chance in four.
const ROUNDS: usize = 50;
const SMALL_DIVISORS_END: u32 = 1_000;

/// Returns a new key in its stored form. This blocks the thread.
pub(super) fn generate(random: &dyn Random) -> Zeroizing<Vec<u8>> {
    let mut primes = [draw_prime(random), draw_prime(random)];
    primes.sort();
    let ([q, p], e) = (primes, BigUint::from(EXPONENT));
    let (p_order, q_order) = (&p - 1_u32, &q - 1_u32);
    let d = e.modinv(&(&p_order * &q_order)).expect("the exponent divides neither order");
    let inverse = q.modinv(&p).expect("two random primes differ");
    let parts = [&p * &q, e, &d % p_order, &d % q_order, d, p, q, inverse];
    let parts = parts.map(|part| part.to_bytes_be());
    Zeroizing::new(serde_json::to_vec(&parts).expect("bytes can be serialized"))
}

/// Returns `None` if these bytes are not a stored key.
pub(super) fn key_pair(stored: &[u8]) -> Option<KeyPair> {
    let [n, e, d_p, d_q, d, p, q, inverse] = serde_json::from_slice::<[Vec<u8>; 8]>(stored).ok()?;
    let public_key = PublicKeyComponents { n, e };
    let parts = KeyPairComponents { public_key, d, p, q, dP: d_p, dQ: d_q, qInv: inverse };
    KeyPair::from_components(&parts).ok()
}

fn draw_prime(random: &dyn Random) -> BigUint {
    loop {
        let mut bytes = [0_u8; PRIME_BYTES];
        random.fill(&mut bytes);
        // The top bits give the product its full length.
        bytes[0] |= 0b1100_0000;
        bytes[PRIME_BYTES - 1] |= 0b11;
        let candidate = BigUint::from_bytes_be(&bytes);
        if &candidate % EXPONENT != BigUint::from(1_u32)
            && (3..SMALL_DIVISORS_END).all(|divisor: u32| &candidate % divisor != BigUint::ZERO)
            && (0..ROUNDS).all(|_| passes_round(&candidate, random))
        {
            return candidate;
        }
    }
}

/// Runs a round of the Miller-Rabin test, which needs only one power for a number that is 3 mod 4.
fn passes_round(candidate: &BigUint, random: &dyn Random) -> bool {
    let mut base = [0_u8; PRIME_BYTES];
    random.fill(&mut base);
    let minus_one = candidate - 1_u32;
    let power = BigUint::from_bytes_be(&base).modpow(&(&minus_one / 2_u32), candidate);
    power == BigUint::from(1_u32) || power == minus_one
}
