//! Refuses the save of a stale form, which could bring back rights that were revoked meanwhile.
//!
//! A record's `Revision` is the stamp of its last change. The command that saves the record must
//! compare that same stamp, so that no change fits between this check and the write.
//!
//! Clients written for Cells may drop that field. Their saves are judged by what they would do.

use serde_json::Value;
use skep_metadata::state::saved_form::SavedForm;
use skep_metadata::system_view::SystemView;
use skep_ports::error_code::{ErrorCode, Failure};

/// Checks the revision that a client has sent back, if any. `changed_at` is 0 for a missing record.
pub(crate) fn check_revision(sent: &str, changed_at: u64) -> Result<(), Failure> {
    if sent.is_empty() || sent.parse() == Ok(changed_at) {
        return Ok(());
    }
    let why = "Revision: this was changed or deleted after you read it; reload it and try again";
    Err(Failure::new(ErrorCode::PreconditionFailed, why))
}

/// Checks the save of `sent` over `stored`. Without a revision, it may bring back a right that was
/// revoked within the last day only if it changes nothing else.
pub(crate) fn check_save(
    view: &SystemView,
    now_micros: u64,
    revision: &str,
    (stored, sent): (SavedForm, SavedForm),
) -> Result<(), Failure> {
    if !revision.is_empty() || !sent.looks_stale(&stored, view, now_micros.max(view.stamp()?))? {
        return Ok(());
    }
    let why = "this would also bring back a right that was revoked recently; reload it and try \
               again, send its Revision, or give that right in a save of its own";
    Err(Failure::new(ErrorCode::Conflict, why))
}

/// Reads a fixed field, which clients send in any type. What names no value is empty.
pub(crate) fn fixed_text(sent: &Value) -> String {
    match sent {
        Value::String(text) => text.trim().to_owned(),
        Value::Number(_) | Value::Bool(true) => sent.to_string(),
        Value::Null | Value::Bool(false) | Value::Array(_) | Value::Object(_) => String::new(),
    }
}

/// Refuses a field that a save cannot change, unless it is empty or has the stored value.
pub(crate) fn check_fixed(
    field: &str,
    (stored, sent): (&str, &str),
    advice: &str,
) -> Result<(), Failure> {
    if sent.is_empty() || sent == stored {
        return Ok(());
    }
    Err(Failure::new(
        ErrorCode::BadRequest,
        format!("{field}: this call cannot change it; {advice}"),
    ))
}
