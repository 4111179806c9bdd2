//! Reads many blobs with few requests: one for all that lie close together in a pack.

use bytes::Bytes;
use futures_util::stream::{self, LocalBoxStream};
use futures_util::{StreamExt, TryStreamExt};
use skep_cluster::admin_wire::BackupPage;

use super::{Catalog, decode};
use crate::backup::offsite::errors::OffsiteError;
use crate::backup::offsite::limits::{PAGES_PER_READ, READ_GAP_BYTES_MAX, REQUESTS_MAX};
use crate::backup::offsite::manifest::ManifestPage;
use crate::backup::offsite::pack::{self, PackedBlob};

/// The preferred copy of a blob.
struct LocatedBlob {
    /// The position among the requested blobs.
    index: usize,
    pack: String,
    place: PackedBlob,
}

impl Catalog {
    /// Reads pages in their order.
    pub(in crate::backup::offsite) fn pages<'a>(
        &'a self,
        pages: &'a [ManifestPage],
    ) -> LocalBoxStream<'a, Result<BackupPage, OffsiteError>> {
        let open = |blob: Option<Bytes>| -> Result<BackupPage, OffsiteError> {
            Ok(decode(blob.ok_or(OffsiteError::MissingPage)?)?)
        };
        stream::iter(pages.chunks(PAGES_PER_READ))
            .map(move |pages| self.read_all(pages.iter().map(|page| page.blob.clone()).collect()))
            .buffered(self.target.location.packs_in_flight())
            .map_ok(move |blobs| stream::iter(blobs).map(open))
            .try_flatten()
            .boxed_local()
    }

    /// Returns each blob, or `None` if it has no intact copy.
    pub(super) async fn read_all(
        &self,
        blobs: Vec<Bytes>,
    ) -> Result<Vec<Option<Bytes>>, OffsiteError> {
        let mut located = Vec::new();
        for (index, blob) in blobs.iter().enumerate() {
            let first = self.places(blob)?.into_iter().next();
            located.extend(first.map(|(pack, place)| LocatedBlob { index, pack, place }));
        }
        located.sort_by(|a, b| (&a.pack, a.place.offset).cmp(&(&b.pack, b.place.offset)));
        let spans = located.chunk_by(|blob, next| {
            blob.pack == next.pack
                && next.place.range().start <= blob.place.range().end + READ_GAP_BYTES_MAX
        });
        let reads = stream::iter(spans).map(|span| self.read_span(span)).buffered(REQUESTS_MAX);
        let opened: Vec<Option<Bytes>> = reads.try_concat().await?;
        let mut found = vec![None; blobs.len()];
        for (blob, plain) in located.iter().zip(opened) {
            found[blob.index] = match plain {
                Some(plain) => Some(plain),
                None => self.read(&blob.place.id).await?.map(|(_, other_copy)| other_copy),
            };
        }
        Ok(found)
    }

    /// Reads blobs of one pack, which are sorted by their offsets.
    async fn read_span(&self, span: &[LocatedBlob]) -> Result<Vec<Option<Bytes>>, OffsiteError> {
        let Some((first, last)) = span.first().zip(span.last()) else { return Ok(Vec::new()) };
        let range = first.place.range().start..last.place.range().end;
        let bytes = self.target.get_range(&pack::object_name(&first.pack), range).await?;
        let bytes = bytes.unwrap_or_default();
        let open = |blob: &LocatedBlob| {
            let offset = blob.place.offset - first.place.offset;
            PackedBlob { offset, ..blob.place.clone() }.open(&self.target, &bytes)
        };
        Ok(span.iter().map(open).collect())
    }
}
