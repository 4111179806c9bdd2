//! The pages for a forgotten password and for an invitation.
//!
//! Opening a mailed link changes nothing, so a mail scanner cannot use it up.

use axum::extract::{Path, Request, State};
use axum::response::Response;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::SignInForm;
use super::pages::Door;
use crate::app::App;
use crate::auth::ticket::{MAILED_KINDS, explain_link};
use crate::exchange::site::Site;
use crate::exchange::wire::Context;
use crate::pages::language::text;
use crate::pages::web::form;

pub(super) async fn show_request(site: Site) -> Response {
    Door::at(&site).forgot(None)
}

pub(super) async fn request(
    State(app): State<App>,
    site: Site,
    context: Context,
    request: Request,
) -> Response {
    let requested = async {
        let sent: SignInForm = form(request).await?;
        let login = sent.trimmed_login(&app);
        app.service().request_reset(app.authenticator(), &login, &context.continued()).await
    };
    match requested.await {
        Ok(()) => Door::at(&site).notice(
            text("Check your mail"),
            text(
                "If this account has an email address, we have sent it a link for choosing a new \
                 password. If none arrives, ask the person who gave you the account.",
            ),
        ),
        Err(failure) => Door::at(&site).forgot(Some(failure)),
    }
}

pub(super) async fn show(
    State(app): State<App>,
    site: Site,
    context: Context,
    Path(ticket): Path<String>,
) -> Response {
    match app.caller_by_ticket(Secret::new(ticket), MAILED_KINDS, &context).await {
        Ok((caller, _)) => Door::at(&site).reset(caller.login(), None),
        Err(failure) => refusal(&Door::at(&site), failure),
    }
}

pub(super) async fn set_password(
    State(app): State<App>,
    site: Site,
    context: Context,
    Path(ticket): Path<String>,
    request: Request,
) -> Response {
    let mut door = Door::at(&site);
    let (caller, ticket) =
        match app.caller_by_ticket(Secret::new(ticket), MAILED_KINDS, &context).await {
            Ok(found) => found,
            Err(failure) => return refusal(&door, failure),
        };
    let set = async {
        let password = Secret::new(form::<SignInForm>(request).await?.password);
        let passwords = app.authenticator().passwords();
        app.service()
            .set_password_by_ticket(caller.own()?, passwords, &ticket, password, &context)
            .await
    };
    match set.await {
        Ok(()) => {
            door.has_new_password = true;
            door.password(caller.login(), None)
        }
        Err(failure) => door.reset(caller.login(), Some(failure)),
    }
}

/// Offers the sign-in for a spent link, because people come back through their invitation.
fn refusal(door: &Door, failure: Failure) -> Response {
    if failure.code != ErrorCode::Unauthorized {
        return door.dead_end(failure);
    }
    door.password("", Some(explain_link(failure)))
}
