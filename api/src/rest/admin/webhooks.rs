//! `/a/skep/webhooks`: lets administrators create, list, test and delete webhooks.

use axum::extract::Path;

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::rest::messages::DoneResponse;
use crate::webhooks::{self, NewWebhook, WebhookList, WebhookSummary, WebhookTest};

/// Lists the webhooks, each with its lag and its last error.
#[utoipa::path(
    get, path = "/a/skep/webhooks", tag = "webhooks", operation_id = "list_webhooks",
    responses((status = 200, body = WebhookList))
)]
pub(crate) async fn list(request: RestRequest) -> RestResult {
    Ok(answer(webhooks::list(&request.caller().await?)?))
}

/// Creates a webhook. Only this answer has its secret.
#[utoipa::path(
    post, path = "/a/skep/webhooks", tag = "webhooks", operation_id = "create_webhook",
    request_body = NewWebhook,
    responses((status = 200, body = WebhookSummary), (status = 400, body = RestError))
)]
pub(crate) async fn create(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let message: NewWebhook = request.exact_json()?;
    Ok(answer(Box::pin(webhooks::create(&caller, message)).await?))
}

/// Deletes a webhook.
#[utoipa::path(
    delete, path = "/a/skep/webhooks/{Id}", tag = "webhooks", operation_id = "delete_webhook",
    params(("Id" = String, Path, description = "the webhook's id")),
    responses((status = 200, body = DoneResponse), (status = 404, body = RestError))
)]
pub(crate) async fn remove(Path(id): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Box::pin(webhooks::delete(&caller, &id)).await?;
    Ok(answer(DoneResponse { success: true, message: "the webhook was deleted".to_owned() }))
}

/// Posts a signed test message to a webhook's receiver.
#[utoipa::path(
    post, path = "/a/skep/webhooks/{Id}/test", tag = "webhooks", operation_id = "test_webhook",
    params(("Id" = String, Path, description = "the webhook's id")),
    responses((status = 200, body = WebhookTest), (status = 404, body = RestError))
)]
pub(crate) async fn test(Path(id): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(webhooks::test(&caller, &id)).await?))
}
