//! `pause/user`: users who must wait after an expensive change.

use skep_placement::ids::RecordId;

use super::state_key;

state_key!(
    /// The key of the time at which a user may send batches and copies again.
    PauseKey {
        /// The id of the user.
        user: RecordId,
    } in Meta, Pause holds u64
);
