//! Webhooks: stored followers of the change feed, which post a folder's changes to an address. The
//! system group holds each hook with its position, and its leader delivers. There is no queue.
//!
//! Invariants:
//! - A position is stored only after the receiver has accepted everything up to it.
//! - Each attempt reads the feed again, with the rights that the hook's user has then.
//! - A receiver is told to list the folder again whenever changes cannot be named.
//! - Nothing that a receiver sends is shown or stored, except its status code.
//! - No request does any work for a hook.

mod delivery;
mod feed;
mod folder;
mod limits;
pub(crate) mod message;
mod receiver;
mod worker;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::webhook_command::What;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, WebhookCommand, WebhookKind, WebhookRecord, cluster_command, command,
};
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;
use zeroize::Zeroizing;

use self::feed::{FolderFeed, WebhookFault};
use self::message::{WebhookChangeKind, WebhookMessage};
use self::receiver::WebhookReceiver;
use crate::app::Caller;
use crate::auth::resealing::WEBHOOK_PURPOSE;
use crate::auth::rights::{ReadTree, if_allowed};
use crate::service::files::tree::{StatRequest, is_folder};
use crate::service::id_bytes;
use crate::service::paths::instant;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;

/// A request to create a webhook.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct NewWebhook {
    /// The receiver's address, with http or https.
    url: String,
    /// A workspace, or a folder in it.
    folder: String,
    /// The user whose rights the webhook has.
    login: String,
    /// The kinds of change to send. If empty, all are sent.
    kinds: Vec<WebhookChangeKind>,
}

/// A webhook and the state of its deliveries.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct WebhookSummary {
    id: String,
    url: String,
    folder: String,
    /// It is empty if the user was deleted.
    login: String,
    kinds: Vec<WebhookChangeKind>,
    /// The key of the signatures. Only the answer to the creation has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    secret: Option<String>,
    /// The age of the oldest change that is known to wait.
    lag_seconds: u64,
    /// The time of the last delivery, in RFC 3339.
    delivered_at: Option<String>,
    /// True if the last attempt failed.
    failing: bool,
    /// It stays after a success.
    last_error: String,
    /// The time at which that error began, in RFC 3339.
    failed_at: Option<String>,
}

/// All webhooks, the oldest first.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct WebhookList {
    webhooks: Vec<WebhookSummary>,
}

/// The result of a test message.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct WebhookTest {
    success: bool,
    /// It is empty after a success.
    error: String,
}

/// Creates a webhook, which gets the changes from now on.
pub(crate) async fn create(caller: &Caller, new: NewWebhook) -> Result<WebhookSummary, Failure> {
    let proof = caller.administer()?;
    let service = caller.service();
    let url = receiver::checked_url(&new.url)?;
    let folder: UserPath = new.folder.parse().map_err(|failure: Failure| failure.at("Folder"))?;
    let no_user = || {
        let why = format!("Login: there is no enabled user named {:?}", new.login);
        Failure::new(ErrorCode::BadRequest, why)
    };
    let user = caller.view().user_by_login(&new.login)?.ok_or_else(no_user)?.id;
    let (reader, _account) =
        caller.app().absent_caller(record_id(&user), "webhook").await?.ok_or_else(no_user)?;
    let is_wanted = |kind: &WebhookChangeKind| new.kinds.is_empty() || new.kinds.contains(kind);
    let kinds = WebhookChangeKind::ALL.into_iter().filter(is_wanted);
    let mut key = Zeroizing::new([0; limits::SECRET_BYTES]);
    service.random().fill(key.as_mut_slice());
    let id = RecordId(service.draw_id());
    let mut record = WebhookRecord {
        id: id_bytes(id.0),
        url,
        secret_sealed: service.seal(WEBHOOK_PURPOSE, key.as_slice()),
        user,
        folder: folder.to_string(),
        kinds: kinds.map(|kind| WebhookKind::from(kind).into()).collect(),
        ..WebhookRecord::default()
    };
    check_folder(&reader, &folder).await?;
    record.progress = Some(FolderFeed::open(&reader, &record, None).await?.start());
    let what = command_for(id, What::Create(record.clone()));
    // A repeated request would get the first outcome, but show another secret.
    service.propose(&proof, GroupId::SYSTEM, what, &caller.context().once().continued()).await?;
    let secret = Some(format!("whsec_{}", STANDARD.encode(key.as_slice())));
    Ok(WebhookSummary { secret, ..summary(caller.view(), record, 0)? })
}

async fn check_folder(reader: &Caller, folder: &UserPath) -> Result<(), Failure> {
    let refusal = || {
        let why = format!("Folder: {} cannot read a folder named {folder}", reader.login());
        Failure::new(ErrorCode::BadRequest, why)
    };
    let proof = if_allowed(reader.at::<ReadTree>(folder))?;
    let mut proof = proof.ok_or_else(refusal)?.browsing();
    let found =
        reader.service().stat_if_exists(&mut proof, StatRequest::default(), reader.context());
    if found.await?.is_some_and(|entry| is_folder(&entry)) { Ok(()) } else { Err(refusal()) }
}

pub(crate) fn list(caller: &Caller) -> Result<WebhookList, Failure> {
    let _proof = caller.administer()?;
    let now_micros = caller.service().now_micros();
    let mut records = caller.view().webhooks()?;
    records.sort_by_key(|record| record.created_at);
    let webhooks = records.into_iter().map(|record| summary(caller.view(), record, now_micros));
    Ok(WebhookList { webhooks: webhooks.collect::<Result<_, _>>()? })
}

pub(crate) async fn delete(caller: &Caller, id: &str) -> Result<(), Failure> {
    let proof = caller.administer()?;
    let what = command_for(record_id(&find(caller, id)?.id), What::Delete(true));
    caller.service().propose(&proof, GroupId::SYSTEM, what, caller.context()).await.map(drop)
}

/// Posts a test message from this node. If that succeeds, a failing hook ends its pause.
pub(crate) async fn test(caller: &Caller, id: &str) -> Result<WebhookTest, Failure> {
    let proof = caller.administer()?;
    let service = caller.service();
    let record = find(caller, id)?;
    let sent = async {
        let user = caller.view().user(record_id(&record.user)).map_err(Failure::from)?;
        user.filter(|user| !user.disabled).ok_or(WebhookFault::NoUser)?;
        let message = WebhookMessage::Test { id: RecordId(service.draw_id()).to_string() };
        WebhookReceiver::of(service, &record)?.post(service, &record, &message).await
    };
    if let Err(fault) = sent.await {
        return Ok(WebhookTest { success: false, error: fault.to_string() });
    }
    if record.progress.is_some_and(|progress| progress.is_failing) {
        let what = command_for(record_id(&record.id), What::Retry(true));
        service.propose(&proof, GroupId::SYSTEM, what, &caller.context().continued()).await?;
    }
    Ok(WebhookTest { success: true, error: String::new() })
}

fn find(caller: &Caller, id: &str) -> Result<WebhookRecord, Failure> {
    let record = id.parse::<RecordId>().ok().map(|id| caller.view().webhook(id)).transpose()?;
    record.flatten().ok_or_else(|| Failure::not_found(&format!("webhook {id}")))
}

fn summary(
    view: &SystemView,
    record: WebhookRecord,
    now_micros: u64,
) -> Result<WebhookSummary, Failure> {
    let kinds = WebhookChangeKind::of(&record);
    let progress = record.progress.unwrap_or_default();
    let if_set = |micros: u64| Some(micros).filter(|micros| *micros != 0);
    let lag_micros = if_set(progress.waiting_since).map(|since| now_micros.saturating_sub(since));
    Ok(WebhookSummary {
        id: record_id(&record.id).to_string(),
        url: record.url,
        folder: record.folder,
        login: view.user(record_id(&record.user))?.map(|user| user.login).unwrap_or_default(),
        kinds,
        secret: None,
        lag_seconds: lag_micros.unwrap_or(0) / 1_000_000,
        delivered_at: if_set(progress.delivered_at).map(instant::show),
        failing: progress.is_failing,
        last_error: progress.last_error,
        failed_at: if_set(progress.failed_at).map(instant::show),
    })
}

fn command_for(webhook: RecordId, what: What) -> command::What {
    let inner = WebhookCommand { webhook: id_bytes(webhook.0), what: Some(what) };
    command::What::Cluster(ClusterCommand { what: Some(cluster_command::What::Webhook(inner)) })
}
