//! The row by which an entry finds the tokens that are restricted to it.
#![expect(unreachable_pub, reason = "the macro defines a public key, but it is not exported")]

use skep_placement::ids::{EntryId, RecordId};

use super::state_key;

state_key!(
    /// Indexes the personal tokens that were made from level 4 on by scope. The value is empty.
    TokenByScopeKey { entry: EntryId, token: RecordId } in Meta, TokenByScope holds ()
);
