//! `/a/skep/archive`: several files or whole folders in one download.

use axum::extract::Query;
use http::{Method, Uri};

use super::bad;
use crate::exchange::archive::Archive;
use crate::exchange::download::DownloadMode;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult};
use crate::service::paths::user_path::UserPath;

/// Streams a zip archive of what the caller may download of the given files and folders.
#[utoipa::path(
    get,
    path = "/a/skep/archive",
    tag = "sharing",
    params(("path" = Vec<String>, Query, description = "slug/dir/name; may be repeated")),
    responses(
        (status = 200, description = "a zip archive", content(("application/zip"))),
        (status = "4XX", body = RestError)
    )
)]
pub(crate) async fn get_archive(method: Method, uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let Query(pairs) = Query::<Vec<(String, String)>>::try_from_uri(&uri)
        .map_err(|rejection| bad(rejection.body_text()))?;
    if let Some((name, _)) = pairs.iter().find(|(name, _)| name == "at" || name == "versionId") {
        return Err(
            bad(format!("{name}: to get the past, write workspace@time in the path")).into()
        );
    }
    let paths = pairs
        .iter()
        .filter(|(name, _)| name == "path")
        .map(|(_, path)| path.parse())
        .collect::<Result<Vec<UserPath>, _>>()?;
    let mode = DownloadMode::of(&method);
    Ok(Archive::plan(&caller, &paths).await?.into_response(mode).await?)
}
