//! The REST calls for sessions, second factors, forgotten passwords and mail.

pub(crate) mod connectors;
pub(crate) mod factors;
pub(crate) mod mail;
pub(crate) mod passwords;
pub(crate) mod sessions;

use axum::extract::Query;
use axum::response::Response;
use http::Uri;
use serde::Deserialize;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::IntoParams;

use super::messages::DoneResponse;
use crate::app::Caller;
use crate::auth::rights::Account;
use crate::exchange::wire::answer;
use crate::request::field_names::check_parameters;
use crate::service::people::identity::{by_login, record_id};
use crate::service::sign_in::AccountProof;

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
