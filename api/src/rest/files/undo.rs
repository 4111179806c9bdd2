//! `/a/skep/undo`: undoes the changes of one author.

use axum::extract::{Path, Query};
use http::Uri;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::jobs::parse_job_name;
use crate::undo::authors::{UndoAuthors, UndoAuthorsQuery};
use crate::undo::report::UndoReport;
use crate::undo::{self, UndoRequest};

/// Starts the job that undoes what one person, credential or link has changed, or previews that.
#[utoipa::path(
    post, path = "/a/skep/undo", tag = "undo", operation_id = "start_undo",
    request_body = UndoRequest,
    responses(
        (status = 200, body = UndoReport),
        (status = 404, body = RestError),
        (status = 410, body = RestError)
    )
)]
pub(crate) async fn start(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let message: UndoRequest = request.json()?;
    Ok(answer(Box::pin(undo::start(&caller, message)).await?))
}

/// Returns the progress, the changes and the conflicts of an undo or a preview.
#[utoipa::path(
    get, path = "/a/skep/undo/{Id}", tag = "undo", operation_id = "show_undo",
    params(("Id" = String, Path, description = "the job id")),
    responses((status = 200, body = UndoReport), (status = 404, body = RestError))
)]
pub(crate) async fn show(Path(name): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let id = parse_job_name(&name).ok_or_else(|| Failure::not_found(&name))?;
    let job = caller.service().job(caller.job(id)?, caller.view())?;
    Ok(answer(UndoReport::of(&caller, &job)?))
}

/// Lists the people, credentials and links that have changed something since a time.
#[utoipa::path(
    get, path = "/a/skep/undo/authors", tag = "undo", operation_id = "list_undo_authors",
    params(UndoAuthorsQuery), responses((status = 200, body = UndoAuthors))
)]
pub(crate) async fn authors(uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let Query(asked) = Query::<UndoAuthorsQuery>::try_from_uri(&uri)
        .map_err(|rejection| Failure::new(ErrorCode::BadRequest, rejection.body_text()))?;
    Ok(answer(Box::pin(undo::authors::list(&caller, asked)).await?))
}
