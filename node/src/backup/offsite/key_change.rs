//! Rewrites the rows of a backup's system group for a new master key.
//!
//! Keys that only the cluster needs are replaced. Secrets that it shares with people and other
//! servers are sealed again and listed, because the old key still finds them in the old backups.
//! Join tokens and the schedule's credentials need no step, since every restore drops them.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message;
use serde::Serialize;
use skep_api::auth::resealing::Resealer;
use skep_chunks::clock::System;
use skep_cluster::admin_wire::BackupPage;
use skep_cluster::master_key::{MasterKey, SealPurpose};
use skep_cluster::tls::Authority;
use skep_metadata::keys::{
    ClusterKey, ConnectorKey, FactorsKey, MailKey, MailSettingsKey, OidcKey, SignInRulesKey,
    StateKey, TokenKey, UserKey, WebhookKey,
};
use skep_metadata::store::StateError;
use skep_placement::ids::{ClusterId, RecordId};
use time::OffsetDateTime;

use super::pages::{decode, is_of_kind};
use crate::backup::BackupError;

/// The secrets that stay valid, although a holder of the old key may know them.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ExposedSecrets {
    /// The logins of the users who have a second factor.
    pub(crate) second_factors: Vec<String>,
    /// The access keys.
    pub(crate) s3_keys: Vec<String>,
    /// The names of the connectors.
    pub(crate) connectors: Vec<String>,
    /// The ids of the webhooks.
    pub(crate) webhooks: Vec<String>,
    /// The host for which a password or a token is stored.
    pub(crate) mail_server: Option<String>,
    /// The recipients of queued mails, which may contain links that set a password.
    pub(crate) unsent_mails: Vec<String>,
}

/// A change of the master key that is under way.
pub(crate) struct KeyChange {
    cluster: ClusterId,
    ca_certificate: Bytes,
    ca_key_sealed: Bytes,
    resealer: Resealer,
    logins: BTreeMap<RecordId, String>,
    users_with_factors: Vec<RecordId>,
    exposed: ExposedSecrets,
}

impl KeyChange {
    pub(crate) fn between(old: &MasterKey, new: &MasterKey) -> Result<Self, BackupError> {
        let authority = Authority::create(new.cluster(), OffsetDateTime::now_utc())?;
        Ok(Self {
            cluster: new.cluster(),
            ca_certificate: Bytes::copy_from_slice(authority.certificate()),
            ca_key_sealed: new.seal(SealPurpose::AuthorityKey, &authority.key_pkcs8())?.into(),
            resealer: Resealer::between(&old.derive_for_api(), &new.derive_for_api(), &System),
            logins: BTreeMap::new(),
            users_with_factors: Vec::new(),
            exposed: ExposedSecrets::default(),
        })
    }

    pub(super) fn rewrite(&mut self, page: &mut BackupPage) -> Result<(), StateError> {
        self.replace_keys(page)?;
        self.reseal(page)
    }

    pub(crate) fn finish(mut self) -> ExposedSecrets {
        let logins = self.users_with_factors.iter().filter_map(|user| self.logins.remove(user));
        self.exposed.second_factors = logins.collect();
        self.exposed.second_factors.sort();
        self.exposed
    }

    fn replace_keys(&self, page: &mut BackupPage) -> Result<(), StateError> {
        // The cluster draws this key when it is first needed.
        let family = page.family;
        page.rows.retain(|row| !is_of_kind::<OidcKey>(family, row));
        edit::<SignInRulesKey>(page, |_, rules| self.resealer.replace_rsa_key(rules))?;
        edit::<ClusterKey>(page, |_, cluster| {
            cluster.cluster = Bytes::copy_from_slice(&self.cluster.0);
            cluster.ca_certificate.clone_from(&self.ca_certificate);
            cluster.ca_key_sealed.clone_from(&self.ca_key_sealed);
            if let Some(backup) = &mut cluster.backup {
                // The new sheet opens no backup yet.
                backup.last_success_at = 0;
            }
        })
    }

    fn reseal(&mut self, page: &mut BackupPage) -> Result<(), StateError> {
        edit::<UserKey>(page, |key, user| {
            self.logins.insert(key.user, user.login.clone());
        })?;
        edit::<FactorsKey>(page, |key, factors| {
            if self.resealer.factors(key.user, factors) {
                self.users_with_factors.push(key.user);
            }
        })?;
        edit::<TokenKey>(page, |_, token| {
            if self.resealer.token(token) {
                self.exposed.s3_keys.push(token.s3_access_key.clone());
            }
        })?;
        edit::<ConnectorKey>(page, |_, connector| {
            if self.resealer.connector(connector) {
                self.exposed.connectors.push(connector.name.clone());
            }
        })?;
        edit::<WebhookKey>(page, |key, webhook| {
            if self.resealer.webhook(webhook) {
                self.exposed.webhooks.push(key.webhook.to_string());
            }
        })?;
        edit::<MailSettingsKey>(page, |_, settings| {
            if self.resealer.mail_settings(settings) {
                self.exposed.mail_server = Some(settings.host.clone());
            }
        })?;
        edit::<MailKey>(page, |_, mail| {
            if self.resealer.mail(mail) {
                self.exposed.unsent_mails.push(mail.to.clone());
            }
        })
    }
}

/// Lets `change` edit each record of one kind.
fn edit<K: StateKey>(
    page: &mut BackupPage,
    mut change: impl FnMut(K, &mut K::Record),
) -> Result<(), StateError> {
    let family = page.family;
    for row in page.rows.iter_mut().filter(|row| is_of_kind::<K>(family, row)) {
        let mut record: K::Record = decode(row)?;
        change(K::from_bytes(&row.key)?, &mut record);
        row.value = record.encode_to_vec().into();
    }
    Ok(())
}
