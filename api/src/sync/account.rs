//! The calls with which a sync client finds the server, signs in and signs out.
//! Nextcloud calls them the OCS API and login flow v2.

use axum::Router;
use axum::extract::{Query, Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use http::{HeaderMap, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::TokenKind;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::capabilities::{capabilities, status};
use crate::app::{App, Caller};
use crate::auth::rights::ReadTree;
use crate::auth::steps;
use crate::exchange::site::Site;
use crate::exchange::wire::{Context, RestResult, answer};
use crate::pages::web::form_from_anywhere;
use crate::request::context::RequestContext;
use crate::service::content::quota::Usage;
use crate::service::files::tree::StatRequest;
use crate::service::sign_in::device::{self, DeviceRequest};

/// The quota by which clients know that there is none.
const NO_QUOTA: i8 = -3;

pub(super) fn routes() -> Router<App> {
    Router::new()
        .route("/status.php", get(|| async { answer(status()) }))
        .route("/index.php/204", get(|| async { StatusCode::NO_CONTENT }))
        .route("/index.php/login/v2", post(begin_sign_in))
        .route("/index.php/login/v2/poll", post(poll))
}

/// Returns the data for an OCS call, given by its method and path.
pub(super) async fn serve(
    app: &App,
    call: (&str, &str),
    headers: &HeaderMap,
    context: &RequestContext,
) -> Result<Value, Failure> {
    // Clients read the capabilities to learn how to sign in.
    if call == ("GET", "cloud/capabilities") {
        return capabilities(app);
    }
    let caller = app.caller(headers, context).await?;
    match call {
        ("GET", "cloud/user") => {
            let user = steps::account(caller.view(), caller.user())?;
            let name = if user.display_name.is_empty() { &user.login } else { &user.display_name };
            let mut data = json!({"id": user.login, "display-name": name, "displayname": name});
            data["enabled"] = true.into();
            // Clients sign in with this call, so it must work while the personal files do not.
            if let Ok(Some(quota)) = Box::pin(quota(&caller)).await {
                data["quota"] = quota;
            }
            Ok(data)
        }
        ("DELETE", "core/apppassword") => {
            caller.service().close_session(caller.own()?, caller.view(), caller.context()).await?;
            Ok(json!([]))
        }
        _ => Err(Failure::not_found(call.1)),
    }
}

/// Describes the space in the caller's personal files, if it has any.
async fn quota(caller: &Caller) -> Result<Option<Value>, Failure> {
    let roots = caller.roots::<ReadTree>()?;
    let Some(mut home) = roots.into_iter().find(|root| root.subject().home().is_some()) else {
        return Ok(None);
    };
    let service = caller.service();
    let free = service.free_bytes(&home)?.unwrap_or_default();
    let entry = service.stat_if_exists(&mut home, StatRequest::default(), caller.context()).await?;
    let size = entry.map_or(0, |entry| entry.size);
    let limited = service.usage(home, caller.context()).await?;
    let Usage { used, available } = limited.unwrap_or(Usage { used: size, available: free });
    let total = used.saturating_add(available);
    let percent = used.saturating_mul(100).checked_div(total).unwrap_or_default();
    let limit = if limited.is_some() { json!(total) } else { json!(NO_QUOTA) };
    Ok(Some(json!({
        "used": used, "free": available, "total": total, "relative": percent, "quota": limit,
    })))
}

async fn begin_sign_in(State(app): State<App>, site: Site, context: Context) -> Response {
    let request = DeviceRequest::draw(app.service(), &context);
    let endpoint = format!("{}/index.php/login/v2/poll", site.url);
    let login = format!("{}/login?login_challenge={}", site.url, request.challenge(app.service()));
    answer(
        json!({"poll": {"token": request.secret.expose(), "endpoint": endpoint}, "login": login}),
    )
}

#[derive(Deserialize)]
struct PollForm {
    token: String,
}

/// Answers 404 until the person has agreed, and then hands out a personal token, once.
async fn poll(
    State(app): State<App>,
    site: Site,
    context: Context,
    request: Request,
) -> RestResult {
    let sent = match Query::<PollForm>::try_from_uri(request.uri()).ok() {
        Some(Query(sent)) => sent,
        None => form_from_anywhere::<PollForm>(request).await?,
    };
    let collected = async {
        let (secret, context) = (Secret::new(sent.token), context.continued());
        let (caller, ticket) = app.caller_by_ticket(secret, &[TokenKind::Code], &context).await?;
        let token = device::collect(&caller, &ticket).await?;
        let (login, password) = (caller.login(), token.expose());
        Ok::<Value, Failure>(
            json!({"server": site.url, "loginName": login, "appPassword": password}),
        )
    };
    match collected.await {
        Err(failure) if failure.code == ErrorCode::Unauthorized => {
            Ok((StatusCode::NOT_FOUND, answer(json!([]))).into_response())
        }
        other => Ok(answer(other?)),
    }
}
