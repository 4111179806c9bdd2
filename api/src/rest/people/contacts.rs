//! `/a/skep/contacts` and `/a/graph/relation`: the address book with what the caller has in common
//! with each contact.

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use serde::{Deserialize, Serialize};
use skep_metadata::keys::OwnedKind;
use skep_metadata::state::limits::ROLE_MEMBERS_MAX;
use skep_metadata::state::people::{RoleHolder, is_internal};
use skep_metadata::state::resource_policy::{ObjectAction, Visibility};
use skep_metadata::state::rights::{self, bits};
use skep_metadata::wire::meta::v1::{WorkspaceRecord, WorkspaceScope};
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::messages::{RoleMessage, UserMessage};
use super::role_id;
use crate::app::Caller;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::limits;
use crate::request::account::run_blocking;
use crate::service::people::directory::{self, Directory, NameSearch};
use crate::service::people::identity::record_id;
use crate::service::people::{Viewer, attributes, malformed};
use crate::service::sharing::teams::cells_using;

/// The selection of contacts.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ContactsQuery {
    /// `people`, `external`, `teams`, `groups` or `all` (the default).
    kind: String,
    /// Parts of a name, login or email address, in any order.
    search: String,
    /// The value of `Next` in the previous page.
    after: String,
}

/// A page of contacts by name.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ContactsPage {
    /// The contacts.
    contacts: Vec<Contact>,
    /// The position of the next page. Absent on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
    /// The caller's allowance of external users.
    externals: ExternalAllowance,
}

/// The number of external users that one user has created and may create.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ExternalAllowance {
    /// The number that exist.
    used: usize,
    /// The number that may exist.
    max: u32,
}

/// A user, a team or a user group.
#[derive(Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Contact {
    /// `person`, `external`, `team` or `group`.
    kind: &'static str,
    /// The id.
    uuid: String,
    /// The login of a user.
    login: String,
    /// The name.
    label: String,
    /// The address of a user, if the caller may see it.
    email: String,
    /// The path of the user group.
    group_path: String,
    /// The name of the user who created an external user.
    added_by: String,
    /// The name of a team's owner, if the caller may see that person.
    owner: String,
    /// True if the caller owns it.
    mine: bool,
    /// True if the caller may rename it.
    can_edit: bool,
    /// True for an external user whose owner has left, if the caller can invite it again.
    awaits_invitation: bool,
    /// The number of a team's members whom the caller may see, or of all if it may change them.
    members: usize,
    /// The caller's cells of which it is a member.
    cells: Vec<CellReference>,
}

/// The members of a team by name.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct TeamMembers {
    /// The members.
    members: Vec<TeamMember>,
    /// The cells that have the team as a member, as far as the caller may see them.
    cells: Vec<CellReference>,
}

/// A member of a team.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct TeamMember {
    /// `person` or `external`.
    kind: &'static str,
    /// The id.
    uuid: String,
    /// The login. It is empty if the user is hidden from the caller.
    login: String,
    /// The name.
    label: String,
}

/// The names of a cell.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct CellReference {
    /// The id.
    #[serde(rename = "UUID")]
    uuid: String,
    /// The name in paths.
    slug: String,
    /// The name for people.
    label: String,
    /// Always ROOM.
    scope: &'static str,
}

impl CellReference {
    fn of(cell: &WorkspaceRecord) -> Self {
        let uuid = record_id(&cell.id).to_string();
        Self { uuid, slug: cell.slug.clone(), label: cell.label.clone(), scope: "ROOM" }
    }
}

/// The cells and teams that connect the caller to another user.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restRelationResponse)]
pub(crate) struct RelationResponse {
    /// The cells of which both are members.
    shared_cells: Vec<CellReference>,
    /// The user's teams that the caller may see.
    belongs_to_teams: Vec<RoleMessage>,
}

/// Lists the people, teams and user groups that the caller may see.
#[utoipa::path(
    get, path = "/a/skep/contacts", tag = "users",
    params(
        ("kind" = Option<String>, Query, description = "people, external, teams, groups or all"),
        ("search" = Option<String>, Query, description = "a part of a name, login or address"),
        ("after" = Option<String>, Query, description = "Next of the previous page")
    ),
    responses((status = 200, body = ContactsPage), (status = 400, body = RestError))
)]
pub(crate) async fn list_contacts(
    query: Result<Query<ContactsQuery>, QueryRejection>,
    request: RestRequest,
) -> RestResult {
    let caller = request.caller().await?;
    let Query(query) = query.map_err(|rejection| malformed(rejection.body_text()))?;
    let (viewer, cells) = (Viewer::calling(&caller)?, cells_of(&caller)?);
    let service = caller.service().clone();
    let listed = move || page(&viewer, &*directory::of(&service, &viewer.view)?, &cells, &query);
    Ok(answer(run_blocking(listed).await?))
}

/// Lists a team's members. A caller who may change the team also gets those who are hidden.
#[utoipa::path(
    get, path = "/a/skep/team/{Uuid}/members", tag = "roles",
    params(("Uuid" = String, Path, description = "the team's id")),
    responses((status = 200, body = TeamMembers), (status = 404, body = RestError))
)]
pub(crate) async fn team_members(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let viewer = Viewer::calling(&request.caller().await?)?;
    let team = viewer.holder(role_id(&uuid)?)?.filter(|it| matches!(it, RoleHolder::Role(_)));
    let team = team.ok_or_else(|| Failure::not_found("the team"))?;
    let listed = move || -> Result<TeamMembers, Failure> {
        let mut members = members_of(&viewer, &team)?;
        members.sort_by_cached_key(|member| member.label.to_lowercase());
        let cells = cells_using(&viewer, team.id())?.iter().map(CellReference::of).collect();
        Ok(TeamMembers { members, cells })
    };
    Ok(answer(run_blocking(listed).await?))
}

/// Returns the cells and teams that connect the caller to another user.
#[utoipa::path(
    get, path = "/a/graph/relation/{UserId}", tag = "users",
    params(("UserId" = String, Path, description = "the user's login or id")),
    responses((status = 200, body = RelationResponse), (status = 404, body = RestError))
)]
pub(crate) async fn relation(Path(user): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let viewer = Viewer::calling(&caller)?;
    let user = RoleHolder::User(viewer.user_named(&user)?);
    let mut belongs_to_teams = Vec::new();
    for team in viewer.view.teams_of(user.id()).map_err(Failure::from)? {
        belongs_to_teams.extend(viewer.holder(team)?.map(|team| RoleMessage::of(&viewer, &team)));
    }
    let shared_cells = cells_with(&viewer, &cells_of(&caller)?, &user)?;
    Ok(answer(RelationResponse { shared_cells, belongs_to_teams }))
}

fn page(
    viewer: &Viewer,
    directory: &Directory,
    cells: &[WorkspaceRecord],
    query: &ContactsQuery,
) -> Result<ContactsPage, Failure> {
    let mut found = find(viewer, directory, query)?;
    let has_more = found.len() > limits::CONTACTS_PAGE;
    found.truncate(limits::CONTACTS_PAGE);
    let shown = |(_, holder): &(String, RoleHolder)| contact(viewer, cells, holder);
    Ok(ContactsPage {
        contacts: found.iter().map(shown).collect::<Result<_, _>>()?,
        next: found.pop().filter(|_| has_more).map(|(position, _)| position),
        externals: ExternalAllowance {
            used: viewer.view.owned(viewer.subjects.user, OwnedKind::User)?.len(),
            max: if is_internal(&viewer.user) { viewer.view.externals_per_user()? } else { 0 },
        },
    })
}

/// Returns the matching contacts after `query.after` with their positions, up to one more than a
/// page holds.
fn find(
    viewer: &Viewer,
    directory: &Directory,
    query: &ContactsQuery,
) -> Result<Vec<(String, RoleHolder)>, Failure> {
    let wanted: &[&str] = match query.kind.as_str() {
        "" | "all" => &["person", "external", "team", "group"],
        "people" => &["person"],
        "external" => &["external"],
        "teams" => &["team"],
        "groups" => &["group"],
        _ => return Err(malformed("kind: send people, external, teams, groups or all")),
    };
    let search = NameSearch::new(&query.search);
    let search = if is_internal(&viewer.user) { search.with_addresses() } else { search };
    let mut found = Vec::new();
    for entry in directory.find(&search, &query.after, &viewer.subjects) {
        let holder = viewer.holder(entry.id)?.filter(|holder| wanted.contains(&kind_of(holder)));
        found.extend(holder.map(|holder| (entry.position.clone(), holder)));
        if found.len() > limits::CONTACTS_PAGE {
            break;
        }
    }
    Ok(found)
}

fn kind_of(holder: &RoleHolder) -> &'static str {
    match holder {
        RoleHolder::User(user) if is_internal(user) => "person",
        RoleHolder::User(_) => "external",
        RoleHolder::Group(_) => "group",
        RoleHolder::Role(role) if role.is_team => "team",
        RoleHolder::Role(_) => "role",
    }
}

fn contact(
    viewer: &Viewer,
    cells: &[WorkspaceRecord],
    holder: &RoleHolder,
) -> Result<Contact, Failure> {
    let rules = Visibility::of_holder(holder);
    let mut contact = Contact {
        kind: kind_of(holder),
        uuid: holder.id().to_string(),
        label: holder.label().to_owned(),
        mine: rules.owner == Some(viewer.subjects.user),
        can_edit: viewer.may(&rules, ObjectAction::Write),
        cells: cells_with(viewer, cells, holder)?,
        ..Contact::default()
    };
    match holder {
        RoleHolder::User(user) => {
            let mut shown = UserMessage::brief(viewer, user)?;
            contact.email = shown.attributes.remove(attributes::EMAIL).unwrap_or_default();
            contact.added_by = shown.attributes.remove(attributes::ADDED_BY).unwrap_or_default();
            contact.can_edit |= contact.mine && user.first_sign_in == 0;
            contact.awaits_invitation =
                user.awaits_invitation && (contact.mine || viewer.is_admin());
            (contact.login, contact.group_path) = (shown.login, shown.group_path);
        }
        RoleHolder::Group(_) => contact.group_path = viewer.view.group_path(holder.id())?,
        RoleHolder::Role(team) => {
            contact.members = members_of(viewer, holder)?.len();
            let owner = rules.owner.filter(|_| team.is_team).map(|id| viewer.holder(id));
            let owner = owner.transpose()?.flatten();
            contact.owner = owner.map(|owner| owner.label().to_owned()).unwrap_or_default();
        }
    }
    Ok(contact)
}

/// Returns the members of a team or role. A caller that may change it gets all of them, because a
/// member could otherwise stay in it by hiding.
fn members_of(viewer: &Viewer, team: &RoleHolder) -> Result<Vec<TeamMember>, Failure> {
    let may_change = viewer.may(&Visibility::of_holder(team), ObjectAction::Write);
    let mut members = Vec::new();
    for id in viewer.view.users_with_role(team.id(), ROLE_MEMBERS_MAX)? {
        let Some(member) = viewer.view.role_holder(id)? else { continue };
        let login = match &member {
            RoleHolder::User(user) if viewer.sees(&member) => user.login.clone(),
            _ if may_change => String::new(),
            _ => continue,
        };
        let (kind, label) = (kind_of(&member), member.label().to_owned());
        members.push(TeamMember { kind, uuid: id.to_string(), login, label });
    }
    Ok(members)
}

fn cells_of(caller: &Caller) -> Result<Vec<WorkspaceRecord>, Failure> {
    let mut cells = caller.workspaces()?;
    cells.retain(|workspace| workspace.scope() == WorkspaceScope::Room);
    Ok(cells)
}

fn cells_with(
    viewer: &Viewer,
    cells: &[WorkspaceRecord],
    member: &RoleHolder,
) -> Result<Vec<CellReference>, Failure> {
    let mut shared = Vec::new();
    for cell in cells {
        let id = record_id(&cell.id);
        let granted = match member {
            RoleHolder::User(user) if user.id == cell.owner => bits::ALL,
            RoleHolder::User(user) => rights::member_rights(&viewer.view, user, cell)?,
            _ => viewer.view.grant(member.id(), id)?.as_ref().and_then(bits::of_grant).unwrap_or(0),
        };
        if granted != 0 {
            shared.push(CellReference::of(cell));
        }
    }
    Ok(shared)
}
