//! Ties an upload to the entries that its path named when it began.
//!
//! Restrictions belong to entries, and a path can name others by the time that the body is stored.
//!
//! Invariant: an upload is committed only below the deepest folder that was on its path, and a
//! restricted file that was at its path is the only file that it may write.

use futures_util::{StreamExt, stream};
use serde::{Deserialize, Serialize};
use skep_metadata::state::{lineage, rights};
use skep_metadata::wire::meta::v1::{Absence, Entry, Precondition};
use skep_placement::ids::EntryId;

use crate::error_code::Failure;
use crate::limits;
use crate::ports::ByteStream;
use crate::request::context::RequestContext;
use crate::service::paths::place::Place;
use crate::service::{Service, id_bytes};

/// The entries that an upload found when it began. A resumable upload stores them as JSON.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(in crate::service) struct UploadPin {
    /// The id of the deepest folder on the path.
    pub(in crate::service) folder: Option<[u8; 16]>,
    /// The id of the file that the upload is to overwrite.
    pub(in crate::service) file: Option<[u8; 16]>,
}

impl UploadPin {
    /// Builds the pin from the result of a stat of the place.
    pub(in crate::service) fn of(place: &Place, found: &Result<Entry, Absence>) -> Self {
        let id = |bytes: &[u8]| bytes.try_into().ok();
        match found {
            // A shared file is addressed by its id, wherever it moves.
            _ if place.is_workspace_root() => Self::default(),
            Ok(entry) => Self {
                folder: id(&entry.parent),
                // A visitor never overwrites.
                file: id(&entry.entry).filter(|_| place.workspace().link.is_none()),
            },
            Err(absence) => Self { folder: id(&absence.folder), file: None },
        }
    }
}

impl Service {
    /// Moves a pin up to the deepest restricted folder, if there is one. An implicit folder may
    /// vanish with another key at any time, and that must not fail the upload.
    pub(super) async fn loosened(
        &self,
        pin: UploadPin,
        place: &Place,
        context: &RequestContext,
    ) -> Result<UploadPin, Failure> {
        let restricted = rights::restrictions(&self.metadata().system_stale())?.entries;
        let Some(deepest) = pin.folder.filter(|_| !restricted.is_empty()).map(EntryId) else {
            return Ok(UploadPin { folder: None, ..pin });
        };
        let (_, above) =
            self.locate(place.datasource(), deepest, context).await?.unwrap_or_default();
        let mut folders = above.into_iter().chain([deepest]).map(|folder| folder.0);
        let folder = folders.rfind(|id| restricted.iter().any(|it| lineage::are_related(it, id)));
        Ok(UploadPin { folder, ..pin })
    }

    /// Adds a pin to the condition of a commit. An unrestricted file is not pinned, so the upload
    /// still succeeds if somebody deletes or replaces that file.
    pub(in crate::service) fn pinned(
        &self,
        pin: UploadPin,
        mut condition: Option<Precondition>,
    ) -> Result<Option<Precondition>, Failure> {
        if let Some(folder) = pin.folder {
            condition.get_or_insert_default().within.push(id_bytes(folder));
        }
        let Some(file) = pin.file else { return Ok(condition) };
        // This view is at least as recent as the one that authorized the request.
        let restrictions = rights::restrictions(&self.metadata().system_stale())?;
        // Any file may have got a note that a policy tests.
        if !restrictions.namespaces.is_empty()
            || restrictions.entries.iter().any(|named| lineage::are_related(named, &file))
        {
            condition.get_or_insert_default().entry = id_bytes(file);
        }
        Ok(condition)
    }
}

/// Returns true if a body of `length` bytes ends within [`limits::PROMPT_BODY_WAIT`]. Such an
/// upload needs no pin. Whatever is read here is put back into `body`.
pub(in crate::service) async fn arrives_promptly(body: &mut ByteStream, length: u64) -> bool {
    let mut rest = std::mem::replace(body, Box::pin(stream::empty())).fuse();
    let mut pieces = Vec::new();
    let reading = async {
        let mut received = 0;
        while let Some(piece) = rest.next().await {
            // An error counts as too many bytes. The write reports both.
            let bytes = piece.as_ref().map_or(usize::MAX, |bytes| bytes.len().max(1));
            received = u64::try_from(bytes).unwrap_or(u64::MAX).saturating_add(received);
            pieces.push(piece);
            // An empty piece counts as one byte, and an empty body may consist of one.
            if received > length.max(1) {
                return false;
            }
        }
        true
    };
    let has_ended = tokio::time::timeout(limits::PROMPT_BODY_WAIT, reading).await;
    *body = Box::pin(stream::iter(pieces).chain(rest));
    has_ended.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures_util::{StreamExt, TryStreamExt, stream};

    use super::arrives_promptly;
    use crate::ports::ByteStream;

    #[tokio::test]
    async fn only_a_complete_body_is_prompt_and_no_byte_is_lost() {
        let pieces = || stream::iter(["ab", "c"].map(|piece| Ok(Bytes::from(piece))));
        for (length, is_prompt) in [(3, true), (1, false)] {
            let mut body: ByteStream = Box::pin(pieces());
            assert_eq!(arrives_promptly(&mut body, length).await, is_prompt);
            assert_eq!(body.try_collect::<Vec<_>>().await.expect("no error").concat(), b"abc");
        }
        let mut empty: ByteStream = Box::pin(stream::iter([Ok(Bytes::new())]));
        assert!(arrives_promptly(&mut empty, 0).await);
        let mut stalled: ByteStream = Box::pin(pieces().chain(stream::pending()));
        assert!(!arrives_promptly(&mut stalled, 4).await);
    }
}
