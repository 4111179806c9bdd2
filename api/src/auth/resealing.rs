//! Moves the secrets in stored records from one sealing key to another. No node runs meanwhile.
//!
//! Invariant: afterwards, the old key opens nothing in the record. A secret that it did not open
//! before stays as unusable as it was, and so cannot prevent a restore.

use std::fmt;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    ConnectorRecord, FactorsRecord, MailRecord, MailSettings, SignInRules, TokenRecord,
    WebhookRecord,
};
use skep_placement::ids::RecordId;
use skep_ports::Random;

use crate::service::mail::{MESSAGE_PURPOSE, PASSWORD_PURPOSE, REFRESH_TOKEN_PURPOSE};
use crate::service::sealing::SealingKey;
use crate::service::sign_in::{factors, id_token, key_pairs, rsa_key};

// These purposes are here because connectors and webhooks are in a higher layer.
pub(crate) const CONNECTOR_PURPOSE: &str = "secret of a connector";
pub(crate) const WEBHOOK_PURPOSE: &str = "secret of a webhook";

/// A change of the sealing key. Its methods return true if the record keeps a secret that the old
/// key could open.
pub struct Resealer {
    old: SealingKey,
    new: SealingKey,
    random: &'static dyn Random,
}

impl fmt::Debug for Resealer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Resealer")
    }
}

impl Resealer {
    /// Prepares the change from the key `old` to the key `new`.
    pub fn between(old: &[u8; 32], new: &[u8; 32], random: &'static dyn Random) -> Self {
        Self { old: SealingKey::new(old), new: SealingKey::new(new), random }
    }

    /// Reseals the seeds of a user's second factors.
    pub fn factors(&self, user: RecordId, record: &mut FactorsRecord) -> bool {
        let mut has_secret = false;
        for factor in &mut record.factors {
            has_secret |= self.reseal(&factors::purpose(user), &mut factor.secret_sealed);
        }
        has_secret
    }

    /// Reseals the secret of a token that is an S3 key.
    pub fn token(&self, record: &mut TokenRecord) -> bool {
        self.reseal(key_pairs::PURPOSE, &mut record.s3_sealed_secret)
    }

    /// Reseals a connector's client secret or password.
    pub fn connector(&self, record: &mut ConnectorRecord) -> bool {
        self.reseal(CONNECTOR_PURPOSE, &mut record.secret_sealed)
    }

    /// Reseals the password and the refresh token for the mail server.
    pub fn mail_settings(&self, record: &mut MailSettings) -> bool {
        let mut has_secret = self.reseal(PASSWORD_PURPOSE, &mut record.password_sealed);
        if let Some(oauth) = &mut record.oauth {
            has_secret |= self.reseal(REFRESH_TOKEN_PURPOSE, &mut oauth.refresh_token_sealed);
        }
        has_secret
    }

    /// Reseals the key of a webhook's signatures.
    pub fn webhook(&self, record: &mut WebhookRecord) -> bool {
        self.reseal(WEBHOOK_PURPOSE, &mut record.secret_sealed)
    }

    /// Reseals a queued mail.
    pub fn mail(&self, record: &mut MailRecord) -> bool {
        self.reseal(MESSAGE_PURPOSE, &mut record.message_sealed)
    }

    /// Replaces the RSA key for ID tokens, if there is one. Blocks.
    pub fn replace_rsa_key(&self, rules: &mut SignInRules) {
        if !rules.rsa_key_sealed.is_empty() {
            let key = rsa_key::generate(self.random);
            rules.rsa_key_sealed = self.new.seal(self.random, id_token::RSA_PURPOSE, &key);
        }
    }

    fn reseal(&self, purpose: &str, sealed: &mut Bytes) -> bool {
        let Some(secret) = self.old.unseal(purpose, sealed) else { return false };
        *sealed = self.new.seal(self.random, purpose, &secret);
        !secret.is_empty()
    }
}
