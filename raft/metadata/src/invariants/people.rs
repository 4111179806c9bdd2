//! Recounts the indexes of people in the system group, and those of chat and watches in the group
//! of a datasource.

use std::collections::BTreeSet;
use std::fmt::Debug;

use skep_placement::ids::Stamp;

use super::InvariantChecker;
use crate::keys::{
    ClusterKey, DesktopWorkspacesKey, InboxKey, KeptRoleKey, MailDueKey, MemberKey, MessageByIdKey,
    MessageKey, OwnedKind, ParticipantKey, ReadMarkKey, RoleKey, Room, RoomKey, StateKey,
    TrailingName, UserByGroupKey, UserGroupByNameKey, UserGroupKey, UserKey, UserRolesKey,
    WatchByUserKey, WatchKey, WorkspaceKey,
};
use crate::level::Level;
use crate::state::people::{self, group_of, owned_key, owned_workspace_key, parent_of};
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};

/// Describes each difference between the system group's records of people and their indexes.
///
/// # Errors
/// Fails if the store cannot be read, or if a key or record cannot be decoded.
pub fn people_violations(state: &dyn ReadState) -> Result<Vec<String>, StateError> {
    let mut check = InvariantChecker::of(state);
    check.user_groups()?;
    check.memberships()?;
    for (KeptRoleKey { role, user }, _) in check.all::<KeptRoleKey>()? {
        check.has(&MemberKey { role, user })?;
    }
    let is_noted = read::get(state, &ClusterKey {})?.is_some_and(|cluster| cluster.has_circles);
    let exists = Level::of(state)? >= Level::SIX && people::any_keeps_apart(state)?;
    check.ensure(is_noted == exists, || "the note on circles differs from a recount".to_owned());
    for (DesktopWorkspacesKey { user }, _) in check.all::<DesktopWorkspacesKey>()? {
        check.has(&UserKey { user })?;
    }
    let mut owned = BTreeSet::new();
    for (_, user) in check.all::<UserKey>()? {
        owned.extend(owned_key(&user.owner, OwnedKind::User, &user.id));
    }
    for (_, role) in check.all::<RoleKey>()? {
        owned.extend(owned_key(&role.owner, OwnedKind::Team, &role.id));
    }
    for (_, workspace) in check.all::<WorkspaceKey>()? {
        owned.extend(owned_workspace_key(&workspace));
    }
    check.has_exactly(&owned)?;
    Ok(check.found)
}

impl InvariantChecker<'_> {
    fn user_groups(&mut self) -> Result<(), StateError> {
        let (mut by_name, mut by_group) = (BTreeSet::new(), BTreeSet::new());
        for (_, group) in self.all::<UserGroupKey>()? {
            let parent = parent_of(&group);
            by_name.insert(UserGroupByNameKey { parent, name: TrailingName(group.name) });
        }
        for (UserKey { user }, record) in self.all::<UserKey>()? {
            by_group.insert(UserByGroupKey { group: group_of(&record), user });
        }
        let parents = by_name.iter().map(|key| key.parent);
        for group in parents.chain(by_group.iter().map(|key| key.group)) {
            let exists = people::user_group(self.state, group)?.is_some();
            self.ensure(exists, || format!("the missing user group {group} has a member"));
        }
        self.has_exactly(&by_name)?;
        self.has_exactly(&by_group)
    }

    fn memberships(&mut self) -> Result<(), StateError> {
        let mut members = BTreeSet::new();
        for (UserRolesKey { user }, list) in self.all::<UserRolesKey>()? {
            self.has(&UserKey { user })?;
            for role in list.roles.iter().chain(&list.teams) {
                let role = read::stored_id(role, "a role id")?;
                self.has(&RoleKey { role })?;
                members.insert(MemberKey { role, user });
            }
        }
        let roles = self.all::<RoleKey>()?;
        for profile in people::PROFILES {
            let stored = read::get(self.state, &people::profile_key(profile))?.unwrap_or_default();
            let applying =
                roles.iter().filter(|(_, role)| role.auto_applies.contains(&profile.into()));
            let is_same = applying.map(|(_, role)| &role.id).eq(&stored.roles);
            self.ensure(is_same, || format!("the roles of {profile:?} differ from a recount"));
        }
        self.has_exactly(&members)
    }

    /// Checks the indexes and counters of messages, watches and inboxes.
    pub(super) fn rooms(&mut self) -> Result<(), StateError> {
        for (MessageKey { room, .. }, message) in self.all::<MessageKey>()? {
            self.has(&RoomKey { room })?;
            self.has(&MessageByIdKey { room, id: read::stored_id(&message.id, "a message id")? })?;
        }
        for (ReadMarkKey { room, .. }, _) in self.all::<ReadMarkKey>()? {
            self.has(&RoomKey { room })?;
        }
        let mut by_user = BTreeSet::new();
        for (WatchKey { entry, user }, _) in self.all::<WatchKey>()? {
            self.has(&RoomKey { room: Room::Entry(entry) })?;
            self.has(&ParticipantKey { user })?;
            by_user.insert(WatchByUserKey { user, entry });
        }
        let mut mails = BTreeSet::new();
        for (ParticipantKey { user }, counters) in self.all::<ParticipantKey>()? {
            let due_at = Stamp(counters.mail_due_at);
            mails.extend((due_at.0 != 0).then_some(MailDueKey { due_at, user }));
            let watches = read::count::<WatchByUserKey>(self.state, &[&user])?;
            let notices = read::count::<InboxKey>(self.state, &[&user])?;
            self.ensure(watches == counters.watches && notices <= limits::INBOX_ROWS_MAX, || {
                format!("user {user} has {watches} watches and {notices} notices: {counters:?}")
            });
        }
        self.has_exactly(&mails)?;
        self.has_exactly(&by_user)
    }

    fn has<K: StateKey + Debug>(&mut self, key: &K) -> Result<(), StateError> {
        let exists = read::get(self.state, key)?.is_some();
        self.ensure(exists, || format!("{key:?} is referred to, but missing"));
        Ok(())
    }

    fn has_exactly<K: StateKey + Ord + Debug>(
        &mut self,
        recounted: &BTreeSet<K>,
    ) -> Result<(), StateError> {
        let stored: BTreeSet<K> = self.all::<K>()?.into_iter().map(|(key, _)| key).collect();
        for key in stored.symmetric_difference(recounted) {
            self.found.push(format!("{key:?} is only in the index or only in the records"));
        }
        Ok(())
    }
}
