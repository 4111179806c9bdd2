//! Decides which audit lines of reads and refusals are *bulk* lines: those beyond their account's
//! allowance. Bulk lines have their own queues and their own part of the disk, so a flood of them
//! cannot keep the requests of other accounts out of the audit log.

use bytes::Bytes;
use skep_admission::Limit;
use skep_admission::rate::Rate;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::AuditRecord;
use skep_placement::ids::RecordId;

use crate::limits;

/// The holder of one allowance.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LineSource {
    User(RecordId),
    /// All external users of one owner, who could otherwise create more of them.
    ExternalUsersOf(Bytes),
    /// Strangers and the visitors of links.
    Anonymous,
}

impl LineSource {
    pub(super) fn of(line: &AuditRecord, view: &SystemView) -> Self {
        let id = line.actor.as_ref().and_then(|it| RecordId::try_from(it.user.as_ref()).ok());
        match id.and_then(|id| Some((id, view.user(id).ok()??.owner))) {
            Some((id, owner)) if owner.is_empty() => Self::User(id),
            Some((_, owner)) => Self::ExternalUsersOf(Bytes::copy_from_slice(&owner)),
            None => Self::Anonymous,
        }
    }
}

/// Creates the allowances of all sources, in bytes.
pub(super) fn allowances() -> Rate<LineSource> {
    let bytes = limits::AUDIT_ALLOWANCE_BYTES as u64;
    Rate::new(Limit::AuditLines, bytes, limits::AUDIT_ALLOWANCE_WINDOW)
}
