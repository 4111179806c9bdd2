//! The rules for stored bytes: uploads, chunks, their collection and their repair.

pub(crate) mod chunk;
pub(crate) mod content;
pub(crate) mod manifest;
pub(crate) mod new_instances;
pub(crate) mod repair_queue;
pub(crate) mod verdict;
