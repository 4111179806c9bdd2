//! Checks that a job has staged everything before it links its copy. A move copies only the entries
//! that its user may see, but removes the whole source, so entries that are hidden from the user
//! could be lost.
//!
//! These checks also read entries that are hidden from the user. Their error reveals nothing about
//! those entries.

use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::{Entry, WalkEntry};
use skep_ports::error_code::{ErrorCode, Failure};

use super::StagedCopy;
use crate::service::jobs::position::JobPosition;

impl StagedCopy<'_> {
    /// Fails unless the staged folder has exactly the entries and contents that its source had at
    /// the instant to which it has caught up.
    pub(super) async fn check_equal(&self, position: &JobPosition) -> Result<(), Failure> {
        let mut after = Vec::new();
        loop {
            let source =
                self.source_side().walk(self.source_root.clone(), position.at, &after).await?;
            let copy = self.target_side().walk(self.built_path(&[]), 0, &after).await?;
            let (mut source, mut copy) = source.zip(copy).ok_or_else(incomplete)?;
            let end = source.entries.last().filter(|_| source.more).map(|last| last.names.clone());
            // An empty recycle bin stays behind, so the copy's page can reach further.
            source.entries.retain(|walked| self.carries_bins() || !super::is_bin(walked));
            copy.entries.retain(|walked| end.as_ref().is_none_or(|end| walked.names <= *end));
            if source.entries.len() != copy.entries.len()
                || (copy.more && !source.more)
                || !source.entries.iter().zip(&copy.entries).all(is_successor)
            {
                return Err(incomplete());
            }
            let Some(end) = end else { return Ok(()) };
            after = end;
        }
    }

    /// Fails unless a copy's staged folder has all entries that the job has counted. The job's
    /// position is kept in another group, so it can outlive them, for example in a recovery.
    pub(super) async fn check_staged_count(&self, position: &JobPosition) -> Result<(), Failure> {
        let copy = self.target_side().stat(self.built_path(&[])).await?;
        let sums = copy.and_then(|copy| copy.sums);
        // A folder that is gone has been linked by an earlier owner of the job, or fails to link.
        if sums.is_none_or(|sums| sums.files + sums.folders >= position.built) {
            return Ok(());
        }
        let why = "a part of the unfinished copy was lost, so nothing was copied; copy it again";
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    /// Returns the entry that the copy would replace.
    pub(super) async fn stat_target(&self) -> Result<Option<Entry>, Failure> {
        self.target_side().stat(self.endpoints.target.subject().entry()).await
    }
}

fn is_successor((source, copy): (&WalkEntry, &WalkEntry)) -> bool {
    let (Some(was), Some(is)) = (&source.entry, &copy.entry) else { return false };
    // A move that began at level 1 gives versions new ids.
    let has_content =
        was.version == is.version || (!was.blake3.is_empty() && was.blake3 == is.blake3);
    source.names == copy.names
        && was.kind == is.kind
        && has_content
        && lineage::are_related(&was.entry, &is.entry)
}

fn incomplete() -> Failure {
    Failure::new(ErrorCode::Conflict, "not everything in it could be copied, so it was not moved")
}
