//! The keys of stored bytes: uploads, chunks, their collection and their repair.

pub(super) mod abandoned;
pub(super) mod chunk;
pub(super) mod condemned;
pub(super) mod content;
pub(super) mod delete;
pub(super) mod inline;
pub(super) mod manifest;
pub(super) mod pin;
pub(super) mod repair;
pub(super) mod scanning;
pub(super) mod scrub;
pub(super) mod surplus;
pub(super) mod upload_expiry;
