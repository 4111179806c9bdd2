//! The metrics on which the alerts in `deploy/monitoring` rest.
//!
//! Invariant: a scrape reads only this node's memory and replicas. It needs no quorum, and waits
//! for no other node and no device.

pub(crate) mod groups;
pub(crate) mod listener;
pub(crate) mod names;
mod process;
pub(crate) mod reported_status;

use std::sync::Arc;
use std::time::Duration;

use metrics::{counter, gauge};
use metrics_exporter_prometheus::PrometheusBuilder;
use skep_chunks::chunk_io::metrics::{DAMAGED_SHARDS, SCRUBBED_SHARDS, WRONG_CHUNKS};
use skep_chunks::measurements::DeviceSizes;
use skep_cluster::status::StatusSource;
use skep_cluster::status::backup::is_scheduled;
use skep_cluster::tls::api::ServedCertificate;
use skep_devices::device_store::metrics::RECORDS_CORRUPT;
use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::cluster_view::DeviceState;
use skep_ports::{Readiness, WarningKind};
use skep_raft::metrics as raft_names;
use skep_raft::wire::raft::v1::ReplicaStatus;
use time::OffsetDateTime;

use crate::telemetry::{Metrics, number};
use groups::LocalGroups;
use reported_status::ReportedStatus;

/// Answers scrapes.
#[derive(Debug)]
pub(crate) struct MetricsSource {
    pub(crate) recorded: Metrics,
    pub(crate) https: Option<Arc<ServedCertificate>>,
    pub(crate) scrub_period: Duration,
    pub(crate) reported: ReportedStatus,
}

impl MetricsSource {
    /// Returns all metrics of the process in Prometheus' text format.
    pub(crate) fn render(&self, status: &StatusSource, readiness: &Readiness) -> String {
        if status.metadata.is_removed() {
            return render_removed();
        }
        let groups = LocalGroups::read(status);
        start_alert_counters(status, &groups.replicas);
        status.metadata.workers().export_metrics();
        // A recorder never forgets a series. With a new one, a removed node or device is gone.
        let recorder = PrometheusBuilder::new().build_recorder();
        metrics::with_local_recorder(&recorder, || {
            names::describe();
            gauge!(names::NODE_READY).set(f64::from(readiness.ready));
            self.record_node(status);
            record_hardware(status);
            record_pools(status);
            groups.record();
            self.reported.record();
        });
        [self.recorded.render(), recorder.handle().render(), process::render()].concat()
    }

    fn record_node(&self, status: &StatusSource) {
        gauge!(names::UPGRADE_UNFINISHED).set(f64::from(status.metadata.level() < Level::NEWEST));
        gauge!(names::DATA_FOLDER_ROOM).set(number(status.metadata.room_bytes()));
        gauge!(names::BACKUP_SCHEDULED).set(f64::from(is_scheduled(&status.metadata)));
        gauge!(names::SCRUB_PERIOD).set(self.scrub_period.as_secs_f64());
        if let Some(end) = self.https.as_ref().and_then(|served| served.ends_at()) {
            gauge!(names::HTTPS_REMAINING).set((end - OffsetDateTime::now_utc()).as_seconds_f64());
        }
    }
}

/// A removed node says only that. Its last view of the cluster would hide every later outage.
fn render_removed() -> String {
    let recorder = PrometheusBuilder::new().build_recorder();
    metrics::with_local_recorder(&recorder, || {
        names::describe();
        gauge!(names::NODE_READY).set(0.0);
        reported_status::record_warning(WarningKind::NodeRemoved);
    });
    recorder.handle().render() + &process::render()
}

fn record_hardware(status: &StatusSource) {
    let (map, alive, usage) = (status.maps.current(), status.health.alive(), status.health.usage());
    for (id, node) in map.nodes.iter().filter(|(_, node)| node.state() != NodeState::Removed) {
        let is_up = *id == status.node || alive.get(id) == Some(&true);
        gauge!(names::MEMBER_UP, "member" => node.name.clone()).set(f64::from(is_up));
    }
    let own = map.view.devices().filter(|device| device.node == status.node);
    for device in own.filter(|device| device.state != DeviceState::Lost) {
        let working = usage.get(&device.id).filter(|_usage| status.health.answers(device.id));
        let id = device.id.to_string();
        gauge!(names::DEVICE_UP, "device" => id.clone()).set(f64::from(working.is_some()));
        if let Some(usage) = working {
            gauge!(names::DEVICE_SIZE, "device" => id.clone()).set(number(usage.total_bytes));
            gauge!(names::DEVICE_ROOM, "device" => id.clone()).set(number(usage.room_bytes()));
            gauge!(names::DEVICE_STORED, "device" => id).set(number(usage.live_bytes));
        }
    }
}

/// Chunks count as unreadable only after their devices' grace period. This shows an outage at once.
fn record_pools(status: &StatusSource) {
    let map = status.maps.current();
    let devices = map.view.devices().map(|device| device.id);
    let silent: Vec<_> = devices.filter(|device| !status.health.answers(*device)).collect();
    let sizes = DeviceSizes::new(&map.view, &status.health.usage());
    for (id, pool) in map.used_pools() {
        let parity = usize::from(pool.scheme.profile.code.parity());
        let is_readable = pool.groups.iter().all(|group| {
            group.acting.iter().filter(|device| silent.contains(device)).count() <= parity
        });
        gauge!(names::POOL_READABLE, "pool" => id.to_string()).set(f64::from(is_readable));
        if let Some(room) = sizes.room(&map.view, pool.scheme) {
            let capacity_bytes = sizes.capacity_bytes(&map.view, pool.scheme);
            gauge!(names::POOL_ROOM, "pool" => id.to_string()).set(number(room.file_bytes));
            gauge!(names::POOL_CAPACITY, "pool" => id.to_string()).set(number(capacity_bytes));
        }
    }
}

/// Creates the counters of damage, because `increase()` overlooks the event that starts a series.
fn start_alert_counters(status: &StatusSource, replicas: &[ReplicaStatus]) {
    for name in [
        raft_names::LOGS_ABANDONED_TOTAL,
        raft_names::LOGS_DAMAGED_TOTAL,
        raft_names::FOLLOWERS_REVERTED_TOTAL,
        DAMAGED_SHARDS,
        WRONG_CHUNKS,
    ] {
        counter!(name).increment(0);
    }
    for result in ["intact", "damaged", "absent", "unread"] {
        counter!(SCRUBBED_SHARDS, "result" => result).increment(0);
    }
    let map = status.maps.current();
    for device in map.view.devices().filter(|device| device.node == status.node) {
        counter!(RECORDS_CORRUPT, "device" => device.id.to_string()).increment(0);
    }
    for replica in replicas {
        for name in [raft_names::REPLICAS_DAMAGED_TOTAL, raft_names::REPLICAS_DIVERGED_TOTAL] {
            counter!(name, "group" => replica.group.to_string()).increment(0);
        }
    }
}
