//! The rules for S3 buckets: objects, multipart uploads, holds and expiry.

pub(crate) mod expiry;
pub(crate) mod hold;
pub(crate) mod multipart;
pub(crate) mod object;
pub(crate) mod root_rules;
pub(crate) mod versioned_guard;
