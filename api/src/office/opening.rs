//! Gives a browser what it must post to the editor to open a file.

use serde::{Deserialize, Serialize};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::document::Document;
use super::read_only::{ReadOnlyReason, lack_of_room};
use super::{discovery, limits, settings};
use crate::app::Caller;
use crate::service::files::tree::{StatRequest, entry_id, parse_entry_id};
use crate::service::sign_in::editor_token;

/// The file to open.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct OfficeOpenRequest {
    /// The file's id.
    uuid: String,
    /// The file's path, instead of `Uuid`.
    path: String,
    /// The language of the editor, such as `de-DE`. If empty, it is English.
    language: String,
    /// Opens the file only for viewing, so that the editor does not lock it.
    read_only: bool,
}

/// The form that opens a file in the editor.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct OfficeForm {
    /// The address to post the form to.
    url: String,
    /// The value of the field `access_token`.
    access_token: String,
    /// The value of the field `access_token_ttl`: the token's end as Unix time in milliseconds.
    access_token_ttl: String,
    /// The address at which the editor finds the file.
    wopi_src: String,
    /// The file's id.
    uuid: String,
    /// The file's name.
    name: String,
    /// The reason why the file opens only for viewing, although the editor could edit it. It is
    /// absent if the request has `ReadOnly`.
    #[serde(skip_serializing_if = "Option::is_none")]
    read_only_reason: Option<ReadOnlyReason>,
}

/// Issues a token for a file. The editor can export, so this needs the right to download.
pub(crate) async fn open(caller: &Caller, sent: OfficeOpenRequest) -> Result<OfficeForm, Failure> {
    let settings = settings::required(caller)?;
    let language = if sent.language.is_empty() { "en-US" } else { sent.language.as_str() };
    if language.len() > limits::EXTENSION_BYTES
        || !language.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    {
        return Err(Failure::new(ErrorCode::BadRequest, "Language: send a tag such as de-DE"));
    }
    let id = if sent.path.is_empty() {
        parse_entry_id(&sent.uuid)?
    } else {
        let place = caller.place(sent.path.parse()?)?;
        if place.instant() != 0 {
            let why = "Path: the editor opens only the current version";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let proof = caller.authorize(place)?;
        entry_id(&caller.service().stat(proof, StatRequest::default(), caller.context()).await?)
    };
    let document = Document::find(caller.continued(), id).await?;
    let file = document.download().await?;
    // The editor would be refused too, but cannot tell the person why.
    file.check_verdict().await?;
    let mut reason = if sent.read_only { None } else { document.obstacle().await? };
    if !sent.read_only && reason.is_none() {
        reason = Box::pin(lack_of_room(caller, &document.place, file.size())).await?;
    }
    let may_write = !sent.read_only && reason.is_none();
    let name = file.entry.name;
    let wopi_src = format!("{}/_/wopi/files/{id}", settings.skep_url);
    let found = discovery::cached(caller.app(), settings).await?;
    let extension = name.rsplit_once('.').unwrap_or_default().1.to_ascii_lowercase();
    let editing = found.editing.get(&extension);
    let template = editing.filter(|_| may_write).or_else(|| found.viewing.get(&extension));
    let template = template.or(editing).ok_or_else(|| {
        let why = format!("{name}: the editor does not open files of this kind");
        Failure::new(ErrorCode::BadRequest, why)
    })?;
    let scope = format!("node:{id}:{}", if may_write { "rw" } else { "r" });
    let token = editor_token::issue(caller, scope, &name, limits::TOKEN_LIFETIME).await?;
    Ok(OfficeForm {
        url: discovery::address(template, &wopi_src, language),
        access_token: token.secret.expose().to_owned(),
        access_token_ttl: token.expires_at.map_or(0, |stamp| stamp.0 / 1_000).to_string(),
        wopi_src,
        uuid: id.to_string(),
        name,
        read_only_reason: reason.filter(|_| editing.is_some()),
    })
}
