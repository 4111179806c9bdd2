//! The join secret, with which nodes that are set up automatically join without a token each.
//!
//! A new node does not know the cluster's certificate authority yet. It asks a member for the
//! fingerprint, and believes the answer only with an HMAC under the secret. From both it derives a
//! token, and joins as usual.
//!
//! Invariant: the new node sends nothing that depends on the secret to an unverified server.

use std::path::{Path, PathBuf};

use ring::hmac;
use skep_devices::durable_file;
use skep_devices::durable_file::FileError;
use skep_placement::ids::ClusterId;
use zeroize::Zeroizing;

use super::JoinToken;
use super::wire::Introduction;

/// Anybody who reaches the RPC port can test guesses against an introduction.
const LENGTH_MIN: usize = 32;
const FILE_BYTES_MAX: u64 = 4_096;

/// The contents of `rpc.join_secret_file`.
#[derive(Clone)]
pub struct JoinSecret(hmac::Key);

/// The reason why a file gives no join secret.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum JoinSecretError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error(
        "{} (rpc.join_secret_file) must exist and hold at least {LENGTH_MIN} random characters, \
         such as the output of `openssl rand -hex 32`",
        .0.display()
    )]
    TooShort(PathBuf),
}

impl JoinSecret {
    /// Reads the secret if a file is configured.
    pub fn load(path: Option<&Path>) -> Result<Option<Self>, JoinSecretError> {
        let Some(path) = path else { return Ok(None) };
        let text = Zeroizing::new(durable_file::read(path, FILE_BYTES_MAX)?.unwrap_or_default());
        if text.trim_ascii().len() < LENGTH_MIN {
            return Err(JoinSecretError::TooShort(path.to_owned()));
        }
        Ok(Some(Self(hmac::Key::new(hmac::HMAC_SHA256, text.trim_ascii()))))
    }

    pub(super) fn introduce(&self, cluster: ClusterId, authority_sha256: [u8; 32]) -> Introduction {
        let proof = hmac::sign(&self.0, &statement(cluster, authority_sha256));
        Introduction {
            cluster: cluster.0.to_vec().into(),
            authority_sha256: authority_sha256.to_vec().into(),
            proof: proof.as_ref().to_vec().into(),
        }
    }

    /// Returns the token for a cluster, or `None` if its introduction has a wrong proof.
    pub(super) fn token(&self, sent: &Introduction, addresses: &[String]) -> Option<JoinToken> {
        let cluster = ClusterId::try_from(&sent.cluster[..]).ok()?;
        let authority_sha256 = <[u8; 32]>::try_from(&sent.authority_sha256[..]).ok()?;
        hmac::verify(&self.0, &statement(cluster, authority_sha256), &sent.proof).ok()?;
        let secret = self.token_secret(cluster);
        Some(JoinToken { addresses: addresses.to_vec(), authority_sha256, cluster, secret })
    }

    /// Signs an answer to a roll call. The question's greeting sets it apart from all other proofs.
    pub(super) fn prove_empty(&self, question: &[u8], claim: &[u8]) -> hmac::Tag {
        hmac::sign(&self.0, &[question, claim].concat())
    }

    pub(super) fn proves_empty(&self, question: &[u8], claim: &[u8], proof: &[u8]) -> bool {
        hmac::verify(&self.0, &[question, claim].concat(), proof).is_ok()
    }

    pub(super) fn token_secret(&self, cluster: ClusterId) -> Zeroizing<[u8; 32]> {
        let message = [&b"skep join token 1"[..], &cluster.0[..]].concat();
        let mut secret = Zeroizing::new([0; 32]);
        secret.copy_from_slice(hmac::sign(&self.0, &message).as_ref());
        secret
    }
}

fn statement(cluster: ClusterId, authority_sha256: [u8; 32]) -> Vec<u8> {
    [&b"skep introduction 1"[..], &cluster.0[..], &authority_sha256[..]].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unchanged_introduction_with_the_same_secret_gives_a_token() {
        let [own, other] = [b"a", b"b"].map(|it| JoinSecret(hmac::Key::new(hmac::HMAC_SHA256, it)));
        let sent = own.introduce(ClusterId([1; 16]), [2; 32]);
        let token = own.token(&sent, &[]).unwrap();
        assert_ne!(token.secret[..], sent.proof[..]);
        assert!(other.token(&sent, &[]).is_none());
        let changed = Introduction { authority_sha256: vec![3_u8; 32].into(), ..sent };
        assert!(own.token(&changed, &[]).is_none());
    }
}
