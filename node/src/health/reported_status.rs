//! Exports the verdict of `skep status --check`, so that the alerts need not repeat its rules.
//!
//! A status asks every node, so only a few nodes collect one, and only while they are scraped.
//! They are chosen by pings, which need no quorum.
//!
//! Invariant: a scrape never waits for a collection. It gets the last one, and asks for the next.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metrics::gauge;
use skep_chunks::clock::System;
use skep_cluster::status::StatusSource;
use skep_cluster::status::verdict::StatusVerdict;
use skep_placement::ids::NodeId;
use skep_ports::tolerance::{FailureMargin, ZoneMargin};
use skep_ports::{ClusterStatus, WarningKind, WarningSeverity};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::names;

/// The number of nodes that report, among those that reach each other.
const REPORTERS: usize = 3;
/// The shortest time between two collections on one node.
const PAUSE: Duration = Duration::from_secs(10);
const COLLECTION_TIMEOUT: Duration = Duration::from_secs(30);
/// The age at which a status is withheld. Prometheus allows this much time between two scrapes.
const AGE_MAX: Duration = Duration::from_secs(300);

/// The last status that this node has collected for its scrapers. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReportedStatus {
    latest: watch::Sender<Option<StatusSummary>>,
    scraped: Arc<Notify>,
}

#[derive(Debug)]
struct StatusSummary {
    collected_at: Instant,
    warnings: Vec<WarningKind>,
    can_fail: FailureMargin,
    zone_can_fail: Option<ZoneMargin>,
}

impl ReportedStatus {
    /// Collects a status after each scrape, until `stop` is cancelled.
    pub(crate) async fn run(self, source: StatusSource, stop: CancellationToken) {
        let work = async {
            loop {
                self.scraped.notified().await;
                let status = if is_reporter(source.node, &source.health.alive()) {
                    timeout(COLLECTION_TIMEOUT, Box::pin(source.gather())).await.ok()
                } else {
                    None
                };
                self.latest.send_replace(status.map(StatusSummary::of));
                sleep(PAUSE).await;
            }
        };
        stop.run_until_cancelled(work).await;
    }

    pub(super) fn record(&self) {
        self.scraped.notify_one();
        let latest = self.latest.borrow();
        if let Some(summary) = latest.as_ref().filter(|it| it.collected_at.elapsed() < AGE_MAX) {
            summary.record();
        }
    }
}

pub(super) fn record_warning(kind: WarningKind) {
    let severity = match kind.severity() {
        WarningSeverity::Remark => "remark",
        WarningSeverity::Fault => "warning",
        WarningSeverity::Critical => "critical",
    };
    gauge!(names::STATUS_WARNINGS, "kind" => kind.name(), "severity" => severity).increment(1.0);
}

fn is_reporter(own: NodeId, alive: &BTreeMap<NodeId, bool>) -> bool {
    alive.range(..own).filter(|(_node, is_alive)| **is_alive).count() < REPORTERS
}

impl StatusSummary {
    fn of(status: ClusterStatus) -> Self {
        let verdict =
            StatusVerdict::of(&serde_json::json!(status), System.now_micros() / 1_000_000);
        let listed = status.warnings.iter();
        let remarks = listed.filter(|it| it.kind.severity() == WarningSeverity::Remark);
        Self {
            collected_at: Instant::now(),
            warnings: verdict.faults().into_iter().chain(remarks).map(|it| it.kind).collect(),
            can_fail: status.can_fail,
            zone_can_fail: status.zone_can_fail,
        }
    }

    fn record(&self) {
        gauge!(names::STATUS_AGE).set(self.collected_at.elapsed().as_secs_f64());
        self.warnings.iter().copied().for_each(record_warning);
        if let Some(zone) = self.zone_can_fail {
            gauge!(names::STATUS_CAN_FAIL, "domain" => "zone").set(f64::from(zone.now));
        }
        let FailureMargin { domain, now, .. } = &self.can_fail;
        let count = now.and_then(|count| u32::try_from(count).ok()).map_or(-1.0, f64::from);
        gauge!(names::STATUS_CAN_FAIL, "domain" => domain.clone()).set(count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_of_a_hundred_nodes_report_whichever_are_down() {
        for first in [1, 2, 60] {
            let alive: BTreeMap<_, _> = (1..=100).map(|id| (NodeId(id), id >= first)).collect();
            let found: Vec<_> =
                (first..=100).filter(|id| is_reporter(NodeId(*id), &alive)).collect();
            assert_eq!(found, [first, first + 1, first + 2]);
        }
        assert!(is_reporter(NodeId(100), &BTreeMap::new()), "a node that is alone reports");
    }
}
