//! `/a/skep/factors`: the second factors of an account, and the rules that require them.
//!
//! Invariant: a stolen token is not enough to change one's own factors. That needs the password.

use http::Uri;
use serde::{Deserialize, Serialize};
use skep_metadata::state::people::{profile_name, profile_named};
use skep_metadata::wire::meta::v1::SignInRules;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use utoipa::ToSchema;

use super::{AccountQuery, account, done, uuid_of};
use crate::app::Caller;
use crate::app::features::PasswordUse;
use crate::auth::rights::ChangeAccount;
use crate::auth::totp::Seed;
use crate::auth::{steps, token};
use crate::connectors::Connector;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, seconds};
use crate::limits;
use crate::rest::messages::DoneResponse;
use crate::service::people::identity::record_id;
use crate::service::sign_in::factors::NewFactor;

/// The second factors of an account.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct FactorList {
    factors: Vec<FactorMessage>,
    recovery_codes_left: usize,
    /// True if the rules require a second factor of this account.
    required: bool,
}

/// An authenticator app.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct FactorMessage {
    uuid: String,
    label: String,
    /// The time of its setup, in seconds since the Unix epoch.
    created_at: String,
}

/// Lists the second factors of an account.
#[utoipa::path(
    get, path = "/a/skep/factors", tag = "session", operation_id = "list_factors",
    params(AccountQuery), responses((status = 200, body = FactorList))
)]
pub(crate) async fn list(uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let (view, user) = (caller.view(), account(&caller, &uri)?.subject().0);
    let record = view.factors(user).map_err(Failure::from)?.unwrap_or_default();
    let factors = record.factors.into_iter().map(|factor| FactorMessage {
        uuid: record_id(&factor.id).to_string(),
        label: factor.label,
        created_at: seconds(factor.confirmed_at).to_string(),
    });
    Ok(answer(FactorList {
        factors: factors.collect(),
        recovery_codes_left: record.recovery_sha256.len(),
        required: steps::requires_factor(view, &steps::account(view, user)?)?,
    }))
}

/// A secret for an authenticator app, in three forms.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct FactorOffer {
    secret: String,
    uri: String,
    qr_svg: String,
}

/// Draws a secret for an authenticator app. Nothing is stored until a code confirms it.
#[utoipa::path(
    post, path = "/a/skep/factors/new", tag = "session", operation_id = "draw_factor",
    responses((status = 200, body = FactorOffer))
)]
pub(crate) async fn draw(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _may_change = caller.own::<ChangeAccount>()?;
    let seed = Seed::derive(&token::draw(caller.app().random()));
    let uri = seed.uri(caller.login());
    Ok(answer(FactorOffer { secret: seed.base32(), qr_svg: crate::qr::svg(&uri)?, uri }))
}

/// A secret that was drawn, a current code for it, and the account's password.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct AddFactorRequest {
    secret: String,
    code: String,
    password: String,
    #[serde(default)]
    label: String,
}

/// The account's new recovery codes. They are shown only once, and replace earlier ones.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct RecoveryCodes {
    recovery_codes: Vec<String>,
}

/// Adds a second factor to the caller's account.
#[utoipa::path(
    post, path = "/a/skep/factors", tag = "session", operation_id = "add_factor",
    request_body = AddFactorRequest,
    responses((status = 200, body = RecoveryCodes), (status = 403, body = RestError))
)]
pub(crate) async fn add(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.own()?;
    let sent: AddFactorRequest = request.json()?;
    let seed = Seed::from_base32(&sent.secret).ok_or_else(|| {
        Failure::new(ErrorCode::BadRequest, "Secret: send the one from /a/skep/factors/new")
    })?;
    check_password(&caller, sent.password).await?;
    let factor = NewFactor {
        seed,
        code: Secret::new(sent.code),
        label: sent.label,
        only_first: false,
        family: family_of(&caller)?,
    };
    let context = caller.context().continued();
    let recovery_codes = caller.service().put_factor(&proof, factor, &context).await?;
    Ok(answer(RecoveryCodes { recovery_codes }))
}

/// A request to remove second factors.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
struct RemoveFactorRequest {
    /// The factor's id, or empty for all factors.
    uuid: String,
    /// The caller's password, unless an administrator changes another account.
    password: String,
}

/// Removes one or all second factors of an account.
#[utoipa::path(
    post, path = "/a/skep/factors/remove", tag = "session", operation_id = "remove_factor",
    params(AccountQuery), request_body = RemoveFactorRequest,
    responses((status = 200, body = DoneResponse), (status = 403, body = RestError))
)]
pub(crate) async fn remove(uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = account(&caller, &uri)?;
    let sent: RemoveFactorRequest = request.json()?;
    let factor = (!sent.uuid.is_empty()).then(|| uuid_of(&sent.uuid)).transpose()?;
    if proof.subject().0 == caller.user() && !caller.who().is_operator() {
        check_password(&caller, sent.password).await?;
    }
    caller
        .service()
        .remove_factor(proof, factor, family_of(&caller)?, &caller.context().continued())
        .await?;
    Ok(done("the second factor was removed"))
}

fn family_of(caller: &Caller) -> Result<bytes::Bytes, Failure> {
    Ok(caller.who().token(caller.view())?.unwrap_or_default().family)
}

/// Checks the caller's password. A wrong password is not answered with 401, because clients react
/// to 401 by signing out. A session that has not passed a required factor cannot replace it.
async fn check_password(caller: &Caller, password: String) -> Result<(), Failure> {
    if let Some(token) = caller.who().token(caller.view())?
        && caller.view().factors(caller.user())?.is_some()
    {
        steps::check_renewable(caller.view(), &token)?;
    }
    let view = caller.view().clone();
    if Connector::of_user(&view, &steps::account(&view, caller.user())?)?
        .is_some_and(|connector| !connector.settings.is_directory())
    {
        return check_recent_sign_in(caller);
    }
    let (app, password) = (caller.app(), Secret::new(password));
    let purpose = PasswordUse::Confirmation;
    match app.check_password(view, caller.login(), &password, purpose, caller.context()).await {
        Ok((who, _)) if who.identity().user == caller.user() => Ok(()),
        Err(failure) if failure.code != ErrorCode::Unauthorized => Err(failure),
        _ => Err(Failure::new(ErrorCode::Forbidden, "the password is wrong")),
    }
}

/// Stands in for the password of somebody who signs in at an OpenID provider.
fn check_recent_sign_in(caller: &Caller) -> Result<(), Failure> {
    let session = caller.who().token(caller.view())?.filter(|token| !token.family.is_empty());
    let age = caller.facts().now_micros.saturating_sub(session.map_or(0, |it| it.signed_in_at));
    if u128::from(age) < limits::STEP_LIFETIME.as_micros() {
        return Ok(());
    }
    Err(Failure::new(ErrorCode::Forbidden, "sign out and in again to confirm that it is you"))
}

/// The rules for signing in.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct SignInRulesMessage {
    /// The profiles that need a second factor: `admin`, `standard` or `shared`.
    second_factor_profiles: Vec<String>,
    /// Refuses Cells' clients without PKCE. If absent, it stays unchanged.
    require_pkce: Option<bool>,
    /// Signs ID tokens with RS256 instead of ES256. If absent, it stays unchanged.
    sign_with_rs256: Option<bool>,
}

impl SignInRulesMessage {
    fn of(rules: &SignInRules) -> Self {
        let names = rules.second_factor_profiles().map(|profile| profile_name(profile).to_owned());
        Self {
            second_factor_profiles: names.collect(),
            require_pkce: Some(rules.requires_pkce),
            sign_with_rs256: Some(rules.signs_with_rsa),
        }
    }
}

/// Returns the rules for signing in, for administrators.
#[utoipa::path(
    get, path = "/a/skep/sign-in/rules", tag = "session", operation_id = "sign_in_rules",
    responses((status = 200, body = SignInRulesMessage))
)]
pub(crate) async fn rules(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _may_administer = caller.administer()?;
    let rules = caller.view().sign_in_rules().map_err(Failure::from)?;
    Ok(answer(SignInRulesMessage::of(&rules)))
}

/// Replaces the rules for signing in, for administrators.
#[utoipa::path(
    put, path = "/a/skep/sign-in/rules", tag = "session", operation_id = "put_sign_in_rules",
    request_body = SignInRulesMessage, responses((status = 200, body = SignInRulesMessage))
)]
pub(crate) async fn put_rules(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let sent: SignInRulesMessage = request.exact_json()?;
    // An unknown name becomes the unspecified profile, which the system group rejects.
    let profiles = sent.second_factor_profiles.iter().map(|name| profile_named(name));
    let second_factor_profiles = profiles.map(|named| named.unwrap_or_default().into()).collect();
    let was = caller.view().sign_in_rules().map_err(Failure::from)?;
    let rules = SignInRules {
        second_factor_profiles,
        requires_pkce: sent.require_pkce.unwrap_or(was.requires_pkce),
        signs_with_rsa: sent.sign_with_rs256.unwrap_or(was.signs_with_rsa),
        rsa_key_sealed: was.rsa_key_sealed,
    };
    let saved = SignInRulesMessage::of(&rules);
    caller.service().put_sign_in_rules(proof, rules, caller.context()).await?;
    Ok(answer(saved))
}
