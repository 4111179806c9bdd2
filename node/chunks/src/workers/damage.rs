//! Forwards damage reports from reads and devices to the datasource's group, which queues a repair.
//!
//! If a report is lost, the next read repeats it. Identical reports are rate-limited.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{GroupId, InstanceId};
use skep_raft::handle::Metadata;
use skep_raft::workers::WorkerName;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::chunk_io::{Damage, instance_record};

/// The minimum interval between identical reports.
const REPORT_AGAIN_AFTER: Duration = Duration::from_secs(60);
/// The maximum number of recent reports to remember.
const REMEMBERED_MAX: usize = 4_096;
/// Deadline of a report.
const DEADLINE: Duration = Duration::from_secs(4);

/// Forwards incoming reports until `stop` is cancelled.
pub async fn report(
    metadata: Metadata,
    mut damages: mpsc::Receiver<Damage>,
    stop: CancellationToken,
) {
    let mut reported: BTreeMap<(InstanceId, u32, Option<u64>), Instant> = BTreeMap::new();
    let worker = metadata.worker(WorkerName::Damage);
    loop {
        worker.set_queue(damages.len() as u64);
        let damage = tokio::select! {
            () = stop.cancelled() => return,
            damage = damages.recv() => match damage {
                Some(damage) => damage,
                None => return,
            },
        };
        let now = Instant::now();
        reported.retain(|_, at| now.duration_since(*at) < REPORT_AGAIN_AFTER);
        if reported.len() >= REMEMBERED_MAX
            || reported.contains_key(&(damage.instance, damage.missing, damage.revision))
        {
            continue;
        }
        reported.insert((damage.instance, damage.missing, damage.revision), now);
        let report = meta::ReportDamage {
            chunk: Some(instance_record(damage.chunk.0)),
            instance: Some(instance_record(damage.instance)),
            missing: damage.missing,
            revision: damage.revision,
        };
        let content =
            meta::ContentCommand { what: Some(meta::content_command::What::ReportDamage(report)) };
        let command = meta::Command {
            what: Some(meta::command::What::Content(content)),
            ..meta::Command::default()
        };
        if stop.run_until_cancelled(worker.admit(1)).await.is_none() {
            return;
        }
        let deadline = tokio::time::Instant::now() + DEADLINE;
        if let Err(error) =
            metadata.propose(GroupId::from(damage.datasource), command, deadline).await
        {
            tracing::warn!(
                instance = %damage.instance,
                %error,
                "failed to report damage; the next read will retry"
            );
            worker.failed(error);
        } else {
            worker.done(1);
        }
    }
}
