//! Queries entries on behalf of a caller. All such queries go through this module.
//!
//! Invariant: every answer is filtered by the caller's *reach* (the rights in each folder), and
//! that reach is at least as recent as the data in the answer.

use futures_util::FutureExt;
use skep_metadata::state::rights;
use skep_metadata::wire::meta::v1::{Answer, answer, query};
use skep_placement::ids::GroupId;

use super::Service;
use crate::auth::rights::{Action, Authorized, Subject};
use crate::error_code::Failure;
use crate::request::context::RequestContext;
use crate::service::files::tree::{StatRequest, absent_or_fault};
use crate::service::paths::place::Place;

impl Service {
    /// Queries the place's datasource. Never writes. If rights have changed between the proof's
    /// authorization and the latest write to the datasource, the proof is renewed, and the query is
    /// repeated if the caller's rights now differ.
    pub(crate) async fn query<A: Action>(
        &self,
        proof: &mut Authorized<A, Place>,
        what: query::What,
        context: &RequestContext,
    ) -> Result<Answer, Failure> {
        proof.subject().refuse_top_level()?;
        let (group, deadline) = (proof.subject().group(), context.deadline());
        let mut early = context.read_ahead.as_ref().and_then(|it| it.take(group, proof.index()));
        let is_lookup = matches!(what, query::What::Stat(_) | query::What::Content(_));
        loop {
            let found = match early.take().filter(|_| is_lookup) {
                Some(read) => Box::pin(read.finish(proof.query(what.clone()), deadline)).await,
                None => None,
            };
            // The request itself may have created a home folder since its early read began.
            let answer = match found.filter(|it| !matches!(it.what, Some(answer::What::Absence(_))))
            {
                _ if proof.subject().is_above_spaces() => {
                    let question = proof.query(what.clone());
                    self.query_parts(proof.subject(), question, deadline).boxed().await?
                }
                Some(answer) => answer,
                None => self.metadata().query(group, proof.query(what.clone()), deadline).await?,
            };
            if answer.rights_index <= proof.index() {
                return Ok(answer);
            }
            let used = proof.reach().cloned();
            proof.renew_in_place(self.metadata(), self.now_micros(), deadline).await?;
            if proof.reach() == used.as_ref() {
                return Ok(answer);
            }
        }
    }

    /// Like [`Service::query`], but fails if the entry is missing or hidden.
    pub(crate) async fn ask<A: Action>(
        &self,
        proof: &mut Authorized<A, Place>,
        what: query::What,
        context: &RequestContext,
    ) -> Result<answer::What, Failure> {
        match self.query(proof, what, context).await?.what {
            absent @ (None | Some(answer::What::Absence(_))) => {
                Err(absent_or_fault(proof.subject(), absent))
            }
            Some(found) => Ok(found),
        }
    }

    /// Returns the caller's rights on the entry at the proof's place, as bits.
    pub(crate) async fn rights_on<A: Action>(
        &self,
        proof: &mut Authorized<A, Place>,
        context: &RequestContext,
    ) -> Result<u32, Failure> {
        let entry = self.stat_if_exists(proof, StatRequest::default(), context).await?;
        let entry = entry.ok_or_else(|| Failure::not_found(&proof.subject().shown()))?;
        if let Some(rights) = entry.rights {
            return Ok(rights);
        }
        let (view, who) = (self.metadata().system(context.deadline()).await?, proof.who());
        Ok(rights::rights_in(&view, who.identity(), who.facts(), proof.subject().workspace())?)
    }

    /// Renews the proof of an open stream if it is old, or if this node has learned of a change of
    /// rights. Returns true if it did.
    pub(crate) async fn renew_if_due<A: Action, S: Subject>(
        &self,
        proof: &mut Authorized<A, S>,
        context: &RequestContext,
    ) -> Result<bool, Failure> {
        let applied =
            self.metadata().watch_applied(GroupId::SYSTEM).map_or(0, |index| *index.borrow());
        let is_due = proof.is_old()
            || (applied > proof.index()
                && self.metadata().system_stale().rights_revision()? > proof.revision());
        if is_due {
            let deadline = context.continued().deadline();
            proof.renew_in_place(self.metadata(), self.now_micros(), deadline).await?;
        }
        Ok(is_due)
    }
}
