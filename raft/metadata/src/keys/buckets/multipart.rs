//! `multipart/owner/id`: open multipart uploads, with their parts and an index for expiry.

use skep_placement::ids::{ContentId, RecordId, Stamp};

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::{MultipartRecord, PartList, PartRecord};

state_key!(
    /// The key of an open upload.
    MultipartKey {
        /// The only user who can use the upload.
        owner: RecordId,
        /// The id of the upload.
        upload: RecordId,
    } in Data, Multipart holds MultipartRecord
);

state_key!(
    /// The key of a part of an open upload.
    MultipartPartKey {
        /// The owner of the upload.
        owner: RecordId,
        /// The id of the upload.
        upload: RecordId,
        /// The name of the part.
        name: TrailingName,
    } in Data, MultipartPart holds PartRecord
);

state_key!(
    /// Indexes an open upload by expiry. The value is empty.
    MultipartExpiryKey {
        /// The stamp at which the upload expires.
        expires_at: Stamp,
        /// The owner of the upload.
        owner: RecordId,
        /// The id of the upload.
        upload: RecordId,
    } in Data, MultipartExpiry holds ()
);

state_key!(
    /// The key of the sizes and checksums of the parts from which a content was joined.
    ContentPartsKey {
        /// The id of the content.
        content: ContentId,
    } in Data, ContentParts holds PartList
);

impl MultipartKey {
    pub(crate) fn part(&self, name: &str) -> MultipartPartKey {
        let name = TrailingName(name.to_owned());
        MultipartPartKey { owner: self.owner, upload: self.upload, name }
    }

    pub(crate) fn expiry(&self, record: &MultipartRecord) -> MultipartExpiryKey {
        let expires_at = Stamp(record.expires_at);
        MultipartExpiryKey { expires_at, owner: self.owner, upload: self.upload }
    }
}
