//! The calls about files and folders: their entries, contents, notes and past.

pub(crate) mod batch;
pub(crate) mod bulk;
pub(crate) mod changes;
pub(crate) mod deletion;
pub(crate) mod downloads;
pub(crate) mod entry;
pub(crate) mod indexed_text;
pub(crate) mod listing;
pub(crate) mod locks;
pub(crate) mod namespaces;
pub(crate) mod nodes;
pub(crate) mod search;
pub(crate) mod thumbnail;
pub(crate) mod tree;
pub(crate) mod undo;
pub(crate) mod uploads;
pub(crate) mod user_meta;
pub(crate) mod versions;
