//! Rechecks the caller's rights while a download runs.
//!
//! Invariant: once a check is due, no byte is sent until it has succeeded.

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use skep_metadata::state::object_id;
use skep_metadata::wire::meta::v1::{ContentQuery, Entry, EntryPath, query};
use skep_ports::error_code::Failure;
use skep_ports::transfer_retry::TransferRetry;
use skep_ports::{BodyError, ByteStream};

use crate::auth::rights::{Authorized, PreviewContent};
use crate::metrics;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::paths::place::Place;

/// Wraps the bytes of `file` in a stream that fails once the caller may no longer read them.
pub(in crate::service) fn with_rights_checks(
    bytes: ByteStream,
    service: Service,
    proof: Authorized<PreviewContent, Place>,
    file: &Entry,
    context: RequestContext,
) -> ByteStream {
    let object = file.object_id;
    let file = file.entry.clone();
    let download = CheckedDownload { bytes, service, proof, file, object, context, is_due: false };
    Box::pin(stream::try_unfold(Box::new(download), CheckedDownload::next))
}

struct CheckedDownload {
    bytes: ByteStream,
    service: Service,
    proof: Authorized<PreviewContent, Place>,
    file: Bytes,
    /// The id of the version if it is in a versioned bucket.
    object: Option<u64>,
    context: RequestContext,
    /// True from a renewal of the proof until the file has been checked against it.
    is_due: bool,
}

impl CheckedDownload {
    async fn next(mut self: Box<Self>) -> Result<Option<(Bytes, Box<Self>)>, BodyError> {
        let Some(piece) = self.bytes.next().await.transpose()? else { return Ok(None) };
        if self.service.is_renewal_due(&self.proof).unwrap_or(true)
            && let Err(failure) = Box::pin(self.check()).await
        {
            tracing::info!(
                request_id = %self.context.request_id,
                code = failure.code.name(),
                "aborted a download that could not be reauthorized"
            );
            let detail = "read access was revoked or could not be checked".to_owned();
            return Err(BodyError::after(&Failure { detail, ..failure }));
        }
        metrics::sent(u64::try_from(piece.len()).unwrap_or(u64::MAX));
        Ok(Some((piece, self)))
    }

    async fn check(&mut self) -> Result<(), Failure> {
        let mut retry = TransferRetry::default();
        while let Err(failure) = self.try_check().await {
            retry.wait_after(failure).await?;
        }
        self.is_due = false;
        Ok(())
    }

    async fn try_check(&mut self) -> Result<(), Failure> {
        self.is_due |= self.service.renew_if_due(&mut self.proof, &self.context).await?;
        if !self.is_due || self.proof.reach().is_none() {
            return Ok(());
        }
        // The file may have been renamed, so only its Raft group can tell whether the caller's
        // rights still cover it.
        let (place, at) = (self.proof.subject(), self.proof.subject().instant());
        let by_id = EntryPath::new(self.file.clone(), Vec::new());
        let by_key = Some(place.entry());
        let path = if at == 0 { Some(by_id) } else { by_key.clone() };
        let checked = self.ask(ContentQuery { path, at, ..ContentQuery::default() }).await;
        // In a versioned bucket, the version outlives its file.
        let Some(id) = self.object.filter(|_| checked.is_err()) else { return checked };
        let version = object_id::to_version(id).0.to_vec().into();
        self.ask(ContentQuery { path: by_key, version, ..ContentQuery::default() }).await
    }

    async fn ask(&mut self, wanted: ContentQuery) -> Result<(), Failure> {
        let question = query::What::Content(ContentQuery { chunks_max: 1, ..wanted });
        self.service.ask(&mut self.proof, question, &self.context.continued()).await.map(drop)
    }
}
