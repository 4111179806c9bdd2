//! The commands for workspaces and the files in them.

pub(super) mod purge;
pub(super) mod restore;
pub(super) mod undo;
pub(super) mod unreadable;
pub(super) mod workspace;
