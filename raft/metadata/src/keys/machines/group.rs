//! `group/id`: the placement of each group's replicas.

use skep_placement::ids::GroupId;

use crate::keys::state_key;
use crate::wire::meta::v1::GroupRecord;

state_key!(
    /// The key of a Raft group record.
    GroupKey {
        /// The id of the group.
        group: GroupId,
    } in Meta, Group holds GroupRecord
);
