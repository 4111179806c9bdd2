//! ID tokens: the claims of Cells in a JWT that is signed with ES256 or RS256. The server never
//! accepts one as a credential.
//!
//! Source: OpenID Connect Core 1.0, section 2; RFC 7515; RFC 7518, sections 3 and 6.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use ring::digest::{SHA256, digest};
use ring::rand::SystemRandom;
use ring::rsa;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair, RSA_PKCS1_SHA256,
};
use serde_json::{Value, json};
use skep_metadata::state::people::{profile_name, profile_of, role_text};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::OidcKeyRecord;
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{AccountProof, rsa_key};
use crate::auth::steps;
use crate::auth::ticket::Ticket;
use crate::limits;
use crate::request::account::run_blocking;
use crate::request::context::RequestContext;
use crate::service::people::identity::record_id;
use crate::service::{Service, required};

const PURPOSE: &str = "signing key";
pub(crate) const RSA_PURPOSE: &str = "RSA signing key";

/// The cluster's keys for ID tokens.
pub(crate) struct SigningKey {
    curve: EcdsaKeyPair,
    rsa: Option<rsa::KeyPair>,
    signs_with_rsa: bool,
}

impl SigningKey {
    /// Returns the public keys as JSON Web Keys.
    pub(crate) fn public(&self) -> Vec<Value> {
        // An uncompressed point is one marker byte and two coordinates.
        let (x, y) = self.curve.public_key().as_ref()[1..].split_at(32);
        let mut keys = vec![json!({
            "kty": "EC", "crv": "P-256", "use": "sig", "alg": "ES256", "kid": key_id(&self.curve),
            "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y),
        })];
        if let Some(key) = &self.rsa {
            let parts = rsa::PublicKeyComponents::<Vec<u8>>::from(key.public());
            keys.push(json!({
                "kty": "RSA", "use": "sig", "alg": "RS256", "kid": key_id(key),
                "n": URL_SAFE_NO_PAD.encode(parts.n), "e": URL_SAFE_NO_PAD.encode(parts.e),
            }));
        }
        keys
    }

    pub(super) fn sign(&self, claims: &Value) -> Result<String, Failure> {
        let rsa = self.rsa.as_ref().filter(|_| self.signs_with_rsa);
        let (method, id) =
            rsa.map_or_else(|| ("ES256", key_id(&self.curve)), |key| ("RS256", key_id(key)));
        let header = json!({"alg": method, "typ": "JWT", "kid": id});
        let text = [&header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let random = SystemRandom::new();
        let signature = if let Some(key) = rsa {
            let mut bytes = vec![0; key.public().modulus_len()];
            key.sign(&RSA_PKCS1_SHA256, &random, text.as_bytes(), &mut bytes).map_err(unusable)?;
            URL_SAFE_NO_PAD.encode(bytes)
        } else {
            URL_SAFE_NO_PAD.encode(self.curve.sign(&random, text.as_bytes()).map_err(unusable)?)
        };
        Ok(format!("{text}.{signature}"))
    }
}

fn key_id(key: &impl KeyPair) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, key.public_key().as_ref()))
}

impl Service {
    /// Returns the signing key, and creates it on first use.
    ///
    /// Public: anybody may ask for the public half of the key.
    pub(crate) async fn signing_key(
        &self,
        context: &RequestContext,
    ) -> Result<SigningKey, Failure> {
        let random = SystemRandom::new();
        let mut stored = self.metadata().system(context.deadline()).await?.oidc_key()?;
        if stored.is_none() {
            let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ES256, &random).map_err(unusable)?;
            let key = OidcKeyRecord { pkcs8_sealed: self.seal(PURPOSE, pkcs8.as_ref()) };
            self.propose_for_cluster(What::PutOidcKey(key), context).await?;
            stored = self.metadata().system(context.deadline()).await?.oidc_key()?;
        }
        let pkcs8 = self.unseal_stored(PURPOSE, &required(stored, PURPOSE)?.pkcs8_sealed)?;
        let curve = EcdsaKeyPair::from_pkcs8(&ES256, &pkcs8, &random).map_err(unusable)?;
        let rules = self.metadata().system(context.deadline()).await?.sign_in_rules()?;
        let sealed = Some(&rules.rsa_key_sealed).filter(|sealed| !sealed.is_empty());
        let rsa = sealed.map(|sealed| self.unseal_rsa_key(sealed)).transpose()?;
        Ok(SigningKey { curve, rsa, signs_with_rsa: rules.signs_with_rsa })
    }

    /// Returns a new RSA key, sealed.
    pub(super) async fn draw_rsa_key(&self) -> Result<Bytes, Failure> {
        let service = self.clone();
        let stored = run_blocking(move || Ok(rsa_key::generate(service.random()))).await?;
        let sealed = self.seal(RSA_PURPOSE, &stored);
        self.unseal_rsa_key(&sealed)?;
        Ok(sealed)
    }

    fn unseal_rsa_key(&self, sealed: &[u8]) -> Result<rsa::KeyPair, Failure> {
        let stored = self.unseal_stored(RSA_PURPOSE, sealed)?;
        rsa_key::key_pair(&stored).ok_or_else(|| unusable("it is malformed"))
    }
}

/// Returns the claims that describe a user.
pub(crate) fn user_claims(proof: &AccountProof, view: &SystemView) -> Result<Value, Failure> {
    let user = steps::account(view, proof.subject().0)?;
    let roles: Vec<_> = view.roles_of(&user)?.into_iter().map(role_text).collect();
    Ok(json!({
        "sub": proof.subject().0.to_string(),
        "name": user.login,
        "displayName": user.display_name,
        "email": user.email,
        "email_verified": false,
        "profile": profile_name(profile_of(&user)),
        "roles": roles.join(","),
        "groupPath": view.group_path(record_id(&user.group))?,
        "authSource": "pydio",
    }))
}

/// Returns the claims of the ID token for which a ticket is exchanged.
pub(super) fn claims(
    proof: &AccountProof,
    view: &SystemView,
    ticket: &Ticket,
    issuer: &str,
) -> Result<Value, Failure> {
    let now = proof.who().facts().now_micros / 1_000_000;
    let mut claims = user_claims(proof, view)?;
    claims["iss"] = json!(issuer);
    claims["aud"] = json!([ticket.record.client]);
    claims["iat"] = json!(now);
    claims["exp"] = json!(now + limits::ACCESS_LIFETIME.as_secs());
    claims["auth_time"] = json!(ticket.record.signed_in_at / 1_000_000);
    let nonce = ticket.details().nonce;
    if !nonce.is_empty() {
        claims["nonce"] = json!(nonce);
    }
    Ok(claims)
}

fn unusable(error: impl std::fmt::Display) -> Failure {
    Failure::new(ErrorCode::Internal, format!("the key for ID tokens cannot be used: {error}"))
}
