//! `/a/skep/scan`: the virus scanner, for administrators.

use axum::extract::Path;

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::rest::messages::DoneResponse;
use crate::rest::sign_in::done;
use crate::scanning::administration::{
    self, ScanAgain, ScanSettings, ScanStatus, ScannerTest, ScannerVersion,
};

/// Returns the settings of virus scanning, for administrators.
#[utoipa::path(
    get, path = "/a/skep/scan", tag = "scanning", operation_id = "scan_settings",
    responses((status = 200, body = ScanSettings))
)]
pub(crate) async fn settings(request: RestRequest) -> RestResult {
    Ok(answer(administration::settings(&request.caller().await?)?))
}

/// Changes the settings of virus scanning, for administrators. It tests a new scanner first.
#[utoipa::path(
    put, path = "/a/skep/scan", tag = "scanning", operation_id = "put_scan_settings",
    request_body = ScanSettings,
    responses((status = 200, body = ScanSettings), (status = 400, body = RestError))
)]
pub(crate) async fn change(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(administration::change(&caller, request.json()?)).await?))
}

/// Tests a virus scanner, its alerts and its limits with harmless samples, for administrators.
#[utoipa::path(
    post, path = "/a/skep/scan/test", tag = "scanning", operation_id = "test_scanner",
    request_body = ScannerTest,
    responses((status = 200, body = ScannerVersion), (status = 400, body = RestError))
)]
pub(crate) async fn test(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(administration::test(&caller, request.json()?)).await?))
}

/// Returns the state of the virus scanner and the blocked files, for administrators.
#[utoipa::path(
    get, path = "/a/skep/scan/status", tag = "scanning", operation_id = "scan_status",
    responses((status = 200, body = ScanStatus))
)]
pub(crate) async fn status(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(administration::status(&caller)).await?))
}

/// Scans all files, or the blocked ones, again in the background, for administrators.
#[utoipa::path(
    post, path = "/a/skep/scan/again", tag = "scanning", operation_id = "scan_again",
    request_body = ScanAgain,
    responses((status = 200, body = DoneResponse), (status = 400, body = RestError))
)]
pub(crate) async fn again(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(done(Box::pin(administration::scan_again(&caller, request.json()?)).await?))
}

/// Lets everybody read a blocked file and its copies from now on, for administrators.
#[utoipa::path(
    post, path = "/a/skep/scan/release/{Id}", tag = "scanning", operation_id = "release_file",
    params(("Id" = String, Path, description = "the id from the status or from a refusal")),
    responses((status = 200, body = DoneResponse), (status = 404, body = RestError))
)]
pub(crate) async fn release(Path(id): Path<String>, request: RestRequest) -> RestResult {
    Box::pin(administration::release(&request.caller().await?, &id)).await?;
    Ok(done("the file is released"))
}
