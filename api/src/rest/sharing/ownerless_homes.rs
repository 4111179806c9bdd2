//! `/a/skep/ownerless-homes`: the personal files that deleted users have left behind.

use axum::extract::Query;
use http::Uri;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::bad;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::paths::all_homes::{self, OwnerlessHome};

/// The personal files of a deleted user in one workspace.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepOwnerlessHome)]
pub(crate) struct HomeMessage {
    /// The id of the deleted user. A hand-over takes it in place of a login.
    uuid: String,
    /// The workspace's slug.
    workspace: String,
    /// The number of files, with those in recycle bins.
    files: u64,
    /// The number of folders.
    folders: u64,
    /// The size of the current versions.
    bytes: u64,
}

impl From<OwnerlessHome> for HomeMessage {
    fn from(OwnerlessHome { user, workspace, sums }: OwnerlessHome) -> Self {
        let uuid = user.to_string();
        Self { uuid, workspace, files: sums.files, folders: sums.folders, bytes: sums.bytes }
    }
}

/// The homes without an owner.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepOwnerlessHomes)]
pub(crate) struct OwnerlessHomes {
    /// Those that are not empty.
    homes: Vec<HomeMessage>,
}

#[derive(Deserialize)]
struct HomesQuery {
    user: Option<String>,
}

/// Lists the personal files of deleted users. For administrators only.
#[utoipa::path(
    get,
    path = "/a/skep/ownerless-homes",
    tag = "users",
    params(("user" = Option<String>, Query, description = "only those of the user with this id")),
    responses((status = 200, body = OwnerlessHomes), (status = "4XX", body = RestError))
)]
pub(crate) async fn list_ownerless_homes(uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let Query(query) =
        Query::<HomesQuery>::try_from_uri(&uri).map_err(|rejection| bad(rejection.body_text()))?;
    let homes = match query.user {
        Some(user) => {
            let user = user.parse().map_err(|_malformed| bad("user: send an id, not a login"))?;
            all_homes::left_by(&caller, user, caller.context()).await?
        }
        None => all_homes::ownerless(&caller).await?,
    };
    Ok(answer(OwnerlessHomes { homes: homes.into_iter().map(HomeMessage::from).collect() }))
}
