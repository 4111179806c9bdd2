//! Leads a user from the password to a session, through the steps that the account needs.
//!
//! Invariant: between the steps the client holds only a ticket (a secret that is good only for the
//! next step), and the next step is always derived from the current state of the account.

pub(crate) mod device;
pub(crate) mod editor_token;
pub(crate) mod factors;
mod families;
pub(crate) mod id_token;
mod issue;
pub(crate) mod key_pairs;
pub(crate) mod key_setup;
pub(crate) mod mailed;
pub(crate) mod oauth;
pub(crate) mod rsa_key;
pub mod sessions;

use skep_admission::budget::subnet_of;
use skep_metadata::wire::meta::v1::{TokenKind, TokenRecord, UserRecord};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use self::device::{DEVICE_CLIENT, DeviceRequest};
use self::factors::NewFactor;
use self::issue::DrawnToken;
use self::sessions::NewToken;
use super::count_attempt;
use super::{Service, id_bytes};
use crate::auth::oauth::{Authorization, WEB_CLIENT};
use crate::auth::password::Passwords;
use crate::auth::rights::{Account, Authorized, ChangeAccount};
use crate::auth::steps::{self, SignInStep};
use crate::auth::ticket::{Lineage, Ticket};
use crate::auth::totp::Seed;
use crate::limits;
use crate::request::context::RequestContext;

/// The proof that the caller may change an account's credentials.
pub(crate) type AccountProof = Authorized<ChangeAccount, Account>;

/// The party for which a user signs in.
#[derive(Clone, Debug)]
pub(crate) enum SignInFor {
    /// A browser, which keeps the session in a cookie.
    Browser,
    /// A program that sent the password itself.
    Script,
    /// An OAuth client, which gets an authorization code.
    Client(Authorization),
    /// A sync client, whose secret becomes a ticket.
    Device(DeviceRequest),
}

/// The result of one step.
pub(crate) struct SignInProgress {
    /// The next step, or `None` if the user is signed in.
    pub(crate) step: Option<SignInStep>,
    /// The ticket for the next step, or else the session token or the authorization code.
    pub(crate) token: NewToken,
    /// The codes to show in [`SignInStep::RecoveryCodes`].
    pub(crate) recovery_codes: Vec<String>,
}

/// The user's input at a step. The step decides which field counts.
pub(crate) struct StepInput<'a> {
    pub(crate) ticket: &'a Ticket,
    pub(crate) code: Secret,
    pub(crate) new_password: Secret,
}

impl Service {
    /// Continues after the password has been verified.
    pub(crate) async fn begin_sign_in(
        &self,
        proof: AccountProof,
        party: &SignInFor,
        context: &RequestContext,
    ) -> Result<SignInProgress, Failure> {
        let refusal = "you have signed in too often; use a session for more than one request";
        count_attempt(&self.sign_ins, (proof.subject().0, subnet_of(context.remote)), refusal)?;
        let view = self.metadata().system(context.deadline()).await?;
        if let SignInFor::Client(request) = party {
            request.check(&view.sign_in_rules()?)?;
        }
        let step = steps::pending(&view, &steps::account(&view, proof.subject().0)?, 0)?;
        let next = self.draw_next(&proof, step, party, context);
        let token = self.store_token(&proof, next, context).await?;
        Ok(SignInProgress { step, token, recovery_codes: Vec::new() })
    }

    /// Completes the pending step. After wrong input the ticket stays valid.
    pub(crate) async fn continue_sign_in(
        &self,
        proof: AccountProof,
        passwords: &Passwords,
        input: StepInput<'_>,
        party: &SignInFor,
        context: &RequestContext,
    ) -> Result<SignInProgress, Failure> {
        let view = self.metadata().system(context.deadline()).await?;
        if let SignInFor::Client(request) = party {
            request.check(&view.sign_in_rules()?)?;
        }
        let mut user = steps::account(&view, proof.subject().0)?;
        let mut second_factor_at = input.ticket.record.second_factor_at;
        let (mut password_phc, mut recovery_codes) = (String::new(), Vec::new());
        match steps::pending(&view, &user, second_factor_at)? {
            Some(SignInStep::Code) => {
                self.use_code(&proof, &view, &input.code, context).await?;
                second_factor_at = self.now_micros();
            }
            Some(SignInStep::NewPassword) => {
                password_phc = self.hash_changed(passwords, &user, input.new_password).await?;
                user.must_change_password = false;
            }
            Some(SignInStep::Enrol) => {
                let seed = Seed::derive(&input.ticket.secret);
                // If a second factor was set up in the meantime, someone who knows only the
                // password must not be able to add another.
                let factor = NewFactor {
                    seed,
                    code: input.code,
                    label: String::new(),
                    only_first: true,
                    family: input.ticket.record.family.clone(),
                };
                recovery_codes = self.put_factor(&proof, factor, context).await?;
                second_factor_at = self.now_micros();
            }
            Some(SignInStep::RecoveryCodes) | None => {}
        }
        let step = if recovery_codes.is_empty() {
            steps::pending(&view, &user, second_factor_at)?
        } else {
            Some(SignInStep::RecoveryCodes)
        };
        let mut next = self.draw_next(&proof, step, party, context);
        next.record.second_factor_at = second_factor_at;
        let stamp = self.spend(&proof, input.ticket, &[&next], password_phc, context).await?;
        Ok(SignInProgress { step, token: next.stored_at(stamp), recovery_codes })
    }

    /// Hashes a new password. It must differ from the current one, which someone other than the
    /// user chose.
    async fn hash_changed(
        &self,
        passwords: &Passwords,
        user: &UserRecord,
        password: Secret,
    ) -> Result<String, Failure> {
        if passwords.is_unchanged(password.clone(), user.password_phc.clone()).await? {
            let why = "the new password must differ from the old one";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        passwords.hash(password, self.random()).await
    }

    /// Generates the ticket for the next step or, if there is none, the result of the sign-in.
    fn draw_next(
        &self,
        proof: &AccountProof,
        step: Option<SignInStep>,
        party: &SignInFor,
        context: &RequestContext,
    ) -> DrawnToken {
        let lineage = Lineage::draw(proof.subject().0, self.random());
        let mut session = TokenRecord {
            user: id_bytes(proof.subject().0.0),
            user_revision: proof.who().identity().revision,
            family: lineage.family(),
            signed_in_at: self.now_micros(),
            ..TokenRecord::default()
        };
        match (step, party) {
            (Some(_), _) => {
                self.draw_in(&session, TokenKind::SignInStep, limits::STEP_LIFETIME, context)
            }
            (None, SignInFor::Script) => {
                self.draw_in(&session, TokenKind::Session, limits::SESSION_LIFETIME, context)
            }
            (None, SignInFor::Browser) => {
                WEB_CLIENT.clone_into(&mut session.client);
                let lifetime = limits::BROWSER_SESSION_LIFETIME;
                self.draw_in(&session, TokenKind::Session, lifetime, context)
            }
            (None, SignInFor::Device(request)) => {
                (session.client, session.label) = (DEVICE_CLIENT.to_owned(), request.label.clone());
                let mut code = self.draw_in(
                    &session,
                    TokenKind::Code,
                    limits::DEVICE_SIGN_IN_LIFETIME,
                    context,
                );
                code.secret = request.secret.clone();
                code
            }
            (None, SignInFor::Client(request)) => {
                request.client().clone_into(&mut session.client);
                let mut code =
                    self.draw_in(&session, TokenKind::Code, limits::CODE_LIFETIME, context);
                code.secret = lineage.descendant(self.random());
                code.record.ticket = Some(request.details());
                code
            }
        }
    }
}
