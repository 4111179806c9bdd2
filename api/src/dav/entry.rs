//! GET and HEAD requests for files.

use axum::response::Response;
use http::HeaderValue;
use http::request::Parts;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{index, owncloud};
use crate::app::Caller;
use crate::auth::rights::ReadContent;
use crate::exchange::download::{Disposition, DownloadMode, file_response};
use crate::exchange::file_query::FileQuery;
use crate::service::paths::user_path::UserPath;

/// Refuses `versionId` and `at` for any method but GET and HEAD, because the request would act on
/// the present instead.
pub(super) fn check_selects_no_version(parts: &Parts) -> Result<(), Failure> {
    if matches!(parts.method.as_str(), "GET" | "HEAD")
        || parts.uri.query().is_none()
        || FileQuery::of(&parts.uri).is_ok_and(|query| query.selects_present())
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
    let query = FileQuery::of(&parts.uri)?;
    let request = query.open_request(headers)?;
    let is_present = query.selects_present();
    if path.below().is_empty() && is_present {
        return Box::pin(index::get(caller, path, parts)).await;
    }
    let proof = caller.at_instant::<ReadContent>(path, &query.at)?;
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
