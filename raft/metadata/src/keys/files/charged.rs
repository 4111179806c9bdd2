//! `charged/folder/account`: the contents that a writer has stored under a folder's quota.

use skep_placement::ids::{EntryId, RecordId};

use crate::keys::state_key;

state_key!(
    /// The key of the plaintext bytes of those contents that have not been collected yet.
    ChargedBytesKey {
        /// The folder that had the quota.
        folder: EntryId,
        /// The id of the account.
        account: RecordId,
    } in Data, ChargedBytes holds u64
);
