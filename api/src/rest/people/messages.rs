//! Users, user groups and roles as they are shown to one viewer.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_metadata::state::people::{RoleHolder, group_of, parent_of, profile_name, role_text};
use skep_metadata::state::resource_policy::{ObjectAction, Visibility};
use skep_metadata::wire::meta::v1::{UserGroupRecord, UserRecord};
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::duty_name::DutyName;
use super::policies_json;
use crate::exchange::wire::seconds;
use crate::rest::messages::PolicyMessage;
use crate::service::people::identity::record_id;
use crate::service::people::{Viewer, attributes, roles};

/// A user or a user group.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = idmUser)]
pub(crate) struct UserMessage {
    /// The id, which is also the id of its own role.
    pub uuid: String,
    /// The name that a user signs in with.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub login: String,
    /// The path of the user group that contains it.
    pub group_path: String,
    /// True for a user group.
    pub is_group: bool,
    /// The name of a user group.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub group_label: String,
    /// The path of a user group, including its name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub full_path: String,
    /// Present for a user group, and true if its members see only each other.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_apart: Option<bool>,
    /// Present for a user group, and true if its members see everybody unless they are kept apart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sees_everybody: Option<bool>,
    /// `displayName`, `email`, `profile`, `locks` and others, as far as the caller may see them.
    pub attributes: BTreeMap<String, String>,
    /// The roles and teams, as far as the caller may see them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<RoleMessage>,
    /// The rules of its visibility. Present if the caller may change the object or its rules.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub policies: Vec<PolicyMessage>,
    /// True if the caller may change these rules.
    pub policies_context_editable: bool,
    /// Present if the caller may act on this user as a help desk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub can_help: Option<bool>,
}

impl UserMessage {
    /// Returns the fields that a search can match.
    pub(super) fn brief(viewer: &Viewer, user: &UserRecord) -> Result<Self, Failure> {
        Ok(Self {
            uuid: record_id(&user.id).to_string(),
            login: user.login.clone(),
            group_path: viewer.view.group_path(group_of(user))?,
            attributes: attributes::shown(viewer, user)?,
            ..Self::default()
        })
    }

    pub(super) fn of_user(viewer: &Viewer, user: &UserRecord) -> Result<Self, Failure> {
        let roles = roles::shown(viewer, user)?;
        let roles = roles.iter().map(|holder| RoleMessage::brief(viewer, holder)).collect();
        let can_help = viewer.helps(user)?.then_some(true);
        let message = Self { roles, can_help, ..Self::brief(viewer, user)? };
        Ok(message.with_rules(viewer, &Visibility::of_user(user)))
    }

    pub(super) fn of_group(viewer: &Viewer, group: &UserGroupRecord) -> Result<Self, Failure> {
        let id = record_id(&group.id);
        let label = if group.label.is_empty() { &group.name } else { &group.label };
        let message = Self {
            uuid: role_text(id),
            group_path: viewer.view.group_path(parent_of(group))?,
            is_group: true,
            group_label: group.name.clone(),
            full_path: viewer.view.group_path(id)?,
            keep_apart: Some(group.keep_apart),
            sees_everybody: Some(group.sees_everybody),
            attributes: BTreeMap::from([(attributes::DISPLAY_NAME.to_owned(), label.clone())]),
            ..Self::default()
        };
        Ok(message.with_rules(viewer, &Visibility::of_group(group)))
    }

    fn with_rules(self, viewer: &Viewer, rules: &Visibility) -> Self {
        let policies_context_editable = viewer.may(rules, ObjectAction::EditRules);
        Self { policies: shown_rows(viewer, &self.uuid, rules), policies_context_editable, ..self }
    }
}

/// A role, a team, or the role that a user or user group has by itself.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = idmRole)]
pub(crate) struct RoleMessage {
    /// The id, or `ROOT_GROUP`.
    uuid: String,
    /// The name.
    label: String,
    /// True for a team.
    is_team: bool,
    /// True for the role of a user.
    user_role: bool,
    /// True for the role of a user group.
    group_role: bool,
    /// The profiles whose users have the role automatically.
    auto_applies: Vec<String>,
    /// The duties of the internal users who have the role.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    duties: Vec<DutyName>,
    /// True if the role counts after a user's own role.
    force_override: bool,
    /// True if its members see only each other.
    keep_apart: bool,
    /// True if its members see everybody, unless they are kept apart.
    sees_everybody: bool,
    /// The time of the last change, in seconds since the Unix epoch.
    last_updated: i32,
    /// The state of the record. A change that sends back an outdated one is refused.
    revision: String,
    /// The rules of its visibility. Present if the caller may change the role or its rules.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    policies: Vec<PolicyMessage>,
    /// True if the caller may change these rules.
    policies_context_editable: bool,
    /// True if the caller may rename a team and change its members.
    can_edit: bool,
    /// True if the caller may delete it.
    can_manage: bool,
}

impl RoleMessage {
    pub(super) fn of(viewer: &Viewer, holder: &RoleHolder) -> Self {
        let brief = Self::brief(viewer, holder);
        Self { policies: shown_rows(viewer, &brief.uuid, &Visibility::of_holder(holder)), ..brief }
    }

    fn brief(viewer: &Viewer, holder: &RoleHolder) -> Self {
        let rules = Visibility::of_holder(holder);
        let mut message = Self {
            uuid: role_text(holder.id()),
            label: holder.label().to_owned(),
            is_team: holder.is_team(),
            keep_apart: holder.keeps_apart(),
            sees_everybody: holder.sees_everybody(),
            policies_context_editable: viewer.may(&rules, ObjectAction::EditRules),
            can_edit: viewer.may(&rules, ObjectAction::Write),
            can_manage: rules.is_managed_by(&viewer.subjects),
            ..Self::default()
        };
        match holder {
            RoleHolder::User(_) => message.user_role = true,
            RoleHolder::Group(_) => message.group_role = true,
            RoleHolder::Role(role) => {
                let profiles = role.auto_applies().map(profile_name);
                message.auto_applies = profiles.map(str::to_owned).collect();
                message.duties = DutyName::of_all(role.duties());
                message.revision = role.changed_at.to_string();
                message.force_override = role.force_override;
                message.last_updated = i32::try_from(seconds(role.changed_at)).unwrap_or(i32::MAX);
            }
        }
        message
    }
}

fn shown_rows(viewer: &Viewer, resource: &str, rules: &Visibility) -> Vec<PolicyMessage> {
    if viewer.may(rules, ObjectAction::Write) || viewer.may(rules, ObjectAction::EditRules) {
        return policies_json(resource, rules);
    }
    Vec::new()
}
