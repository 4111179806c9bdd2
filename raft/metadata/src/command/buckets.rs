//! The commands for S3 buckets: objects, multipart uploads, holds and expiry.

pub(super) mod expiry;
pub(super) mod hold;
pub(super) mod key;
pub(super) mod multipart;
pub(super) mod object;
pub(super) mod root_rules;
