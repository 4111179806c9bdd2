//! A minority gives no read id, although its members still vote for the same leader.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{EntryPath, ListQuery, Query, StatQuery, answer, query};
use skep_placement::ids::{GroupId, NodeId};

use crate::harness::{Cluster, DATA, Settings, has_folder, later, make_folder, soon};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_and_one_follower_of_five_confirm_no_rights() {
    let mut cluster = Cluster::grown(5, Settings::default()).await;
    let leader = cluster.leader(GroupId::SYSTEM).await;
    let others: Vec<NodeId> = cluster.nodes.keys().copied().filter(|id| *id != leader).collect();
    let mut dead = Vec::new();
    for id in &others[1..] {
        for node in cluster.nodes.values() {
            node.metadata.system(later()).await.expect("a quorum is left");
        }
        dead.push(cluster.kill(*id).await);
    }
    let read = |id: NodeId| cluster.node(id.0).metadata.system(soon());
    let (at_leader, at_follower) = tokio::join!(read(leader), read(others[0]));
    assert!(at_leader.is_err() && at_follower.is_err());
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_reads_a_write_as_soon_as_it_is_acknowledged() {
    let cluster = Cluster::grown(4, Settings::default()).await;
    for number in 0..32_u64 {
        let (name, writer, reader) = (format!("f{number}"), 1 + number % 4, 1 + number / 8);
        make_folder(cluster.node(writer), &name, u128::from(number) + 1, later()).await.unwrap();
        assert!(has_folder(cluster.node(reader), &name, later()).await.unwrap(), "{name}");
    }
    // One of the nodes has no replica. An early read may fail, but must never be stale.
    for (id, node) in &cluster.nodes {
        let mut answered = None;
        for attempt in 0..1_000 {
            let (name, number) = (format!("early{id}-{attempt}"), 1_000 * id.0 + attempt);
            make_folder(cluster.node(1), &name, number.into(), later()).await.unwrap();
            let path = Some(EntryPath::new(Bytes::from(vec![0; 16]), vec![name]));
            let what = Some(query::What::Stat(StatQuery { path, ..StatQuery::default() }));
            let read = node.metadata.begin_read(DATA).unwrap();
            answered = read.finish(Query { what, ..Query::default() }, later()).await;
            if answered.is_some() {
                break;
            }
            // An ordinary query finds the leader.
            has_folder(node, "f0", later()).await.unwrap();
        }
        assert!(!matches!(answered.unwrap().what, None | Some(answer::What::Absence(_))));
    }
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_read_serves_lookups_and_scans_that_never_go_back() {
    let cluster = Cluster::grown(4, Settings::default()).await;
    for number in 1..=12_u64 {
        let name = format!("f{number}");
        make_folder(cluster.node(1), &name, number.into(), later()).await.unwrap();
        let read = cluster.node(1 + number % 4).metadata.begin_read(DATA).unwrap();
        let path = Some(EntryPath::new(Bytes::from(vec![0; 16]), vec![name]));
        let list = query::What::List(ListQuery { path: path.clone(), ..ListQuery::default() });
        let stat = query::What::Stat(StatQuery { path, ..StatQuery::default() });
        let mut seen = 0;
        for (other, what) in (100 * number..).zip([list.clone(), stat, list]) {
            let question = Query { what: Some(what), ..Query::default() };
            let found = read.query(question, later()).await.unwrap();
            assert!(!matches!(found.what, None | Some(answer::What::Absence(_))), "{number}");
            assert!(found.index >= seen);
            seen = found.index;
            make_folder(cluster.node(2), &format!("f{other}"), other.into(), later())
                .await
                .unwrap();
        }
    }
    cluster.close().await;
}
