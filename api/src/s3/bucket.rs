//! The operations on a bucket: its settings and its listings.

pub(super) mod bucket_tags;
pub(super) mod buckets;
pub(super) mod encryption;
pub(super) mod fixed_settings;
pub(super) mod lifecycle;
pub(super) mod list;
pub(super) mod policy;
pub(super) mod versioning;
pub(super) mod versions;
