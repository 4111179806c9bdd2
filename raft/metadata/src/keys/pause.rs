//! `pause/account`: accounts that have made expensive changes recently.

use skep_placement::ids::RecordId;

use super::state_key;

state_key!(
    /// The key of the time at which an account has paid off its expensive changes.
    PauseKey {
        /// The id of the account.
        account: RecordId,
    } in Meta, Pause holds u64
);
