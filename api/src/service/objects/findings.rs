//! Finds the buckets that the status mentions: policies without effect, retentions without a limit,
//! and folders that take space although their workspace is gone.

use std::cmp::Reverse;
use std::time::Duration;

use futures_util::future::join_all;
use skep_metadata::state::rights::Facts;
use skep_metadata::system_view::SystemView;
use skep_ports::{BucketFindings, Warning, WarningKind};
use skep_raft::handle::Metadata;
use tokio::time::{Instant, timeout_at};

use super::buckets::DATASOURCE;
use super::folders::{self, BucketFolder};
use super::holds::DAYS_MAX;
use super::public;

/// The most lines of one kind.
const SHOWN_MAX: usize = 20;

/// Examines all buckets. It skips a part that is silent for `wait`, as the status reports that.
///
/// Public: only administrators and the operator get the status.
pub async fn bucket_findings(
    metadata: &Metadata,
    view: &SystemView,
    wait: Duration,
) -> BucketFindings {
    let mut closed = Vec::new();
    let mut unlimited = Vec::new();
    for bucket in view.admin_workspaces().unwrap_or_default() {
        let name = &bucket.slug;
        if bucket.public_reading.is_some()
            && matches!(public::is_upheld(view, &Facts::default(), &bucket), Ok(false))
        {
            closed.push(Warning::public_bucket_closed(name).text);
        }
        if bucket.is_locked && !bucket.attributes.contains_key(DAYS_MAX) {
            unlimited.push(format!(
                "any writer can make objects in the bucket {name} undeletable for 100 years: set \
                 a lower limit with its attribute {DAYS_MAX}"
            ));
        }
    }
    let left = left_behind(metadata, view, Instant::now() + wait).await;
    let warnings =
        Warning::join(capped(closed), std::iter::repeat(WarningKind::PublicBucketClosed));
    BucketFindings { warnings, advice: [capped(unlimited), capped(left)].concat() }
}

/// Describes the folders without a workspace, the largest first.
async fn left_behind(metadata: &Metadata, view: &SystemView, deadline: Instant) -> Vec<String> {
    let mut asked = Vec::new();
    for part in folders::parts(view).unwrap_or_default() {
        asked.push(timeout_at(deadline, folders::in_part(metadata, part, 0, deadline)));
    }
    let answers = join_all(asked).await;
    let mut left: Vec<BucketFolder> = answers.into_iter().flatten().flatten().flatten().collect();
    left.retain(|it| it.bytes != 0 && view.is_root(it.part, it.entry) == Ok(false));
    left.sort_by_key(|it| Reverse(it.bytes));
    let line = |BucketFolder { bucket, name, bytes, .. }: BucketFolder| {
        format!(
            "the deleted bucket {bucket} still holds {bytes} bytes: to reach or delete them, run \
             `skep workspace create NAME --datasource {DATASOURCE} --folder {name}`"
        )
    };
    left.into_iter().map(line).collect()
}

fn capped(mut lines: Vec<String>) -> Vec<String> {
    let more = lines.len().saturating_sub(SHOWN_MAX);
    lines.truncate(SHOWN_MAX);
    if let Some(last) = lines.last_mut().filter(|_| more > 0) {
        *last = format!("{last} (likewise for {more} more buckets)");
    }
    lines
}
