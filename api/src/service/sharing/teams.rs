//! Teams as members of cells.
//!
//! Invariant: other people can add readers to a cell through a team that they control, and anybody
//! can make a team visible by enrolling the viewer. So only the cell's owner adds such a team.

use serde::Serialize;
use skep_metadata::state::limits::ROLE_MEMBERS_MAX;
use skep_metadata::state::people::{RoleHolder, parse_role};
use skep_metadata::state::resource_policy::{ObjectAction, Visibility};
use skep_metadata::wire::meta::v1::{RoleRecord, WorkspaceRecord, WorkspaceScope};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::Share;
use crate::limits;
use crate::service::people::Viewer;
use crate::service::people::identity::record_id;

/// A team in a cell that the caller does not own. It names only those whom the caller may see.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepForeignTeam)]
pub(crate) struct ForeignTeam {
    /// The id of the team.
    role_id: String,
    /// The name of the team.
    label: String,
    /// The names of its first members.
    members: Vec<String>,
    /// The number of its further members.
    more_members: usize,
    /// The names of the people, groups and teams who can add members, apart from administrators.
    editors: Vec<String>,
    /// True if others can add members too.
    more_editors: bool,
}

/// Returns the reason why the viewer may not add a visible team to a cell, if there is one.
pub(super) fn refusal(
    viewer: &Viewer,
    cell: &Share,
    team: &RoleRecord,
) -> Result<Option<&'static str>, Failure> {
    if viewer.may(&Visibility::of_role(team), ObjectAction::Write) {
        return Ok(None);
    }
    if viewer.subjects.user != cell.owner() {
        return Ok(Some(
            "someone else decides who is in this team, so only the cell's owner can add it",
        ));
    }
    for member in viewer.view.users_with_role(record_id(&team.id), ROLE_MEMBERS_MAX)? {
        if viewer.is_apart_from(member)? {
            return Ok(Some(
                "you cannot share with everybody in this team; add its people one by one",
            ));
        }
    }
    Ok(None)
}

/// Describes the first teams of a cell that the viewer sees, but does not own.
pub(super) fn foreign(viewer: &Viewer, cell: &Share) -> Result<Vec<ForeignTeam>, Failure> {
    let mut teams = Vec::new();
    for role in cell.roles() {
        if teams.len() < limits::TEAMS_PREVIEWED
            && let Some(RoleHolder::Role(team)) = viewer.holder(role)?
            && team.is_team
            && team.owner != viewer.user.id
        {
            teams.push(describe(viewer, &team)?);
        }
    }
    Ok(teams)
}

fn describe(viewer: &Viewer, team: &RoleRecord) -> Result<ForeignTeam, Failure> {
    let id = record_id(&team.id);
    let mut shown = ForeignTeam {
        role_id: id.to_string(),
        label: team.label.clone(),
        ..ForeignTeam::default()
    };
    let members = viewer.view.users_with_role(id, ROLE_MEMBERS_MAX)?;
    for member in members.iter().take(limits::TEAM_MEMBERS_PREVIEWED) {
        shown.members.extend(viewer.holder(*member)?.map(|it| it.label().to_owned()));
    }
    shown.members.sort_unstable();
    shown.more_members = members.len() - shown.members.len();
    let rules = Visibility::of_role(team);
    let editing = rules.rows.iter().filter(|row| row.allow && ObjectAction::Write.is_in(row));
    for row in editing.filter(|row| row.subject != "profile:admin") {
        let named = row.subject.split_once(':').and_then(|(_, id)| parse_role(id));
        match named.map(|id| viewer.holder(id)).transpose()?.flatten() {
            Some(editor) if shown.editors.iter().any(|it| it == editor.label()) => {}
            Some(editor) => shown.editors.push(editor.label().to_owned()),
            None => shown.more_editors = true,
        }
    }
    Ok(shown)
}

/// Returns the cells that have a team or role as a member, as far as the viewer may see them.
pub(crate) fn cells_using(
    viewer: &Viewer,
    team: RecordId,
) -> Result<Vec<WorkspaceRecord>, Failure> {
    let mut cells = Vec::new();
    for grant in viewer.view.grants_of(team)? {
        if let Some(cell) =
            Share::read_for(&viewer.view, record_id(&grant.workspace), &viewer.subjects)?
            && cell.record.scope() == WorkspaceScope::Room
            && cell.allows(&viewer.subjects, ObjectAction::Read)
        {
            cells.push(cell.record);
        }
    }
    Ok(cells)
}
