//! The rules for the past: versions, history, recycle bins and the change feed.

pub(crate) mod bin_role;
mod credential;
pub(crate) mod deletion;
pub(crate) mod feed;
pub(crate) mod hidden_version;
pub(crate) mod history;
pub(crate) mod last_place;
mod places;
pub(crate) mod rule;
pub(crate) mod stays;
pub(crate) mod version_number;
pub(crate) mod version_window;
