//! Access tokens. They are random, shown once, and stored only as a SHA-256 hash.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::digest::{SHA256, digest};
use ring::hmac;
use skep_ports::Random;
use skep_ports::secret::Secret;

const HALF_BYTES: usize = 32;

/// Generates a 512-bit token of the form `<base64url>.<base64url>`.
#[must_use]
pub fn draw(random: &dyn Random) -> Secret {
    let mut bytes = zeroize::Zeroizing::new([0; 2 * HALF_BYTES]);
    random.fill(bytes.as_mut_slice());
    let (first, second) = bytes.split_at(HALF_BYTES);
    Secret::new(format!("{}.{}", URL_SAFE_NO_PAD.encode(first), URL_SAFE_NO_PAD.encode(second)))
}

/// Returns the hash under which a token is stored. A fast hash suffices because tokens are random.
#[must_use]
pub fn hash(token: &Secret) -> [u8; 32] {
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, token.expose().as_bytes()).as_ref());
    hash
}

/// Returns the hash under which an S3 key is stored. Its access key is public, so the function
/// differs from that of [`hash`]: no text leads to this record if it is sent as a token.
#[must_use]
pub fn access_key_hash(access_key: &str) -> [u8; 32] {
    skep_placement::chunk::hash(access_key.as_bytes())
}

/// Returns the hash under which an office editor's token is stored. The function differs from that
/// of [`hash`], so no other protocol finds the token.
pub(crate) fn editor_hash(token: &Secret) -> [u8; 32] {
    let key = hmac::Key::new(hmac::HMAC_SHA256, b"skep editor token 1");
    let mut hash = [0; 32];
    hash.copy_from_slice(hmac::sign(&key, token.expose().as_bytes()).as_ref());
    hash
}

/// Derives the CSRF token that a browser session's forms carry. Only the session's holder can
/// compute it.
#[must_use]
pub fn form_proof(session: &Secret) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, session.expose().as_bytes());
    URL_SAFE_NO_PAD.encode(hmac::sign(&key, b"skep form proof 1"))
}

/// Returns true if `sent` is this session's CSRF token.
#[must_use]
pub fn form_proof_holds(session: &Secret, sent: &str) -> bool {
    let key = hmac::Key::new(hmac::HMAC_SHA256, session.expose().as_bytes());
    URL_SAFE_NO_PAD
        .decode(sent)
        .is_ok_and(|tag| hmac::verify(&key, b"skep form proof 1", &tag).is_ok())
}

#[cfg(test)]
mod tests {
    use super::{draw, form_proof, form_proof_holds, hash};
    use skep_ports::Random;
    use skep_ports::secret::Secret;

    struct Counting;

    impl Random for Counting {
        fn fill(&self, buffer: &mut [u8]) {
            for (place, byte) in buffer.iter_mut().enumerate() {
                *byte = u8::try_from(place % 251).expect("below 256");
            }
        }
    }

    #[test]
    fn tokens_have_two_parts_and_hash_to_a_frozen_value() {
        let token = draw(&Counting);
        let parts: Vec<_> = token.expose().split('.').collect();
        assert_eq!(parts.len(), 2);
        assert!(parts.iter().all(|part| part.len() == 43), "{parts:?}");
        let hex: String =
            hash(&Secret::new("abc".to_owned())).iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
    }

    #[test]
    fn a_form_proof_is_valid_for_one_session() {
        let (mine, other) = (Secret::new("a.b".to_owned()), Secret::new("a.c".to_owned()));
        assert!(form_proof_holds(&mine, &form_proof(&mine)));
        assert!(!form_proof_holds(&other, &form_proof(&mine)));
        assert!(!form_proof_holds(&mine, ""));
    }
}
