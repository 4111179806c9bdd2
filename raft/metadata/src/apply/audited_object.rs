//! Describes the person, team, workspace or share that a command changes, for its audit line: its
//! name, who can see it, and the items that it opens. Level 1 records none of this.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_placement::ids::RecordId;

use super::rights_change::{name_of, workspace_of};
use crate::command::hex;
use crate::keys::WorkspaceKey;
use crate::state::accounts::duties;
use crate::state::resource_policy::Visibility;
use crate::state::{people, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{
    Command, IdentityCommand, ResourcePolicy, WorkspaceCommand, WorkspaceRecord, command,
    identity_command, workspace_command,
};

/// The maximum number of entries by which a search finds one line.
const ENTRIES_MAX: usize = 64;

/// The state of an object before or after a command.
#[derive(Default)]
pub(super) struct AuditedObject {
    id: Bytes,
    name: String,
    /// Statements about who can see, edit or manage it, and about the duties of a role.
    pub(super) visibility: BTreeSet<String>,
    /// The id of its root, if it has exactly one.
    pub(super) entry: Bytes,
    /// The ids of its roots, followed by those of the folders above them.
    pub(super) within: Vec<Bytes>,
    /// Its record, if it is a workspace or share.
    pub(super) workspace: Option<WorkspaceRecord>,
}

impl AuditedObject {
    /// Returns `None` if the command has no such object, or the object does not exist.
    pub(super) fn of(state: &dyn ReadState, command: &Command) -> Result<Option<Self>, StateError> {
        let parsed = |id: &Bytes| RecordId::try_from(id.as_ref()).ok();
        if let Some(workspace) = workspace_of(command).and_then(parsed) {
            let record = read::get(state, &WorkspaceKey { workspace })?;
            return record.map(|record| Self::of_workspace(state, record)).transpose();
        }
        let Some(role) = role_of(command).and_then(parsed) else { return Ok(None) };
        let Some(holder) = people::role_holder(state, role)? else { return Ok(None) };
        let mut visibility = statements(state, &Visibility::of_holder(&holder))?;
        if let people::RoleHolder::Role(record) = &holder {
            visibility.extend(duties::described(record).map(str::to_owned));
        }
        visibility.extend(holder.keeps_apart().then(|| "its members are kept apart".to_owned()));
        visibility.extend(holder.sees_everybody().then(|| "its members see everybody".to_owned()));
        Ok(Some(Self {
            id: people::record_bytes(role),
            name: name_of(state, role)?.trim_matches('"').to_owned(),
            visibility,
            ..Self::default()
        }))
    }

    fn of_workspace(state: &dyn ReadState, record: WorkspaceRecord) -> Result<Self, StateError> {
        let mut visibility = statements(state, &Visibility::of_workspace(&record, &[]))?;
        for manager in record.managers.iter().filter_map(|id| people::optional_id(id)) {
            visibility.insert(format!("{} can manage its members", name_of(state, manager)?));
        }
        let roots = record.roots.iter().map(|root| &root.entry);
        let above = record.roots.iter().flat_map(|root| root.above.iter().rev());
        let mut seen = BTreeSet::new();
        let distinct = roots.chain(above).filter(|id| seen.insert(*id));
        let within = distinct.take(ENTRIES_MAX).cloned().collect();
        let entry = match record.roots.as_slice() {
            [only] => only.entry.clone(),
            _ => Bytes::new(),
        };
        Ok(Self {
            id: record.id.clone(),
            name: record.label.clone(),
            visibility,
            entry,
            within,
            workspace: Some(record),
        })
    }

    /// Adds the name to a subject that is only an id, and the paths of newly shared items.
    pub(super) fn subject(&self, command: &Command, subject: String) -> String {
        match &command.what {
            Some(command::What::Workspace(WorkspaceCommand {
                what: Some(workspace_command::What::PutShare(put)),
            })) if !put.new_paths.is_empty() => format!("{subject} ({})", put.new_paths.join(", ")),
            _ if subject == hex(&self.id) => format!("{subject} {}", self.name),
            _ => subject,
        }
    }
}

/// Returns the id of the user, user group, role or team that a command stores or deletes.
fn role_of(command: &Command) -> Option<&Bytes> {
    use identity_command::What;
    let Some(command::What::Identity(IdentityCommand { what })) = &command.what else {
        return None;
    };
    match what {
        Some(What::PutUser(put)) => Some(&put.user.as_ref()?.id),
        Some(What::SaveUser(save)) => Some(&save.user.as_ref()?.user.as_ref()?.id),
        Some(What::PutUserGroup(put)) => Some(&put.group.as_ref()?.id),
        Some(What::PutRole(put)) => Some(&put.role.as_ref()?.id),
        Some(What::DeleteUser(delete)) => Some(&delete.user),
        Some(What::DeleteUserGroup(delete)) => Some(&delete.group),
        Some(What::DeleteRole(delete)) => Some(&delete.role),
        Some(_) | None => None,
    }
}

/// Describes who can see, edit or manage an object.
pub(super) fn statements(
    state: &dyn ReadState,
    rules: &Visibility,
) -> Result<BTreeSet<String>, StateError> {
    rules.chosen().iter().map(|row| statement(state, row)).collect()
}

fn statement(state: &dyn ReadState, row: &ResourcePolicy) -> Result<String, StateError> {
    let role = row.subject.split_once(':').and_then(|(_, id)| people::parse_role(id));
    let who = match (role, row.subject.as_str()) {
        (Some(role), _) => name_of(state, role)?,
        (None, "profile:standard") => "colleagues".to_owned(),
        (None, "*") => "everybody".to_owned(),
        (None, other) => other.to_owned(),
    };
    let verb = match row.action.as_str() {
        "READ" => "see it",
        "WRITE" => "edit it",
        "EDIT_RULES" => "change its visibility",
        _ => "see and edit it and its visibility",
    };
    let can = if row.allow { "can" } else { "cannot" };
    let when = if row.conditions_json.is_empty() { "" } else { " if " };
    Ok(format!("{who} {can} {verb}{when}{}", row.conditions_json))
}
