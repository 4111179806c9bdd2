//! `idempotent/key/step`: the stored results of idempotent requests, with an index for expiry.

use skep_placement::ids::Stamp;

use super::state_key;
use crate::wire::meta::v1::IdempotentRecord;

state_key!(
    /// The key of the result of one step of an idempotent request.
    IdempotentKey {
        /// A hash of the caller and the idempotency key.
        key: [u8; 32],
        /// A hash of the command's target, or all zeros for the request as a whole.
        step: [u8; 32],
    } in Meta, Idempotent holds IdempotentRecord
);

state_key!(
    /// Indexes idempotency keys by first use. All steps of a key expire together.
    IdempotentExpiryKey {
        /// The stamp of its first use.
        since: Stamp,
        /// A hash of the caller and the idempotency key.
        key: [u8; 32],
    } in Meta, IdempotentExpiry holds ()
);
