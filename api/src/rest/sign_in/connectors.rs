//! `/a/skep/connectors`: the providers and directories through which people sign in.

use axum::extract::Path;
use serde::Serialize;
use utoipa::ToSchema;

use super::done;
use crate::app::Caller;
use crate::connectors::Connector;
use crate::connectors::code_flow::redirect_uri;
use crate::connectors::settings::ConnectorSettings;
use crate::connectors::setup::{self, ConnectorDraft, ConnectorTestReport};
use crate::connectors::sync::{ConnectorSyncOptions, ConnectorSyncReport, run_now};
use crate::exchange::rest_error::RestError;
use crate::exchange::site::Site;
use crate::exchange::wire::{RestRequest, RestResult, answer, seconds};
use crate::rest::messages::DoneResponse;

/// All connectors.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct ConnectorList {
    connectors: Vec<ConnectorMessage>,
    /// The value of `api.public_url`, or empty.
    public_url: String,
}

/// A connector without its secret.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct ConnectorMessage {
    name: String,
    revision: String,
    settings: ConnectorSettings,
    /// The address to register at an OpenID provider. Without `api.public_url`, it is only a path.
    redirect_uri: String,
    /// The time of the latest synchronization in seconds since the Unix epoch, or 0.
    synced_at: String,
    /// The first problem of that synchronization, or empty.
    sync_problem: String,
}

fn public_url(caller: &Caller) -> &str {
    caller.app().options().public_url.as_deref().unwrap_or_default().trim_end_matches('/')
}

fn message(caller: &Caller, Connector { record, settings }: Connector) -> ConnectorMessage {
    let uri = (!settings.is_directory()).then(|| redirect_uri(public_url(caller), &record.name));
    ConnectorMessage {
        name: record.name,
        revision: record.changed_at.to_string(),
        settings,
        redirect_uri: uri.unwrap_or_default(),
        synced_at: seconds(record.synced_at).to_string(),
        sync_problem: record.sync_problem,
    }
}

/// Lists the connectors, for administrators.
#[utoipa::path(
    get, path = "/a/skep/connectors", tag = "session", operation_id = "list_connectors",
    responses((status = 200, body = ConnectorList))
)]
pub(crate) async fn list(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _may_administer = caller.administer()?;
    let all = Connector::all(caller.view())?;
    let connectors = all.into_iter().map(|connector| message(&caller, connector)).collect();
    Ok(answer(ConnectorList { connectors, public_url: public_url(&caller).to_owned() }))
}

/// Creates or replaces a connector, for administrators.
#[utoipa::path(
    put, path = "/a/skep/connectors/{Name}", tag = "session", operation_id = "put_connector",
    params(("Name" = String, Path, description = "the connector")), request_body = ConnectorDraft,
    responses((status = 200, body = ConnectorMessage), (status = 400, body = RestError))
)]
pub(crate) async fn save(Path(name): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    request.exact_json::<ConnectorDraft>()?.save(&caller, &name).await?;
    let fresh = caller.refreshed(caller.context()).await?;
    Ok(answer(message(&fresh, Connector::named(fresh.view(), &name)?)))
}

/// Deletes a connector, for administrators. Its accounts stay, but nobody can use them.
#[utoipa::path(
    delete, path = "/a/skep/connectors/{Name}", tag = "session", operation_id = "delete_connector",
    params(("Name" = String, Path, description = "the connector")),
    responses((status = 200, body = DoneResponse), (status = 404, body = RestError))
)]
pub(crate) async fn remove(Path(name): Path<String>, request: RestRequest) -> RestResult {
    setup::delete(&request.caller().await?, &name).await?;
    Ok(done("the connector was deleted"))
}

/// Tries settings without saving them, for administrators.
#[utoipa::path(
    post, path = "/a/skep/connectors/{Name}/test", tag = "session", operation_id = "test_connector",
    params(("Name" = String, Path, description = "the connector")), request_body = ConnectorDraft,
    responses((status = 200, body = ConnectorTestReport), (status = 400, body = RestError))
)]
pub(crate) async fn try_out(
    Path(name): Path<String>,
    site: Site,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let draft: ConnectorDraft = request.json()?;
    Ok(answer(Box::pin(draft.test(&caller, &name, &site.url)).await?))
}

/// Updates a connector's accounts and disables its leavers now, for administrators.
#[utoipa::path(
    post, path = "/a/skep/connectors/{Name}/sync", tag = "session", operation_id = "sync_connector",
    params(("Name" = String, Path, description = "the connector")),
    request_body = ConnectorSyncOptions,
    responses((status = 200, body = ConnectorSyncReport), (status = 409, body = RestError))
)]
pub(crate) async fn synchronize(Path(name): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let options: ConnectorSyncOptions = request.json()?;
    Ok(answer(Box::pin(run_now(&caller, &name, options)).await?))
}

/// Gives an account to the connector's person with the same login, for administrators.
#[utoipa::path(
    put, path = "/a/skep/connectors/{Name}/users/{Login}", tag = "session",
    operation_id = "link_account",
    params(
        ("Name" = String, Path, description = "the connector"),
        ("Login" = String, Path, description = "the login")
    ),
    responses((status = 200, body = DoneResponse), (status = 404, body = RestError))
)]
pub(crate) async fn link(
    Path((name, login)): Path<(String, String)>,
    request: RestRequest,
) -> RestResult {
    setup::link(&request.caller().await?, &name, &login).await?;
    Ok(done("the account was linked"))
}

/// Makes an account a local one without a password, for administrators.
#[utoipa::path(
    delete, path = "/a/skep/connectors/{Name}/users/{Login}", tag = "session",
    operation_id = "unlink_account",
    params(
        ("Name" = String, Path, description = "the connector"),
        ("Login" = String, Path, description = "the login")
    ),
    responses((status = 200, body = DoneResponse), (status = 404, body = RestError))
)]
pub(crate) async fn unlink(
    Path((name, login)): Path<(String, String)>,
    request: RestRequest,
) -> RestResult {
    setup::unlink(&request.caller().await?, &name, &login).await?;
    Ok(done("the account was unlinked"))
}
