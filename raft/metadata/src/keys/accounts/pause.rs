//! `pause/account`: accounts that have made expensive changes recently.

use skep_placement::ids::RecordId;

use crate::keys::state_key;

state_key!(
    /// The key of the time at which an account's leaky bucket will be empty again (see
    /// `apply::pace`).
    PauseKey {
        /// The id of the account.
        account: RecordId,
    } in Meta, Pause holds u64
);
state_key!(
    /// The key of the time by which an account has paid for its lines in a full audit log (see
    /// `apply::audit_pace`).
    AuditPauseKey {
        /// The id of the account.
        account: RecordId,
    } in Meta, AuditPause holds u64
);
