//! Queries entries on behalf of a caller. All such queries go through this module.
//!
//! Invariant: every answer is filtered by the caller's *reach* (the rights in each folder), and
//! that reach is at least as recent as the data in the answer.

mod past_use;

use std::pin::pin;

use futures_util::FutureExt;
use skep_admission::out_of_line;
use skep_metadata::state::rights;
use skep_metadata::wire::meta::v1::{Answer, Query, answer, query};
use skep_placement::ids::GroupId;
use skep_ports::error_code::Failure;
use tokio::time::Instant;

use self::past_use::PastUse;
use super::Service;
use crate::auth::rights::{Action, Authorized, Subject};
use crate::request::context::RequestContext;
use crate::request::read_ids;
use crate::service::files::tree::{StatRequest, absent_or_fault};
use crate::service::paths::place::Place;

/// A function that builds a query about a place. Few queries are repeated, so this saves a copy.
pub(crate) type PlaceQuestion<'a> = &'a (dyn Fn(&Place) -> query::What + Sync);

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
        self.query_with(proof, &|_place| what.clone(), context).await
    }

    /// Like [`Service::query`], for a query that is built when it is needed.
    pub(crate) async fn query_with<A: Action>(
        &self,
        proof: &mut Authorized<A, Place>,
        question: PlaceQuestion<'_>,
        context: &RequestContext,
    ) -> Result<Answer, Failure> {
        let work = pin!(async {
            proof.subject().refuse_top_level()?;
            proof.refuse_moving()?;
            let deadline = context.deadline();
            loop {
                let answer = self.query_once(proof, question, deadline).await?;
                if answer.rights_index <= proof.index() {
                    return Ok(answer);
                }
                let used = proof.reach().cloned();
                Box::pin(proof.renew_in_place(self.metadata(), self.now_micros(), deadline))
                    .await?;
                proof.refuse_moving()?;
                if proof.reach() == used.as_ref() {
                    return Ok(answer);
                }
            }
        });
        out_of_line::pinned(work).await
    }

    async fn query_once<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        question: PlaceQuestion<'_>,
        deadline: Instant,
    ) -> Result<Answer, Failure> {
        let place = proof.subject();
        let what = question(place);
        let past = PastUse::of(&what, place);
        if past != PastUse::Certain {
            let answer = self.query_at(place, proof.query(what), deadline).await?;
            if !past.is_in(&answer, place) {
                return Ok(answer);
            }
        }
        self.query_with_past(proof, question, deadline).boxed().await
    }

    /// Asks with all of the caller's workspaces, until those rights are as recent as the answer.
    async fn query_with_past<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        question: PlaceQuestion<'_>,
        deadline: Instant,
    ) -> Result<Answer, Failure> {
        loop {
            let view = self.metadata().system(deadline).await?;
            let mut query = proof.query(question(proof.subject()));
            query.reach = proof.with_past(&view, query.reach.take())?;
            let answer = self.query_at(proof.subject(), query, deadline).await?;
            if answer.rights_index <= view.index()? {
                return Ok(answer);
            }
            read_ids::forget();
        }
    }

    async fn query_at(
        &self,
        place: &Place,
        query: Query,
        deadline: Instant,
    ) -> Result<Answer, Failure> {
        if place.is_above_spaces() {
            return self.query_parts(place, query, deadline).boxed().await;
        }
        Ok(self.metadata().query(place.group(), query, deadline).await?)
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
        let is_due = self.is_renewal_due(proof)?;
        if is_due {
            let deadline = context.continued().deadline();
            proof.renew_in_place(self.metadata(), self.now_micros(), deadline).await?;
        }
        Ok(is_due)
    }

    /// Returns true if [`Service::renew_if_due`] would renew the proof.
    pub(crate) fn is_renewal_due<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
    ) -> Result<bool, Failure> {
        let applied =
            self.metadata().watch_applied(GroupId::SYSTEM).map_or(0, |index| *index.borrow());
        Ok(proof.is_old()
            || (applied > proof.index()
                && self.metadata().system_stale().rights_revision()? > proof.revision()))
    }
}

#[cfg(test)]
mod tests {
    use super::{Authorized, FutureExt};
    use crate::request::read_ids::tests::{FILES, in_request, is_kept, later};
    use crate::service::scan_turns::{ScanKind, ScanTurns};

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_wait_for_a_turn_and_a_renewal_of_rights_discard_the_ids() {
        in_request(async |metadata| {
            let turns = ScanTurns::default();
            metadata.read_ahead(FILES);
            let _first = turns.wait(ScanKind::Search).await.unwrap();
            assert!(is_kept(FILES));
            assert!(turns.wait(ScanKind::Search).now_or_never().is_none());
            assert!(!is_kept(FILES));

            let mut proof = Authorized::operator(&metadata.system_stale()).unwrap();
            metadata.read_ahead(FILES);
            proof.renew_in_place(metadata, 0, later()).await.unwrap();
            assert!(!is_kept(FILES));
        })
        .await;
    }
}
