//! Stops a copy that cannot fit into its target's quota before the bytes are stored.
//!
//! The hidden folder lies outside every workspace, so the group would check the quota only when the
//! finished copy is linked at its target. By then the copy would take up disk space until its
//! history expires.

use skep_metadata::wire::meta::v1::{Entry, WalkEntry};
use skep_ports::error_code::Failure;

use super::StagedCopy;
use crate::service::content::quota::Growth;
use crate::service::files::tree::is_folder;

/// The size of the entries that this run of the job has staged or is about to stage. It is a lower
/// bound on the size of the copy, because a resumed job counts from zero.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PlannedSize {
    bytes: u64,
    entries: u64,
}

impl PlannedSize {
    /// Counts an entry without its members.
    pub(super) fn count(&mut self, entry: &Entry) {
        self.entries += 1;
        if !is_folder(entry) {
            self.bytes = self.bytes.saturating_add(entry.size);
        }
    }

    pub(super) fn count_page(&mut self, page: &[WalkEntry]) {
        for entry in page.iter().filter_map(|walked| walked.entry.as_ref()) {
            self.count(entry);
        }
    }
}

impl StagedCopy<'_> {
    /// Fails if the planned entries exceed a quota of the target.
    pub(super) async fn check_room(&self) -> Result<(), Failure> {
        let target = &self.endpoints.target;
        if target.quotas().is_empty() {
            return Ok(());
        }
        let PlannedSize { bytes, entries } = self.planned;
        let mut growth = Growth { bytes: Some(bytes), replaced: 0, entries };
        // A replaced entry still counts in the recycle bin, unless it only gets a new version.
        let merges = !is_folder(self.source);
        let is_freed =
            |there: &Entry| !target.subject().has_recycle_bin() || (merges && !is_folder(there));
        if let Some(replaced) = self.stat_target().await?.filter(is_freed) {
            let sums = replaced.sums.unwrap_or_default();
            growth.replaced = replaced.size.max(sums.bytes);
            growth.entries = entries.saturating_sub(1 + sums.files + sums.folders);
        }
        let context = self.running.context();
        self.running.service().refuse_over_folder_quota(target, growth, &context).await
    }
}
