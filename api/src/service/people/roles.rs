//! Roles, teams and their members. Administrators manage roles, and users manage teams.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_metadata::state::limits::USERS_NAMED_MAX;
use skep_metadata::state::people::{ROOT_GROUP, RoleHolder, group_of, is_internal};
use skep_metadata::state::resource_policy::{ObjectAction, Visibility, namespace_denies};
use skep_metadata::state::rights::gate::Rules;
use skep_metadata::state::saved_form::SavedForm;
use skep_metadata::wire::meta::v1::identity_command::What;
use skep_metadata::wire::meta::v1::{
    DeleteRole, Duty, PutRole, PutUserGroup, ResourcePolicy, RoleRecord, SetMembers, SetRoles,
    UserGroupRecord, UserProfile, UserRecord,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{Viewer, change, check_label, forbidden, malformed, names, require};
use crate::app::Caller;
use crate::service::id_bytes;
use crate::service::people::identity::{check_meant, record_id};
use crate::service::revision::{check_revision, check_save};

/// The fields that a client sent for a role or team. Those that are absent stay unchanged.
#[derive(Debug)]
pub(crate) struct RoleForm {
    pub id: RecordId,
    pub revision: String,
    pub label: Option<String>,
    pub is_team: Option<bool>,
    pub auto_applies: Option<Vec<UserProfile>>,
    pub duties: Option<BTreeSet<Duty>>,
    pub force_override: Option<bool>,
    pub keep_apart: Option<bool>,
    pub sees_everybody: Option<bool>,
    pub policies: Option<Vec<ResourcePolicy>>,
}

/// The users to add to a team and to remove from it, each by id or login.
#[derive(Debug)]
pub(crate) struct TeamChange {
    pub team: RecordId,
    pub add: Vec<String>,
    pub remove: Vec<String>,
}

/// Creates or changes a role or a team.
pub(crate) async fn save(caller: &Caller, form: &RoleForm) -> Result<Viewer, Failure> {
    change(caller, |viewer| plan(viewer, form, caller.facts().now_micros)).await
}

fn plan(viewer: &Viewer, form: &RoleForm, now_micros: u64) -> Result<Option<What>, Failure> {
    let was = match viewer.holder(form.id)? {
        Some(RoleHolder::Role(role)) => role,
        Some(RoleHolder::Group(root)) if form.id == ROOT_GROUP && form.sees_everybody.is_some() => {
            return plan_root(viewer, form, root);
        }
        // The system group refuses the id if anything else has it.
        _ => blank(viewer, form)?,
    };
    check_revision(&form.revision, was.changed_at)?;
    let (rules, mut role) = (Visibility::of_role(&was), was.clone());
    role.label = form.label.clone().unwrap_or(role.label);
    role.is_team = form.is_team.unwrap_or(role.is_team);
    role.force_override = form.force_override.unwrap_or(role.force_override);
    if let Some(profiles) = &form.auto_applies {
        role.auto_applies = profiles.iter().map(|profile| i32::from(*profile)).collect();
    }
    if (role.is_team, role.force_override, &role.auto_applies)
        != (was.is_team, was.force_override, &was.auto_applies)
    {
        viewer.require_admin("IsTeam, AutoApplies and ForceOverride")?;
    }
    if let Some(duties) = &form.duties {
        role.duties = duties.iter().map(|duty| i32::from(*duty)).collect();
        require(role.duties == was.duties || viewer.is_admin(), "Duties")?;
    }
    role.keep_apart = form.keep_apart.unwrap_or(role.keep_apart);
    require(role.keep_apart == was.keep_apart || viewer.is_admin(), "KeepApart")?;
    role.sees_everybody = form.sees_everybody.unwrap_or(role.sees_everybody);
    require(role.sees_everybody == was.sees_everybody || viewer.is_admin(), "SeesEverybody")?;
    require(role.label == was.label || viewer.is_admin() || edits_team(viewer, &was), "Label")?;
    check_label(&role.label, "Label")?;
    if role.label.trim().is_empty() {
        return Err(malformed("Label: send a name"));
    }
    if role.label != was.label && !role.is_team {
        names::check_role(&viewer.view, &role.label, form.id)?;
    }
    let policies = form.policies.as_ref().filter(|rows| was.changed_at != 0 || !rows.is_empty());
    viewer.set_policies(&rules, policies, &mut role.policies)?;
    let forms = (SavedForm::of_role(&was), SavedForm::of_role(&role));
    check_save(&viewer.view, now_micros, &form.revision, forms)?;
    let is_changed = role != was;
    let put = PutRole { role: Some(role), changed_at_was: was.changed_at };
    Ok(is_changed.then_some(What::PutRole(put)))
}

/// Plans the only change that the root group takes.
fn plan_root(
    viewer: &Viewer,
    form: &RoleForm,
    was: UserGroupRecord,
) -> Result<Option<What>, Failure> {
    viewer.require_admin("SeesEverybody")?;
    let mut policies = Vec::new();
    viewer.set_policies(&Visibility::of_group(&was), form.policies.as_ref(), &mut policies)?;
    if form.label.as_ref().is_some_and(|label| *label != was.label)
        || [form.is_team, form.force_override, form.keep_apart].contains(&Some(true))
        || form.auto_applies.as_ref().is_some_and(|profiles| !profiles.is_empty())
        || form.duties.as_ref().is_some_and(|duties| !duties.is_empty())
        || !policies.is_empty()
    {
        return Err(malformed("only SeesEverybody of the root group can change; send it alone"));
    }
    let sees_everybody = form.sees_everybody.unwrap_or(was.sees_everybody);
    let is_changed = sees_everybody != was.sees_everybody;
    // The name is only for the audit log.
    let group = Some(UserGroupRecord { name: "/".to_owned(), sees_everybody, ..was });
    Ok(is_changed.then_some(What::PutUserGroup(PutUserGroup { group, changed_at_was: 0 })))
}

fn blank(viewer: &Viewer, form: &RoleForm) -> Result<RoleRecord, Failure> {
    viewer.require_internal()?;
    let is_team = form.is_team == Some(true);
    if !is_team && !viewer.is_admin() {
        return Err(forbidden("only an administrator can create a role; send IsTeam for a team"));
    }
    let owner = if is_team { viewer.user.id.clone() } else { Bytes::new() };
    Ok(RoleRecord { id: id_bytes(form.id.0), is_team, owner, ..RoleRecord::default() })
}

/// Deletes a role or a team.
pub(crate) async fn delete(caller: &Caller, id: RecordId) -> Result<(), Failure> {
    let plan = |viewer: &Viewer| {
        let role = record(viewer, id)?;
        if !Visibility::of_role(&role).is_managed_by(&viewer.subjects) {
            return Err(forbidden("only its owner or an administrator can delete it"));
        }
        check_not_in_policy(viewer, id)?;
        Ok(Some(What::DeleteRole(DeleteRole { role: role.id })))
    };
    change(caller, plan).await.map(drop)
}

/// Adds visible users to a team or role, and removes others.
pub(crate) async fn change_members(caller: &Caller, sent: &TeamChange) -> Result<Viewer, Failure> {
    if sent.add.len() + sent.remove.len() > USERS_NAMED_MAX {
        return Err(malformed(format!("name at most {USERS_NAMED_MAX} users at once")));
    }
    let plan = |viewer: &Viewer| {
        let team = record(viewer, sent.team)?;
        if !is_leaving(viewer, sent)? {
            require(viewer.is_admin() || edits_team(viewer, &team), "the members")?;
            require(sent.add.is_empty() || is_internal(&viewer.user), "the members")?;
            check_not_in_policy(viewer, sent.team)?;
        }
        let find = |name: &String| viewer.user_named(name).map(|user| user.id);
        // A member who has become invisible can still be removed by id, which reveals nothing.
        let any = |name: &String| match name.parse::<RecordId>() {
            Ok(id) => Ok(id_bytes(id.0)),
            Err(_login) => find(name),
        };
        let meant = |name: &String| {
            let user = viewer.user_named(name)?;
            check_meant(&user, name, viewer.subjects.user).map(|()| user.id)
        };
        let add = sent.add.iter().map(meant).collect::<Result<BTreeSet<_>, _>>()?;
        let remove = sent.remove.iter().map(any).collect::<Result<BTreeSet<_>, _>>()?;
        for user in remove.iter().filter(|_| !team.auto_applies.is_empty()) {
            if let Some(user) = viewer.view.user(record_id(user))?
                && team.auto_applies.contains(&user.profile)
            {
                let why = format!(
                    "{} has this role through their profile; change one of the two",
                    user.login
                );
                return Err(Failure::new(ErrorCode::Conflict, why));
            }
        }
        let (add, remove) = (add.into_iter().collect(), remove.into_iter().collect());
        Ok(Some(What::SetMembers(SetMembers { team: team.id, add, remove })))
    };
    change(caller, plan).await
}

/// Returns true if a change only takes the viewer out of a team that it may leave. A user may not
/// leave a team in order to escape a security policy or a namespace's denial.
fn is_leaving(viewer: &Viewer, sent: &TeamChange) -> Result<bool, Failure> {
    let ([], [name]) = (sent.add.as_slice(), sent.remove.as_slice()) else { return Ok(false) };
    let own = viewer.subjects.user;
    Ok(name.parse::<RecordId>().map_or(*name == viewer.user.login, |id| id == own)
        && viewer.view.teams_of(own)?.contains(&sent.team)
        && !Rules::of(&viewer.view)?.restrict_role(sent.team)
        && !namespace_denies(&viewer.view, sent.team)?)
}

/// A user's new roles and teams, with the id and the revision of the user if the client sent them.
#[derive(Debug)]
pub(crate) struct RolesForm {
    pub roles: Vec<RecordId>,
    pub id: Option<RecordId>,
    pub revision: Option<String>,
}

/// Replaces those roles and teams of a user that the caller may change.
pub(crate) async fn replace(
    caller: &Caller,
    name: &str,
    form: &RolesForm,
) -> Result<Viewer, Failure> {
    let plan = |viewer: &Viewer| {
        let user = viewer.user_named(name)?;
        if form.id.is_some_and(|id| id != record_id(&user.id))
            || form.revision.as_ref().is_some_and(|sent| *sent != user.changed_at.to_string())
        {
            return Err(super::attributes::outdated());
        }
        let set = replacement(viewer, &user, &form.roles)?;
        if set.is_some() && form.id.is_none() {
            check_meant(&user, name, viewer.subjects.user)?;
        }
        Ok(set.map(What::SetRoles))
    };
    change(caller, plan).await
}

/// Returns the command for [`replace`], or `None` if it would change nothing.
pub(super) fn replacement(
    viewer: &Viewer,
    user: &UserRecord,
    sent: &[RecordId],
) -> Result<Option<SetRoles>, Failure> {
    let id = record_id(&user.id);
    let teams = viewer.view.teams_of(id)?;
    let given = viewer.view.roles_given_to(id)?.into_iter().map(|role| id_bytes(role.0));
    let unchanged =
        SetRoles { user: user.id.clone(), roles: given.collect(), ..SetRoles::default() };
    let mut set = unchanged.clone();
    if viewer.is_admin() {
        set.roles.clear();
    }
    for role in sent.iter().filter(|role| **role != id && !teams.contains(role)) {
        match viewer.holder(*role)? {
            Some(RoleHolder::Role(team)) if edits_team(viewer, &team) => set.join.push(team.id),
            _ if !viewer.is_admin() => {}
            Some(RoleHolder::Role(role)) => set.roles.push(role.id),
            // Clients send back the roles of the user's groups, which follow from GroupPath.
            Some(RoleHolder::Group(_)) => {}
            Some(RoleHolder::User(_)) | None => {
                return Err(malformed(format!("Roles: {role} is neither a role nor a team")));
            }
        }
    }
    for team in teams.iter().filter(|team| !sent.contains(team)) {
        let team = viewer.view.role(*team)?.filter(|team| edits_team(viewer, team));
        set.leave.extend(team.map(|team| team.id));
    }
    for team in set.join.iter().chain(&set.leave) {
        check_not_in_policy(viewer, record_id(team))?;
    }
    Ok((set != unchanged).then_some(set))
}

/// Refuses to let a non-administrator delete a team or change its members if a security policy
/// names the team, or a namespace denies it. That would change whom the rule applies to.
fn check_not_in_policy(viewer: &Viewer, team: RecordId) -> Result<(), Failure> {
    let view = &viewer.view;
    if viewer.is_admin() || !(Rules::of(view)?.name_role(team) || namespace_denies(view, team)?) {
        return Ok(());
    }
    Err(forbidden(
        "a security policy names this team, or a namespace denies it, so only an administrator can \
         delete it or change its members",
    ))
}

/// Returns the roles to show in a user's record. Anyone but that user and administrators sees only
/// the teams that they can change. Roles that apply automatically are left out, because a client
/// would send them back as explicitly assigned roles.
pub(crate) fn shown(viewer: &Viewer, user: &UserRecord) -> Result<Vec<RoleHolder>, Failure> {
    let id = record_id(&user.id);
    let sees_all = viewer.is_admin() || viewer.user.id == user.id;
    let mut ids = viewer.view.teams_of(id)?;
    if sees_all {
        let groups = viewer.view.groups_down_to(group_of(user))?;
        ids = [groups, viewer.view.roles_given_to(id)?, ids, vec![id]].concat();
    }
    let mut shown = Vec::new();
    for id in ids {
        shown.extend(viewer.holder(id)?.filter(|holder| {
            sees_all || matches!(holder, RoleHolder::Role(team) if edits_team(viewer, team))
        }));
    }
    Ok(shown)
}

/// Looks up a visible role of any kind.
pub(crate) fn visible(viewer: &Viewer, id: RecordId) -> Result<RoleHolder, Failure> {
    viewer.holder(id)?.ok_or_else(|| Failure::not_found("the role"))
}

fn record(viewer: &Viewer, id: RecordId) -> Result<RoleRecord, Failure> {
    match visible(viewer, id)? {
        RoleHolder::Role(role) => Ok(role),
        _ => Err(malformed("this role stands for a user or a user group; use /a/user")),
    }
}

fn edits_team(viewer: &Viewer, role: &RoleRecord) -> bool {
    let rules = Visibility::of_role(role);
    role.is_team
        && viewer.may(&rules, ObjectAction::Read)
        && viewer.may(&rules, ObjectAction::Write)
}
