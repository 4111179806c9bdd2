//! The commands for the tree as it is now: entries, moves, saves, locks, notes and chat.

pub(super) mod activity;
pub(super) mod adopt;
pub(super) mod batch;
pub(super) mod chat;
pub(super) mod copy_entry;
pub(super) mod delete_entry;
pub(super) mod editor_save;
pub(super) mod folder;
pub(super) mod freeze;
pub(super) mod level1;
pub(super) mod lock;
pub(super) mod move_entry;
pub(super) mod namespace;
pub(super) mod new_id;
pub(super) mod note;
pub(super) mod note_index;
pub(super) mod office;
pub(super) mod overwrite;
pub(super) mod put_file;
pub(super) mod save;
pub(super) mod visitor_file;
