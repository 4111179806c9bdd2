//! The two ways in which a command can fail. A rejection changes nothing and is returned to the
//! caller as an outcome. A state error stops the node.

use crate::store::StateError;
use crate::wire::meta::v1::{Rejection, RejectionCode};

/// The reason why a command did not complete.
#[derive(Debug)]
pub(crate) enum Stop {
    /// The command is rejected.
    Refused(Rejection),
    /// The store failed or is corrupt.
    Failed(StateError),
}

impl From<StateError> for Stop {
    fn from(error: StateError) -> Self {
        Stop::Failed(error)
    }
}

/// Builds a rejection with a human-readable message.
pub(crate) fn refuse(code: RejectionCode, detail: impl Into<String>) -> Stop {
    refuse_at(code, detail, 0)
}

/// Builds a rejection that points to index `place` of a path or list in the command.
pub(crate) fn refuse_at(code: RejectionCode, detail: impl Into<String>, place: usize) -> Stop {
    let place = u64::try_from(place).unwrap_or(u64::MAX);
    Stop::Refused(Rejection {
        code: code.into(),
        detail: detail.into(),
        place,
        ..Rejection::default()
    })
}

/// Builds a rejection that carries a value which the caller needs in order to retry.
pub(crate) fn refuse_with(code: RejectionCode, detail: impl Into<String>, value: u64) -> Stop {
    Stop::Refused(Rejection {
        code: code.into(),
        detail: detail.into(),
        value,
        ..Rejection::default()
    })
}

/// Builds the rejection for a malformed command.
pub(crate) fn invalid(detail: impl Into<String>) -> Stop {
    refuse(RejectionCode::Invalid, detail)
}

/// Returns a required field, or rejects the command if it is missing.
pub(crate) fn required<'a, T>(part: Option<&'a T>, what: &str) -> Result<&'a T, Stop> {
    part.ok_or_else(|| invalid(format!("the command has no {what}")))
}

/// Parses an id in a command, or rejects the command if its length is wrong.
pub(crate) fn id<'a, T: TryFrom<&'a [u8]>>(bytes: &'a [u8], what: &str) -> Result<T, Stop> {
    T::try_from(bytes).map_err(|_wrong_length| {
        invalid(format!("the {what} has an invalid length of {} bytes", bytes.len()))
    })
}

/// Rejects a text field that is too long or contains NUL.
pub(crate) fn text(text: &str, what: &str, bytes_max: usize) -> Result<(), Stop> {
    if text.len() > bytes_max {
        return Err(invalid(format!("the {what} has {} bytes, more than {bytes_max}", text.len())));
    }
    if text.contains('\0') {
        return Err(invalid(format!("the {what} contains a NUL character")));
    }
    Ok(())
}
