//! Tests that skewed clocks move leadership, never make stamps decrease, and lose no data.

use std::time::Duration;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    Actor, Command, DeleteEntry, EntryPath, LockKind, Query, SetLock, StatQuery, TreeCommand,
    answer, command, query, tree_command,
};
use skep_placement::ids::{GroupId, NodeId};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Proposed;

use super::harness::{Cluster, DATA, Settings, later, make_folder, now_micros, until};

const DAY: i64 = 24 * 3_600 * 1_000_000;

/// Returns true if the node has measured its own clock offset as roughly `ahead`.
fn knows(cluster: &Cluster, node: NodeId, ahead: Duration) -> bool {
    let found = cluster.node(node.0).metadata.clock_offset_micros().unwrap_or(0);
    let ahead = i64::try_from(ahead.as_micros()).expect("the clock offset fits in an i64");
    (found - ahead).abs() < 500_000
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_a_wrong_clock_hands_over() {
    let cluster = Cluster::grown(3, Settings::default()).await;
    let wrong = cluster.leader(DATA).await;
    cluster.world.clocks.set(wrong, Duration::from_secs(5));
    let before = make_folder(cluster.node(wrong.0), "before", 1, later()).await.unwrap();
    for group in [GroupId::SYSTEM, DATA] {
        until("a node with a right clock leads", || async { cluster.leader(group).await != wrong })
            .await;
    }
    let heir = cluster.leader(DATA).await;
    let mut last = before.stamp;
    for number in 2..40 {
        let next = make_folder(cluster.node(heir.0), &format!("f{number}"), number, later())
            .await
            .unwrap();
        assert!(next.stamp > last, "stamps grow though the clock goes back by seconds");
        last = next.stamp;
    }
    assert_eq!(cluster.leader(DATA).await, heir, "leadership is stable");
    let view = cluster.node(heir.0).metadata.clock_offset_micros_of(wrong).unwrap();
    assert!((4_000_000..6_000_000).contains(&view), "other nodes measure the skew: {view}");
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clock_skew_below_two_seconds_does_not_move_leadership() {
    let cluster = Cluster::grown(3, Settings::default()).await;
    let leader = cluster.leader(DATA).await;
    let term = cluster.node(leader.0).replica(DATA).await.unwrap().term;
    let off = Duration::from_millis(1_500);
    cluster.world.clocks.set(leader, off);
    until("the leader has measured its clock skew", || async { knows(&cluster, leader, off) })
        .await;
    for number in 0..40 {
        make_folder(cluster.node(1), &format!("f{number}"), number, later()).await.unwrap();
    }
    let replica = cluster.node(leader.0).replica(DATA).await.unwrap();
    assert_eq!(
        (replica.state.as_str(), replica.term),
        ("leader", term),
        "it leads in the same term"
    );
    assert!(
        (1_000..2_000).contains(&replica.leader_clock_skew_ms),
        "it reports its skew: {}",
        replica.leader_clock_skew_ms
    );
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clock_skew_between_two_nodes_does_not_move_leadership() {
    let cluster = Cluster::grown(2, Settings::default()).await;
    let leader = cluster.leader(DATA).await;
    let term = cluster.node(leader.0).replica(DATA).await.unwrap().term;
    let off = Duration::from_secs(12);
    cluster.world.clocks.set(leader, off);
    until("the leader has measured its clock skew", || async { knows(&cluster, leader, off) })
        .await;
    for number in 0..40 {
        make_folder(cluster.node(leader.0), &format!("f{number}"), number, later()).await.unwrap();
    }
    let replica = cluster.node(leader.0).replica(DATA).await.unwrap();
    assert_eq!(
        (replica.state.as_str(), replica.term),
        ("leader", term),
        "the leader stays, because two nodes cannot tell whose clock is wrong"
    );
    cluster.close().await;
}

/// Returns true if a stamp is close to the real time.
fn is_right(stamp: u64) -> bool {
    stamp.abs_diff(now_micros()) < 10_000_000
}

fn path(name: &str) -> Option<EntryPath> {
    Some(EntryPath::new(Bytes::from(vec![0; 16]), vec![name.to_owned()]))
}

/// Proposes a tree command as the given user.
async fn change(
    cluster: &Cluster,
    user: u8,
    what: tree_command::What,
) -> Result<Proposed, ProposeError> {
    let actor = Actor { user: Bytes::from(vec![user; 16]), login: format!("user{user}") };
    let what = Some(command::What::Tree(TreeCommand { what: Some(what) }));
    let node = cluster.nodes.values().next().expect("a cluster has a node");
    node.metadata
        .propose(DATA, Command { actor: Some(actor), what, ..Command::default() }, later())
        .await
}

async fn lock(cluster: &Cluster, name: &str, seconds: u64) {
    let token = Bytes::copy_from_slice(&[name.as_bytes(), &[0; 16]].concat()[..16]);
    let lock = SetLock {
        path: path(name),
        token,
        lifetime_seconds: seconds,
        kind: LockKind::Webdav.into(),
        ..SetLock::default()
    };
    change(cluster, 1, tree_command::What::SetLock(lock)).await.expect("it can be locked");
}

/// Tries to delete a folder as another user. Returns true on success.
async fn can_delete(cluster: &Cluster, name: &str) -> bool {
    let delete = DeleteEntry { path: path(name), permanently: true, ..DeleteEntry::default() };
    match change(cluster, 2, tree_command::What::DeleteEntry(delete)).await {
        Ok(_) => true,
        Err(ProposeError::Rejected(_)) => false,
        Err(error) => panic!("{error}"),
    }
}

/// Returns true if the retained history shows the folder at the given instant.
async fn was_there(cluster: &Cluster, name: &str, at: u64) -> bool {
    let stat = Query {
        what: Some(query::What::Stat(StatQuery { path: path(name), at, ..StatQuery::default() })),
        reach: None,
    };
    let node = cluster.nodes.values().next().expect("a cluster has a node");
    matches!(
        node.metadata.query(DATA, stat, later()).await.expect("it answers").what,
        Some(answer::What::Entry(_))
    )
}

/// Briefly skews the leader's clock, once per node, and checks that stamps, locks and history are
/// unaffected.
async fn jumps_change_nothing(nodes: u64, error: i64) {
    // A single node accepts a clock jump after a few intervals. Use a long interval, so that the
    // clock is corrected before then.
    let clock_interval =
        if nodes == 1 { Duration::from_secs(2) } else { Duration::from_millis(50) };
    let settings = Settings {
        clock_interval,
        prune_interval: Duration::from_millis(50),
        ..Settings::default()
    };
    let cluster = Cluster::grown(nodes, settings).await;
    for (number, name) in ["deleted", "long", "short"].into_iter().enumerate() {
        make_folder(cluster.node(1), name, 1_000 + u128::try_from(number).expect("few"), later())
            .await
            .expect("a quorum is there");
    }
    let marker = make_folder(cluster.node(1), "marker", 1_500, later()).await;
    let before = marker.expect("a quorum is there").stamp.0;
    assert!(can_delete(&cluster, "deleted").await, "nobody has locked it");
    lock(&cluster, "long", 3_600).await;
    for round in 0..nodes {
        let leader = cluster.leader(DATA).await;
        cluster.world.clocks.set_error(leader, error);
        for number in 0..20 {
            let number = round * 100 + number;
            let made =
                make_folder(cluster.node(1), &format!("f{number}"), u128::from(number), later())
                    .await
                    .expect("a quorum is there");
            assert!(
                is_right(made.stamp.0),
                "with {nodes} nodes and a clock error of {error} µs, the stamp is {} s",
                made.stamp.0 / 1_000_000
            );
        }
        if round == 0 {
            lock(&cluster, "short", 1).await;
        }
        if nodes > 1 {
            until("the clock was read", || async {
                cluster.node(leader.0).metadata.clock_offset_micros().unwrap_or(0).abs() > DAY
            })
            .await;
        }
        cluster.world.clocks.set_error(leader, 0);
    }
    until("the one-second lock expires", || async { can_delete(&cluster, "short").await }).await;
    assert!(!can_delete(&cluster, "long").await, "the one-hour lock is still held");
    assert!(was_there(&cluster, "deleted", before).await, "the history is there");
    let after =
        make_folder(cluster.node(1), "after", 2_000, later()).await.expect("a quorum is there");
    assert!(is_right(after.stamp.0), "new stamps are correct");
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_clock_jumps_ahead_changes_nothing() {
    for nodes in 1..=3 {
        jumps_change_nothing(nodes, 60 * DAY).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_clock_jumps_back_changes_nothing() {
    for nodes in 1..=3 {
        jumps_change_nothing(nodes, -60 * DAY).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_started_with_a_wrong_clock_stamps_with_the_cluster_time() {
    let mut cluster = Cluster::grown(2, Settings::default()).await;
    make_folder(cluster.node(1), "before", 1, later()).await.expect("a quorum is there");
    let stopped = [cluster.kill(NodeId(1)).await, cluster.kill(NodeId(2)).await];
    cluster.world.clocks.set_error(NodeId(2), 60 * DAY);
    for node in stopped {
        cluster.restart(node).await;
    }
    until("the node with the wrong clock leads", || async {
        cluster.node(1).metadata.drain().await;
        cluster.leader(DATA).await == NodeId(2)
    })
    .await;
    let made = make_folder(cluster.node(2), "after", 2, later()).await.expect("a quorum is there");
    assert!(is_right(made.stamp.0), "a stamp of {} s", made.stamp.0 / 1_000_000);
    cluster.close().await;
}
