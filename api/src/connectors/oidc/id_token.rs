//! Verifies a provider's ID token. Source: OpenID Connect Core 1.0, section 3.1.3.7.

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header};
use serde_json::Value;

use crate::connectors::settings::GOOGLE;

const OTHER_CLIENT: &str = "it is meant for another application";
/// The length of 2,048 bits in Base64. The library would also accept a weaker modulus.
const MODULUS_CHARACTERS_MIN: usize = 342;
/// The length of an Ed25519 key in Base64. The library panics on a shorter one.
const ED25519_CHARACTERS: usize = 43;

pub(super) struct ExpectedClaims<'a> {
    pub(super) issuer: &'a str,
    pub(super) client: &'a str,
    pub(super) nonce: &'a str,
}

/// Returns the token's claims, or the reason for refusing it. `keys` are JSON Web Keys.
pub(super) fn verify(
    token: &str,
    keys: &[Value],
    expected: &ExpectedClaims<'_>,
) -> Result<Value, &'static str> {
    let header = decode_header(token)
        .ok()
        .filter(|it| !matches!(it.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512))
        .ok_or("it must be unencrypted, and signed with a method such as RS256 or ES256")?;
    let mut rules = Validation::new(header.alg);
    rules.validate_nbf = true;
    rules.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
    rules.set_audience(&[expected.client]);
    // Google may leave out the scheme.
    let alias = if expected.issuer == GOOGLE { "accounts.google.com" } else { expected.issuer };
    rules.set_issuer(&[expected.issuer, alias]);
    let named = keys.iter().filter(|key| header.kid.as_deref().is_none_or(|id| key["kid"] == id));
    for key in named.filter(|key| key["use"] != "enc").filter_map(public_key) {
        return match decode::<Value>(token, &key, &rules).map_err(|error| error.into_kind()) {
            Ok(token) => check_request(token.claims, expected),
            Err(
                ErrorKind::InvalidSignature
                | ErrorKind::InvalidKeyFormat
                | ErrorKind::InvalidEcdsaKey
                | ErrorKind::InvalidEddsaKey,
            ) => continue,
            Err(ErrorKind::InvalidIssuer) => Err("it comes from another issuer"),
            Err(ErrorKind::InvalidAudience) => Err(OTHER_CLIENT),
            Err(ErrorKind::ExpiredSignature | ErrorKind::ImmatureSignature) => {
                Err("it has expired, or a clock is wrong")
            }
            Err(_) => Err("it is malformed"),
        };
    }
    Err("none of the provider's keys has signed it")
}

fn check_request(claims: Value, expected: &ExpectedClaims<'_>) -> Result<Value, &'static str> {
    if claims["azp"].as_str().is_some_and(|party| party != expected.client) {
        return Err(OTHER_CLIENT);
    }
    if claims["nonce"] == expected.nonce { Ok(claims) } else { Err("it answers another sign-in") }
}

/// Skips a key of an unknown kind, because a set may also hold keys for other purposes.
fn public_key(key: &Value) -> Option<DecodingKey> {
    let part = |name: &str| key[name].as_str().map(|text| text.trim_end_matches('='));
    match part("kty")? {
        "RSA" => {
            // Leading zeros add no strength.
            let is_strong = |n: &&str| n.trim_start_matches('A').len() >= MODULUS_CHARACTERS_MIN;
            let modulus = part("n").filter(is_strong)?;
            DecodingKey::from_rsa_components(modulus, part("e")?).ok()
        }
        "EC" => DecodingKey::from_ec_components(part("x")?, part("y")?).ok(),
        "OKP" => {
            DecodingKey::from_ed_components(part("x").filter(|x| x.len() == ED25519_CHARACTERS)?)
                .ok()
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{ExpectedClaims, public_key, verify};

    #[test]
    fn weak_and_short_keys_are_skipped() {
        let rsa = |n: String| public_key(&json!({"kty": "RSA", "n": n, "e": "AQAB"}));
        assert!(rsa("_".repeat(341) + "w").is_some());
        assert!(rsa("_".repeat(170) + "8").is_none());
        assert!(rsa("A".repeat(172) + &"_".repeat(170) + "8").is_none());
        assert!(public_key(&json!({"kty": "OKP", "x": "AAAA"})).is_none());
    }

    #[test]
    fn a_key_of_another_kind_or_curve_does_not_end_the_search() {
        let (short, long) = ("A".repeat(43), "A".repeat(64));
        let keys = [json!({"kty": "OKP", "x": short}), json!({"kty": "EC", "x": long, "y": long})];
        let expected = ExpectedClaims { issuer: "i", client: "c", nonce: "n" };
        // The header is {"alg":"ES256"}.
        let refusal = verify("eyJhbGciOiJFUzI1NiJ9.e30.AAAA", &keys, &expected);
        assert_eq!(refusal, Err("none of the provider's keys has signed it"));
    }
}
