//! `join-token/hash`: single-use tokens that allow a node to join.

use crate::keys::state_key;
use crate::wire::meta::v1::JoinTokenRecord;

state_key!(
    /// The key of a join token record.
    JoinTokenKey {
        /// The SHA-256 of the token's secret.
        hash: [u8; 32],
    } in Meta, JoinToken holds JoinTokenRecord
);
