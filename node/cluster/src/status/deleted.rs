//! Reports the space that permanently deleted files still take, and the command that frees it.
//!
//! No counter has this size, so it takes a scan of all entries. Each status continues that scan for
//! a moment, and shows the last complete result. Without one, it shows a lower bound.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use indicatif::HumanBytes;
use skep_metadata::state::policy;
use skep_metadata::wire::meta::v1::{self as meta, answer, query};
use skep_placement::ids::GroupId;
use skep_ports::{ClusterStatus, DatasourceStatus, Warning};
use skep_raft::handle::Metadata;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::RESPONSE_TIMEOUT;

/// The time for which one status starts further pages of scans.
const SCAN_TIME: Duration = Duration::from_millis(300);
/// The pause before a scan is repeated, for each page that it has needed beyond the first.
const PAUSE_PER_PAGE: Duration = Duration::from_secs(1);
/// The number of such pauses after even the shortest scan of kept versions.
const KEPT_PAUSES_MIN: u32 = 10;

/// The scans of all datasources, by id.
#[derive(Clone, Debug, Default)]
pub struct DeletedScans(Arc<Mutex<BTreeMap<(u64, ScannedRows), DeletedScan>>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ScannedRows {
    Deleted,
    /// The versions that only a versioned bucket keeps.
    Kept,
}

#[derive(Debug, Default)]
struct DeletedScan {
    /// The sums and the cursor of the scan in progress.
    partial: meta::DeletedPage,
    pages: u32,
    /// The sums of the last complete scan, and the time at which the next may begin.
    complete: Option<(meta::DeletedPage, Instant)>,
}

impl DeletedScans {
    /// Adds the sizes to the datasources that have answered, and the advice to the status.
    pub(super) async fn add_to(&self, status: &mut ClusterStatus, metadata: &Metadata) {
        let until = Instant::now() + SCAN_TIME;
        let mut scans = self.0.lock().await;
        for row in &mut status.datasources {
            if row.unlinked_bytes == 0 && row.old_version_bytes == 0 {
                scans.remove(&(row.id, ScannedRows::Deleted));
                continue;
            }
            let scan = scans.entry((row.id, ScannedRows::Deleted)).or_default();
            scan.advance(metadata, row, ScannedRows::Deleted, until).await;
            let found = scan.found();
            (row.deleted_bytes, row.expired_bytes) = (found.bytes, found.expired_bytes);
            row.deleted_at_least = scan.complete.is_none();
            row.old_version_bytes = row.old_version_bytes.saturating_sub(row.expired_bytes);
        }
        // These scans have their own time, so that a long scan of deleted files cannot starve them.
        let until = Instant::now() + SCAN_TIME / 3;
        for row in &mut status.datasources {
            if row.stored_bytes > 0 {
                let scan = scans.entry((row.id, ScannedRows::Kept)).or_default();
                scan.advance(metadata, row, ScannedRows::Kept, until).await;
                row.old_version_bytes = row.old_version_bytes.saturating_add(scan.found().bytes);
            }
        }
        // The advice names datasources, so it needs the sums of their parts.
        super::parts::sum_up(status, &metadata.system_stale());
        advise(status);
        advise_on_buckets(status, metadata);
    }
}

impl DeletedScan {
    fn found(&self) -> &meta::DeletedPage {
        self.complete.as_ref().map_or(&self.partial, |(found, _)| found)
    }

    async fn advance(
        &mut self,
        metadata: &Metadata,
        row: &DatasourceStatus,
        scanned: ScannedRows,
        until: Instant,
    ) {
        if self.complete.as_ref().is_some_and(|(_, due)| Instant::now() < *due) {
            return;
        }
        while Instant::now() < until {
            let after = self.partial.cursor.clone();
            let Some(page) = read_page(metadata, row, scanned, after).await else { return };
            self.partial.bytes += page.bytes;
            self.partial.expired_bytes += page.expired_bytes;
            self.partial.cursor = page.cursor;
            if self.partial.cursor.is_empty() {
                // Most datasources have no kept version, and must leave the time to the others.
                self.pages += if scanned == ScannedRows::Kept { KEPT_PAUSES_MIN } else { 0 };
                let due = Instant::now() + PAUSE_PER_PAGE * std::mem::take(&mut self.pages);
                self.complete = Some((std::mem::take(&mut self.partial), due));
                return;
            }
            self.pages += 1;
        }
    }
}

async fn read_page(
    metadata: &Metadata,
    row: &DatasourceStatus,
    scanned: ScannedRows,
    after: Bytes,
) -> Option<meta::DeletedPage> {
    let kept = scanned == ScannedRows::Kept;
    let what = query::What::Deleted(meta::DeletedQuery { after, deleted_until: u64::MAX, kept });
    let question = meta::Query { what: Some(what), reach: None };
    let deadline = Instant::now() + RESPONSE_TIMEOUT;
    match metadata.query(GroupId(row.id), question, deadline).await.ok()?.what? {
        answer::What::Deleted(page) => Some(page),
        _ => None,
    }
}

fn advise(status: &mut ClusterStatus) {
    let is_partial = status.datasources.iter().any(|row| row.deleted_at_least);
    let size =
        |bytes| format!("{}{}", if is_partial { "at least " } else { "" }, HumanBytes(bytes));
    status.deleted_bytes = status.datasources.iter().map(|row| row.deleted_bytes).sum();
    let is_full = status.devices.iter().any(|device| device.state == "full");
    if status.deleted_bytes > 0 {
        let advice = format!(
            "permanently deleted files take {}; if nobody needs them back, `skep purge` frees them",
            size(status.deleted_bytes)
        );
        if is_full {
            status.warnings.push(Warning::device_full(format!(", and {advice}")));
        } else {
            status.advice.push(advice);
        }
    } else if is_full {
        let advice = ": add a disk, or delete files permanently and run `skep purge`";
        status.warnings.push(Warning::device_full(advice));
    }
    let keep_all = policy::built_in().into_iter().next().unwrap_or_default().name;
    let hoards = |row: &&DatasourceStatus| row.expired_bytes > 0 && row.policy == keep_all;
    for DatasourceStatus { name, expired_bytes, .. } in status.datasources.iter().filter(hoards) {
        status.advice.push(format!(
            "datasource {name} keeps {} of deleted files for ever, although its history has passed \
             them; `skep datasource set {name} --policy keep-until-deleted --yes` frees them",
            size(*expired_bytes)
        ));
    }
}

/// Points out the policy `none` of the buckets, which earlier levels set without being asked.
fn advise_on_buckets(status: &mut ClusterStatus, metadata: &Metadata) {
    let buckets = metadata.system_stale().datasource_by_name("buckets");
    if buckets.ok().flatten().is_some_and(|record| record.current_only) {
        let advice = "datasource buckets keeps overwritten objects for only a day; `skep \
                      datasource set buckets --policy keep-for-history --yes` keeps them as long \
                      as its history";
        status.advice.push(advice.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use skep_ports::DeviceStatus;

    use super::{ClusterStatus, advise};

    #[test]
    fn a_full_device_is_a_warning_even_if_nothing_was_deleted() {
        for (state, warnings) in [("active", 0), ("full", 1)] {
            let devices = vec![DeviceStatus { state: state.into(), ..DeviceStatus::default() }];
            let mut status = ClusterStatus { devices, ..ClusterStatus::default() };
            advise(&mut status);
            assert_eq!(status.warnings.len(), warnings, "{state}");
        }
    }
}
