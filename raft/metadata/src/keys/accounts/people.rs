//! The keys of user groups, roles, teams and memberships, and the index of objects by owner.

use bytes::{Bytes, BytesMut};
use skep_placement::ids::RecordId;

use crate::keys::{KeyPart, Reader, TrailingName, state_key};
use crate::wire::meta::v1::{RoleRecord, UserGroupRecord, UserRolesRecord};

/// The kinds of objects that have an owner. The numbers are stored and must never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OwnedKind {
    /// An external user.
    User = 1,
    /// A team.
    Team = 2,
    /// A cell.
    Cell = 3,
    /// A public link.
    Link = 4,
    /// An admin workspace.
    AdminWorkspace = 5,
}

impl KeyPart for OwnedKind {
    fn write(&self, bytes: &mut BytesMut) {
        (*self as u8).write(bytes);
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let number = u8::read(reader)?;
        [Self::User, Self::Team, Self::Cell, Self::Link, Self::AdminWorkspace]
            .into_iter()
            .find(|kind| *kind as u8 == number)
    }
}

state_key!(
    /// The key of a user group.
    UserGroupKey {
        /// The id of the user group.
        group: RecordId,
    } in Meta, UserGroup holds UserGroupRecord
);

state_key!(
    /// Maps the name of a user group to its id.
    UserGroupByNameKey {
        /// The id of the group above it.
        parent: RecordId,
        /// The name within that group.
        name: TrailingName,
    } in Meta, UserGroupByName holds Bytes
);

state_key!(
    /// Indexes users by their user group. The value is empty.
    UserByGroupKey {
        /// The id of the user group.
        group: RecordId,
        /// The id of the user.
        user: RecordId,
    } in Meta, UserByGroup holds ()
);

state_key!(
    /// The key of a role or a team.
    RoleKey {
        /// The id of the role or team.
        role: RecordId,
    } in Meta, Role holds RoleRecord
);

state_key!(
    /// The key of the roles and teams that a user was given.
    UserRolesKey {
        /// The id of the user.
        user: RecordId,
    } in Meta, UserRoles holds UserRolesRecord
);

state_key!(
    /// The key of the roles that apply to a profile automatically, ordered by id.
    ProfileRolesKey {
        /// The number of the profile.
        profile: u32,
    } in Meta, ProfileRoles holds UserRolesRecord
);

state_key!(
    /// Indexes users by the roles and teams that they were given. The value is empty.
    MemberKey {
        /// The id of the role or team.
        role: RecordId,
        /// The id of the user.
        user: RecordId,
    } in Meta, Member holds ()
);

state_key!(
    /// Indexes objects by their owner. The value is empty.
    OwnedKey {
        /// The id of the owner, or of the root group for admin workspaces.
        owner: RecordId,
        /// The kind of the object.
        kind: OwnedKind,
        /// The id of the object.
        id: RecordId,
    } in Meta, Owned holds ()
);

state_key!(
    /// Marks the id of a deleted user, user group or role. The id must not be reused, because rules
    /// may still refer to it.
    RetiredIdKey {
        /// The id that must not be used again.
        id: RecordId,
    } in Meta, RetiredId holds ()
);
