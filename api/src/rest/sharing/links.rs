//! The calls for public links, and the sessions that Cells' clients open on them.

use axum::Extension;
use axum::extract::Path;
use axum::response::IntoResponse;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use serde_json::json;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::WorkspaceScope::Link;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::messages::{LinkMessage, PutLinkRequest};
use super::{
    bad, card_response, cards, check_fixed_fields, done, reread, selection_of, sent_revision,
    share_to_change, stamp_of,
};
use crate::app::visit::{Arrival, Visit};
use crate::exchange::rest_error::RestError;
use crate::exchange::site::url_of;
use crate::exchange::wire::{RestRequest, RestResult, answer, number, seconds};
use crate::limits;
use crate::qr;
use crate::request::context::Transport;
use crate::rest::messages::{DoneResponse, SessionRequest};
use crate::service::objects::public;
use crate::service::revision::check_fixed;
use crate::service::sharing::Share;
use crate::service::sharing::links::{self, LinkPassword, LinkRequest};

/// The header in which Cells' clients send the hash of a link, to open a session on that link.
pub(crate) const MINISITE_HEADER: &str = "x-pydio-minisite";

/// The rights of visitors, by the names that clients use.
pub(super) const PERMISSIONS: [(&str, u32); 3] =
    [("Preview", bits::READ), ("Download", bits::READING), ("Upload", bits::ADD)];

/// Creates or changes a public link.
#[utoipa::path(
    put,
    path = "/a/share/link",
    tag = "sharing",
    request_body = PutLinkRequest,
    responses((status = 200, body = LinkMessage), (status = "4XX", body = RestError))
)]
pub(crate) async fn put_link(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let sent: PutLinkRequest = request.small_json(limits::JSON_TREE_BYTES)?;
    request.check_fields(&<PutLinkRequest as utoipa::ToSchema>::name())?;
    let was = share_to_change(&caller, &sent.share_link.uuid, Link, &request.headers).await?;
    let card = &sent.share_link;
    let revision = sent_revision(&card.revision, &request.headers, was.as_ref())?;
    if let Some(was) = &was {
        check_fixed_fields(&caller, was, &card.slug, card.policies.as_deref())?;
    }
    // Obeying a new `LinkHash` would let a stale card bring a withdrawn address back.
    if sent.update_custom_hash.is_empty() {
        let stored = was
            .as_ref()
            .and_then(|was| was.record.link.as_ref())
            .map_or("", |link| link.hash.as_str());
        check_fixed(
            "LinkHash",
            (stored, &card.link_hash),
            "send a new address as UpdateCustomHash",
        )?;
    }
    let id = links::put(&caller, was.as_ref(), request_of(sent)?, &revision).await?;
    let (caller, link) = reread(&caller, id).await?;
    card_response(&caller, &link).await
}

/// Returns the card of a link.
#[utoipa::path(
    get,
    path = "/a/share/link/{Uuid}",
    tag = "sharing",
    params(("Uuid" = String, Path, description = "the id of the share")),
    responses((status = 200, body = LinkMessage), (status = "4XX", body = RestError))
)]
pub(crate) async fn get_link(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    card_response(&caller, &Share::named(&caller, &uuid, Some(Link)).await?).await
}

/// Deletes a link, or the policy of a public bucket. Its files stay where they are.
#[utoipa::path(
    delete,
    path = "/a/share/link/{Uuid}",
    tag = "sharing",
    params(("Uuid" = String, Path, description = "the id of the share")),
    responses((status = 200, body = DoneResponse), (status = "4XX", body = RestError))
)]
pub(crate) async fn delete_link(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    match public::managed(&caller, uuid.parse().unwrap_or_default())? {
        Some(bucket) => public::close(&caller, &bucket).await?,
        None => Share::named(&caller, &uuid, Some(Link)).await?.delete(&caller).await?,
    }
    Ok(done("the link was deleted; its files remain"))
}

/// Returns a link's URL as a QR code, for its owner and administrators.
#[utoipa::path(
    get,
    path = "/a/skep/share/link/{Uuid}/qr",
    tag = "sharing",
    params(("Uuid" = String, Path, description = "the id of the share")),
    responses(
        (status = 200, content_type = "image/svg+xml", body = String),
        (status = "4XX", body = RestError)
    )
)]
pub(crate) async fn link_qr_code(
    Path(uuid): Path<String>,
    transport: Option<Extension<Transport>>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let link = Share::named(&caller, &uuid, Some(Link)).await?;
    let mut url = cards::link(&caller, &link).await?.link_url;
    if url.is_empty() {
        let why = "only the owner of a link and administrators can see its address";
        return Err(Failure::new(ErrorCode::Forbidden, why).into());
    }
    if url.starts_with('/') {
        url.insert_str(0, &url_of(&request.headers, transport.is_some_and(|used| used.secure)));
    }
    let headers = [(CONTENT_TYPE, "image/svg+xml"), (CACHE_CONTROL, "no-store")];
    Ok((headers, qr::svg(&url)?).into_response())
}

/// Answers `POST /a/frontend/session` with a visitor's token. Any login is accepted.
pub(crate) async fn visitor_session(request: &RestRequest) -> RestResult {
    let mut sent: SessionRequest = request.json()?;
    if sent.logout {
        return Ok(answer(json!({})));
    }
    let password = sent.auth_info.remove("password").map(Secret::new);
    let hash = request.headers.get(MINISITE_HEADER).and_then(|hash| hash.to_str().ok());
    let arrival = Arrival {
        hash: hash.unwrap_or_default(),
        password: password.as_ref(),
        ..Arrival::default()
    };
    let session = Visit::begin(&request.app, arrival, &request.context).await?.session;
    let (token, ends) = (session.token(request.app.service()), seconds(session.expires_at));
    Ok(answer(json!({
        "JWT": token.expose(),
        "ExpireTime": i32::try_from(ends).unwrap_or(i32::MAX),
        "Token": {"AccessToken": token.expose(), "ExpiresAt": ends.to_string()},
    })))
}

fn request_of(sent: PutLinkRequest) -> Result<LinkRequest, Failure> {
    let link = sent.share_link;
    let choose = || bad("Permissions: choose from Preview, Download and Upload");
    let mut rights = 0;
    for permission in &link.permissions {
        rights |= PERMISSIONS.iter().find(|(name, _)| name == permission).ok_or_else(choose)?.1;
    }
    if rights == 0 {
        return Err(choose());
    }
    let secret = |text: String| (!text.is_empty()).then(|| Secret::new(text));
    let new = [sent.update_password, sent.create_password].into_iter().find_map(secret);
    // Cells' Go SDK omits `false`. So in a whole card, the field is missing because it was cleared.
    let cleared = link.current_downloads.is_some().then_some(false);
    let required = link.password_required.or(cleared);
    let password = match (new, sent.password_enabled) {
        (Some(_), Some(false)) => return Err(bad("PasswordEnabled: turn it on to set a password")),
        (Some(new), _) => LinkPassword::New(new),
        (None, enabled) => match enabled.or(required) {
            Some(true) => LinkPassword::Required,
            Some(false) => LinkPassword::None,
            None => LinkPassword::Unchanged,
        },
    };
    let quota = link.quota_bytes.map(|value| count_of("QuotaBytes", number(value).ok()));
    let downloads = link.max_downloads.map(|most| count_of("MaxDownloads", Some(most)));
    super::check_texts(&link.label, &link.description)?;
    Ok(LinkRequest {
        label: link.label,
        description: link.description,
        roots: selection_of(&link.root_nodes)?,
        rights,
        access_start: stamp_of("AccessStart", link.access_start)?,
        access_end: stamp_of("AccessEnd", link.access_end)?,
        downloads_max: downloads.transpose()?,
        quota_bytes: quota.transpose()?,
        template: link.view_template_name,
        hash: secret(sent.update_custom_hash),
        password,
        recipients: link.target_users.map(|users| users.into_keys().collect()),
        only_recipients: link.restrict_to_target_users,
        shows_documents: link.shows_documents,
    })
}

fn count_of(field: &str, number: Option<i64>) -> Result<u64, Failure> {
    let count = number.and_then(|number| u64::try_from(number).ok());
    count.ok_or_else(|| bad(format!("{field}: expected a positive number, or 0 for no limit")))
}
