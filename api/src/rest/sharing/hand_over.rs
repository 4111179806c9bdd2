//! The choice that an administrator makes about the shares of a user who leaves.

use axum::extract::{Path, Query};
use http::Uri;
use serde::Deserialize;
use skep_metadata::keys::OwnedKind;

use super::messages::HandOverRequest;
use super::{bad, done};
use crate::app::Caller;
use crate::error_code::{ErrorCode, Failure};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult};
use crate::rest::messages::DoneResponse;
use crate::service::people::identity::record_id;
use crate::service::sharing::hand_over::{Heir, run};

/// Disables a user, and hands over or ends the user's shares. It is safe to repeat.
#[utoipa::path(
    post,
    path = "/a/skep/user/{Login}/hand-over",
    tag = "sharing",
    request_body = HandOverRequest,
    params(("Login" = String, Path, description = "the user who leaves")),
    responses((status = 200, body = DoneResponse), (status = "4XX", body = RestError))
)]
pub(crate) async fn hand_over(Path(login): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _is_administrator = caller.administer()?;
    let sent: HandOverRequest = request.json()?;
    if sent.heir.is_empty() != sent.end {
        return Err(bad("send either Heir or End").into());
    }
    let heir = Heir { login: &sent.heir, keeps_links: sent.keep_links };
    run(&caller, &login, (!sent.end).then_some(heir)).await?;
    Ok(done("the account is disabled and owns no shares"))
}

#[derive(Deserialize)]
struct DeletionQuery {
    heir: Option<String>,
    shares: Option<String>,
    #[serde(default)]
    keep_links: bool,
}

/// Carries out `?heir=` or `?shares=end` before a user is deleted. Without either, refuses the
/// deletion of a user who owns shares. Returns the revision that the user must still have.
pub(crate) async fn before_deletion(
    caller: &Caller,
    login: &str,
    uri: &Uri,
) -> Result<Option<u64>, Failure> {
    let Query(query) = Query::<DeletionQuery>::try_from_uri(uri)
        .map_err(|rejection| bad(rejection.body_text()))?;
    let heir = query.heir.as_deref().map(|login| Heir { login, keeps_links: query.keep_links });
    match (heir, query.shares.as_deref()) {
        (heir @ Some(_), None) | (heir @ None, Some("end")) => {
            run(caller, login, heir).await.map(Some)
        }
        (None, None) => refuse_owner(caller, login).map(|()| None),
        _ => Err(bad("send either ?heir=<login> or ?shares=end")),
    }
}

fn refuse_owner(caller: &Caller, login: &str) -> Result<(), Failure> {
    let view = caller.view();
    let user = view.user_by_login(login)?.filter(|_| caller.administer().is_ok());
    let Some(user) = user.map(|user| record_id(&user.id)) else { return Ok(()) };
    let count = view.owned(user, OwnedKind::Cell)?.len() + view.owned(user, OwnedKind::Link)?.len();
    if count == 0 {
        return Ok(());
    }
    let shares = if count == 1 { "share" } else { "shares" };
    let why = format!("{login} owns {count} {shares}; add ?heir=<login> or ?shares=end");
    Err(Failure::new(ErrorCode::Conflict, why))
}
