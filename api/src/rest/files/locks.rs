//! `/a/skep/locks/{path}`: lists and breaks the locks on an entry.

use axum::extract::{Path, Query, State};
use http::HeaderMap;
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::LockKind;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::app::App;
use crate::auth::rights::{ReadTree, WriteTree, if_allowed};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestResult, answer, seconds};
use crate::request::conditions::shown;
use crate::service::files::locks::{LocksBelow, SeenLock};
use crate::service::paths::user_path::UserPath;

/// The query parameters of a lock listing.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct LockListQuery {
    /// Includes the locks on the entry's descendants.
    pub below: bool,
}

/// A list of locks.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepLocks)]
pub(crate) struct LocksResponse {
    /// The locks, ordered by the folder whose scope they are in.
    pub locks: Vec<LockMessage>,
}

/// A lock on a file or folder.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepLock)]
pub(crate) struct LockMessage {
    /// The path of the locked entry, or the workspace root if that entry is above it.
    pub path: String,
    /// The login of the lock holder.
    pub owner: String,
    /// `webdav`, `content` or `editor`.
    pub kind: String,
    /// True for a shared lock, false for an exclusive one.
    pub shared: bool,
    /// True if the lock also covers all descendants.
    pub deep: bool,
    /// The acquisition time, in seconds since the Unix epoch.
    pub taken_at: String,
    /// The expiry time, in seconds since the Unix epoch.
    pub expires_at: String,
    /// The lock token. Present only for the caller's own locks.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub token: String,
    /// The fencing number. Present only for the caller's own locks.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub fence: String,
}

/// The result of breaking locks.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepLocksBroken)]
pub(crate) struct BrokenResponse {
    /// The number of locks that were broken.
    pub broken: String,
}

/// Lists the locks that cover an entry.
#[utoipa::path(
    get, path = "/a/skep/locks/{path}", tag = "locks",
    operation_id = "list_locks",
    params(
        ("path" = String, Path, description = "slug/dir/file; slashes may be escaped as %2F"),
        ("below" = Option<bool>, Query, description = "include locks on descendants")
    ),
    responses((status = 200, body = LocksResponse), (status = 404, body = RestError))
)]
pub(crate) async fn list(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(path): Path<String>,
    Query(query): Query<LockListQuery>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let path: UserPath = path.parse()?;
    let below = if query.below { LocksBelow::All } else { LocksBelow::None };
    let seen =
        caller.service().locks_of(caller.at::<ReadTree>(&path)?, below, caller.context()).await?;
    if seen.is_truncated {
        let why = "there are too many locks for one list; ask for those of each subfolder";
        return Err(Failure::new(ErrorCode::TooLarge, why).into());
    }
    Ok(answer(LocksResponse { locks: seen.locks.iter().map(message_of).collect() }))
}

/// Breaks the locks on an entry. Administrators break all of them, and other users an office
/// editor's and those whose holder may no longer change the entry.
#[utoipa::path(
    delete,
    path = "/a/skep/locks/{path}",
    tag = "locks",
    operation_id = "break_locks",
    params(
        (
            "path" = String,
            Path,
            description = "the locked slug/dir/file; slashes may be escaped as %2F"
        )
    ),
    responses(
        (status = 200, body = BrokenResponse),
        (status = 403, body = RestError),
        (status = 404, body = RestError)
    )
)]
pub(crate) async fn delete(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(path): Path<String>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let proof = caller.at::<WriteTree>(&path.parse()?)?;
    let broken = match if_allowed(caller.administer())? {
        Some(breaking) => caller.service().break_locks(proof, breaking, caller.context()).await?,
        None => caller.service().break_abandoned_locks(proof, caller.context()).await?,
    };
    Ok(answer(BrokenResponse { broken: broken.to_string() }))
}

fn message_of(seen: &SeenLock) -> LockMessage {
    let lock = &seen.lock;
    LockMessage {
        path: seen.path.to_string(),
        owner: lock.owner.as_ref().map(|owner| owner.login.clone()).unwrap_or_default(),
        kind: match lock.kind() {
            LockKind::Content => "content",
            LockKind::Editor => "editor",
            LockKind::Webdav | LockKind::Unspecified => "webdav",
        }
        .to_owned(),
        shared: lock.shared,
        deep: lock.deep,
        taken_at: seconds(lock.taken_at).to_string(),
        expires_at: seconds(lock.expires_at).to_string(),
        token: if seen.own { shown(&lock.token) } else { String::new() },
        fence: if seen.own { lock.fence.to_string() } else { String::new() },
    }
}
