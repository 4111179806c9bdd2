//! Describes how a command changed rights, for the detail of its audit line up to level 4.
//!
//! The records that the command affects are described as a set of short statements, once before the
//! command runs and once after. The audit line shows the statements that differ. No statement
//! contains a secret.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_placement::ids::RecordId;

use crate::command::hex;
use crate::keys::{AuditSettingsKey, GrantByWorkspaceKey, GrantKey, UserKey, WorkspaceKey};
use crate::state::rights::bits;
use crate::state::{people, policy_groups, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{
    Command, IdentityCommand, WorkspaceCommand, command, identity_command, sign_in_command,
    workspace_command,
};

/// The maximum number of grants or users that are described for one command.
const RECORDS_MAX: usize = 1_000;

/// Statements about the rights that a command may change.
#[derive(Default)]
pub(super) struct Statements(BTreeSet<String>);

impl Statements {
    /// Describes the current state of the rights that `command` may change. Reads nothing if the
    /// command cannot change rights.
    pub(super) fn of(state: &dyn ReadState, command: &Command) -> Result<Self, StateError> {
        let mut statements = Self::default();
        if let Some(command::What::Identity(IdentityCommand { what })) = &command.what {
            statements.add_identity(state, what.as_ref())?;
        } else if let Some(workspace) = workspace_of(command) {
            statements.add_workspace(state, workspace)?;
        }
        Ok(statements)
    }

    /// Returns these statements together with some more.
    pub(super) fn with(&self, more: &BTreeSet<String>) -> Self {
        Self(self.0.union(more).cloned().collect())
    }

    /// Describes how a later state differs. The text is empty if nothing has changed.
    pub(super) fn until(&self, after: &Self) -> String {
        if self.0 == after.0 {
            return String::new();
        }
        let only = |these: &Self, others: &Self| {
            let list: Vec<&str> = these.0.difference(&others.0).map(String::as_str).collect();
            if list.is_empty() { "nothing".to_owned() } else { list.join(", ") }
        };
        format!("before: {}; after: {}", only(self, after), only(after, self))
    }

    fn add_identity(
        &mut self,
        state: &dyn ReadState,
        what: Option<&identity_command::What>,
    ) -> Result<(), StateError> {
        use identity_command::What;
        match what {
            Some(What::PutGrant(put)) => self.add_grant(state, &put.user, &put.workspace),
            Some(What::PutGrants(grants)) => {
                let put = grants.put.iter().map(|grant| (&grant.user, &grant.workspace));
                put.chain(grants.delete.iter().map(|grant| (&grant.role, &grant.workspace)))
                    .take(RECORDS_MAX)
                    .try_for_each(|(role, workspace)| self.add_grant(state, role, workspace))
            }
            Some(What::PutUser(put)) => {
                put.user.iter().try_for_each(|user| self.add_user(state, &user.id))
            }
            Some(What::SaveUser(save)) => {
                let user = save.user.as_ref().and_then(|put| put.user.as_ref());
                user.map_or(Ok(()), |user| self.add_user(state, &user.id))
            }
            Some(What::DeleteUser(delete)) => self.add_user(state, &delete.user),
            Some(What::SignIn(step)) => match &step.what {
                Some(sign_in_command::What::Connector(it)) => {
                    self.add_user(state, it.affected_user())
                }
                Some(_) | None => Ok(()),
            },
            Some(What::SetRoles(set)) => self.add_user(state, &set.user),
            Some(What::SetMembers(set)) => {
                let mut users = set.add.iter().chain(&set.remove).take(RECORDS_MAX);
                users.try_for_each(|user| self.add_user(state, user))
            }
            Some(What::PutPolicyGroup(put)) => {
                put.group.iter().try_for_each(|group| self.add_rules(state, &group.uuid))
            }
            Some(What::DeletePolicyGroup(delete)) => self.add_rules(state, &delete.uuid),
            Some(What::PutAuditSettings(_)) => {
                self.0.insert(read::get(state, &AuditSettingsKey {})?.map_or_else(
                    || "the defaults".to_owned(),
                    |stored| format!("{} days, {}", stored.days, stored.reads().as_str_name()),
                ));
                Ok(())
            }
            Some(_) | None => Ok(()),
        }
    }

    fn add_user(&mut self, state: &dyn ReadState, id: &[u8]) -> Result<(), StateError> {
        let Ok(id) = RecordId::try_from(id) else { return Ok(()) };
        let Some(user) = read::get(state, &UserKey { user: id })? else { return Ok(()) };
        let login = &user.login;
        self.0.insert(format!("{login} is {}", people::profile_name(people::profile_of(&user))));
        self.0.extend(user.disabled.then(|| format!("{login} is disabled")));
        let roles = [people::roles_of(state, &user)?, people::teams_of(state, id)?].concat();
        for role in roles.into_iter().filter(|role| ![id, people::ROOT_GROUP].contains(role)) {
            self.0.insert(format!("{login} is in {}", name_of(state, role)?));
        }
        Ok(())
    }

    fn add_workspace(&mut self, state: &dyn ReadState, id: &[u8]) -> Result<(), StateError> {
        let Ok(workspace) = RecordId::try_from(id) else { return Ok(()) };
        let Some(record) = read::get(state, &WorkspaceKey { workspace })? else { return Ok(()) };
        let default = bits::of_permission(record.default_permission());
        self.0.extend((default != 0).then(|| format!("everybody may {}", verbs(default))));
        self.0
            .extend((record.access_end != 0).then(|| format!("it ends at {}", record.access_end)));
        self.0.extend(record.roots.iter().map(|root| format!("root {}", hex(&root.entry))));
        if let Some(link) = &record.link {
            let with = if link.password_phc.is_empty() { "without" } else { "with" };
            self.0.insert(format!("visitors may {} {with} a password", verbs(link.rights)));
            if link.shows_documents && link.rights & bits::READING == bits::READ {
                self.0.insert("visitors may view office documents".to_owned());
            }
        }
        let grants = read::rows::<GrantByWorkspaceKey>(state, &[&workspace], Direction::Forward);
        grants.take(RECORDS_MAX).try_for_each(|row| self.add_grant(state, &row?.0.user.0, id))
    }

    fn add_grant(
        &mut self,
        state: &dyn ReadState,
        role: &[u8],
        workspace: &[u8],
    ) -> Result<(), StateError> {
        let (Ok(user), Ok(workspace)) = (RecordId::try_from(role), RecordId::try_from(workspace))
        else {
            return Ok(());
        };
        let Some(grant) = read::get(state, &GrantKey { user, workspace })? else { return Ok(()) };
        let name = name_of(state, user)?;
        let mut place = read::get(state, &WorkspaceKey { workspace })?
            .map_or_else(|| "any workspace".to_owned(), |workspace| workspace.slug);
        if !grant.policy_group.is_empty() {
            place += &format!(" under {}", grant.policy_group);
        }
        let may = |rights| format!("{name} may {} in {place}", verbs(rights));
        self.0.extend(bits::of_grant(&grant).map(may));
        for rule in &grant.root_rules {
            let said = rule.rights.map_or_else(|| format!("{name} has no rule in {place}"), may);
            self.0.extend([format!("{said} at {}", hex(&rule.entry))]);
        }
        self.0.extend(
            grant.at.iter().map(|row| format!("{} at {}", may(row.rights), hex(&row.entry))),
        );
        Ok(())
    }

    fn add_rules(&mut self, state: &dyn ReadState, uuid: &str) -> Result<(), StateError> {
        for rule in policy_groups::find(state, uuid)?.unwrap_or_default().rules {
            let mut text = format!(
                "{} {} to {} on {}",
                if rule.allow { "allow" } else { "deny" },
                rule.actions.join(" "),
                rule.subjects.join(" "),
                rule.resources.join(" "),
            );
            for test in &rule.conditions {
                text += &format!(" if {} {} {}", test.key, test.r#type, test.options_json);
            }
            self.0.insert(text);
        }
        Ok(())
    }
}

/// Returns the id of the workspace, cell or link that a command changes.
pub(super) fn workspace_of(command: &Command) -> Option<&Bytes> {
    use workspace_command::What;
    let Some(command::What::Workspace(WorkspaceCommand { what })) = &command.what else {
        return None;
    };
    match what {
        Some(What::PutWorkspace(put)) => Some(&put.workspace.as_ref()?.id),
        Some(What::PutShare(put)) => Some(&put.workspace.as_ref()?.id),
        Some(What::ChangeMembers(change)) => Some(&change.workspace),
        Some(What::DeleteWorkspace(delete)) => Some(&delete.workspace),
        Some(What::DeleteShare(delete)) => Some(&delete.workspace),
        Some(_) | None => None,
    }
}

/// Returns the name of a role for the audit log. A user is named by login, because users can set
/// their display name to anything.
pub(super) fn name_of(state: &dyn ReadState, role: RecordId) -> Result<String, StateError> {
    Ok(match people::role_holder(state, role)? {
        Some(people::RoleHolder::User(user)) => user.login,
        Some(holder) => format!("\"{}\"", holder.label()),
        None => people::role_text(role),
    })
}

fn verbs(rights: u32) -> String {
    if rights == 0 { "do nothing".to_owned() } else { bits::names(rights).join("+") }
}
