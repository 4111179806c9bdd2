//! Charges the messages that wait for a socket's client to its account.
//!
//! Invariant: a task converts everything that it has read into [`UnsentMessage`]s before it waits
//! for the client. If they do not fit, the socket is closed.

use serde::Serialize;
use skep_admission::budget::BudgetPermit;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::App;
use crate::request::account;

/// A message as JSON, which is charged until it is dropped.
pub(super) struct UnsentMessage {
    pub(super) text: String,
    _permit: BudgetPermit<RecordId>,
}

impl UnsentMessage {
    pub(super) fn new(app: &App, message: &impl Serialize) -> Result<Self, Failure> {
        let text = serde_json::to_string(message).expect("the message is serializable");
        let bytes = size_of::<Self>() + text.capacity();
        let permit = app.socket_messages().try_take(&account::id(), bytes).ok_or_else(|| {
            let why = "your account's sockets have too many unread messages; connect again";
            Failure::new(ErrorCode::LimitReached, why)
        })?;
        Ok(Self { text, _permit: permit })
    }
}
