//! Refuses the save of a stale form, which could bring back rights that were revoked meanwhile.
//!
//! A record's `Revision` is the stamp of its last change. The command that saves the record must
//! compare that same stamp, so that no change fits between this check and the write.

use crate::error_code::{ErrorCode, Failure};

/// Checks the revision that a client has sent back, if any. `changed_at` is 0 for a missing record.
pub(crate) fn check_revision(sent: &str, changed_at: u64) -> Result<(), Failure> {
    if sent.is_empty() || sent.parse() == Ok(changed_at) {
        return Ok(());
    }
    let why = "Revision: this was changed or deleted after you read it; reload it and try again";
    Err(Failure::new(ErrorCode::PreconditionFailed, why))
}
