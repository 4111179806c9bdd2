//! The rules for the tree as it is now: entries, paths, locks and quotas.

pub(crate) mod allowance;
pub(crate) mod closed_name;
pub(crate) mod editor_copy;
pub(crate) mod entry;
pub(crate) mod freed_name;
pub(crate) mod if_header;
pub(crate) mod lock;
pub(crate) mod notice;
pub(crate) mod path;
pub(crate) mod path_past;
pub(crate) mod precondition;
pub(crate) mod predecessor;
pub(crate) mod quota;
pub(crate) mod quota_charge;
pub(crate) mod tree;
