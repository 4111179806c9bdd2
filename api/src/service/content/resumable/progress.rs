//! The progress of a resumable upload: everything that another gateway needs to continue it.
//!
//! It is stored as JSON in the upload's record, so fields may only be added, with a default.

use bytes::Bytes;
use ring::digest::{Context, SHA256, digest};
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::Precondition;
use skep_placement::chunk::PartHasher;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::limits;
use crate::service::content::upload_pin::UploadPin;

/// The state of a resumable upload after some parts.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct UploadProgress {
    /// The id of the version that the commit creates.
    pub(super) version: [u8; 16],
    /// The size of the whole file in bytes.
    pub(crate) size: u64,
    pub(crate) part_bytes: u32,
    /// The number of stored parts.
    pub(crate) parts: u64,
    /// The SHA-256 of the previous digest followed by the last part's SHA-256. It starts as zeros.
    pub(crate) digest: [u8; 32],
    /// The complete subtrees of the file's BLAKE3 tree.
    subtrees: Vec<[u8; 32]>,
    /// The file's BLAKE3 hash, once all parts are stored.
    pub(super) blake3: Option<[u8; 32]>,
    /// The entries that the path named when the upload was opened.
    #[serde(default)]
    pub(super) pin: UploadPin,
    /// The last name of that path.
    #[serde(default)]
    pub(super) name: String,
    /// The file that a conditional request found at that path when it opened the upload.
    #[serde(default)]
    pub(super) expected: Option<ExpectedFile>,
    /// The modification time that the opening request has sent, in microseconds, or 0.
    #[serde(default)]
    pub(super) mtime: u64,
}

/// The state of a path that an upload may replace.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) enum ExpectedFile {
    Absent,
    WithEtag(String),
}

/// The running hashes of the part that is being received.
pub(super) struct PartHashes {
    blake3: PartHasher,
    sha256: Context,
    bytes_left: usize,
}

impl UploadProgress {
    pub(super) fn new(version: [u8; 16], size: u64, part_bytes: u32) -> Result<Self, Failure> {
        let bad = |why: String| Err(Failure::new(ErrorCode::BadRequest, why));
        if !part_bytes.is_power_of_two() || !limits::UPLOAD_PART_BYTES.contains(&part_bytes) {
            let (least, most) = limits::UPLOAD_PART_BYTES.into_inner();
            return bad(format!("PartBytes: send a power of two from {least} to {most}"));
        }
        if !(1..=limits::UPLOAD_PARTS).contains(&size.div_ceil(part_bytes.into())) {
            return bad(format!("Size: the file must have 1 to {} parts", limits::UPLOAD_PARTS));
        }
        Ok(Self { version, size, part_bytes, ..Self::default() })
    }

    /// Returns the condition for a commit under `name`. That of the opening request still applies,
    /// unless the commit chooses another name or says itself which file it expects.
    pub(super) fn condition(
        &self,
        name: Option<&str>,
        sent: Option<Precondition>,
    ) -> Option<Precondition> {
        let is_replaced =
            |it: &Precondition| it.must_exist || it.must_not_exist || !it.etags_any.is_empty();
        if name != Some(&self.name) || sent.as_ref().is_some_and(is_replaced) {
            return sent;
        }
        let Some(expected) = &self.expected else { return sent };
        let mut condition = sent.unwrap_or_default();
        match expected {
            ExpectedFile::Absent => condition.must_not_exist = true,
            ExpectedFile::WithEtag(etag) => condition.etags_any.push(etag.clone()),
        }
        Some(condition)
    }

    pub(super) fn encode(&self) -> Bytes {
        serde_json::to_vec(self).expect("the progress is serializable").into()
    }

    /// Returns the length of the next part, or 0 if the file is complete.
    pub(super) fn next_part_bytes(&self) -> u64 {
        let part_bytes = u64::from(self.part_bytes);
        self.size.saturating_sub(self.parts * part_bytes).min(part_bytes)
    }

    pub(super) fn begin_part(&self) -> PartHashes {
        PartHashes {
            blake3: PartHasher::new(self.parts, self.part_bytes),
            sha256: Context::new(&SHA256),
            bytes_left: usize::try_from(self.next_part_bytes()).expect("a part fits in memory"),
        }
    }

    pub(super) fn finish_part(&mut self, hashes: &PartHashes) {
        assert_eq!(hashes.bytes_left, 0, "a part must be complete before it is recorded");
        let chained = [self.digest.as_slice(), hashes.sha256.clone().finish().as_ref()].concat();
        self.digest.copy_from_slice(digest(&SHA256, &chained).as_ref());
        self.parts += 1;
        if self.next_part_bytes() == 0 {
            self.blake3 = Some(hashes.blake3.file_hash(&self.subtrees));
        } else {
            hashes.blake3.push_onto(&mut self.subtrees);
        }
    }
}

impl PartHashes {
    /// Hashes the next bytes. Bytes beyond the part are ignored, because its write fails anyway.
    pub(super) fn update(&mut self, bytes: &[u8]) {
        let bytes = &bytes[..bytes.len().min(self.bytes_left)];
        self.bytes_left -= bytes.len();
        self.blake3.update(bytes);
        self.sha256.update(bytes);
    }
}
