//! Authenticates credentials against a linearizable view of the system group.
//!
//! Invariant: a disabled account, a deleted or expired token, and a session that predates the
//! account's last change are all rejected as soon as the change is acknowledged.

mod link;
mod public_bucket;
mod tickets;
mod tokens;

pub(crate) use link::LinkSession;
pub(crate) use tokens::{
    by_token_hash, check_issuers, credential_of, keeps_session_open, looks_like_token,
    wants_extension,
};

use std::net::IpAddr;
use std::sync::Arc;

use skep_metadata::state::name::folded_login;
use skep_metadata::state::rights::{Facts, Identity};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Credential, CredentialKind, JobRecord, TokenKind, UserRecord};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use skep_ports::{Clock, Random};
use tokio::time::Instant;

use self::tokens::bad_token;
use crate::auth::credentials::Credentials;
use crate::auth::password::Passwords;
use crate::auth::password_checks::{PasswordAttempt, PasswordChecks, PasswordVerdict};
use crate::auth::remembered::StoredPassword;
use crate::auth::token;
use crate::{limits, metrics};

/// The method by which a user was authenticated.
#[derive(Clone, Debug, PartialEq, Eq)]
enum SignInMethod {
    /// A step of a sign-in, which a second factor may follow.
    Password,
    /// HTTP Basic with a password, which suffices only while the account has no second factor.
    Basic,
    Token {
        hash: [u8; 32],
        /// Set for an access token.
        session: Option<AccessSession>,
        credential: Credential,
    },
    /// A job runs on behalf of the user who started it. It stops when the token with this hash
    /// expires or is revoked.
    Job { token: Option<[u8; 32]>, credential: Option<Credential> },
    /// An operator runs the CLI on a node.
    Operator,
    /// Someone without an account visits a public link.
    Link(LinkSession),
    /// Someone reads by the policy of a public bucket.
    PublicBucket { key: Arc<str> },
}

/// The session behind an access token. A download can take longer than the token lasts, so a
/// request that has already started continues for as long as the session does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct AccessSession {
    family: RecordId,
    token_expires_at: u64,
    user_revision: u64,
}

/// An authenticated user.
#[derive(Clone, Debug)]
pub struct SignedIn {
    identity: Identity,
    method: SignInMethod,
    /// The circumstances of the request, which every later decision uses again.
    facts: Arc<Facts>,
    /// The byte and entry limits for each of the user's home folders. 0 means unlimited.
    quota: (u64, u64),
}

impl SignedIn {
    /// Returns the byte and entry limits for each of the user's home folders. 0 means unlimited.
    #[must_use]
    pub fn quota(&self) -> (u64, u64) {
        self.quota
    }

    /// Returns the identity used in authorization decisions.
    #[must_use]
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Returns the circumstances of the request, with the time of the latest validation.
    #[must_use]
    pub fn facts(&self) -> &Facts {
        &self.facts
    }

    /// Attaches the circumstances of the request.
    pub(crate) fn with_facts(self, facts: Facts) -> Self {
        Self { facts: Arc::new(facts), ..self }
    }

    /// Lets a verified password authenticate a request, unless the account needs another step.
    pub(crate) fn into_basic(self, view: &SystemView) -> Result<Self, Failure> {
        super::steps::check_password_suffices(view, self.identity.user)?;
        Ok(Self { method: SignInMethod::Basic, ..self })
    }

    /// Returns the stored hash of the token, if the user authenticated with one.
    #[must_use]
    pub fn token_hash(&self) -> Option<[u8; 32]> {
        match self.method {
            SignInMethod::Token { hash, .. } => Some(hash),
            _ => None,
        }
    }

    /// Returns the credential that the change feed records. A job has that of its request.
    pub(crate) fn credential(&self) -> Option<Credential> {
        match self.method {
            SignInMethod::Password | SignInMethod::Basic => {
                Some(Credential::new(CredentialKind::Password, RecordId::default()))
            }
            SignInMethod::Token { credential, .. } => Some(credential),
            SignInMethod::Job { credential, .. } => credential,
            SignInMethod::Operator | SignInMethod::Link(_) | SignInMethod::PublicBucket { .. } => {
                None
            }
        }
    }

    /// Returns the same user with all of their rights, for as long as the token lasts.
    pub(crate) fn without_scopes(&self) -> Self {
        Self {
            identity: Identity { scopes: Vec::new(), ..self.identity.clone() },
            method: SignInMethod::Job { token: self.token_hash(), credential: self.credential() },
            ..self.clone()
        }
    }

    /// Returns true for an operator who runs the CLI on a node.
    pub(crate) fn is_operator(&self) -> bool {
        self.method == SignInMethod::Operator
    }

    /// Returns the user on whose behalf a job runs, with the scopes and facts of its request.
    ///
    /// # Errors
    /// [`ErrorCode::Unauthorized`] if the account or the job's token is no longer valid.
    pub fn of_job(view: &SystemView, job: &JobRecord) -> Result<Self, Failure> {
        let id = RecordId::try_from(job.user.as_ref()).map_err(|_bad_id| gone())?;
        let user = view.user(id)?.ok_or_else(gone)?;
        let identity = identity_of(&user, IdentityBinding::ToUser, job.scopes.clone())?;
        if job.user_revision != 0 && job.user_revision != user.revision {
            let why = "the account or its password has changed since the job was started";
            return Err(Failure::new(ErrorCode::Unauthorized, why));
        }
        let request = Arc::new(crate::request::facts::of_job(job));
        let who = Self {
            identity: Identity { revision: job.user_revision, ..identity },
            method: SignInMethod::Job {
                token: job.token.as_ref().try_into().ok(),
                credential: job.credential,
            },
            facts: Arc::new(Facts { request, now_micros: job.created_at }),
            quota: quota_of(&user),
        };
        who.still_valid(view, job.created_at)
    }

    /// Looks up the user on whose behalf an operator acts.
    pub(crate) fn named(view: &SystemView, login: &str) -> Result<Self, Failure> {
        let unknown =
            || Failure::new(ErrorCode::NotFound, format!("there is no user named {login}"));
        let user = view.user_by_login(login)?.ok_or_else(unknown)?;
        Ok(Self {
            identity: identity_of(&user, IdentityBinding::ToUser, Vec::new())?,
            method: SignInMethod::Job { token: None, credential: None },
            facts: Arc::new(Facts { now_micros: view.stamp()?, ..Facts::default() }),
            quota: quota_of(&user),
        })
    }

    /// Returns the identity of an operator who runs the CLI on a node.
    pub(crate) fn operator() -> Self {
        let identity = Identity {
            user: RecordId::default(),
            login: "operator".to_owned(),
            admin: true,
            revision: 0,
            scopes: Vec::new(),
            link: false,
        };
        Self { identity, method: SignInMethod::Operator, facts: Arc::default(), quota: (0, 0) }
    }

    /// Revalidates the sign-in against a newer view.
    ///
    /// # Errors
    /// [`ErrorCode::Unauthorized`] if the account or the token is no longer valid.
    pub(crate) fn still_valid(&self, view: &SystemView, now_micros: u64) -> Result<Self, Failure> {
        let now_micros = now_micros.max(view.stamp()?);
        let valid = self.revalidated(view, now_micros)?;
        // Jobs are checked as of their start, so a policy on office hours does not abort them.
        let is_job = matches!(self.method, SignInMethod::Job { .. });
        let now_micros = if is_job { self.facts.now_micros } else { now_micros };
        let valid =
            valid.with_facts(Facts { request: Arc::clone(&self.facts.request), now_micros });
        if !is_job {
            super::gate::admit(view, &valid)?;
        }
        Ok(valid)
    }

    fn revalidated(&self, view: &SystemView, now_micros: u64) -> Result<Self, Failure> {
        match &self.method {
            SignInMethod::Token { session: Some(session), .. }
                if session.token_expires_at <= now_micros =>
            {
                let is_open = view.tokens_of(self.identity.user)?.iter().any(|token| {
                    token.family == session.family.0.as_slice()
                        && matches!(token.kind(), TokenKind::Session | TokenKind::Refresh)
                        && now_micros < token.expires_at
                });
                let account = view.user(self.identity.user)?;
                let is_unchanged =
                    account.is_some_and(|user| user.revision == session.user_revision);
                if is_open && is_unchanged { Ok(self.clone()) } else { Err(bad_token()) }
            }
            SignInMethod::Token { hash, .. } => by_token_hash(view, *hash, now_micros),
            SignInMethod::Job { token: Some(hash), .. } => {
                by_token_hash(view, *hash, now_micros).map(|_valid| self.clone())
            }
            SignInMethod::Basic if view.factors(self.identity.user)?.is_some() => {
                let why = "this account now has a second factor; use a personal token";
                Err(Failure::new(ErrorCode::Unauthorized, why))
            }
            SignInMethod::Job { token: None, .. } if self.predates_factors(view)? => {
                let why = "the account has got a second factor since the job was started";
                Err(Failure::new(ErrorCode::Unauthorized, why))
            }
            SignInMethod::PublicBucket { key } => self.still_public(view, key),
            // Nothing to check here, because the authorization decision rereads the account itself.
            SignInMethod::Password
            | SignInMethod::Basic
            | SignInMethod::Link(_)
            | SignInMethod::Job { token: None, .. }
            | SignInMethod::Operator => Ok(self.clone()),
        }
    }

    /// Returns true if the user has second factors, and all were set up after the job was started.
    fn predates_factors(&self, view: &SystemView) -> Result<bool, Failure> {
        let factors = view.factors(self.identity.user)?.unwrap_or_default().factors;
        let first = factors.iter().map(|factor| factor.confirmed_at).min();
        Ok(first.is_some_and(|first| first > self.facts.now_micros))
    }
}

/// The parts of a request that the authenticator needs.
#[derive(Clone, Copy, Debug)]
pub struct SignInContext<'a> {
    /// A linearizable view, read for this request.
    pub view: &'a SystemView,
    /// The client's address.
    pub remote: IpAddr,
}

/// Checks credentials.
pub struct Authenticator {
    checks: PasswordChecks,
    clock: Arc<dyn Clock>,
}

impl std::fmt::Debug for Authenticator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authenticator").finish_non_exhaustive()
    }
}

impl Authenticator {
    /// Creates an authenticator with empty caches.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>, random: &dyn Random) -> Self {
        Self { checks: PasswordChecks::new(random), clock }
    }

    /// Returns the password hasher, which limits the number of concurrent hashes.
    #[must_use]
    pub fn passwords(&self) -> &Passwords {
        &self.checks.passwords
    }

    /// Authenticates credentials.
    ///
    /// # Errors
    /// [`ErrorCode::Unauthorized`] or [`ErrorCode::TooManyAttempts`].
    pub async fn sign_in(
        &self,
        credentials: &Credentials,
        context: SignInContext<'_>,
    ) -> Result<SignedIn, Failure> {
        match credentials {
            Credentials::None => Err(Failure::new(ErrorCode::Unauthorized, "sign in first")),
            Credentials::Bearer(token) => self.by_token(token, None, context),
            Credentials::Basic { login, password } => {
                if looks_like_token(password) {
                    self.by_token(password, Some(login), context)
                } else {
                    Box::pin(self.by_password(login, password, context))
                        .await?
                        .into_basic(context.view)
                }
            }
        }
    }

    /// Authenticates a login and password, as `POST /a/frontend/session` and the web page do.
    ///
    /// # Errors
    /// As [`Authenticator::sign_in`]; [`ErrorCode::TooBusy`] if too many checks are queued.
    pub async fn by_password(
        &self,
        login: &str,
        password: &Secret,
        context: SignInContext<'_>,
    ) -> Result<SignedIn, Failure> {
        let user = context.view.user_by_login(login)?;
        let user = user.filter(|user| !user.disabled && !user.password_phc.is_empty());
        let stored = match &user {
            Some(user) => Some(StoredPassword {
                phc: &user.password_phc,
                revision: user.revision,
                payer: context.view.account_of(&Identity::of_user(user)?)?,
            }),
            None => None,
        };
        let (remote, deadline) = (context.remote, Instant::now() + limits::SIGN_IN_WAIT);
        // All spellings of a login share one count of wrong passwords.
        let login = &folded_login(login);
        let attempt = PasswordAttempt { login, stored, password, remote, deadline };
        let verdict = self.checks.check(attempt).await?;
        if verdict != PasswordVerdict::Remembered {
            metrics::sign_in("password", verdict == PasswordVerdict::Right);
        }
        let user = user.filter(|_| verdict != PasswordVerdict::Wrong).ok_or_else(wrong_password)?;
        Ok(SignedIn {
            identity: identity_of(&user, IdentityBinding::ToRevision, Vec::new())?,
            method: SignInMethod::Password,
            facts: Arc::default(),
            quota: quota_of(&user),
        })
    }

    fn by_token(
        &self,
        token: &Secret,
        login: Option<&str>,
        context: SignInContext<'_>,
    ) -> Result<SignedIn, Failure> {
        // Failures are not rate-limited here: 512 bits cannot be guessed, and an expired token must
        // not lock out its whole network.
        let found = by_token_hash(context.view, token::hash(token), self.now_micros(context.view)?);
        let found = found.and_then(|signed_in| {
            if login
                .is_none_or(|login| folded_login(login) == folded_login(&signed_in.identity.login))
            {
                Ok(signed_in)
            } else {
                Err(bad_token())
            }
        });
        metrics::sign_in("token", found.is_ok());
        found
    }

    /// Returns the time used for token expiry: the node's clock, or the system group's latest stamp
    /// if that is later.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] if the view cannot be read.
    pub fn now_micros(&self, view: &SystemView) -> Result<u64, Failure> {
        Ok(self.clock.now_micros().max(view.stamp()?))
    }
}

/// The validity period of an identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum IdentityBinding {
    /// Valid until the account's password, administrator flag or state changes.
    ToRevision,
    /// Valid while the account exists and is enabled.
    ToUser,
}

fn quota_of(user: &UserRecord) -> (u64, u64) {
    (user.quota_bytes, user.quota_entries)
}

fn identity_of(
    user: &UserRecord,
    bound: IdentityBinding,
    scopes: Vec<String>,
) -> Result<Identity, Failure> {
    if user.disabled {
        return Err(gone());
    }
    let id = RecordId::try_from(user.id.as_ref()).map_err(|_bad_id| gone())?;
    let revision = if bound == IdentityBinding::ToRevision { user.revision } else { 0 };
    Ok(Identity {
        user: id,
        login: user.login.clone(),
        admin: user.admin,
        revision,
        scopes,
        link: false,
    })
}

pub(crate) fn wrong_password() -> Failure {
    let why = "the login or the password is wrong, or the account is disabled";
    Failure::new(ErrorCode::Unauthorized, why)
}

fn gone() -> Failure {
    Failure::new(ErrorCode::Unauthorized, "the account does not exist any more or is disabled")
}
