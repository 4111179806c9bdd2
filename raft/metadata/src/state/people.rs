//! Reads profiles, user groups, roles and teams.
//!
//! Invariant: users, user groups, roles and teams share one space of ids, because each of them is
//! a role that rights can be granted to.

use bytes::Bytes;
use skep_placement::ids::RecordId;

use super::read;
use crate::keys::{
    MemberKey, OwnedKey, OwnedKind, ProfileRolesKey, RetiredIdKey, RoleKey, TrailingName,
    UserByGroupKey, UserGroupByNameKey, UserGroupKey, UserKey, UserRolesKey,
};
use crate::store::{Direction, ReadState, StateError};
use crate::system_view::SystemView;
use crate::wire::meta::v1::{
    RoleRecord, UserGroupRecord, UserProfile, UserRecord, WorkspaceRecord, WorkspaceScope,
};

/// The id of the user group that contains all others.
pub const ROOT_GROUP: RecordId = RecordId([0; 16]);
/// The id under which clients know the root group.
const ROOT_GROUP_TEXT: &str = "ROOT_GROUP";
/// The profiles, from the lowest to the highest.
pub(crate) const PROFILES: [UserProfile; 4] =
    [UserProfile::Anon, UserProfile::Shared, UserProfile::Standard, UserProfile::Admin];

/// Returns the profile of a user, which is never unspecified.
#[must_use]
pub fn profile_of(user: &UserRecord) -> UserProfile {
    match user.profile() {
        _ if user.admin => UserProfile::Admin,
        low @ (UserProfile::Anon | UserProfile::Shared) => low,
        UserProfile::Unspecified | UserProfile::Standard | UserProfile::Admin => {
            UserProfile::Standard
        }
    }
}

/// Returns true for standard users and administrators.
#[must_use]
pub fn is_internal(user: &UserRecord) -> bool {
    profile_of(user) >= UserProfile::Standard
}

/// Returns the name under which clients know a profile.
#[must_use]
pub fn profile_name(profile: UserProfile) -> &'static str {
    match profile {
        UserProfile::Unspecified | UserProfile::Anon => "anon",
        UserProfile::Shared => "shared",
        UserProfile::Standard => "standard",
        UserProfile::Admin => "admin",
    }
}

/// Looks up a profile by its name.
#[must_use]
pub fn profile_named(name: &str) -> Option<UserProfile> {
    PROFILES.into_iter().find(|profile| profile_name(*profile) == name)
}

/// Formats the id of a role for clients.
#[must_use]
pub fn role_text(role: RecordId) -> String {
    if role == ROOT_GROUP { ROOT_GROUP_TEXT.to_owned() } else { role.to_string() }
}

/// Parses the id of a role as clients write it.
#[must_use]
pub fn parse_role(text: &str) -> Option<RecordId> {
    if text == ROOT_GROUP_TEXT { Some(ROOT_GROUP) } else { text.parse().ok() }
}

/// Returns the id of the user group that contains a user directly.
#[must_use]
pub fn group_of(user: &UserRecord) -> RecordId {
    optional_id(&user.group).unwrap_or(ROOT_GROUP)
}

/// Returns the id of the user group that contains a group directly.
#[must_use]
pub fn parent_of(group: &UserGroupRecord) -> RecordId {
    group.above.last().and_then(|parent| optional_id(parent)).unwrap_or(ROOT_GROUP)
}

/// Returns the display name of a user, or the login if there is none.
#[must_use]
pub fn label_of(user: &UserRecord) -> &str {
    if user.display_name.is_empty() { &user.login } else { &user.display_name }
}

/// The object that the id of a role stands for.
#[derive(Clone, Debug, PartialEq)]
pub enum RoleHolder {
    /// One user.
    User(UserRecord),
    /// A user group, with the groups below it.
    Group(UserGroupRecord),
    /// A role that an administrator made, or a team.
    Role(RoleRecord),
}

impl RoleHolder {
    /// Returns the id of the role.
    #[must_use]
    pub fn id(&self) -> RecordId {
        let id = match self {
            Self::User(user) => &user.id,
            Self::Group(group) => &group.id,
            Self::Role(role) => &role.id,
        };
        optional_id(id).unwrap_or_default()
    }

    /// Returns the name to show to people.
    #[must_use]
    pub fn label(&self) -> &str {
        match self {
            Self::User(user) => label_of(user),
            Self::Group(group) if group.label.is_empty() => &group.name,
            Self::Group(group) => &group.label,
            Self::Role(role) => &role.label,
        }
    }

    /// Returns true for a user group or role whose members see only each other.
    #[must_use]
    pub fn keeps_apart(&self) -> bool {
        match self {
            Self::User(_) => false,
            Self::Group(group) => group.keep_apart,
            Self::Role(role) => role.keep_apart,
        }
    }

    /// Returns true for a user group or role whose members see everybody, unless they are kept
    /// apart.
    #[must_use]
    pub fn sees_everybody(&self) -> bool {
        match self {
            Self::User(_) => false,
            Self::Group(group) => group.sees_everybody,
            Self::Role(role) => role.sees_everybody,
        }
    }

    /// Returns true for a team.
    #[must_use]
    pub fn is_team(&self) -> bool {
        matches!(self, Self::Role(role) if role.is_team)
    }
}

/// The getters fail only if the store fails or is corrupt. The node must then stop.
#[expect(clippy::missing_errors_doc, reason = "documented on the impl block")]
impl SystemView {
    /// Returns the roles of a user, without teams. Later roles override earlier ones: user groups
    /// from the root down, the roles of the profile, the user's list, the user's own role, and
    /// last the roles that force an override.
    pub fn roles_of(&self, user: &UserRecord) -> Result<Vec<RecordId>, StateError> {
        roles_of(self.state(), user)
    }

    /// Returns the roles that an administrator gave to a user, in their order.
    pub fn roles_given_to(&self, user: RecordId) -> Result<Vec<RecordId>, StateError> {
        stored_ids(&self.one(&UserRolesKey { user })?.unwrap_or_default().roles)
    }

    /// Returns the teams of a user.
    pub fn teams_of(&self, user: RecordId) -> Result<Vec<RecordId>, StateError> {
        teams_of(self.state(), user)
    }

    /// Looks up a role or a team.
    pub fn role(&self, role: RecordId) -> Result<Option<RoleRecord>, StateError> {
        self.one(&RoleKey { role })
    }

    /// Iterates over all roles and teams, ordered by id.
    pub fn each_role(&self) -> impl Iterator<Item = Result<RoleRecord, StateError>> {
        read::rows::<RoleKey>(self.state(), &[], Direction::Forward).map(|row| Ok(row?.1))
    }

    /// Returns true if the id is that of a deleted user or role.
    pub fn is_retired(&self, id: RecordId) -> Result<bool, StateError> {
        Ok(self.one(&RetiredIdKey { id })?.is_some())
    }

    /// Iterates over all users, ordered by id.
    pub fn each_user(&self) -> impl Iterator<Item = Result<UserRecord, StateError>> {
        read::rows::<UserKey>(self.state(), &[], Direction::Forward).map(|row| Ok(row?.1))
    }

    /// Returns all user groups except the root group.
    pub fn user_groups(&self) -> Result<Vec<UserGroupRecord>, StateError> {
        self.all::<UserGroupKey>(&[])
    }

    /// Looks up a user group, which may be the root group.
    pub fn user_group(&self, group: RecordId) -> Result<Option<UserGroupRecord>, StateError> {
        let mut record = user_group(self.state(), group)?;
        if let Some(root) = record.as_mut().filter(|_| group == ROOT_GROUP) {
            root.sees_everybody = self.cluster()?.is_some_and(|it| it.root_sees_everybody);
        }
        Ok(record)
    }

    /// Returns true if an id is that of a role or user group that keeps its members apart.
    pub fn keeps_apart(&self, id: RecordId) -> Result<bool, StateError> {
        if id == ROOT_GROUP {
            return Ok(false);
        }
        Ok(match self.role(id)? {
            Some(role) => role.keep_apart,
            None => self.user_group(id)?.is_some_and(|group| group.keep_apart),
        })
    }

    /// Returns the user groups directly below one.
    pub fn groups_in(&self, parent: RecordId) -> Result<Vec<UserGroupRecord>, StateError> {
        let ids = stored_ids(&self.all::<UserGroupByNameKey>(&[&parent])?)?;
        ids.into_iter().map(|group| read::expect(self.state(), &UserGroupKey { group })).collect()
    }

    /// Looks up a user group by a path such as `/staff/sales`.
    pub fn user_group_at(&self, path: &str) -> Result<Option<UserGroupRecord>, StateError> {
        let mut parent = ROOT_GROUP;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            let key = UserGroupByNameKey { parent, name: TrailingName(name.to_owned()) };
            let Some(id) = self.one(&key)? else { return Ok(None) };
            parent = read::stored_id(&id, "a user group id")?;
        }
        self.user_group(parent)
    }

    /// Returns the user groups from the root group down to `group`.
    pub fn groups_down_to(&self, group: RecordId) -> Result<Vec<RecordId>, StateError> {
        groups_down_to(self.state(), group)
    }

    /// Returns the path of a user group, such as `/staff/sales`.
    pub fn group_path(&self, group: RecordId) -> Result<String, StateError> {
        let mut names = Vec::new();
        for group in self.groups_down_to(group)?.into_iter().skip(1) {
            names.extend(self.user_group(group)?.map(|group| group.name));
        }
        Ok(format!("/{}", names.join("/")))
    }

    /// Looks up the user, user group, role or team with an id.
    pub fn role_holder(&self, role: RecordId) -> Result<Option<RoleHolder>, StateError> {
        if role == ROOT_GROUP {
            return Ok(self.user_group(role)?.map(RoleHolder::Group));
        }
        role_holder(self.state(), role)
    }

    /// Returns up to `limit` users who have a role of any kind, or belong to a team.
    pub fn users_with_role(
        &self,
        role: RecordId,
        limit: usize,
    ) -> Result<Vec<RecordId>, StateError> {
        match self.role_holder(role)? {
            None => Ok(Vec::new()),
            Some(RoleHolder::User(_)) => Ok([role].into_iter().take(limit).collect()),
            Some(RoleHolder::Group(_)) => self.users_below(role, limit),
            Some(RoleHolder::Role(record)) if record.auto_applies.is_empty() => {
                members(self.state(), role).take(limit).collect()
            }
            Some(RoleHolder::Role(record)) => {
                let mut users = Vec::new();
                for row in read::rows::<UserKey>(self.state(), &[], Direction::Forward) {
                    let (UserKey { user }, stored) = row?;
                    if users.len() >= limit {
                        break;
                    }
                    if record.auto_applies.contains(&profile_of(&stored).into())
                        || self.one(&MemberKey { role, user })?.is_some()
                    {
                        users.push(user);
                    }
                }
                Ok(users)
            }
        }
    }

    fn users_below(&self, group: RecordId, limit: usize) -> Result<Vec<RecordId>, StateError> {
        let (mut groups, mut users) = (vec![group], Vec::new());
        while users.len() < limit
            && let Some(group) = groups.pop()
        {
            let rows = read::rows::<UserByGroupKey>(self.state(), &[&group], Direction::Forward);
            for row in rows.take(limit - users.len()) {
                users.push(row?.0.user);
            }
            groups.extend(stored_ids(&self.all::<UserGroupByNameKey>(&[&group])?)?);
        }
        Ok(users)
    }

    /// Returns the ids of an owner's objects. Admin workspaces belong to [`ROOT_GROUP`].
    pub fn owned(&self, owner: RecordId, kind: OwnedKind) -> Result<Vec<RecordId>, StateError> {
        read::rows::<OwnedKey>(self.state(), &[&owner, &kind], Direction::Forward)
            .map(|row| Ok(row?.0.id))
            .collect()
    }

    /// Returns the number of external users that one user may own.
    pub fn externals_per_user(&self) -> Result<u32, StateError> {
        externals_per_user(self.state())
    }
}

pub(crate) fn externals_per_user(state: &dyn ReadState) -> Result<u32, StateError> {
    let rules = read::get(state, &crate::keys::ClusterKey {})?.and_then(|cluster| cluster.sharing);
    let chosen = rules.map(|rules| rules.externals_per_user).filter(|count| *count != 0);
    Ok(chosen.unwrap_or(super::limits::EXTERNALS_PER_USER))
}

/// Returns true if a role or user group keeps its members apart. It may read all of them.
pub(crate) fn any_keeps_apart(state: &dyn ReadState) -> Result<bool, StateError> {
    let groups = read::rows::<UserGroupKey>(state, &[], Direction::Forward);
    let roles = read::rows::<RoleKey>(state, &[], Direction::Forward);
    let groups = groups.map(|row| row.map(|(_, group)| group.keep_apart));
    let mut flags = groups.chain(roles.map(|row| row.map(|(_, role)| role.keep_apart)));
    flags.find(|flag| !matches!(flag, Ok(false))).unwrap_or(Ok(false))
}

pub(crate) fn roles_of(
    state: &dyn ReadState,
    user: &UserRecord,
) -> Result<Vec<RecordId>, StateError> {
    let own = read::stored_id(&user.id, "a user id")?;
    let given = read::get(state, &UserRolesKey { user: own })?.unwrap_or_default().roles;
    let automatic = read::get(state, &profile_key(profile_of(user)))?.unwrap_or_default().roles;
    let mut roles = groups_down_to(state, group_of(user))?;
    let mut overriding = Vec::new();
    for role in automatic.iter().filter(|role| !given.contains(role)).chain(&given) {
        let role = read::stored_id(role, "a role id")?;
        if read::expect(state, &RoleKey { role })?.force_override {
            overriding.push(role);
        } else {
            roles.push(role);
        }
    }
    roles.push(own);
    roles.extend(overriding);
    Ok(roles)
}

pub(crate) fn teams_of(state: &dyn ReadState, user: RecordId) -> Result<Vec<RecordId>, StateError> {
    stored_ids(&read::get(state, &UserRolesKey { user })?.unwrap_or_default().teams)
}

pub(crate) fn role_holder(
    state: &dyn ReadState,
    role: RecordId,
) -> Result<Option<RoleHolder>, StateError> {
    if let Some(user) = read::get(state, &UserKey { user: role })? {
        return Ok(Some(RoleHolder::User(user)));
    }
    if let Some(group) = user_group(state, role)? {
        return Ok(Some(RoleHolder::Group(group)));
    }
    Ok(read::get(state, &RoleKey { role })?.map(RoleHolder::Role))
}

pub(crate) fn user_group(
    state: &dyn ReadState,
    group: RecordId,
) -> Result<Option<UserGroupRecord>, StateError> {
    if group != ROOT_GROUP {
        return read::get(state, &UserGroupKey { group });
    }
    let (id, label) = (record_bytes(ROOT_GROUP), "Everybody".to_owned());
    Ok(Some(UserGroupRecord { id, label, ..UserGroupRecord::default() }))
}

fn groups_down_to(state: &dyn ReadState, group: RecordId) -> Result<Vec<RecordId>, StateError> {
    let mut groups = stored_ids(&user_group(state, group)?.unwrap_or_default().above)?;
    groups.push(group);
    Ok(groups)
}

/// Iterates over the users who were given a role or added to a team.
pub(crate) fn members(
    state: &dyn ReadState,
    role: RecordId,
) -> impl Iterator<Item = Result<RecordId, StateError>> {
    read::rows::<MemberKey>(state, &[&role], Direction::Forward).map(|row| Ok(row?.0.user))
}

pub(crate) fn profile_key(profile: UserProfile) -> ProfileRolesKey {
    ProfileRolesKey { profile: i32::from(profile).unsigned_abs() }
}

/// Returns the row of an object in the index by owner, or `None` if it has no owner.
pub(crate) fn owned_key(owner: &[u8], kind: OwnedKind, id: &[u8]) -> Option<OwnedKey> {
    Some(OwnedKey { owner: optional_id(owner)?, kind, id: optional_id(id)? })
}

/// Returns the row of a workspace in the index by owner.
pub(crate) fn owned_workspace_key(workspace: &WorkspaceRecord) -> Option<OwnedKey> {
    match workspace.scope() {
        WorkspaceScope::Room => owned_key(&workspace.owner, OwnedKind::Cell, &workspace.id),
        WorkspaceScope::Link => owned_key(&workspace.owner, OwnedKind::Link, &workspace.id),
        WorkspaceScope::Admin | WorkspaceScope::Unspecified => {
            owned_key(&ROOT_GROUP.0, OwnedKind::AdminWorkspace, &workspace.id)
        }
    }
}

/// Parses a field that is either an id or empty.
pub(crate) fn optional_id(bytes: &[u8]) -> Option<RecordId> {
    RecordId::try_from(bytes).ok()
}

pub(crate) fn record_bytes(id: RecordId) -> Bytes {
    Bytes::copy_from_slice(&id.0)
}

fn stored_ids(ids: &[Bytes]) -> Result<Vec<RecordId>, StateError> {
    ids.iter().map(|id| read::stored_id(id, "a role id")).collect()
}
