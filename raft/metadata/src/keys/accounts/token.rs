//! `token/hash`: authentication tokens, with indexes by id, user and expiry.

use bytes::Bytes;
use skep_placement::ids::{RecordId, Stamp};

use crate::keys::state_key;
use crate::wire::meta::v1::TokenRecord;

state_key!(
    /// The key of a token record.
    TokenKey {
        /// The SHA-256 of the token's secret.
        hash: [u8; 32],
    } in Meta, Token holds TokenRecord
);

state_key!(
    /// Maps a token's id to its hash.
    TokenByIdKey {
        /// The id of the token.
        token: RecordId,
    } in Meta, TokenById holds Bytes
);

state_key!(
    /// Indexes tokens by user. The value is the token's hash.
    TokenByUserKey {
        /// The id of the user.
        user: RecordId,
        /// The id of the token.
        token: RecordId,
    } in Meta, TokenByUser holds Bytes
);

state_key!(
    /// Indexes tokens by expiry. The value is empty.
    TokenExpiryKey {
        /// The stamp at which the token expires.
        expires_at: Stamp,
        /// The SHA-256 of the token's secret.
        hash: [u8; 32],
    } in Meta, TokenExpiry holds ()
);
