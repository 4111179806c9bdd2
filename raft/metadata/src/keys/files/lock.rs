//! `lock/entry/token`: locks, with indexes by expiry, by ancestor folder and by account.

use skep_placement::ids::{EntryId, RecordId, Stamp};

use crate::keys::state_key;
use crate::wire::meta::v1::LockRecord;

state_key!(
    /// The key of a lock record.
    LockKey {
        /// The id of the locked entry.
        entry: EntryId,
        /// The lock token.
        token: [u8; 16],
    } in Tree, Lock holds LockRecord
);

state_key!(
    /// Indexes locks by expiry. The value is empty.
    LockExpiryKey {
        /// The stamp at which the lock expires.
        expires_at: Stamp,
        /// The id of the locked entry.
        entry: EntryId,
        /// The lock token.
        token: [u8; 16],
    } in Tree, LockExpiry holds ()
);

state_key!(
    /// Indexes a lock under each ancestor of its entry. The value is empty.
    LockBelowKey {
        /// The id of an ancestor of the locked entry.
        folder: EntryId,
        /// The id of the locked entry.
        entry: EntryId,
        /// The lock token.
        token: [u8; 16],
    } in Tree, LockBelow holds ()
);

state_key!(
    /// Indexes a lock under the account that it counts towards. The value is empty.
    LockByAccountKey {
        /// The id of the account.
        account: RecordId,
        /// The id of the locked entry.
        entry: EntryId,
        /// The lock token.
        token: [u8; 16],
    } in Tree, LockByAccount holds ()
);
