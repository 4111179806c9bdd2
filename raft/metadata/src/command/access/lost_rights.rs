//! Remembers for a day which rights a change of a record has taken away (see `state::saved_form`).

use std::collections::BTreeMap;

use skep_placement::ids::RecordId;

use crate::keys::{
    GrantByWorkspaceKey, GrantKey, NamespaceKey, RevocationKey, RoleKey, TrailingName, WorkspaceKey,
};
use crate::level::Level;
use crate::state::rights::bits;
use crate::state::saved_form::{DAY, SavedForm};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::command::What;
use crate::wire::meta::v1::{
    IdentityCommand, PutNamespace, WorkspaceScope, identity_command, workspace_command,
};

/// A record that clients read and save as a whole.
pub(crate) enum SavedRecord<'a> {
    Workspace(&'a [u8]),
    Role(&'a [u8]),
    Namespace(&'a str),
}

/// Describes the existing records that a command is about to change.
pub(crate) fn before<'a>(
    transaction: &Transaction<'_>,
    command: &'a What,
) -> Result<Vec<(SavedRecord<'a>, SavedForm)>, StateError> {
    let mut forms = Vec::new();
    if transaction.level() >= Level::TWO {
        for saved in saved_by(command) {
            forms.extend(saved.read(transaction.state())?.map(|form| (saved, form)));
        }
    }
    Ok(forms)
}

/// Stores the rights that the records gave before the command, and no longer give.
pub(crate) fn record(
    transaction: &mut Transaction<'_>,
    before: Vec<(SavedRecord<'_>, SavedForm)>,
) -> Result<(), StateError> {
    let (stamp, day) = (transaction.stamp(), transaction.stamp() / DAY);
    for (saved, was) in before {
        let is = saved.read(transaction.state())?.unwrap_or_default();
        for grant in was.grants_beyond(&is) {
            transaction.put(&RevocationKey { day, grant }, &stamp);
        }
        let yesterday = RevocationKey { day: day.saturating_sub(1), grant: [0; 32] };
        let expired = read::rows_before(transaction.state(), &yesterday).take(limits::PAGE_MAX);
        for (key, _) in expired.collect::<Result<Vec<_>, _>>()? {
            transaction.delete(&key);
        }
    }
    Ok(())
}

fn saved_by(command: &What) -> Vec<SavedRecord<'_>> {
    use workspace_command::What::{
        ChangeMembers, ChangeNamespaces, PutNamespace, PutShare, PutWorkspace,
    };
    if let What::Identity(IdentityCommand { what: Some(identity_command::What::PutRole(put)) }) =
        command
    {
        return put.role.iter().map(|role| SavedRecord::Role(&role.id)).collect();
    }
    let What::Workspace(command) = command else { return Vec::new() };
    let workspace = match &command.what {
        Some(PutWorkspace(put)) => put.workspace.as_ref().map(|it| &it.id),
        Some(PutShare(put)) => put.workspace.as_ref().map(|it| &it.id),
        Some(ChangeMembers(change)) => Some(&change.workspace),
        Some(PutNamespace(put)) => return Vec::from_iter(namespace(put)),
        Some(ChangeNamespaces(change)) => return change.put.iter().filter_map(namespace).collect(),
        Some(_) | None => None,
    };
    Vec::from_iter(workspace.map(|id| SavedRecord::Workspace(id)))
}

fn namespace(put: &PutNamespace) -> Option<SavedRecord<'_>> {
    let defined = put.namespace.as_ref().filter(|_| !put.add_tags && !put.remove_tags);
    defined.map(|record| SavedRecord::Namespace(&record.name))
}

impl SavedRecord<'_> {
    fn read(&self, state: &dyn ReadState) -> Result<Option<SavedForm>, StateError> {
        let parsed = |id: &[u8]| RecordId::try_from(id).unwrap_or_default();
        Ok(match *self {
            Self::Workspace(id) => workspace_form(state, parsed(id))?,
            Self::Role(id) => {
                read::get(state, &RoleKey { role: parsed(id) })?.as_ref().map(SavedForm::of_role)
            }
            Self::Namespace(name) => {
                let key = NamespaceKey { name: TrailingName(name.to_owned()) };
                read::get(state, &key)?.as_ref().map(SavedForm::of_namespace)
            }
        })
    }
}

fn workspace_form(
    state: &dyn ReadState,
    workspace: RecordId,
) -> Result<Option<SavedForm>, StateError> {
    let Some(record) = read::get(state, &WorkspaceKey { workspace })? else { return Ok(None) };
    let mut members = BTreeMap::new();
    if record.scope() == WorkspaceScope::Room {
        for row in read::rows::<GrantByWorkspaceKey>(state, &[&workspace], Direction::Forward) {
            let user = row?.0.user;
            let grant = read::expect(state, &GrantKey { user, workspace })?;
            members.insert(user, bits::of_grant(&grant).unwrap_or(0));
        }
    }
    Ok(Some(SavedForm::of_workspace(&record, &members)))
}
