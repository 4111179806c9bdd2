//! One-time codes from an authenticator app, and the recovery codes that replace them.
//!
//! Source: RFC 6238, with the parameters that all apps support: SHA-1, six digits, 30 seconds.

use bytes::Bytes;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use ring::digest::{SHA256, digest};
use ring::hmac;
use skep_ports::Random;
use skep_ports::secret::Secret;
use zeroize::Zeroizing;

const SEED_BYTES: usize = 20;

/// The secret that the server shares with an authenticator app.
pub(crate) struct Seed(Zeroizing<[u8; SEED_BYTES]>);

impl Seed {
    /// Derives a seed from a random secret. A form that is shown twice for the same ticket thus
    /// has the same QR code, and nothing is stored until a code confirms it.
    pub(crate) fn derive(secret: &Secret) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret.expose().as_bytes());
        Self::from_bytes(&hmac::sign(&key, b"skep totp seed 1").as_ref()[..SEED_BYTES])
            .expect("the slice has the length of a seed")
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(|bytes| Self(Zeroizing::new(bytes)))
    }

    pub(crate) fn from_base32(text: &str) -> Option<Self> {
        Self::from_bytes(totp_rs::Secret::try_from_base32(text).ok()?.as_bytes())
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.0.as_slice()
    }

    pub(crate) fn base32(&self) -> String {
        totp_rs::Secret::from(self.bytes()).to_base32()
    }

    /// Returns the address that authenticator apps read from a QR code.
    pub(crate) fn uri(&self, login: &str) -> String {
        let login = utf8_percent_encode(login, NON_ALPHANUMERIC);
        format!("otpauth://totp/Skep:{login}?secret={}&issuer=Skep", self.base32())
    }

    /// Returns the time step of a code, which may be one step early or late.
    pub(crate) fn step_of(&self, code: &Secret, now_micros: u64) -> Option<u64> {
        let totp = totp_rs::Builder::new().with_secret(self.bytes()).with_skew(1).build().ok()?;
        totp.check(&normalized(code.expose()), now_micros / 1_000_000)
    }
}

/// Generates a recovery code of 80 bits, in groups of four characters.
pub(crate) fn draw_recovery_code(random: &dyn Random) -> String {
    let mut bytes = [0; 10];
    random.fill(&mut bytes);
    let text = totp_rs::Secret::from(bytes.as_slice()).to_base32().to_lowercase();
    [&text[..4], &text[4..8], &text[8..12], &text[12..]].join("-")
}

/// Returns the hash under which a recovery code is stored.
pub(crate) fn recovery_hash(code: &str) -> Bytes {
    Bytes::copy_from_slice(digest(&SHA256, normalized(code).as_bytes()).as_ref())
}

/// Removes the spaces, dashes and capitals with which people type codes.
fn normalized(code: &str) -> String {
    code.to_ascii_lowercase().chars().filter(char::is_ascii_alphanumeric).collect()
}
