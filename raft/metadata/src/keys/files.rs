//! The keys of the tree as it is now: entries, locks, notes, quotas and chat.

pub(super) mod by_id;
pub(super) mod charged;
pub(super) mod chat;
pub(super) mod current;
pub(super) mod entry_meta;
pub(super) mod lineage;
pub(super) mod lock;
pub(super) mod meta_value;
pub(super) mod namespace;
pub(super) mod note_index;
pub(super) mod note_user;
pub(super) mod office;
pub(super) mod sums;
pub(super) mod user_note;
