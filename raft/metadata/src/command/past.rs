//! The commands for the past: versions, history, recycle bins and restores.

pub(super) mod carried_origin;
pub(super) mod carried_version;
pub(super) mod flag_bins;
pub(super) mod history;
pub(super) mod policy;
pub(super) mod prune;
pub(super) mod purge;
pub(super) mod recycle;
pub(super) mod return_entry;
pub(super) mod version;
pub(super) mod webhook;
