//! The runs in a bucket that becomes public, versioned, locked or expiring.
//!
//! A key is a stack of versions rather than a document that moves, so these runs have their own
//! steps and oracle. They share the world, the snapshots and the checks of the past with the rest.

pub(super) mod generator;
mod oracle;
pub(super) mod player;
mod requests;
pub(super) mod steps;
