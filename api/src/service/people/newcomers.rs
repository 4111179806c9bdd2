//! Tells the owners of cells who has joined a team that is one of their members.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::identity_command::What;
use skep_metadata::wire::meta::v1::{NoticeKind, SetRoles, WorkspaceScope};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::identity::record_id;
use crate::app::Caller;
use crate::limits;

/// The users who join each team.
pub(super) type Newcomers = BTreeMap<RecordId, Vec<RecordId>>;

/// Finds the newcomers of a command, in the view from before it.
pub(super) fn of(view: &SystemView, what: &What) -> Result<Newcomers, Failure> {
    fn joins(set: &SetRoles) -> Vec<(&Bytes, &Bytes)> {
        set.join.iter().map(|team| (team, &set.user)).collect()
    }
    let pairs = match what {
        What::SetMembers(set) => set.add.iter().map(|user| (&set.team, user)).collect(),
        What::SetRoles(set) => joins(set),
        What::SaveUser(save) => save.roles.iter().flat_map(joins).collect(),
        _ => Vec::new(),
    };
    let mut newcomers = Newcomers::new();
    for (team, user) in pairs {
        let team = record_id(team);
        let user = record_id(user);
        if view.role(team)?.is_some_and(|it| it.is_team) && !view.teams_of(user)?.contains(&team) {
            newcomers.entry(team).or_default().push(user);
        }
    }
    Ok(newcomers)
}

/// Notifies the owners, in the view from after the command. The caller needs no notice.
pub(super) async fn announce(
    caller: &Caller,
    view: &SystemView,
    newcomers: &Newcomers,
) -> Result<(), Failure> {
    let mut room = limits::NEWCOMER_NOTICES;
    for (team, users) in newcomers {
        for grant in view.grants_of(*team)? {
            let Some(cell) = view.workspace(record_id(&grant.workspace))? else { continue };
            let owner = [record_id(&cell.owner)];
            if cell.scope() != WorkspaceScope::Room || owner == [caller.user()] {
                continue;
            }
            let Some(left) = room.checked_sub(users.len()) else {
                caller
                    .service()
                    .notify(caller.user(), NoticeKind::ShareChanged, &cell, &owner)
                    .await;
                continue;
            };
            room = left;
            for id in users {
                if let Some(user) = view.user(*id)?
                    && rights::member_rights(view, &user, &cell)? != 0
                {
                    caller.service().notify(*id, NoticeKind::JoinedTeam, &cell, &owner).await;
                }
            }
        }
    }
    Ok(())
}
