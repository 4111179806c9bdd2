//! Writes the subjects of the audit records about roles and memberships.

use bytes::Bytes;

use crate::command::hex;
use crate::state::accounts::duties;
use crate::wire::meta::v1::{PutRole, PutUserGroup, SaveUser, SetMembers, SetRoles};

pub(crate) fn group(command: &PutUserGroup) -> String {
    command.group.as_ref().map(|group| group.name.clone()).unwrap_or_default()
}

pub(crate) fn role(command: &PutRole) -> String {
    let Some(role) = &command.role else { return String::new() };
    let name = format!("{} {}", hex(&role.id), role.label);
    duties::described(role).fold(name, |text, duty| format!("{text}, with {duty}"))
}

pub(crate) fn roles(command: &SetRoles) -> String {
    let [roles, join, leave] = [&command.roles, &command.join, &command.leave].map(|ids| list(ids));
    format!("{} has {roles}, joins {join}, leaves {leave}", hex(&command.user))
}

pub(crate) fn members(command: &SetMembers) -> String {
    format!("{} gains {}, loses {}", hex(&command.team), list(&command.add), list(&command.remove))
}

pub(crate) fn saved_user(command: &SaveUser) -> String {
    let user = command.user.as_ref().and_then(|put| put.user.as_ref());
    let parts = [
        user.map(|user| user.login.clone()),
        command.password.as_ref().map(|_| "new password".to_owned()),
        command.roles.as_ref().map(roles),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
}

fn list(ids: &[Bytes]) -> String {
    format!("[{}]", ids.iter().map(|id| hex(id)).collect::<Vec<_>>().join(" "))
}
