//! The choice that an administrator makes about the shares of a user who leaves.

pub(crate) mod report;

use std::collections::BTreeSet;

use axum::extract::{Path, Query};
use http::Uri;
use serde::Deserialize;
use skep_metadata::keys::OwnedKind;
use skep_ports::error_code::{ErrorCode, Failure};

use self::report::HandOverResponse;
use super::bad;
use super::messages::HandOverRequest;
use crate::app::Caller;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult};
use crate::request::field_names::check_parameters;
use crate::service::people::identity::record_id;
use crate::service::sharing::hand_over::restrictions::{self, HeirRestrictions};
use crate::service::sharing::hand_over::{HandedOver, Heir, ownerless, preview, run, synced_by};

const NOTHING_TO_END: &str = "a deleted user has no shares to end; name an heir";

/// Disables a user, and hands over or ends the user's shares. It is safe to repeat.
#[utoipa::path(
    post,
    path = "/a/skep/user/{Login}/hand-over",
    tag = "sharing",
    request_body = HandOverRequest,
    params(("Login" = String, Path, description = "the user who leaves, or a deleted one's id")),
    responses((status = 200, body = inline(HandOverResponse)), (status = "4XX", body = RestError))
)]
pub(crate) async fn hand_over(Path(login): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _is_administrator = caller.administer()?;
    let sent: HandOverRequest = request.exact_json()?;
    if sent.heir.is_empty() != sent.end {
        return Err(bad("send either Heir or End").into());
    }
    if let Some(id) = ownerless::deleted_user(caller.view(), &login)? {
        if sent.end {
            return Err(bad(NOTHING_TO_END).into());
        }
        let ended = Box::pin(ownerless::run(&caller, id, &sent.heir)).await?;
        return Ok(report::answer_with(&format!("{} has the files of {id}", sent.heir), &ended));
    }
    let heir = Heir { login: &sent.heir, keeps_links: sent.keep_links };
    let handed = run(&caller, &login, (!sent.end).then_some(heir)).await?;
    Ok(report::answer_with("the account is disabled and owns no shares", &handed.shares))
}

/// Tells what a hand-over would do to the shares, or why it would be refused. It changes nothing.
#[utoipa::path(
    get,
    path = "/a/skep/user/{Login}/hand-over",
    tag = "sharing",
    params(
        ("Login" = String, Path, description = "the user who leaves"),
        ("heir" = Option<String>, Query, description = "the login of the heir"),
        ("keep_links" = Option<bool>, Query, description = "public links stay open"),
        ("shares" = Option<String>, Query, description = "`end`, instead of an heir"),
    ),
    responses((status = 200, body = HandOverResponse), (status = "4XX", body = RestError))
)]
pub(crate) async fn preview_hand_over(
    Path(login): Path<String>,
    uri: Uri,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let _is_administrator = caller.administer()?;
    let choice = Choice::of(&uri)?;
    if let Some(id) = ownerless::deleted_user(caller.view(), &login)? {
        let heir = choice.heir()?.ok_or_else(|| bad(NOTHING_TO_END))?;
        let shares = Box::pin(ownerless::preview(&caller, id, heir.login)).await?;
        return Ok(report::answer_preview(&shares, BTreeSet::new(), HeirRestrictions::default()));
    }
    let shares = preview(&caller, &login, choice.heir()?).await?;
    let Some(heir) = choice.heir()? else {
        return Ok(report::answer_preview(&shares, BTreeSet::new(), HeirRestrictions::default()));
    };
    let holders = Box::pin(synced_by(&caller, &login, heir)).await?;
    let added = Box::pin(restrictions::of_heir(&caller, &login, heir, &shares)).await?;
    Ok(report::answer_preview(&shares, holders, added))
}

/// The query of a deletion or a preview.
#[derive(Deserialize)]
struct Choice {
    heir: Option<String>,
    shares: Option<String>,
    #[serde(default)]
    keep_links: bool,
}

impl Choice {
    fn of(uri: &Uri) -> Result<Self, Failure> {
        check_parameters(uri.query(), &["heir", "shares", "keep_links"])?;
        Ok(Query::<Self>::try_from_uri(uri).map_err(|rejection| bad(rejection.body_text()))?.0)
    }

    /// Returns the heir, or `None` if the shares are to end.
    fn heir(&self) -> Result<Option<Heir<'_>>, Failure> {
        match (self.heir.as_deref(), self.shares.as_deref()) {
            (Some(login), None) => Ok(Some(Heir { login, keeps_links: self.keep_links })),
            (None, Some("end")) => Ok(None),
            _ => Err(bad("send either ?heir=<login> or ?shares=end")),
        }
    }
}

/// Carries out `?heir=` or `?shares=end` before a user is deleted. Without either, refuses the
/// deletion of a user who owns shares. The user must still have the revision of the result.
pub(crate) async fn before_deletion(
    caller: &Caller,
    login: &str,
    uri: &Uri,
) -> Result<Option<HandedOver>, Failure> {
    if caller.context().is_rehearsal() {
        return Ok(None);
    }
    let choice = Choice::of(uri)?;
    if choice.heir.is_none() && choice.shares.is_none() {
        return refuse_owner(caller, login).map(|()| None);
    }
    run(caller, login, choice.heir()?).await.map(Some)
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
