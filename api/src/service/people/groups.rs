//! Creates, renames and deletes user groups. Only administrators may.

use skep_metadata::state::people::{ROOT_GROUP, parent_of};
use skep_metadata::state::resource_policy::Visibility;
use skep_metadata::wire::meta::v1::identity_command::What;
use skep_metadata::wire::meta::v1::{
    DeleteUserGroup, PutUserGroup, ResourcePolicy, UserGroupRecord,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::names::{self, GroupPlace};
use super::{Viewer, change, check_label, malformed};
use crate::app::Caller;
use crate::service::id_bytes;
use crate::service::paths::name::check_name;
use crate::service::people::identity::record_id;

/// The fields that a client sent for a user group. Those that are absent stay unchanged.
#[derive(Debug)]
pub(crate) struct GroupForm {
    /// The group to rename, or the id for a new one.
    pub id: Option<RecordId>,
    pub parent_path: String,
    pub name: String,
    pub label: Option<String>,
    pub keep_apart: Option<bool>,
    pub sees_everybody: Option<bool>,
    pub policies: Option<Vec<ResourcePolicy>>,
    /// Refuses the request if the group exists.
    pub create_only: bool,
}

/// Creates or changes a user group, and returns it.
pub(crate) async fn save(
    caller: &Caller,
    form: &GroupForm,
) -> Result<(Viewer, UserGroupRecord), Failure> {
    let path = format!("{}/{}", form.parent_path, form.name);
    let new_id = form.id.unwrap_or_else(|| RecordId(caller.service().draw_id()));
    let plan = |viewer: &Viewer| {
        viewer.require_admin("IsGroup")?;
        check_name(&form.name)?;
        let parent = record_id(&at(viewer, &form.parent_path)?.id);
        let stored = match form.id {
            _ if form.create_only => None,
            Some(id) => viewer.view.user_group(id)?,
            None => viewer.view.user_group_at(&path)?,
        };
        let policies = form.policies.as_ref().filter(|rows| stored.is_some() || !rows.is_empty());
        let mut group = stored.unwrap_or_else(|| UserGroupRecord {
            id: id_bytes(new_id.0),
            above: vec![id_bytes(parent.0)],
            ..UserGroupRecord::default()
        });
        if parent_of(&group) != parent || new_id == ROOT_GROUP {
            return Err(malformed("a user group cannot move, and the root group cannot change"));
        }
        if group.name != form.name {
            let place = GroupPlace { parent, own: record_id(&group.id) };
            names::check_group(&viewer.view, &form.name, place)?;
        }
        group.name.clone_from(&form.name);
        group.label = form.label.clone().unwrap_or(group.label);
        group.keep_apart = form.keep_apart.unwrap_or(group.keep_apart);
        group.sees_everybody = form.sees_everybody.unwrap_or(group.sees_everybody);
        check_label(&group.label, "displayName")?;
        viewer.set_policies(&Visibility::of_group(&group), policies, &mut group.policies)?;
        let put = PutUserGroup { changed_at_was: group.changed_at, group: Some(group) };
        Ok(Some(What::PutUserGroup(put)))
    };
    let viewer = change(caller, plan).await?;
    let group = at(&viewer, &path)?;
    Ok((viewer, group))
}

/// Deletes a user group that has no members and denies nothing.
pub(crate) async fn delete(caller: &Caller, path: &str) -> Result<(), Failure> {
    let plan = |viewer: &Viewer| {
        viewer.require_admin("a user group")?;
        Ok(Some(What::DeleteUserGroup(DeleteUserGroup { group: at(viewer, path)?.id })))
    };
    change(caller, plan).await.map(drop)
}

/// Looks up a user group for an administrator.
pub(super) fn at(viewer: &Viewer, path: &str) -> Result<UserGroupRecord, Failure> {
    let group = viewer.view.user_group_at(path)?;
    group.ok_or_else(|| Failure::not_found(&format!("the user group {path}")))
}
