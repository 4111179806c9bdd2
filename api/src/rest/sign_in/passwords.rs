//! Password resets and invitations by mail.

use axum::extract::Path;
use serde::Deserialize;
use skep_ports::secret::Secret;
use utoipa::ToSchema;

use super::done;
use crate::auth::ticket;
use crate::auth::ticket::MAILED_KINDS;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult};
use crate::rest::messages::DoneResponse;
use crate::service::sign_in::mailed;

/// Mails a link for choosing a new password. Needs no authentication, and answers alike for all
/// logins.
#[utoipa::path(
    put, path = "/a/auth/reset-password-token/{UserLogin}", tag = "session",
    security(()),
    params(("UserLogin" = String, Path, description = "the login")),
    responses((status = 200, body = DoneResponse), (status = 429, body = RestError))
)]
pub(crate) async fn request_reset(Path(login): Path<String>, request: RestRequest) -> RestResult {
    let app = &request.app;
    app.service().request_reset(app.authenticator(), &login, &request.context).await?;
    Ok(done("if this account has an email address, a link was sent to it"))
}

/// A new password, with the last part of a mailed link.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restResetPasswordRequest)]
struct ResetRequest {
    reset_password_token: String,
    user_login: String,
    new_password: String,
}

/// Sets a password, and ends all sessions and tokens of the account. Needs no authentication.
#[utoipa::path(
    post, path = "/a/auth/reset-password", tag = "session", operation_id = "reset_password",
    security(()),
    request_body = ResetRequest,
    responses((status = 200, body = DoneResponse), (status = 401, body = RestError))
)]
pub(crate) async fn reset(request: RestRequest) -> RestResult {
    let (app, context) = (&request.app, &request.context);
    let sent: ResetRequest = request.json()?;
    let secret = Secret::new(sent.reset_password_token);
    let (caller, ticket) =
        app.caller_by_ticket(secret, MAILED_KINDS, context).await.map_err(ticket::explain_link)?;
    if caller.login() != sent.user_login {
        return Err(ticket::explain_link(ticket::ended()).into());
    }
    let (passwords, password) = (app.authenticator().passwords(), Secret::new(sent.new_password));
    let proof = caller.own()?;
    app.service().set_password_by_ticket(proof, passwords, &ticket, password, context).await?;
    Ok(done("the password was set"))
}

/// Mails a link for choosing a password to a user who has never signed in, or whose owner has left.
#[utoipa::path(
    post, path = "/a/skep/user/{Login}/invite", tag = "users",
    params(("Login" = String, Path, description = "the login")),
    responses((status = 200, body = DoneResponse), (status = 409, body = RestError))
)]
pub(crate) async fn invite(Path(login): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    caller.service().invite(caller.own()?, caller.view(), &login, caller.context()).await?;
    Ok(done("the invitation will be sent"))
}

/// Mails a link for choosing a new password to a user's confirmed address. For administrators and
/// the help desk.
#[utoipa::path(
    post, path = "/a/skep/user/{Login}/reset-password", tag = "users",
    operation_id = "send_password_reset",
    params(("Login" = String, Path, description = "the login")),
    responses((status = 200, body = DoneResponse), (status = 409, body = RestError))
)]
pub(crate) async fn send_reset(Path(login): Path<String>, request: RestRequest) -> RestResult {
    mailed::send_reset(&request.caller().await?, &login).await?;
    Ok(done("the link will be sent"))
}
