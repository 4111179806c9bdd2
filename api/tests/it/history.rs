//! Tests of versions, recycle bins and past instants.

mod past;
mod past_copies;
mod pruning;
mod recycle;
pub(crate) mod restore;
mod versions;
