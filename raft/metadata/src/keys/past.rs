//! The keys of the past: versions, history, recycle bins and the change feed.

pub(super) mod change;
pub(super) mod folder_name;
pub(super) mod gone;
pub(super) mod hidden;
pub(super) mod history;
pub(super) mod policy;
pub(super) mod prune_due;
pub(super) mod reap;
pub(super) mod recycled;
pub(super) mod time_gaps;
pub(super) mod version;
pub(super) mod webhook;
