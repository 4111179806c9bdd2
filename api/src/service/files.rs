//! The use cases on today's files and folders, apart from their contents.

pub mod batch;
pub(crate) mod batch_memory;
pub(crate) mod bookmarks;
mod heirs;
pub mod listing;
pub mod locks;
pub(crate) mod merge;
pub mod metadata;
pub(crate) mod page_hints;
mod pinned_moves;
pub mod properties;
pub(super) mod restrictions;
pub(crate) mod saves;
pub(crate) mod search;
pub(crate) mod subtree;
pub mod transfer;
pub mod tree;
pub(crate) mod tree_walk;
pub(crate) mod usage;
