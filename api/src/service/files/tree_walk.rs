//! Reads everything below a folder page by page, with the caller's rights.

use skep_metadata::wire::meta::v1::{WalkEntry, WalkQuery, answer, query};

use super::tree::absent_or_fault;
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree};
use crate::error_code::Failure;
use crate::service::paths::place::Place;

/// A walk at the instant of its place. Parents come before their members.
pub(in crate::service) struct TreeWalk {
    proof: Authorized<ReadTree, Place>,
    /// The path of the last entry that was read, or `None` at the end.
    after: Option<Vec<String>>,
}

impl TreeWalk {
    pub(in crate::service) fn new(proof: Authorized<ReadTree, Place>) -> Self {
        Self { proof, after: Some(Vec::new()) }
    }

    pub(in crate::service) fn has_more(&self) -> bool {
        self.after.is_some()
    }

    /// Returns the next entries, with their paths below the folder.
    pub(in crate::service) async fn next_page(
        &mut self,
        caller: &Caller,
    ) -> Result<Vec<WalkEntry>, Failure> {
        let Some(after) = self.after.take() else { return Ok(Vec::new()) };
        let place = self.proof.subject();
        place.refuse_top_level()?;
        let (path, at) = (Some(place.entry()), place.instant());
        let walk = query::What::Walk(WalkQuery { path, after, at, ..WalkQuery::default() });
        let context = caller.context().continued();
        match caller.service().query_creating_home(&mut self.proof, walk, &context).await?.what {
            Some(answer::What::Walk(page)) => {
                let last = page.entries.last().filter(|_| page.more);
                self.after = last.map(|last| last.names.clone());
                Ok(page.entries)
            }
            Some(answer::What::Absence(absence)) if absence.horizon == 0 => {
                Err(Failure::not_found(&self.proof.subject().path().to_string()))
            }
            other => Err(absent_or_fault(self.proof.subject(), other)),
        }
    }
}
