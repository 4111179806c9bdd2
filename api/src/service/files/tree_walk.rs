//! Reads everything below a folder page by page, with the caller's rights.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{Entry, EntryPath, WalkEntry, WalkQuery, answer, query};
use skep_ports::error_code::Failure;

use super::tree::absent_or_fault;
use crate::app::Caller;
use crate::auth::rights::{Action, Authorized, ReadTree};
use crate::service::paths::place::Place;

/// A walk at the instant of its place, or else of its first page. Parents come before their
/// members.
pub(crate) struct TreeWalk<A = ReadTree> {
    proof: Authorized<A, Place>,
    /// The path of the last entry that was read, or `None` at the end.
    after: Option<Vec<String>>,
    /// The id of the folder and the stamp of its members, once they are known.
    pinned: Option<(Bytes, u64)>,
    /// The most entries in a page, or 0 for as many as a query returns.
    limit: u32,
    /// True if a file was left out that the caller may see, but not download.
    has_withheld: bool,
}

/// Public: a walk holds the proof with which it was begun.
impl<A: Action> TreeWalk<A> {
    pub(crate) fn new(proof: Authorized<A, Place>) -> Self {
        Self { proof, after: Some(Vec::new()), pinned: None, limit: 0, has_withheld: false }
    }

    /// Begins after a path below the folder, which need not exist.
    pub(crate) fn resumed(proof: Authorized<A, Place>, after: Vec<String>, limit: u32) -> Self {
        Self { after: Some(after), limit, ..Self::new(proof) }
    }

    /// Begins a walk of the members that `folder` had at a stamp that this request has read.
    pub(crate) fn pinned(proof: Authorized<A, Place>, folder: &Entry, stamp: u64) -> Self {
        Self { pinned: Some((folder.entry.clone(), stamp)), ..Self::new(proof) }
    }

    pub(crate) fn has_more(&self) -> bool {
        self.after.is_some()
    }

    /// Returns the walked place if a file was left out that the caller may not download.
    pub(crate) fn withheld_in(&self) -> Option<&Place> {
        self.has_withheld.then(|| self.proof.subject())
    }

    pub(crate) fn into_proof(self) -> Authorized<A, Place> {
        self.proof
    }

    /// Returns the next entries, with their paths below the folder.
    pub(crate) async fn next_page(&mut self, caller: &Caller) -> Result<Vec<WalkEntry>, Failure> {
        let Some(after) = self.after.take() else { return Ok(Vec::new()) };
        let (service, place) = (caller.service(), self.proof.subject());
        place.refuse_top_level()?;
        let (path, members_at) =
            match self.pinned.clone().filter(|_| service.can_pin_members(place)) {
                Some((base, stamp)) => (EntryPath::new(base, Vec::new()), stamp),
                None => (place.entry(), 0),
            };
        let (path, at) = (Some(path), place.instant());
        let walk = query::What::Walk(WalkQuery {
            path,
            after,
            at,
            members_at,
            limit: self.limit,
            ..WalkQuery::default()
        });
        let context = caller.context().continued();
        let answer = service.query_creating_home(&mut self.proof, walk, &context).await?;
        match answer.what {
            Some(answer::What::Walk(page)) => {
                if self.pinned.is_none() {
                    let first = page.entries.first().and_then(|first| first.entry.as_ref());
                    self.pinned = first.map(|member| (member.parent.clone(), answer.stamp));
                }
                self.has_withheld |= page.has_withheld;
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
