//! Tests the leader's walk over all files after a change of the versioning policy.

use std::time::Duration;

use futures_util::future::join_all;
use skep_metadata::keys::LimitsKey;
use skep_metadata::state::read;
use skep_metadata::wire::meta::v1::cluster_command::What;
use skep_metadata::wire::meta::v1::{
    ChangeDatasource, OperatorCommand, PauseWorker, ThrottleWorker, operator_command,
};
use skep_placement::ids::GroupId;
use skep_raft::workers::WorkerName;

use crate::harness::{self, Cluster, DATA, Settings, later, make_folder, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_walk_continues_where_it_was() {
    let settings = Settings { prune_interval: Duration::from_millis(50), ..Settings::default() };
    let cluster = Cluster::begin(settings).await;
    let node = cluster.node(1);
    let make = async |number| make_folder(node, &format!("f{number}"), number, later()).await;
    assert!(join_all((0..1_100).map(make)).await.iter().all(Result::is_ok));
    let propose = async |what| {
        node.metadata.propose(GroupId::SYSTEM, harness::cluster(what), later()).await.unwrap()
    };
    let operate = |what| propose(What::Operator(OperatorCommand { what: Some(what) }));
    let pause = |paused| {
        operate(operator_command::What::PauseWorker(PauseWorker {
            worker: "pruning".into(),
            paused,
        }))
    };
    let worker = node.metadata.worker(WorkerName::Pruning);
    let limits = async || {
        let state = node.metadata.snapshot(DATA, later()).await.unwrap();
        read::get(state.as_ref(), &LimitsKey {}).unwrap().unwrap_or_default()
    };
    // A quota is copied at the start of a sweep, also while the worker is paused.
    let next_sweep = async |entries| {
        let quota_entries = Some(entries);
        let change = ChangeDatasource { datasource: DATA.0, quota_entries, ..Default::default() };
        propose(What::ChangeDatasource(change)).await;
        until("the next sweep", || async { limits().await.entries_max == entries }).await;
    };
    let throttle = ThrottleWorker { worker: "pruning".into(), limit_per_second: Some(1) };
    next_sweep(5_000).await;
    next_sweep(6_000).await;
    operate(operator_command::What::ThrottleWorker(throttle)).await;
    until("the limit", || async { worker.report().limit_per_second == Some(1) }).await;

    let before = worker.report().done;
    let change = ChangeDatasource { datasource: DATA.0, clear_policy: true, ..Default::default() };
    let changed_at = propose(What::ChangeDatasource(change)).await.stamp.0;
    until("the first step", || async { worker.report().done > before }).await;
    pause(true).await;
    next_sweep(7_000).await;
    pause(false).await;
    until("the walk ends", || async { limits().await.policy_changed_at == changed_at }).await;
    assert!(worker.report().done <= before + 3, "two pages and the quota take a step each");
    cluster.close().await;
}
