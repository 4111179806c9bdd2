//! `inline/content`: the raw bytes of inline contents, not wrapped in a record.

use bytes::{BufMut, Bytes, BytesMut};
use skep_placement::ids::ContentId;

use crate::keys::{KeyKind, KeyPart};

/// Returns the key of a content's bytes in the `Inline` family.
#[must_use]
pub fn inline(content: ContentId) -> Bytes {
    let mut bytes = BytesMut::with_capacity(9);
    bytes.put_u8(KeyKind::Inline.number());
    content.write(&mut bytes);
    bytes.freeze()
}
