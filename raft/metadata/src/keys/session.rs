//! `session/id`: the sessions of the processes that send commands.

use super::state_key;
use crate::wire::meta::v1::SessionRecord;

state_key!(
    /// The key of a session record.
    SessionKey {
        /// The session id, allocated from a counter of the group.
        session: u64,
    } in Meta, Session holds SessionRecord
);
