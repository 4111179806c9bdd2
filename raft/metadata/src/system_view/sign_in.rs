//! Reads the records for signing in and for outgoing mail.

use skep_placement::ids::RecordId;

use super::SystemView;
use crate::keys::{FactorsKey, MailKey, MailSettingsKey, OidcKey, SignInRulesKey};
use crate::state::read;
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{FactorsRecord, MailRecord, MailSettings, OidcKeyRecord, SignInRules};

/// The getters fail only if the store fails or is corrupt. The node must then stop.
#[expect(clippy::missing_errors_doc, reason = "documented on the impl block")]
impl SystemView {
    /// Returns a user's second factors, or `None` if the user has none.
    pub fn factors(&self, user: RecordId) -> Result<Option<FactorsRecord>, StateError> {
        self.one(&FactorsKey { user })
    }

    /// Returns the rules for signing in.
    pub fn sign_in_rules(&self) -> Result<SignInRules, StateError> {
        Ok(self.one(&SignInRulesKey {})?.unwrap_or_default())
    }

    /// Returns the key that signs ID tokens, or `None` before its first use.
    pub fn oidc_key(&self) -> Result<Option<OidcKeyRecord>, StateError> {
        self.one(&OidcKey {})
    }

    /// Returns the SMTP settings, or `None` if mail is not set up.
    pub fn mail_settings(&self) -> Result<Option<MailSettings>, StateError> {
        Ok(self.one(&MailSettingsKey {})?.filter(|settings| !settings.host.is_empty()))
    }

    /// Returns the queued mail that is due first.
    pub fn next_mail(&self) -> Result<Option<(MailKey, MailRecord)>, StateError> {
        read::rows::<MailKey>(self.state(), &[], Direction::Forward).next().transpose()
    }

    /// Counts the queued mails.
    pub fn mails_queued(&self) -> Result<u64, StateError> {
        read::count::<MailKey>(self.state(), &[])
    }
}
