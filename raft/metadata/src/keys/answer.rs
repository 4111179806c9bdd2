//! `answer/session/number`: outcomes, retained until the session's owner acknowledges them.

use super::state_key;
use crate::wire::meta::v1::{AnswerPage, Outcome};

state_key!(
    /// The key of a retained outcome.
    AnswerKey {
        /// The id of the session.
        session: u64,
        /// The command's sequence number in the session.
        number: u64,
    } in Meta, Answer holds Outcome
);

state_key!(
    /// The key of the retained outcomes of consecutive commands.
    AnswerPageKey {
        /// The id of the session.
        session: u64,
        /// The commands' sequence numbers, divided by the size of a page.
        page: u64,
    } in Meta, AnswerPage holds AnswerPage
);
