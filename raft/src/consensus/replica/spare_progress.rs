//! The facts that a replica's tasks exchange about the spare copy of its state.

use std::sync::atomic::{AtomicBool, AtomicU64};

/// The progress of a sole voter's spare.
#[derive(Debug, Default)]
pub(crate) struct SpareProgress {
    /// The last index in the current spare, or 0 if none is known.
    pub(crate) index: AtomicU64,
    /// The index up to which the log would be purged if a spare covered it.
    pub(crate) wanted_index: AtomicU64,
    /// Set while the spare waits to be read again.
    pub(crate) needs_check: AtomicBool,
    /// Set while no device takes a spare.
    pub(crate) has_failed: AtomicBool,
}
