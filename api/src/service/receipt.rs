//! Looks up what an earlier attempt of a request has done under the same `Idempotency-Key`.
//!
//! A group replays a repeated command by itself. But a request that checks or plans something first
//! would stumble over the effect of its own first attempt, so it asks for the receipt before that.

use futures_util::TryStreamExt;
use skep_metadata::wire::meta::v1::{Done, Query, answer, query};
use skep_placement::chunk::FileHasher;
use skep_placement::ids::GroupId;
use skep_ports::ByteStream;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{Service, required};
use crate::auth::rights::{Action, Authorized, Subject, WriteContent};
use crate::request::context::{IdempotentRequest, RequestContext};
use crate::service::content::PutResult;
use crate::service::paths::place::Place;
use crate::service::people::identity::record_id;

/// The stored result of a request that has taken one command.
pub(crate) struct Receipt {
    done: Done,
    request: bytes::Bytes,
    sent: IdempotentRequest,
}

impl Service {
    /// Returns the caller's receipt in a group, or `None` if the request has no key or a new one.
    pub(crate) async fn receipt<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        group: GroupId,
        context: &RequestContext,
    ) -> Result<Option<Receipt>, Failure> {
        let Some(sent) = context.repeatable.as_deref().cloned() else { return Ok(None) };
        let key = sent.stored_key(record_id(&proof.actor().user));
        let question = Query { what: Some(query::What::Receipt(key)), reach: None };
        let found = Box::pin(self.metadata().query(group, question, context.deadline())).await?;
        let Some(answer::What::Receipt(record)) = found.what else { return Ok(None) };
        let done = record.result(found.stamp.max(self.now_micros()))?;
        Ok(done.map(|done| Receipt { done, request: record.request, sent }))
    }

    /// Returns the result of an earlier attempt of an upload. If there was one, `body` is compared
    /// with it, and is not stored again.
    pub(super) async fn earlier_upload(
        &self,
        proof: &Authorized<WriteContent, Place>,
        body: &mut ByteStream,
        context: &RequestContext,
    ) -> Result<Option<PutResult>, Failure> {
        // The stored result has the file's real name, which a visitor must not learn.
        let receipt = self.receipt(proof, proof.subject().group(), context).await?;
        let Some(receipt) = receipt.filter(|_| !proof.who().identity().link) else {
            return Ok(None);
        };
        let mut hasher = Box::new(FileHasher::new());
        while let Some(piece) = body.try_next().await? {
            hasher.update(&piece);
        }
        let done = receipt.of_content(&hasher.hash())?;
        Ok(Some(PutResult { entry: required(done.entry, "entry")?, created: done.created }))
    }

    /// Returns the result of an earlier attempt of a request that uploads nothing.
    pub(crate) async fn earlier_result<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        group: GroupId,
        context: &RequestContext,
    ) -> Result<Option<Done>, Failure> {
        self.receipt(proof, group, context)
            .await?
            .map(|receipt| receipt.of_content(&[]))
            .transpose()
    }
}

/// Public: a receipt belongs to the caller who has looked it up.
impl Receipt {
    /// Returns the result without comparing the requests, for a key that the server has derived.
    pub(crate) fn into_result(self) -> Done {
        self.done
    }

    fn of_content(self, blake3: &[u8]) -> Result<Done, Failure> {
        if self.request == self.sent.stored_request(blake3) {
            return Ok(self.done);
        }
        let why = "this Idempotency-Key was sent with another request within the last day; use a \
                   new key for each request";
        Err(Failure::new(ErrorCode::KeyReused, why))
    }
}
