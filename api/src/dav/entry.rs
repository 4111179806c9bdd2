//! GET and HEAD requests for files.

use axum::extract::Query;
use axum::response::Response;
use http::HeaderValue;
use http::request::Parts;
use serde::Deserialize;

use super::{index, owncloud};
use crate::app::Caller;
use crate::auth::rights::ReadContent;
use crate::error_code::{ErrorCode, Failure};
use crate::exchange::conditions::version_id;
use crate::exchange::download::{Disposition, DownloadMode, file_response};
use crate::exchange::range;
use crate::service::content::OpenRequest;
use crate::service::paths::user_path::UserPath;

/// The query parameters that select a version of a file. The default is the current version.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct FileQuery {
    /// A version id, under the parameter name that Cells clients use.
    #[serde(rename = "versionId")]
    version_id: String,
    /// An instant: RFC 3339 or Unix time.
    at: String,
}

/// Refuses `versionId` and `at` for any method but GET and HEAD, because the request would act on
/// the present instead.
pub(super) fn check_selects_no_version(parts: &Parts) -> Result<(), Failure> {
    let selects_none = |query: Query<FileQuery>| query.version_id.is_empty() && query.at.is_empty();
    if matches!(parts.method.as_str(), "GET" | "HEAD")
        || parts.uri.query().is_none()
        || Query::try_from_uri(&parts.uri).is_ok_and(selects_none)
    {
        return Ok(());
    }
    let why = "query string: only GET and HEAD take versionId or at; to list or copy the past, \
               write workspace@time in the path";
    Err(Failure::new(ErrorCode::BadRequest, why))
}

/// Serves the current or a past version of a file, in full or as a byte range.
pub(super) async fn get(
    caller: &Caller,
    path: &UserPath,
    parts: &Parts,
) -> Result<Response, Failure> {
    let (headers, mode) = (&parts.headers, DownloadMode::of(&parts.method));
    let (offset, length) = range::prefetch_range(range::parse_range(headers));
    let Query(query) = Query::<FileQuery>::try_from_uri(&parts.uri).map_err(|error| {
        Failure::new(
            ErrorCode::BadRequest,
            format!("query string: {error}; the parameters are versionId and at"),
        )
    })?;
    let version =
        if query.version_id.is_empty() { None } else { Some(version_id(&query.version_id)?) };
    if version.is_some() && !query.at.is_empty() {
        return Err(Failure::new(
            ErrorCode::BadRequest,
            "query string: send versionId or at, not both",
        ));
    }
    let is_present = version.is_none() && query.at.is_empty();
    if path.below().is_empty() && is_present {
        return Box::pin(index::get(caller, path, parts)).await;
    }
    let proof = caller.at_instant::<ReadContent>(path, &query.at)?;
    let request = OpenRequest { version, offset, length };
    let opened = caller.service().open_file(proof, request, caller.context()).await.map(Box::new);
    let file = match opened {
        Err(failure) if failure.code == ErrorCode::IsAFolder && is_present => {
            return Box::pin(index::get(caller, path, parts)).await;
        }
        opened => opened?,
    };
    let checksum = owncloud::checksums(&file.entry).next().filter(|_| is_present);
    let mut response =
        file_response(file, headers, mode, Disposition::InlineIfSafe, caller.context()).await?;
    if let Some(Ok(checksum)) = checksum.map(HeaderValue::try_from) {
        response.headers_mut().insert("oc-checksum", checksum);
    }
    Ok(response)
}
