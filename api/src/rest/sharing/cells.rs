//! The REST calls for cells, which share files and folders with other users.

use axum::extract::Path;
use skep_metadata::state::people::{parse_role, role_text};
use skep_metadata::state::resource_policy::ObjectAction;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::WorkspaceScope::Room;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::messages::{
    CellMembersRequest, CellMessage, CellPreviewMessage, PutCellRequest, RefusedMemberMessage,
    SentMember,
};
use super::{
    bad, card_response, check_fixed_fields, done, reread, selection_of, sent_revision,
    share_to_change, stamp_of,
};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::limits;
use crate::rest::messages::DoneResponse;
use crate::rest::people::policies_of;
use crate::service::sharing::cells::{self, CellRequest};
use crate::service::sharing::{Members, Share, viewer};

/// The rights of members, by the names that clients use.
pub(super) const ACTIONS: [(&str, u32); 2] = [("read", bits::READING), ("write", bits::WRITING)];

/// Creates or changes a cell. With `Revision` or `If-Match`, an outdated member list is refused.
#[utoipa::path(
    put,
    path = "/a/share/cell",
    tag = "sharing",
    request_body = PutCellRequest,
    responses((status = 200, body = CellMessage), (status = "4XX", body = RestError))
)]
pub(crate) async fn put_cell(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let sent: PutCellRequest = request.exact_json()?;
    let was = share_to_change(&caller, &sent.room.uuid, Room, &request.headers).await?;
    let revision = sent_revision(&sent.room.revision, &request.headers, was.as_ref())?;
    if let Some(was) = &was {
        check_fixed_fields(&caller, was, &sent.room.slug, sent.room.policies.as_deref())?;
        if sent.room.root_nodes.as_ref().is_some_and(Vec::is_empty)
            && was.allows(&viewer(&caller)?.subjects, ObjectAction::Write)
        {
            return Err(
                bad("RootNodes: a cell needs an item; omit the field to keep its items").into()
            );
        }
    }
    let id = cells::put(&caller, was.as_ref(), &request_of(&sent)?, &revision).await?;
    let (caller, cell) = reread(&caller, id).await?;
    card_response(&caller, &cell).await
}

/// Returns the card of a cell.
#[utoipa::path(
    get,
    path = "/a/share/cell/{Uuid}",
    tag = "sharing",
    params(("Uuid" = String, Path, description = "the id of the share")),
    responses((status = 200, body = CellMessage), (status = "4XX", body = RestError))
)]
pub(crate) async fn get_cell(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    card_response(&caller, &Share::named(&caller, &uuid, Some(Room)).await?).await
}

/// Deletes a cell. Its files stay where they are.
#[utoipa::path(
    delete,
    path = "/a/share/cell/{Uuid}",
    tag = "sharing",
    params(("Uuid" = String, Path, description = "the id of the share")),
    responses((status = 200, body = DoneResponse), (status = "4XX", body = RestError))
)]
pub(crate) async fn delete_cell(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Share::named(&caller, &uuid, Some(Room)).await?.delete(&caller).await?;
    Ok(done("the cell was deleted; its files remain"))
}

/// Adds, changes and removes some members. A removed person is kept out even as part of a team.
#[utoipa::path(
    patch,
    path = "/a/skep/share/cell/{Uuid}/members",
    tag = "sharing",
    request_body = CellMembersRequest,
    params(("Uuid" = String, Path, description = "the id of the share")),
    responses((status = 200, body = CellMessage), (status = "4XX", body = RestError))
)]
pub(crate) async fn change_cell_members(
    Path(uuid): Path<String>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let sent: CellMembersRequest = request.exact_json()?;
    check_count(sent.add.len() + sent.remove.len())?;
    let put =
        sent.add.iter().map(|member| member_of("", member)).collect::<Result<Members, _>>()?;
    let remove = sent.remove.iter().map(|role| role_of(role)).collect::<Result<Vec<_>, _>>()?;
    let cell = Share::named(&caller, &uuid, Some(Room)).await?;
    cells::change_members(&caller, &cell, &put, &remove).await?;
    let (caller, cell) = reread(&caller, cell.id()).await?;
    card_response(&caller, &cell).await
}

/// Takes the caller out of a cell, until its owner names the caller again.
#[utoipa::path(
    post,
    path = "/a/skep/share/cell/{Uuid}/leave",
    tag = "sharing",
    params(("Uuid" = String, Path, description = "the id of the share")),
    responses((status = 200, body = DoneResponse), (status = "4XX", body = RestError))
)]
pub(crate) async fn leave_cell(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    cells::leave(&caller, &Share::named(&caller, &uuid, Some(Room)).await?).await?;
    Ok(done("you have left the cell"))
}

/// Tells what `PUT /a/share/cell` would do, and changes nothing.
#[utoipa::path(
    post,
    path = "/a/skep/share/try",
    tag = "sharing",
    request_body = PutCellRequest,
    responses((status = 200, body = CellPreviewMessage), (status = "4XX", body = RestError))
)]
pub(crate) async fn try_cell(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let sent: PutCellRequest = request.exact_json()?;
    let was = share_to_change(&caller, &sent.room.uuid, Room, &request.headers).await?;
    let policies = sent.room.policies.as_deref().map(policies_of).transpose()?;
    let preview = cells::preview(&caller, was.as_ref(), &request_of(&sent)?, policies).await?;
    let refused = preview.refused.into_iter().map(|member| RefusedMemberMessage {
        role_id: role_text(member.role),
        label: member.label,
        reason: member.failure.detail,
    });
    Ok(answer(CellPreviewMessage {
        access: preview.with_access,
        see_card: preview.seeing_card,
        items: preview.items,
        refused: refused.collect(),
        teams: preview.teams,
    }))
}

fn request_of(sent: &PutCellRequest) -> Result<CellRequest, Failure> {
    let room = &sent.room;
    let members = room.acls.as_ref().map(|rows| -> Result<Members, Failure> {
        check_count(rows.len())?;
        rows.iter().map(|(key, member)| member_of(key, member)).collect()
    });
    let managers = sent.managers.as_ref().map(|ids| -> Result<Vec<RecordId>, Failure> {
        check_count(ids.len())?;
        ids.iter().map(|id| role_of(id)).collect()
    });
    super::check_texts(&room.label, &room.description)?;
    Ok(CellRequest {
        label: room.label.clone(),
        description: room.description.clone(),
        roots: selection_of(room.root_nodes.as_deref().unwrap_or_default())?,
        members: members.transpose()?,
        managers: managers.transpose()?,
        access_end: stamp_of("AccessEnd", room.access_end)?,
        chat: sent.chat,
        with_empty_root: sent.create_empty_root,
    })
}

fn check_count(members: usize) -> Result<(), Failure> {
    if members > limits::SHARE_MEMBERS {
        return Err(bad(format!("a request names at most {} members", limits::SHARE_MEMBERS)));
    }
    Ok(())
}

/// Returns a member's role and rights. `key` names the role if the member itself does not.
fn member_of(key: &str, member: &SentMember) -> Result<(RecordId, u32), Failure> {
    let mut rights = 0;
    for action in &member.actions {
        let known = ACTIONS.iter().find(|(name, _)| *name == action.name);
        let known = known.filter(|_| matches!(action.value.as_str(), "" | "1"));
        rights |= known.ok_or_else(|| bad("Actions: use read and write, with the value 1"))?.1;
    }
    Ok((role_of(if member.role_id.is_empty() { key } else { &member.role_id })?, rights))
}

fn role_of(text: &str) -> Result<RecordId, Failure> {
    parse_role(text).ok_or_else(|| bad(format!("RoleId: {text:.64} is not an id")))
}
