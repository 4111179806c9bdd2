//! The calls that the web page needs beyond those of Cells. Any other client may use them too.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_metadata::state::people::is_internal;
use utoipa::ToSchema;

use super::people::duty_name::DutyName;
use crate::auth::duties;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::office::settings::OfficeFormats;
use crate::service::language::Language;
use crate::service::organisation::accent;
use crate::service::people::attributes::language_of;
use crate::service::sharing::may_create_cells;

pub(crate) mod bins;
pub(crate) mod buckets;
pub(crate) mod exposure;
pub(crate) mod item_path;
pub(crate) mod merge;
pub(crate) mod organisation;
pub(crate) mod restore;
pub(crate) mod selection;
pub(crate) mod signed;
pub(crate) mod text;

/// The caller, their workspaces and the cluster's addresses.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepStart)]
pub(crate) struct StartResponse {
    uuid: String,
    login: String,
    display_name: String,
    is_admin: bool,
    /// The duties that the caller has through roles.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    duties: Vec<DutyName>,
    /// True for a guest, who shares nothing.
    is_external: bool,
    may_create_cells: bool,
    /// The limit for each personal folder, in bytes. 0 means unlimited.
    quota_bytes: String,
    workspaces: Vec<WorkspaceSummary>,
    /// The origins through which a client can continue when its node fails.
    nodes: Vec<String>,
    organisation: organisation::OrganisationMessage,
    /// The CSS variables that the organisation's accent colour sets, by name.
    shades: BTreeMap<String, String>,
    /// The tag of the caller's language. It is empty if the account has none of `Languages`.
    language: String,
    /// The tags of the languages of mails, sign-in pages and links.
    languages: Vec<String>,
    /// The files that the office editor opens. It is absent while editing is off.
    #[serde(skip_serializing_if = "Option::is_none")]
    office: Option<OfficeFormats>,
}

/// A workspace or cell that the caller can open.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepWorkspaceSummary)]
pub(crate) struct WorkspaceSummary {
    uuid: String,
    slug: String,
    label: String,
    description: String,
    is_cell: bool,
    /// True for a cell that the caller owns.
    is_mine: bool,
    is_personal: bool,
    /// The rights of colleagues to whom no other rule applies: `r`, `rw` or empty.
    default_rights: String,
    can_edit: bool,
    skip_recycle: bool,
    has_chat: bool,
}

/// Returns everything that a client needs to draw its first screen.
#[utoipa::path(
    get, path = "/a/skep/start", tag = "page", operation_id = "start_page",
    responses((status = 200, body = StartResponse))
)]
pub(crate) async fn start(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let seen = caller.service().workspaces_of(caller.own()?, caller.view())?;
    let user = caller.view().user(caller.user()).map_err(skep_ports::error_code::Failure::from)?;
    let workspaces = seen.iter().map(|seen| WorkspaceSummary {
        uuid: seen.uuid(),
        slug: seen.record.slug.clone(),
        label: seen.record.label.clone(),
        description: seen.record.description.clone(),
        is_cell: seen.scope() == "ROOM",
        is_mine: seen.record.owner == caller.user().0.as_slice(),
        is_personal: seen.record.roots.iter().any(|root| root.folder_per_user),
        default_rights: super::workspaces::rights_text(seen.record.default_permission()).to_owned(),
        can_edit: seen.writable,
        skip_recycle: seen.record.skip_recycle,
        has_chat: seen.record.chat != 0,
    });
    let stored = organisation::stored(&caller)?;
    let shades = accent::shades(&stored.accent).into_iter();
    let language = user.as_ref().and_then(language_of).map_or("", Language::tag);
    Ok(answer(StartResponse {
        uuid: caller.user().to_string(),
        login: caller.login().to_owned(),
        is_external: user.as_ref().is_some_and(|user| !is_internal(user)),
        may_create_cells: may_create_cells(&caller)?,
        display_name: user.map(|user| user.display_name).unwrap_or_default(),
        is_admin: caller.is_admin(),
        duties: DutyName::of_all(duties::held(caller.view(), caller.who())?),
        quota_bytes: caller.who().quota().0.to_string(),
        workspaces: workspaces.collect(),
        organisation: organisation::OrganisationMessage::of(stored),
        shades: shades.map(|(name, value)| (name.to_owned(), value)).collect(),
        language: language.to_owned(),
        languages: Language::tags().into_iter().map(str::to_owned).collect(),
        office: OfficeFormats::current(&caller)?,
        nodes: crate::exchange::peers::origins(caller.app()),
    }))
}
