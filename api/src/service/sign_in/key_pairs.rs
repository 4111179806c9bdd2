//! S3 keys. A key pair is a personal token whose secret the cluster can read again, because it must
//! compute the client's signatures.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{TokenKind, TokenRecord};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use skep_ports::secret::Secret;
use zeroize::Zeroizing;

use super::sessions::{NewToken, TokenRequest};
use crate::auth::rights::{
    Account, Action, Administer, Authorized, ChangeAccount, Cluster, Subject,
};
use crate::auth::token;
use crate::request::context::RequestContext;
use crate::service::Service;

pub(crate) const PURPOSE: &str = "secret of an S3 key";
const ACCESS_KEY_LETTERS: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/// The user who gets a key pair, with the proof that the caller may create one for them.
#[derive(Debug)]
pub enum KeyPairOwner {
    /// The caller.
    Caller(Authorized<ChangeAccount, Account>),
    /// Any user, named by an administrator.
    User(Authorized<Administer, Cluster>, RecordId),
}

impl Service {
    /// Creates a key pair. Returns the access key, and the token with the secret.
    ///
    /// Public: `owner` holds the proof.
    ///
    /// # Errors
    /// As [`Service::create_token`].
    pub async fn create_key_pair(
        &self,
        owner: KeyPairOwner,
        view: &SystemView,
        request: TokenRequest,
        context: &RequestContext,
    ) -> Result<(String, NewToken), Failure> {
        match owner {
            KeyPairOwner::Caller(proof) => {
                self.put_key_pair(&proof, view, proof.subject().0, request, context).await
            }
            KeyPairOwner::User(proof, user) => {
                self.put_key_pair(&proof, view, user, request, context).await
            }
        }
    }

    /// Returns the secret key of a pair.
    pub(crate) fn secret_key(&self, pair: &TokenRecord) -> Result<Secret, Failure> {
        let secret = self.unseal_stored(PURPOSE, &pair.s3_sealed_secret)?;
        Ok(Secret::new(String::from_utf8_lossy(&secret).into_owned()))
    }

    async fn put_key_pair<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        view: &SystemView,
        user: RecordId,
        request: TokenRequest,
        context: &RequestContext,
    ) -> Result<(String, NewToken), Failure> {
        let (access_key, secret) = self.draw_key_pair();
        let record = self.key_pair_record(user, &access_key, &secret);
        Ok((access_key, self.put_personal(proof, view, (secret, record), request, context).await?))
    }

    /// Draws an access key and its secret.
    pub(super) fn draw_key_pair(&self) -> (String, Secret) {
        // Both keys have Amazon's lengths, and no character that a URL or a shell would misread.
        let (mut public, mut private) = ([0_u8; 16], Zeroizing::new([0_u8; 30]));
        self.random().fill(&mut public);
        self.random().fill(private.as_mut_slice());
        let letters = public.map(|byte| char::from(ACCESS_KEY_LETTERS[usize::from(byte % 32)]));
        let access_key = format!("SKEP{}", String::from_iter(letters));
        let secret = Secret::new(STANDARD.encode(private.as_slice()).replace(['+', '/'], "0"));
        (access_key, secret)
    }

    pub(super) fn key_pair_record(
        &self,
        user: RecordId,
        access_key: &str,
        secret: &Secret,
    ) -> TokenRecord {
        TokenRecord {
            hash: Bytes::copy_from_slice(&token::access_key_hash(access_key)),
            s3_access_key: access_key.to_owned(),
            s3_sealed_secret: self.seal(PURPOSE, secret.expose().as_bytes()),
            ..self.draw_token(user, TokenKind::Personal).1
        }
    }
}
