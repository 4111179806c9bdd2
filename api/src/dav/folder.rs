//! MKCOL, which creates a folder. Source: RFC 4918, section 9.3.

use axum::body::Body;
use axum::response::Response;
use http::request::Parts;
use skep_metadata::wire::meta::v1::Precondition;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{context, put, refuse_root};
use crate::app::Caller;
use crate::auth::rights::WriteTree;
use crate::exchange::put_headers::DescribedUpload;
use crate::limits;
use crate::request::body::read_whole;
use crate::service::content::PutResult;
use crate::service::files::tree::FolderRequest;
use crate::service::paths::user_path::UserPath;

/// Creates a folder. A request body (extended MKCOL) is not supported.
pub(super) async fn create(
    caller: &Caller,
    path: &UserPath,
    parts: &Parts,
    body: Body,
) -> Result<Response, Failure> {
    refuse_root(path)?;
    if !read_whole(body, limits::XML_BODY_BYTES).await?.is_empty() {
        return Err(Failure::new(ErrorCode::Unsupported, "MKCOL: a request body is not supported"));
    }
    // The path must be free, so any condition that requires an existing entry fails.
    let needs_existing = |condition: Precondition| {
        condition.must_exist || !condition.etags_any.is_empty() || condition.unmodified_since != 0
    };
    let sent = DescribedUpload::of(&parts.headers)?.request;
    if sent.condition.is_some_and(needs_existing) {
        return Err(Failure::new(
            ErrorCode::PreconditionFailed,
            format!("{path}: MKCOL cannot have a precondition on an existing entry"),
        ));
    }
    let (proof, request) = (
        caller.at::<WriteTree>(path)?,
        FolderRequest { mtime: sent.mtime, ..FolderRequest::default() },
    );
    let entry = caller.service().create_folder(proof, request, &context(caller)).await?;
    put::written(caller, path, parts, &PutResult { entry, created: true })
}
