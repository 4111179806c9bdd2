//! Checks that a job has staged everything before it links its copy. A move copies only the entries
//! that its user may see, but removes the whole source, so entries that are hidden from the user
//! could be lost.
//!
//! These checks also read entries that are hidden from the user. Their error reveals nothing about
//! those entries.

use skep_metadata::wire::meta::v1::{DiffQuery, Entry, EntryPath, Query, StatQuery, answer, query};

use super::StagedCopy;
use crate::error_code::{ErrorCode, Failure};
use crate::service::jobs::position::JobPosition;
use crate::service::paths::place::Place;

impl StagedCopy<'_> {
    /// Fails unless the staged folder has as many files, folders and bytes as its source.
    pub(super) async fn check_totals(&self, position: &JobPosition) -> Result<(), Failure> {
        let (from, to) = (self.endpoints.source.subject(), self.endpoints.target.subject());
        let source = self.stat_unrestricted(from, self.source_root.clone()).await?;
        let source = source.ok_or_else(incomplete)?;
        // If the source has changed again, the totals cannot be compared. Skipping the check is
        // safe, because a changed source cannot be removed until the copy has caught up.
        if position.source_etag.as_ref() != Some(&source.etag) {
            return Ok(());
        }
        let copy = self.stat_unrestricted(to, self.built_path(&[])).await?;
        let totals = |entry: Entry| entry.sums.map(|sums| (sums.files, sums.folders, sums.bytes));
        if copy.and_then(totals) == totals(source) { Ok(()) } else { Err(incomplete()) }
    }

    /// Fails unless a copy's staged folder has all entries that the job has counted. The job's
    /// position is kept in another group, so it can outlive them, for example in a recovery.
    pub(super) async fn check_staged_count(&self, position: &JobPosition) -> Result<(), Failure> {
        let target = self.endpoints.target.subject();
        let copy = self.stat_unrestricted(target, self.built_path(&[])).await?;
        let sums = copy.and_then(|copy| copy.sums);
        // A folder that is gone has been linked by an earlier owner of the job, or fails to link.
        if sums.is_none_or(|sums| sums.files + sums.folders >= position.built) {
            return Ok(());
        }
        let why = "a part of the unfinished copy was lost, so nothing was copied; copy it again";
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Fails if the source has more differences than the `seen` ones that were visible to the user.
    /// Comparing totals is not enough, because they would not show a new version of the same size.
    pub(super) async fn check_differences(
        &self,
        question: DiffQuery,
        seen: u64,
    ) -> Result<(), Failure> {
        if self.endpoints.source.reach().is_none() {
            return Ok(());
        }
        let question = query::What::Diff(DiffQuery { limit: 1, ..question });
        match self.ask_unrestricted(self.endpoints.source.subject(), question).await? {
            Some(answer::What::Diff(page)) if page.total == seen => Ok(()),
            _ => Err(incomplete()),
        }
    }

    /// Returns the entry that the copy would replace.
    pub(super) async fn stat_target(&self) -> Result<Option<Entry>, Failure> {
        let place = self.endpoints.target.subject();
        self.stat_unrestricted(place, place.entry()).await
    }

    pub(super) async fn stat_unrestricted(
        &self,
        place: &Place,
        path: EntryPath,
    ) -> Result<Option<Entry>, Failure> {
        let question = query::What::Stat(StatQuery { path: Some(path), ..StatQuery::default() });
        match self.ask_unrestricted(place, question).await? {
            Some(answer::What::Entry(entry)) => Ok(Some(entry)),
            _ => Ok(None),
        }
    }

    pub(super) async fn ask_unrestricted(
        &self,
        place: &Place,
        what: query::What,
    ) -> Result<Option<answer::What>, Failure> {
        let question = Query { what: Some(what), reach: None };
        let deadline = self.running.context().deadline();
        Ok(self.running.service().metadata().query(place.group(), question, deadline).await?.what)
    }
}

fn incomplete() -> Failure {
    Failure::new(ErrorCode::Conflict, "not everything in it could be copied, so it was not moved")
}
