//! The bounds of S3. Those that Amazon documents have Amazon's values.

use std::time::Duration;

/// The maximum number of key pairs whose signing key a node remembers.
pub const S3_SIGNING_KEYS: usize = 1_024;
/// The maximum length of the scope of a remembered signing key.
pub const S3_SCOPE_BYTES: usize = 128;

/// The longest time for which a presigned URL is valid.
pub const S3_URL_LIFETIME: Duration = Duration::from_secs(7 * 24 * 3_600);
/// The most by which the clock of a client that signs may be wrong.
pub const S3_CLOCK_SKEW: Duration = Duration::from_secs(15 * 60);
/// The maximum length of the key in the path of a signed request.
pub(crate) const S3_PATH_KEY_BYTES: usize = 1_024;
/// The maximum number of bytes before the file of a form, and after it.
pub(crate) const S3_FORM_FIELDS_BYTES: usize = 20 * 1024;
/// The maximum size of an XML body.
pub const S3_XML_BYTES: usize = 4 * 1024 * 1024;
/// The maximum number of elements, comments and CDATA sections for each key or part that an XML
/// body may have.
pub(crate) const S3_XML_NODES_PER_ITEM: usize = 12;
/// The maximum depth of the elements in an XML body.
pub(crate) const S3_XML_DEPTH: usize = 8;
/// The maximum number of attributes and namespace declarations of one XML element.
pub(crate) const S3_XML_ATTRIBUTES: usize = 8;
/// The maximum number of keys, versions, uploads or parts in a page, and of keys in one deletion.
pub const S3_PAGE_KEYS: usize = 1_000;
/// The number of keys of one request that are deleted at once.
pub const S3_DELETIONS_AT_ONCE: usize = 32;
/// The maximum size of the names and values of an object's user metadata.
pub const S3_METADATA_BYTES: usize = 2 * 1024;
/// The maximum size of an object's content headers.
pub const S3_HEADERS_BYTES: usize = 8 * 1024;
/// The maximum number of tags on an object.
pub const S3_TAGS: usize = 10;
/// The maximum number of tags on a bucket.
pub(crate) const S3_BUCKET_TAGS: usize = 50;
/// The maximum length of a tag's key.
pub const S3_TAG_KEY_CHARACTERS: usize = 128;
/// The maximum length of a tag's value.
pub const S3_TAG_VALUE_CHARACTERS: usize = 256;
/// The minimum size of each part of an upload but the last.
pub const S3_PART_BYTES_MIN: u64 = 5 * 1024 * 1024;
/// The maximum length of a line between the chunks of a body, and of its whole trailer.
pub const S3_CHUNK_LINE_BYTES: usize = 1024;
/// The maximum size of a bucket's policy.
pub(crate) const S3_POLICY_BYTES: usize = 20 * 1024;
/// The maximum number of keys and prefixes in a bucket's policy.
pub(crate) const S3_POLICY_PATTERNS: usize = 200;
