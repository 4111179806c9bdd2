//! The rows that `state::indexes` derives from other rows of the system group.
#![expect(unreachable_pub, reason = "the macro defines public keys, but these are not exported")]

use bytes::Bytes;
use skep_placement::ids::{EntryId, RecordId, Stamp};

use super::{Descending, state_key};

state_key!(
    /// The first encoded key whose row has not been indexed yet.
    IndexCursorKey {} in Meta, IndexCursor holds Bytes
);

state_key!(
    /// Indexes grants and denials by the entries that they name. The value is empty.
    GrantByEntryKey {
        /// The number of a `GrantEffect`.
        effect: u8,
        entry: EntryId,
        workspace: RecordId,
        role: RecordId,
    } in Meta, GrantByEntry holds ()
);

state_key!(
    /// Indexes workspaces by class, newest first. The value is empty.
    WorkspaceByClassKey {
        /// The number of a `WorkspaceClass`.
        class: u8,
        created_at: Descending,
        workspace: RecordId,
    } in Meta, WorkspaceByClass holds ()
);

state_key!(
    /// The number of workspaces in a class, unless it is 0.
    ClassSizeKey { class: u8 } in Meta, ClassSize holds u64
);

state_key!(
    /// The last two bytes of the id of each workspace's root that starts with `first`, sorted.
    RootFilterKey { first: u8 } in Meta, RootFilter holds Bytes
);

state_key!(
    /// Indexes jobs by user, and then like `JobByStateKey`. The value is empty.
    JobByUserKey {
        user: RecordId,
        state: u8,
        since: Stamp,
        job: RecordId,
    } in Meta, JobByUser holds ()
);

state_key!(
    /// Indexes users by login and user groups by name. The value is empty.
    HolderByNameKey {
        /// The result of `name_hash`, which different names can share.
        hash: [u8; 32],
        holder: RecordId,
    } in Meta, HolderByName holds ()
);

state_key!(
    /// The index of the last log entry that wrote a workspace or a grant.
    WorkspacesRevisionKey {} in Meta, WorkspacesRevision holds u64
);

state_key!(
    /// The index of the last log entry that wrote a user, a role or a user group.
    HoldersRevisionKey {} in Meta, HoldersRevision holds u64
);
