//! The join token: `skep1.` followed by base64url-encoded JSON with the cluster's addresses, the
//! fingerprint of its certificate authority, and a secret.
//!
//! The cluster stores only the SHA-256 of the secret. The checksum detects copying mistakes; it
//! does not protect against tampering.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use skep_placement::ids::ClusterId;
use zeroize::Zeroizing;

use crate::tls::authority::{hex, sha256};

const PREFIX: &str = "skep1.";
const TEXT_BYTES_MAX: usize = 8192;
const ADDRESSES_MAX: usize = 16;

/// The default lifetime of a token.
pub const LIFETIME_SECONDS: u64 = 3600;

/// A single-use token that lets one node join the cluster.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinToken {
    /// RPC addresses of nodes of the cluster.
    pub addresses: Vec<String>,
    /// SHA-256 of the authority's certificate.
    pub authority_sha256: [u8; 32],
    /// The id of the cluster.
    pub cluster: ClusterId,
    /// The secret that authenticates the token's holder.
    pub secret: Zeroizing<[u8; 32]>,
}

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "JoinToken({}, {:?}, secret)", self.cluster, self.addresses)
    }
}

/// An error while parsing a join token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidToken {
    /// The text is not a token of this version.
    #[error(
        "this is not a join token for this version: it must start with `{PREFIX}`; create one \
         with `skep join-token` on a node of the cluster"
    )]
    Form,
    /// The token is truncated or altered.
    #[error("the join token is damaged: copy the complete token, as a single line")]
    Damaged,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct TokenPayload {
    addresses: Vec<String>,
    ca_sha256: String,
    cluster: String,
    secret: String,
    check: String,
}

impl TokenPayload {
    fn check(&self) -> String {
        let Self { addresses, ca_sha256, cluster, secret, .. } = self;
        format!(
            "{:08x}",
            crc32c::crc32c(
                format!("{} {ca_sha256} {cluster} {secret}", addresses.join(",")).as_bytes()
            )
        )
    }
}

impl JoinToken {
    /// Returns the hash of the secret, which is what the cluster stores.
    pub fn hash(&self) -> [u8; 32] {
        hash(self.secret.as_slice())
    }

    /// Encodes the token as one line of text.
    ///
    /// # Panics
    /// Never: strings always serialize.
    pub fn to_text(&self) -> Zeroizing<String> {
        let mut stored = TokenPayload {
            addresses: self.addresses.clone(),
            ca_sha256: hex(&self.authority_sha256),
            cluster: self.cluster.to_string(),
            secret: URL_SAFE_NO_PAD.encode(self.secret.as_slice()),
            check: String::new(),
        };
        stored.check = stored.check();
        let json =
            Zeroizing::new(serde_json::to_vec(&stored).expect("plain fields always serialize"));
        Zeroizing::new(format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(json.as_slice())))
    }
}

/// Hashes a token's secret into the form that the cluster stores.
pub fn hash(secret: &[u8]) -> [u8; 32] {
    sha256(secret)
}

impl FromStr for JoinToken {
    type Err = InvalidToken;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let encoded = text
            .trim()
            .strip_prefix(PREFIX)
            .filter(|encoded| encoded.len() <= TEXT_BYTES_MAX)
            .ok_or(InvalidToken::Form)?;
        let json = URL_SAFE_NO_PAD
            .decode(encoded)
            .map(Zeroizing::new)
            .map_err(|_no_base64| InvalidToken::Damaged)?;
        let stored: TokenPayload =
            serde_json::from_slice(&json).map_err(|_no_json| InvalidToken::Damaged)?;
        if stored.check != stored.check()
            || stored.addresses.is_empty()
            || stored.addresses.len() > ADDRESSES_MAX
        {
            return Err(InvalidToken::Damaged);
        }
        let secret = URL_SAFE_NO_PAD
            .decode(&stored.secret)
            .map(Zeroizing::new)
            .map_err(|_no_base64| InvalidToken::Damaged)?;
        let secret: [u8; 32] =
            secret.as_slice().try_into().map_err(|_length| InvalidToken::Damaged)?;
        Ok(Self {
            authority_sha256: bytes_of_hex(&stored.ca_sha256).ok_or(InvalidToken::Damaged)?,
            cluster: stored.cluster.parse().map_err(|_no_id| InvalidToken::Damaged)?,
            secret: Zeroizing::new(secret),
            addresses: stored.addresses,
        })
    }
}

fn bytes_of_hex(text: &str) -> Option<[u8; 32]> {
    hex_simd::decode_to_vec(text).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token() -> JoinToken {
        JoinToken {
            addresses: vec!["10.0.0.1:7100".to_owned(), "[::1]:7100".to_owned()],
            authority_sha256: [0xab; 32],
            cluster: ClusterId([4; 16]),
            secret: Zeroizing::new([5; 32]),
        }
    }

    #[test]
    fn a_token_round_trips() {
        let text = token().to_text();
        assert_eq!(text.parse::<JoinToken>().unwrap(), token());
        assert_eq!(format!("  {}\n", text.as_str()).parse::<JoinToken>().unwrap(), token());
        assert!(!format!("{:?}", token()).contains("BQU"), "the secret is never printed");
    }

    #[test]
    fn a_token_that_was_changed_or_cut_is_refused() {
        let text = token().to_text();
        for place in 0..text.len() {
            let mut changed = text.as_bytes().to_vec();
            changed[place] = if changed[place] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(changed).unwrap();
            assert!(changed.parse::<JoinToken>().is_err(), "changed at {place} but accepted");
            assert!(text[..place].parse::<JoinToken>().is_err(), "cut at {place} but accepted");
        }
        assert_eq!("skep2.abc".parse::<JoinToken>(), Err(InvalidToken::Form));
    }

    #[test]
    fn a_token_of_the_first_version_is_still_read() {
        let json = format!(
            concat!(
                r#"{{"addresses":["h:1"],"ca_sha256":"{}","#,
                r#""cluster":"01010101-0101-0101-0101-010101010101","secret":"{}","check":"{}"}}"#,
            ),
            "02".repeat(32),
            URL_SAFE_NO_PAD.encode([3; 32]),
            "df1d8f5e",
        );
        let token: JoinToken = format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(json)).parse().unwrap();
        assert_eq!((token.authority_sha256, *token.secret), ([2; 32], [3; 32]));
    }
}
