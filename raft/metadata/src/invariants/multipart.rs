//! Checks multipart uploads: their counts, their expiry, and that no row outlives its owner.

use std::collections::BTreeMap;

use skep_placement::ids::ContentId;

use super::{InvariantChecker, count};
use crate::keys::{
    ContentKey, ContentPartsKey, MultipartExpiryKey, MultipartKey, MultipartPartKey,
};
use crate::state::buckets::multipart;
use crate::state::read;
use crate::store::StateError;

impl InvariantChecker<'_> {
    /// Checks the uploads, and returns the references that their parts hold on contents.
    pub(super) fn multipart_uploads(&mut self) -> Result<BTreeMap<ContentId, u64>, StateError> {
        let mut references: BTreeMap<ContentId, u64> = BTreeMap::new();
        let (mut uploads, mut owned) = (0, 0);
        for (key, upload) in self.all::<MultipartKey>()? {
            let parts = multipart::parts(self.state, &key)?;
            let found = (count(parts.len()), parts.iter().map(|part| part.size).sum::<u64>());
            let expires = read::get(self.state, &key.expiry(&upload))?.is_some();
            self.ensure(expires && found == (upload.parts, upload.bytes), || {
                format!("upload {} never expires or miscounts its parts {found:?}", key.upload)
            });
            (uploads, owned) = (uploads + 1, owned + parts.len());
            for part in parts.iter().filter(|part| part.content != 0) {
                *references.entry(ContentId(part.content)).or_default() += 1;
            }
        }
        let rows = (self.all::<MultipartExpiryKey>()?.len(), self.all::<MultipartPartKey>()?.len());
        self.ensure(rows == (uploads, owned), || {
            format!("{uploads} uploads have {owned} parts, but their rows number {rows:?}")
        });
        for (ContentPartsKey { content }, _) in self.all::<ContentPartsKey>()? {
            let record = read::get(self.state, &ContentKey { content })?;
            self.ensure(record.is_some_and(|record| record.joined), || {
                format!("the list of parts has outlived content {content}")
            });
        }
        Ok(references)
    }
}
