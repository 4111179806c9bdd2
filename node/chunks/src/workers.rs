//! A node's background workers. Each runs until it is cancelled and is joined at shutdown.

pub mod backlog;
pub(crate) mod calls;
pub mod collect;
pub mod damage;
pub mod due_steps;
pub mod exposure;
pub mod index_check;
pub mod loss;
pub mod placement;
pub mod repair;
pub mod scan;
pub mod scrub;
mod silence;
mod surplus;
pub mod sweep;

/// The failpoints before and after the copying of shards, in the order of a move.
pub const FAILPOINTS: &[&str] =
    &["move-before-placement", "move-scan-begun", "move-scanned", "move-before-free", "move-freed"];
mod totals_cache;
