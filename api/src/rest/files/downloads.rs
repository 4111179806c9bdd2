//! Downloads over REST, for clients that can send a header.
//!
//! Invariant: a security policy that forbids downloads through signed paths forbids these too.

use axum::extract::Path;
use http::{Method, Uri};

use crate::auth::rights::ReadContent;
use crate::exchange::download::{Disposition, DownloadMode, file_response};
use crate::exchange::file_query::FileQuery;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult};

/// Downloads a file, an earlier version of it, or a range of either.
#[utoipa::path(
    get, path = "/a/skep/files/{path}", tag = "files", operation_id = "get_file",
    params(
        ("path" = String, Path, description = "slug/dir/file"),
        ("versionId" = Option<String>, Query, description = "the version; not together with at"),
        ("at" = Option<String>, Query, description = "the instant: RFC 3339 or Unix time"),
        ("Range" = Option<String>, Header, description = "one range, such as bytes=0-1023"),
        ("If-Range" = Option<String>, Header, description = "the ETag for which Range applies"),
        ("If-Match" = Option<String>, Header, description = "the ETag that the file must have"),
        ("If-None-Match" = Option<String>, Header, description = "the ETag of the client's copy")
    ),
    responses(
        (status = 200, description = "the file", content(("*/*")), headers(("ETag" = String))),
        (status = 206, description = "the range", content(("*/*")), headers(("ETag" = String))),
        (status = 304, description = "the client's copy is current"),
        (status = 404, body = RestError),
        (status = 416, description = "the range is outside the file", body = String)
    )
)]
pub(crate) async fn get_file(
    method: Method,
    uri: Uri,
    Path(path): Path<String>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    for step in ["POST", "GET"] {
        caller.as_if(step, "/a/skep/content")?;
    }
    let query = FileQuery::of(&uri)?;
    let wanted = query.open_request(&request.headers)?;
    let proof = caller.at_instant::<ReadContent>(&path.parse()?, &query.at)?;
    let context = caller.context();
    let file = Box::new(caller.service().open_file(proof, wanted, context).await?);
    let mode = DownloadMode::of(&method);
    Ok(file_response(file, &request.headers, mode, Disposition::InlineIfSafe, context).await?)
}
