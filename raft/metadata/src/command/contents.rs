//! The commands for stored bytes: uploads, chunks, their collection and their repair.

pub(super) mod abandoned;
pub(super) mod collect;
pub(super) mod repair;
pub(super) mod scan;
pub(super) mod scrub;
pub(super) mod surplus;
pub(super) mod upload;
pub(super) mod verdict;
