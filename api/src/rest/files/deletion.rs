//! Deletes one file or folder by its address.
//!
//! Invariant: a security policy that forbids `POST /a/tree/delete` forbids this too.

use axum::extract::Path;
use axum::response::IntoResponse;
use http::{StatusCode, Uri};

use crate::auth::rights::WriteTree;
use crate::exchange::conditions;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult};
use crate::service::files::tree::DeleteRequest;
use crate::service::people::malformed;

/// Moves a file or a whole folder to the recycle bin.
///
/// An item that is in a bin, or whose workspace has none, is deleted permanently.
#[utoipa::path(
    delete, path = "/a/skep/files/{path}", tag = "files", operation_id = "delete_file",
    params(
        ("path" = String, Path, description = "slug/dir/file"),
        ("If-Match" = Option<String>, Header, description = "the ETag that the item must have")
    ),
    responses(
        (status = 204, description = "deleted"),
        (status = 404, body = RestError),
        (status = 412, body = RestError)
    )
)]
pub(crate) async fn delete_file(
    uri: Uri,
    Path(path): Path<String>,
    request: RestRequest,
) -> RestResult {
    // The proof comes from this caller, so that conditions in rules on files see the twin too.
    let caller = request.caller().await?.as_if("POST", "/a/tree/delete")?;
    // The address of an old version must not delete the whole file.
    if uri.query().is_some_and(|query| !query.is_empty()) {
        let why = "a deletion takes no query; versions are deleted below /n/node";
        return Err(malformed(why).into());
    }
    let condition = conditions::for_change(&request.headers)?;
    let proof = caller.at::<WriteTree>(&path.parse()?)?;
    let wanted = DeleteRequest { permanently: false, condition };
    caller.service().delete(proof, wanted, caller.context()).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
