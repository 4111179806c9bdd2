//! `/a/skep/office`: sets up the office editor, and opens and creates documents.

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::office::blank::{self, BlankCreated, BlankRequest};
use crate::office::opening::{self, OfficeForm, OfficeOpenRequest};
use crate::office::settings::{self, OfficeReport, OfficeSetup};

/// Returns the settings of office editing.
#[utoipa::path(
    get, path = "/a/skep/office", tag = "office", operation_id = "show_office",
    responses((status = 200, body = OfficeReport))
)]
pub(crate) async fn show(request: RestRequest) -> RestResult {
    Ok(answer(settings::show(&request.caller().await?)?))
}

/// Switches office editing on or changes its settings, if the editor answers.
#[utoipa::path(
    put, path = "/a/skep/office", tag = "office", operation_id = "enable_office",
    request_body = OfficeSetup,
    responses((status = 200, body = OfficeReport), (status = 400, body = RestError))
)]
pub(crate) async fn enable(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(settings::enable(&caller, request.json()?)).await?))
}

/// Switches office editing off. Open documents can no longer be saved.
#[utoipa::path(
    delete, path = "/a/skep/office", tag = "office", operation_id = "disable_office",
    responses((status = 200, body = OfficeReport))
)]
pub(crate) async fn disable(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(settings::disable(&caller)).await?))
}

/// Asks an editor which files it opens, and stores nothing. `{}` tests the stored settings.
#[utoipa::path(
    post, path = "/a/skep/office/test", tag = "office", operation_id = "test_office",
    request_body = OfficeSetup,
    responses((status = 200, body = OfficeReport), (status = 400, body = RestError))
)]
pub(crate) async fn test(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(settings::test(&caller, request.json()?)).await?))
}

/// Returns the form that opens a file in the editor, with a token that lasts ten hours.
#[utoipa::path(
    post, path = "/a/skep/office/open", tag = "office", operation_id = "open_in_office",
    request_body = OfficeOpenRequest,
    responses(
        (status = 200, body = OfficeForm),
        (status = 404, body = RestError),
        (status = 409, body = RestError)
    )
)]
pub(crate) async fn open(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(opening::open(&caller, request.json()?)).await?))
}

/// Creates a blank document, spreadsheet or presentation.
#[utoipa::path(
    post, path = "/a/skep/office/new", tag = "office", operation_id = "create_office_document",
    request_body = BlankRequest,
    responses(
        (status = 200, body = BlankCreated),
        (status = 409, body = RestError),
        (status = 412, body = RestError)
    )
)]
pub(crate) async fn create(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(blank::create(&caller, request.json()?)).await?))
}
