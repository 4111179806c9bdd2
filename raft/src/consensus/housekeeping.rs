//! A replica's background work. [`compaction`] shortens the log, and [`upkeep`] schedules the
//! leader's sweeps.

mod ceilings;
mod closed_names;
mod collecting;
pub(crate) mod compaction;
mod due_rows;
pub(crate) mod expiring;
mod note_index;
mod pruning;
pub(crate) mod store_files;
mod sweep_step;
pub(crate) mod upkeep;
