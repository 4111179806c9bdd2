//! A replica's background work. [`upkeep`] compacts the log and schedules the leader's sweeps.

mod ceilings;
mod collecting;
mod compaction;
mod due_rows;
pub(crate) mod expiring;
mod note_index;
mod pruning;
mod sweep_step;
pub(crate) mod upkeep;
