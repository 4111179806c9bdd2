//! The keys of S3 buckets: objects, multipart uploads, holds and expiry.

pub(super) mod bucket;
pub(super) mod hold;
pub(super) mod multipart;
