//! Copies and moves items, also between datasources.

pub(super) mod arrival;
mod carried_notes;
pub(super) mod duplicates;
pub(super) mod endpoints;
mod inheritance;
mod move_across;
mod pins;
pub(super) mod remove_source;
pub(super) mod staged_copy;
pub(super) mod switch_over;
pub(super) mod transfer_job;
pub(super) mod work;
