//! Compare-and-set for records that gateways read, modify and write back: users, workspaces,
//! policies and namespaces.
//!
//! Invariant: a write succeeds only if the record is unchanged since it was read. Concurrent
//! updates therefore never overwrite each other or resurrect a deleted record. `changed_at` serves
//! as the revision, because no two commands have the same stamp.
//!
//! Commands that update individual fields need no comparison. Jobs use their lease number instead.

use std::fmt::Display;

use crate::state::rejection::{Stop, refuse};
use crate::wire::meta::v1::RejectionCode;

/// Rejects a write if the record has changed since it was read.
///
/// `changed_at` comes from the stored record. `changed_at_was` is the value that the gateway read,
/// or 0 if the record did not exist.
pub(super) fn check(
    what: impl Display,
    changed_at: Option<u64>,
    changed_at_was: u64,
) -> Result<(), Stop> {
    match changed_at {
        None if changed_at_was == 0 => Ok(()),
        Some(changed_at) if changed_at == changed_at_was => Ok(()),
        Some(_) if changed_at_was == 0 => {
            Err(refuse(RejectionCode::AlreadyExists, format!("a {what} already exists")))
        }
        Some(_) | None => {
            Err(refuse(RejectionCode::Stale, format!("the {what} has changed since it was read")))
        }
    }
}
