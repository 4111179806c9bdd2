//! The REST calls for sessions, second factors, forgotten passwords and mail.

mod connectors;
mod factors;
mod mail;
mod passwords;
mod sessions;

use axum::extract::Query;
use axum::response::Response;
use http::Uri;
use serde::Deserialize;
use skep_placement::ids::RecordId;
use utoipa::{IntoParams, OpenApi};

use super::messages::DoneResponse;
use crate::app::Caller;
use crate::auth::rights::Account;
use crate::error_code::{ErrorCode, Failure};
use crate::exchange::route_table::{RouteTable, delete, get, post, put};
use crate::exchange::wire::answer;
use crate::request::field_names::check_parameters;
use crate::service::people::identity::{by_login, record_id};
use crate::service::sign_in::AccountProof;

/// The description of these calls.
#[derive(OpenApi)]
#[openapi(paths(
    sessions::list,
    sessions::end,
    sessions::end_others,
    sessions::document_token,
    sessions::revoke,
    factors::list,
    factors::draw,
    factors::add,
    factors::remove,
    factors::rules,
    factors::put_rules,
    connectors::list,
    connectors::save,
    connectors::remove,
    connectors::try_out,
    connectors::synchronize,
    connectors::link,
    connectors::unlink,
    passwords::request_reset,
    passwords::reset,
    passwords::invite,
    passwords::send_reset,
    mail::settings,
    mail::put_settings,
    mail::send_test,
    mail::send,
))]
pub(crate) struct SignInApi;

pub(super) fn routes() -> RouteTable {
    RouteTable::new()
        .route("/skep/sessions", get(sessions::list).delete(sessions::end_others))
        .route("/skep/sessions/{uuid}", delete(sessions::end))
        .route("/auth/token/document", post(sessions::document_token))
        .route("/auth/token/revoke", post(sessions::revoke))
        .route("/skep/factors", get(factors::list).post(factors::add))
        .route("/skep/factors/new", post(factors::draw))
        .route("/skep/factors/remove", post(factors::remove))
        .route("/skep/sign-in/rules", get(factors::rules).put(factors::put_rules))
        .route("/skep/connectors", get(connectors::list))
        .route("/skep/connectors/{name}", put(connectors::save).delete(connectors::remove))
        .route("/skep/connectors/{name}/test", post(connectors::try_out))
        .route("/skep/connectors/{name}/sync", post(connectors::synchronize))
        .route(
            "/skep/connectors/{name}/users/{login}",
            put(connectors::link).delete(connectors::unlink),
        )
        .route("/auth/reset-password-token/{login}", put(passwords::request_reset))
        .route("/auth/reset-password", post(passwords::reset))
        .route("/skep/user/{login}/invite", post(passwords::invite))
        .route("/skep/user/{login}/reset-password", post(passwords::send_reset))
        .route("/skep/mail", get(mail::settings).put(mail::put_settings))
        .route("/skep/mail/test", post(mail::send_test))
        .route("/mailer/send", post(mail::send))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct AccountQuery {
    /// The login of another account, for administrators.
    user: Option<String>,
}

/// Returns the login that the query names, unless it is the caller's.
fn other_login(caller: &Caller, uri: &Uri) -> Result<Option<String>, Failure> {
    // A misspelt name would make the call act on the caller's own account.
    check_parameters(uri.query(), &["user"])?;
    let Query(query) = Query::<AccountQuery>::try_from_uri(uri)
        .map_err(|rejection| Failure::new(ErrorCode::BadRequest, rejection.body_text()))?;
    // The command line only borrows an administrator's account.
    let is_operator = caller.context().operator.is_some();
    Ok(query.user.filter(|login| is_operator || login != caller.login()))
}

/// Authorizes access to the credentials of the account that the query names, or of the caller.
fn account(caller: &Caller, uri: &Uri) -> Result<AccountProof, Failure> {
    let Some(login) = other_login(caller, uri)? else { return caller.own() };
    // Check this before the lookup, so that only administrators learn whether the login exists.
    let _may_administer = caller.administer()?;
    caller.authorize(Account(record_id(&by_login(caller.view(), &login)?.id)))
}

fn uuid_of(text: &str) -> Result<RecordId, Failure> {
    text.parse().map_err(|_no_uuid| Failure::new(ErrorCode::BadRequest, "the id is not a UUID"))
}

pub(super) fn done(message: &str) -> Response {
    answer(DoneResponse { success: true, message: message.to_owned() })
}
