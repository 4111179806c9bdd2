//! Tells the other nodes of failed uploads, since a load balancer may send the next request there.
//!
//! Long attempts are reported while they run, so they also count if this node dies. Nothing goes
//! through the log, which may be what has failed, and no request waits for a peer.

use std::time::Duration;

use skep_placement::ids::{NodeId, RecordId};
use skep_ports::peer_requests::{PeerRequest, UploadReport};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{AttemptId, AttemptRecord, AttemptTable, FailedUploads, REMEMBERED_MICROS};
use crate::app::App;

/// The least time between two rounds of reports.
const PAUSE: Duration = Duration::from_millis(20);
/// The time between two searches for long attempts.
const TICK: Duration = Duration::from_millis(250);
/// The age from which a running attempt is reported.
const LONG_MICROS: u64 = 500_000;
/// The time for which rclone may wait for a node that hangs. Its default is five minutes.
const HANG_MICROS: u64 = 600_000_000;
const PEER_WAIT: Duration = Duration::from_secs(2);
const REPORTS_MAX: usize = 1_024;
/// The length of the queue from which strangers' attempts are left out.
const REPORTS_MAX_STRANGERS: usize = 32;

impl App {
    /// Sends this node's reports of failed uploads to its peers, until `stop` is cancelled.
    pub async fn report_failed_uploads(self, stop: CancellationToken) {
        // The pause and the wait bound the number of calls, and a silent peer delays no round.
        let mut calls = JoinSet::new();
        while let Some(reports) = stop.run_until_cancelled(next_reports(&self)).await {
            while calls.try_join_next().is_some() {}
            if reports.is_empty() {
                continue;
            }
            for node in self.service().node().live_nodes().others {
                calls.spawn(send(self.clone(), node, reports.clone()));
            }
        }
        calls.shutdown().await;
    }
}

async fn next_reports(app: &App) -> Vec<UploadReport> {
    let uploads = app.failed_uploads();
    sleep(PAUSE).await;
    let _woken = timeout(TICK, uploads.has_reports.notified()).await;
    uploads.table().take_reports(app.service().now_micros())
}

async fn send(app: App, node: NodeId, reports: Vec<UploadReport>) {
    let call = app.service().node().ask_peer(node, PeerRequest::FailedUploads(reports));
    let _answer = timeout(PEER_WAIT, call).await;
}

impl FailedUploads {
    /// Notes the reports of a peer. Each counts as a failure that has just happened, or that will
    /// happen when its client gives up on a silent peer.
    pub(crate) fn hear(&self, reports: Vec<UploadReport>, now: u64) {
        let mut table = self.table();
        for report in reports {
            let first = AttemptId { path_hash: report.path_hash, number: 0 };
            let mut of_path = table.records.range(first..=AttemptId { number: u64::MAX, ..first });
            let known = of_path.find(|(_, it)| it.tag == report.tag).map(|(id, _)| *id);
            if report.is_settled {
                if let Some(id) = known {
                    table.records.remove(&id);
                }
                continue;
            }
            let id = known.unwrap_or_else(|| table.new_id(report.path_hash, now));
            let may_hang = report.is_running && report.whole_length == 0;
            let record = AttemptRecord {
                tag: report.tag,
                client: report.client,
                user: report.user.map(RecordId),
                whole_length: report.whole_length,
                cause: Some("on another node"),
                began_at: now,
                ended_at: Some(if may_hang { now + HANG_MICROS } else { now }),
                reported_at: Some(now),
            };
            table.records.insert(id, record);
        }
    }
}

impl AttemptTable {
    /// Queues the report that an attempt has failed, or may yet fail.
    pub(super) fn report(&mut self, id: AttemptId, now: u64) {
        let Some(record) = self.records.get_mut(&id) else { return };
        record.reported_at = Some(now);
        let report = report_of(id, record);
        self.queue(report);
    }

    /// Forgets an attempt, on every node that knows of it.
    pub(super) fn settle(&mut self, id: AttemptId) {
        if let Some(record) = self.records.remove(&id).filter(|it| it.reported_at.is_some()) {
            self.queue(UploadReport { is_settled: true, ..report_of(id, &record) });
        }
    }

    fn queue(&mut self, report: UploadReport) {
        let most = if report.user.is_some() { REPORTS_MAX } else { REPORTS_MAX_STRANGERS };
        if self.reports.len() < most {
            self.reports.push(report);
        }
    }

    /// Empties the queue, after adding the long attempts that the peers lack or would soon forget.
    fn take_reports(&mut self, now: u64) -> Vec<UploadReport> {
        let is_due = |record: &AttemptRecord| {
            let due_at = match record.reported_at {
                Some(reported_at) => reported_at + REMEMBERED_MICROS / 6,
                None => record.began_at + LONG_MICROS,
            };
            record.ended_at.is_none() && due_at <= now
        };
        let due = self.records.iter().filter(|(_, it)| is_due(it)).map(|(id, _)| *id);
        let room = REPORTS_MAX.saturating_sub(self.reports.len());
        for id in due.take(room).collect::<Vec<_>>() {
            self.report(id, now);
        }
        std::mem::take(&mut self.reports)
    }
}

fn report_of(id: AttemptId, record: &AttemptRecord) -> UploadReport {
    UploadReport {
        path_hash: id.path_hash,
        tag: record.tag,
        client: record.client,
        user: record.user.map(|user| user.0),
        whole_length: record.whole_length,
        is_running: record.ended_at.is_none(),
        is_settled: false,
    }
}
