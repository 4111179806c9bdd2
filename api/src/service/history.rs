//! The use cases on the past: versions, the recycle bin, restores and the change feed.

pub(crate) mod bins;
pub mod feed;
pub(crate) mod forecast;
mod misdated;
pub(super) mod new_readers;
mod newest_first;
pub(super) mod past_copy;
pub mod policies;
pub(crate) mod recent_changes;
pub mod recycle;
pub mod restore;
mod stand_in;
pub mod versions;
pub(crate) mod whereabouts;
