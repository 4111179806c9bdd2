//! Lets an upload of 4 to 128 KiB wait for its check, its shards and its rights at the same time.
//!
//! Invariant: the commit still follows all three, and the rights are still confirmed after the last
//! byte. A refusal drops the write, which deletes its shards.

use std::task::Poll;

use futures_util::future::try_join;
use futures_util::{FutureExt, StreamExt, stream};
use skep_metadata::state::rights;
use skep_placement::ids::GroupId;
use skep_placement::limits::WHOLE_COPY_LENGTH_BYTES_MAX;
use skep_ports::error_code::Failure;
use skep_ports::{ByteStream, ContentWriteRequest};
use tokio::time::Instant;

use super::extras::PutExtras;
use super::{INLINE_LENGTH_BYTES_MAX, PutRequest, StoredBody, write_request};
use crate::auth::rights::{Authorized, WriteContent};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::paths::place::Place;

fn is_short(length: u64) -> bool {
    length > INLINE_LENGTH_BYTES_MAX && length <= WHOLE_COPY_LENGTH_BYTES_MAX as u64
}

/// Returns true for a short upload, unless its client wants it checked before it sends the body.
pub(super) fn applies(request: &PutRequest, context: &RequestContext) -> bool {
    request.expected_length.is_some_and(is_short) && !context.awaits_continue
}

/// Stores a body while its upload is checked.
pub(super) async fn store(
    service: &Service,
    proof: &mut Authorized<WriteContent, Place>,
    request: &PutRequest,
    extras: &PutExtras,
    body: ByteStream,
    context: &RequestContext,
) -> Result<StoredBody, Failure> {
    let begun = Instant::now();
    let place = proof.subject().clone();
    let body = service.arriving.limit(proof.quotas(), body);
    let writing = service.write_body(&place, write_request(proof, request, extras, context), body);
    let checking = async {
        let (pin, _growth) = service.check_before_body(proof, request, context).await?;
        if extras.implicit_parents { service.loosened(pin, &place, context).await } else { Ok(pin) }
    };
    // The check begins first, while the request still has its read ids. Its error takes precedence.
    let (pin, written) = try_join(checking, writing.map(Ok)).await?;
    Ok(StoredBody { pin, written: written?, begun })
}

/// Makes the end of a short body request the read ids that its commit needs.
pub(super) fn reading_ahead(
    service: &Service,
    writing: &ContentWriteRequest,
    body: ByteStream,
) -> ByteStream {
    if !writing.expected_length.is_some_and(is_short) {
        return body;
    }
    let service = service.clone();
    let group = GroupId::from(writing.datasource);
    Box::pin(body.chain(stream::poll_fn(move |_context| {
        let metadata = service.metadata();
        // The commit then asks whether the upload takes the place of a restricted file.
        if rights::has_restricted_entries(&metadata.system_stale()) == Ok(true) {
            metadata.read_ahead(group);
        }
        metadata.read_ahead(GroupId::SYSTEM);
        Poll::Ready(None)
    })))
}
