//! Sets up, checks and removes second factors, and stores the rules that require them.

use std::time::Duration;

use bytes::Bytes;
use skep_metadata::state::limits::RECOVERY_CODES;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_metadata::wire::meta::v1::{
    DeleteFactor, EndSessions, FactorRecord, PutFactor, SignInRules, UseFactor,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{AuditRule, ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::AccountProof;
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::auth::totp::{self, Seed};
use crate::request::context::RequestContext;
use crate::service::mail::{Mail, language_for};
use crate::service::{Service, id_bytes};

/// A second factor to set up.
pub(crate) struct NewFactor {
    pub(crate) seed: Seed,
    /// A current code, which shows that the app has the seed.
    pub(crate) code: Secret,
    pub(crate) label: String,
    /// If true, the account must not have a factor yet.
    pub(crate) only_first: bool,
    /// The session that sets it up. The first factor ends all others, which passed none.
    pub(crate) family: Bytes,
}

impl Service {
    /// Stores a factor and returns the account's new recovery codes.
    pub(crate) async fn put_factor(
        &self,
        proof: &AccountProof,
        factor: NewFactor,
        context: &RequestContext,
    ) -> Result<Vec<String>, Failure> {
        let NewFactor { seed, code, label, only_first, family } = factor;
        let user = proof.subject().0;
        let factor = FactorRecord {
            // The same seed must not be added twice, or each of its codes would work twice.
            id: totp::recovery_hash(&seed.base32()).slice(..16),
            secret_sealed: self.seal(&purpose(user), seed.bytes()),
            label: if label.is_empty() { "Authenticator app".to_owned() } else { label },
            confirmed_at: 0,
            last_step: seed.step_of(&code, self.now_micros()).ok_or_else(wrong_code)?,
        };
        let codes: Vec<_> =
            (0..RECOVERY_CODES).map(|_| totp::draw_recovery_code(self.random())).collect();
        let put = PutFactor {
            user: id_bytes(user.0),
            factor: Some(factor),
            recovery_sha256: codes.iter().map(|code| totp::recovery_hash(code)).collect(),
            only_first,
            end_if_first: Some(other_sessions(user, family)),
        };
        self.propose_sign_in(proof, What::PutFactor(put), context).await?;
        Ok(codes)
    }

    /// Removes one factor of an account or, with `None`, all of them. A lost device may still be
    /// signed in, so this also ends the account's sessions, except `family`.
    pub(crate) async fn remove_factor(
        &self,
        proof: AccountProof,
        factor: Option<RecordId>,
        family: Bytes,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let factor = factor.map(|id| id_bytes(id.0)).unwrap_or_default();
        let end = Some(other_sessions(proof.subject().0, family));
        let delete = DeleteFactor { user: id_bytes(proof.subject().0.0), factor, end };
        self.propose_sign_in(&proof, What::DeleteFactor(delete), context).await.map(drop)
    }

    /// Replaces the rules for signing in.
    pub(crate) async fn put_sign_in_rules(
        &self,
        proof: Authorized<Administer, Cluster>,
        mut rules: SignInRules,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        if rules.signs_with_rsa && rules.rsa_key_sealed.is_empty() {
            rules.rsa_key_sealed = self.draw_rsa_key().await?;
        }
        self.propose_sign_in(&proof, What::PutRules(rules), &context.continued()).await.map(drop)
    }

    /// Uses up a code from an app or a recovery code. The client learns the result only after the
    /// group has counted the attempt.
    pub(super) async fn use_code(
        &self,
        proof: &AccountProof,
        view: &SystemView,
        code: &Secret,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let user = proof.subject().0;
        let record = view.factors(user)?.unwrap_or_default();
        let closed_micros = record.closed_until.saturating_sub(proof.who().facts().now_micros);
        let hash = totp::recovery_hash(code.expose());
        if closed_micros > 0 && !record.ends_pause(&hash) {
            return Err(Failure::new(
                ErrorCode::TooManyAttempts,
                "there were too many wrong codes",
            )
            .retry_after(Duration::from_micros(closed_micros)));
        }
        let mut attempt = UseFactor { user: id_bytes(user.0), ..UseFactor::default() };
        if record.recovery_sha256.contains(&hash) {
            attempt.recovery_sha256 = hash;
        }
        for factor in record.factors {
            let seed = self.unseal_stored(&purpose(user), &factor.secret_sealed)?;
            let step =
                Seed::from_bytes(&seed).and_then(|seed| seed.step_of(code, self.now_micros()));
            if let Some(step) = step.filter(|step| *step > factor.last_step) {
                (attempt.factor, attempt.step) = (factor.id, step);
            }
        }
        let is_right = !attempt.factor.is_empty() || !attempt.recovery_sha256.is_empty();
        match self.propose_sign_in(proof, What::UseFactor(attempt), context).await {
            Ok(_) if is_right => Ok(()),
            Err(failure) if failure.code != ErrorCode::Conflict => Err(failure),
            _ => {
                if let Err(failure) = self.warn_of_pause(user, record.pauses, context).await {
                    tracing::info!(%failure, "a user was not warned of wrong codes");
                }
                Err(wrong_code().audit(AuditRule::Already))
            }
        }
    }

    /// Tells a user by mail if too many wrong codes have just locked the second factor.
    async fn warn_of_pause(
        &self,
        user: RecordId,
        pauses_before: u32,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let view = self.metadata().system(context.deadline()).await?;
        let is_paused = view.factors(user)?.is_some_and(|record| record.pauses > pauses_before);
        let account = view.user(user)?.filter(|account| is_paused && !account.email_unconfirmed);
        let Some(account) = account else { return Ok(()) };
        let language = language_for(self, [&account]);
        let text = language.fill(
            "Somebody at {0} entered the password of {1}, and then too many wrong codes. If that \
             was not you, change your password now.",
            &[&context.remote, &account.login],
        );
        let subject = language.text("Wrong codes for your account").to_owned();
        let mail = Mail { to: account.email, subject, text, path: "/login".to_owned() };
        self.queue_mails(None, vec![mail], context).await.map(drop)
    }
}

fn other_sessions(user: RecordId, except: Bytes) -> EndSessions {
    EndSessions { user: id_bytes(user.0), except, ..EndSessions::default() }
}

pub(crate) fn purpose(user: RecordId) -> String {
    format!("second factor of {user}")
}

fn wrong_code() -> Failure {
    Failure::new(ErrorCode::Forbidden, "the code is wrong or was already used")
}
