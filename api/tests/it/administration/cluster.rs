//! The cluster overview and its estimate of the failures that the cluster survives.

use std::sync::Arc;

use serde_json::{Value, json};
use skep_ports::drain_estimate::DrainEstimate;
use skep_ports::growth::{StorageGrowth, UsageHistory};
use skep_ports::protocols::ProtocolMeters;
use skep_ports::tolerance::Tolerance;
use skep_ports::{
    ClusterStatus, DatasourceStatus, DeviceStatus, GroupStatus, NodeSetup, NodeStatus, PoolStatus,
    TransferStatus, WorkerStatus,
};
use skep_raft::workers::WorkerName;

use crate::harness::{FakePort, Node};

/// Returns six nodes in three zones, with two devices each. Nodes 0 and 3 share a zone.
fn cluster(domain: &str, offline: &[u64]) -> ClusterStatus {
    let node = |id| NodeStatus {
        id,
        zone: format!("z{}", id % 3),
        alive: !offline.contains(&id),
        ..NodeStatus::default()
    };
    let device = |id: u64| DeviceStatus {
        id,
        node: id / 2,
        state: if offline.contains(&(id / 2)) { "silent" } else { "active" }.to_owned(),
        ..DeviceStatus::default()
    };
    let pool = PoolStatus { code: "1+2".into(), domain: domain.into(), ..PoolStatus::default() };
    ClusterStatus {
        nodes: (0..6).map(node).collect(),
        devices: (0..12).map(device).collect(),
        groups: vec![GroupStatus { voters: vec![0, 1, 2], ..GroupStatus::default() }],
        pools: vec![pool],
        datasources: vec![DatasourceStatus::default()],
        ..ClusterStatus::default()
    }
}

#[test]
fn the_growth_is_the_average_of_the_last_month() {
    let mut history = UsageHistory::default();
    let mut at = |hour: u64, bytes| {
        history.record(hour * 3_600, bytes);
        history.growth().map(|StorageGrowth { bytes_per_day, days }| (bytes_per_day, days))
    };
    assert_eq!([at(0, 100), at(23, 200), at(48, 700)], [None, None, Some((300, 2))]);
    assert_eq!(at(32 * 24, 1_000), Some((10, 30)), "older samples are forgotten");
    assert_eq!(at(72, 1), Some((0, 1)), "the clock was set back, and the data has shrunk");
}

#[test]
fn each_affected_failure_domain_counts_once() {
    let now = |domain, offline: &[u64]| Tolerance::of(&cluster(domain, offline)).pools[0].now;
    assert_eq!(now("node", &[]), Some(2));
    assert_eq!(now("zone", &[0, 3]), Some(1));
    assert_eq!(now("node", &[0, 3]), Some(0));
    assert_eq!(now("device", &[0, 3]), None);
    let rebuilt = ClusterStatus { full_redundancy: true, ..cluster("node", &[0]) };
    assert_eq!(Tolerance::of(&rebuilt).pools[0].now, Some(2));
}

#[test]
fn a_whole_zone_may_be_down_if_the_pool_survives_that() {
    for (survives_zone, offline, now) in
        [(true, &[0, 3][..], Some(0)), (false, &[0, 3], None), (true, &[0, 1], None)]
    {
        let mut status = cluster("node", offline);
        status.pools[0] = PoolStatus { code: "2+1".into(), survives_zone, ..PoolStatus::default() };
        assert_eq!(Tolerance::of(&status).pools[0].now, now, "{offline:?}");
    }
}

#[test]
fn pending_repairs_lower_the_tolerance() {
    let tolerance = Tolerance::of(&ClusterStatus { repair_queue: 5, ..cluster("node", &[]) });
    assert_eq!((tolerance.pools[0].now, tolerance.pools[0].healthy), (Some(1), 2));
}

#[test]
fn only_voters_count_towards_the_quorum() {
    let voters = |offline: &[u64]| Tolerance::of(&cluster("node", offline)).voters;
    assert_eq!([voters(&[4, 5]), voters(&[0]), voters(&[0, 1])], [Some(1), Some(0), None]);
}

#[test]
fn a_drain_lasts_as_long_as_the_busiest_leader_needs() {
    let estimate = |leaders: [u64; 2], limit_per_second, bytes| {
        let group = |(id, node)| GroupStatus { id, leader: Some(node), ..GroupStatus::default() };
        let datasource =
            |(id, stored_bytes)| DatasourceStatus { id, stored_bytes, ..Default::default() };
        let worker = WorkerStatus { limit_per_second, ..WorkerStatus::silent(0, WorkerName::Move) };
        let status = ClusterStatus {
            groups: (1..).zip(leaders).map(group).collect(),
            datasources: [(1, 3_000), (2, 1_000)].map(datasource).into(),
            workers: vec![worker],
            ..ClusterStatus::default()
        };
        DrainEstimate::of(&status, bytes).map(|estimate| estimate.seconds)
    };
    assert_eq!(estimate([1, 1], Some(10), 400), Some(Some(40)));
    assert_eq!(estimate([1, 2], Some(10), 400), Some(Some(30)), "two nodes share the work");
    assert_eq!(estimate([1, 2], None, 400), Some(None));
    assert_eq!(estimate([1, 2], Some(10), 0), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_protocol_counts_its_requests_and_only_failures_of_the_server() {
    let port = Arc::new(FakePort::default());
    let node = Node::start_behind(Arc::clone(&port)).await;
    assert_eq!(node.dav("GET", "/dav/common-files/none", &[], "").await.status, 404);
    for group in ["1/1000000", "1/x", "99/0"] {
        let path = format!("/a/skep/cluster/placement/{group}");
        assert_eq!(node.dav("GET", &path, &[], "").await.status, 404, "{group}");
    }
    let counts = || -> Vec<_> {
        let rows = port.protocols.report(1).into_iter();
        rows.map(|row| (row.requests, row.open, row.errors)).collect()
    };
    assert_eq!(counts(), [(3, 0, 0), (1, 0, 0), (0, 0, 0), (0, 0, 0)]);

    node.metadata.close().await;
    assert_eq!(node.dav("GET", "/dav/common-files/none", &[], "").await.status, 503);
    assert_eq!(counts()[1], (2, 0, 1));
    assert!(port.protocols.report(1)[1].last_error.is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_administrators_see_and_change_the_cluster() {
    let node = Node::start().await;
    let (admin, bob) = (node.token().await, node.session_of("bob").await);
    let overview = node.rest(&admin, "GET", "/a/skep/cluster", &Value::Null).await.json();
    assert_eq!(overview["status"]["nodes"][0]["name"], "n1");
    assert_eq!(node.rest(&bob, "GET", "/a/skep/cluster", &Value::Null).await.status, 403);

    let actions = "/a/skep/cluster/actions";
    let join = json!({"action": "create_join_token"});
    assert_eq!(node.rest(&bob, "POST", actions, &join).await.status, 403);
    for bad in [json!({"action": "drain"}), json!({"action": "create_datasource", "nam": "x"})] {
        assert_eq!(node.rest(&admin, "POST", actions, &bad).await.status, 400, "{bad}");
    }
    let misspelt = format!("{actions}?dryrun=true");
    assert_eq!(node.rest(&admin, "POST", &misspelt, &join).await.status, 400);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_overview_of_a_large_cluster_is_small() {
    let mut seed = 1_u64;
    let mut bytes = || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        seed >> 20
    };
    let node = |id| NodeStatus { id, name: format!("storage-{id}"), ..NodeStatus::default() };
    let device = |id: u64| DeviceStatus {
        id,
        node: id / 12,
        label: format!("/srv/skep/disk-{}", id % 12),
        total_bytes: bytes(),
        free_bytes: bytes(),
        live_bytes: bytes(),
        reclaimable_bytes: bytes(),
        allocated_bytes: bytes(),
        shards: bytes(),
        ..DeviceStatus::default()
    };
    let (nodes, devices) = ((0..64).map(node).collect(), (0..64 * 12).map(device).collect());
    let status = Some(ClusterStatus {
        nodes,
        devices,
        protocols: (0..64).flat_map(ProtocolMeters::silent).collect(),
        setups: vec![NodeSetup::default(); 64],
        transfers: TransferStatus { sources: (0..768).collect(), targets: (0..768).collect() },
        ..cluster("node", &[])
    });
    let node = Node::start_behind(FakePort { status, ..FakePort::default() }.into()).await;
    let sent =
        node.dav("GET", "/a/skep/cluster", &[("accept-encoding", "gzip, br")], "").await.body;
    assert!(sent.len() <= 100_000, "{} bytes", sent.len());
    let overview: Value = serde_json::from_reader(flate2::read::GzDecoder::new(&*sent)).unwrap();
    assert_eq!(overview["status"]["devices"][767]["node"], 63);
    assert_eq!([&overview["status"]["protocols"], &overview["status"]["setups"]], [&json!([]); 2]);
    node.stop().await;
}
