//! Connectors, and the users and roles that stand for their people and groups.

use bytes::Bytes;
use skep_placement::ids::RecordId;

use crate::keys::{TerminatedName, TrailingName, state_key};
use crate::wire::meta::v1::{ConnectorRecord, KeptRole};

state_key!(
    /// The key of a connector.
    ConnectorKey {
        /// The name of the connector.
        name: TrailingName,
    } in Meta, Connector holds ConnectorRecord
);

state_key!(
    /// The key of the id of the user who stands for a person.
    UserBySubjectKey {
        /// The name of the connector.
        connector: TerminatedName,
        /// The person's stable id.
        subject: TrailingName,
    } in Meta, UserBySubject holds Bytes
);

state_key!(
    /// The key of the id of the role that stands for a group. The role may have been deleted.
    GroupRoleKey {
        /// The name of the connector.
        connector: TerminatedName,
        /// The key of a `GroupRole`.
        key: TrailingName,
    } in Meta, GroupRole holds Bytes
);

state_key!(
    /// Marks a role that a user still has only because it restricts them. It goes with the role.
    KeptRoleKey {
        /// The id of the role.
        role: RecordId,
        /// The id of the user.
        user: RecordId,
    } in Meta, KeptRole holds KeptRole
);
