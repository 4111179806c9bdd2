//! The parts of a comparison that only a restore at level 1 needs. It cannot undelete, so it
//! recreates entries. From level 2 on, `query::restore` plans restores.

mod moves;
mod receivers;
mod spare;
pub(super) mod steps;
