//! Stores connectors, and the roles that stand for their groups.
//!
//! Invariant: a statement about a person counts only if the connector's settings have not changed
//! since the gateway asked for it.

pub(crate) mod account;

use bytes::Bytes;

use super::{owned, role};
use crate::command::{AuditDescription, compare_and_set};
use crate::keys::{ConnectorKey, RoleKey, TrailingName};
use crate::state::accounts::connector::{role_key, role_of};
use crate::state::limits;
use crate::state::rejection::{Stop, id, invalid, required, text};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::connector_command::What;
use crate::wire::meta::v1::{
    ConnectorCommand, ConnectorRecord, Done, GroupRole, PutConnector, PutRole, RoleRecord,
};

/// Dispatches a command to its handler.
pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &ConnectorCommand,
) -> Result<Done, Stop> {
    let name = command.name.as_str();
    let is_plain = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    if name.is_empty() || !is_plain {
        return Err(invalid("use lowercase letters, digits and hyphens in a connector's name"));
    }
    text(name, "name of the connector", limits::NAME_BYTES_MAX)?;
    let key = ConnectorKey { name: TrailingName(name.to_owned()) };
    let was = transaction.get(&key)?;
    let changed_at = was.as_ref().map(|was| was.changed_at);
    compare_and_set::check("connector with this name", changed_at, command.changed_at_was)?;
    match (required(command.what.as_ref(), "operation")?, was) {
        (What::Put(sent), _) => put(transaction, &key, sent)?,
        (What::Unlink(named), _) => account::unlink(transaction, name, named)?,
        (_, None) => return Err(invalid("there is no such connector")),
        (What::Delete(_), Some(_)) => transaction.delete(&key),
        (What::Confirm(person), Some(_)) => return account::confirm(transaction, name, person),
        (What::DisableLeaver(named), Some(_)) => account::disable(transaction, name, named)?,
        (What::Link(named), Some(_)) => account::link(transaction, name, named)?,
        (What::NoteSync(problem), Some(was)) => {
            let (synced_at, sync_problem) = (transaction.stamp(), shortened(problem));
            transaction.put(&key, &ConnectorRecord { synced_at, sync_problem, ..was });
        }
        (What::Suspend(suspension), Some(was)) => {
            account::suspend(transaction, name, suspension)?;
            if was.sync_problem.is_empty() {
                let sync_problem = shortened(&suspension.problem);
                transaction.put(&key, &ConnectorRecord { sync_problem, ..was });
            }
        }
    }
    Ok(Done::default())
}

fn shortened(problem: &str) -> String {
    problem[..problem.floor_char_boundary(limits::TEXT_BYTES_MAX)].to_owned()
}

fn put(
    transaction: &mut Transaction<'_>,
    key: &ConnectorKey,
    command: &PutConnector,
) -> Result<(), Stop> {
    let sent = required(command.connector.as_ref(), "connector")?;
    text(&sent.settings_json, "text of the settings", limits::CONNECTOR_BYTES_MAX)?;
    roles_for(transaction, &key.name.0, &command.roles)?;
    let (name, changed_at) = (key.name.0.clone(), transaction.stamp());
    transaction.put(key, &ConnectorRecord { name, changed_at, ..sent.clone() });
    owned::check_count::<ConnectorKey>(transaction, &[], limits::CONNECTORS_MAX, "connectors")
}

/// Returns the ids of the groups' roles, and creates those that are missing.
fn roles_for(
    transaction: &mut Transaction<'_>,
    connector: &str,
    groups: &[GroupRole],
) -> Result<Vec<Bytes>, Stop> {
    let mut roles = Vec::new();
    for group in groups {
        text(&group.key, "name of a group", limits::TEXT_BYTES_MAX)?;
        let key = role_key(connector, &group.key);
        if let Some(known) = role_of(transaction.state(), &key)? {
            roles.push(known);
            continue;
        }
        if transaction.get(&RoleKey { role: id(&group.id, "role id")? })?.is_none() {
            let label = group.label.clone();
            let connector_label = if group.label_follows { label.clone() } else { String::new() };
            let id = group.id.clone();
            let new = RoleRecord {
                id,
                label,
                connector_label,
                connector_group: group.full_name.clone(),
                ..RoleRecord::default()
            };
            role::put(transaction, &PutRole { role: Some(new), changed_at_was: 0 })?;
        }
        transaction.put(&key, &group.id);
        roles.push(group.id.clone());
    }
    Ok(roles)
}

/// Describes a command for the audit log.
pub(crate) fn about(command: &ConnectorCommand) -> Option<AuditDescription<'static>> {
    let name = &command.name;
    let (action, subject) = match command.what.as_ref()? {
        What::Put(_) => ("put-connector", name.clone()),
        What::Delete(_) => ("delete-connector", name.clone()),
        What::Confirm(person) => ("put-user", person.login().to_owned()),
        What::DisableLeaver(named) => ("put-user", named.login.clone()),
        What::Suspend(it) => ("put-user", format!("{}; suspended", it.account.as_ref()?.login)),
        What::Link(named) => ("put-user", format!("{}; linked to {name}", named.login)),
        What::Unlink(named) => ("put-user", format!("{}; unlinked from {name}", named.login)),
        What::NoteSync(_) => return None,
    };
    Some(AuditDescription { action, subject, path: None })
}

impl ConnectorCommand {
    /// Returns the id of the user whose rights the command may change, or an empty one.
    pub(crate) fn affected_user(&self) -> &[u8] {
        let account = match &self.what {
            Some(What::Confirm(person)) => person.account.as_ref(),
            Some(What::DisableLeaver(named)) => Some(named),
            Some(What::Suspend(suspension)) => suspension.account.as_ref(),
            Some(_) | None => None,
        };
        account.map(|account| &account.user[..]).unwrap_or_default()
    }
}
