//! `user/id`: users, with an index by login.

use bytes::Bytes;
use skep_placement::ids::RecordId;

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::UserRecord;

state_key!(
    /// The key of a user record.
    UserKey {
        /// The id of the user.
        user: RecordId,
    } in Meta, User holds UserRecord
);

state_key!(
    /// Maps a login to the user id.
    UserByLoginKey {
        /// The user's unique login.
        login: TrailingName,
    } in Meta, UserByLogin holds Bytes
);
