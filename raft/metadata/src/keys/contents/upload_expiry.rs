//! `upload-expiry/stamp/content`: open uploads, ordered by lease expiry.

use skep_placement::ids::{ContentId, Stamp};

use crate::keys::state_key;

state_key!(
    /// Indexes an open upload by expiry. The value is empty.
    UploadExpiryKey {
        /// The stamp at which the lease expires.
        expires_at: Stamp,
        /// The id of the upload.
        content: ContentId,
    } in Data, UploadExpiry holds ()
);
