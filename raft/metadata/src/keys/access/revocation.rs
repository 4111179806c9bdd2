//! `revocation/day/grant`: the rights that records have recently ceased to give.

use crate::keys::state_key;

state_key!(
    /// The key of the stamp at which a right was revoked.
    RevocationKey {
        /// The day of that stamp, so that old rows come first.
        day: u64,
        /// A hash of the record and of the right that it gave.
        grant: [u8; 32],
    } in Meta, Revocation holds u64
);
