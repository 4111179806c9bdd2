//! Tests leadership and permitted commands when data folders are nearly full.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    Command, DeleteEntry, EntryPath, SetMeta, TreeCommand, command, tree_command,
};
use skep_placement::ids::GroupId;
use skep_raft::errors::ProposeError;

use super::harness::{Cluster, DATA, Settings, has_folder, later, make_folder, soon, until};

fn delete(name: &str) -> Command {
    let path = EntryPath::new(Bytes::from(vec![0; 16]), vec![name.to_owned()]);
    let delete = DeleteEntry { path: Some(path), permanently: true, ..DeleteEntry::default() };
    let tree = TreeCommand { what: Some(tree_command::What::DeleteEntry(delete)) };
    Command { what: Some(command::What::Tree(tree)), ..Command::default() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_room_hands_over() {
    let cluster = Cluster::grown(3, Settings::default()).await;
    let full = cluster.leader(DATA).await;
    cluster.world.spaces.fill(full);
    for group in [GroupId::SYSTEM, DATA] {
        until("a node with room leads", || async { cluster.leader(group).await != full }).await;
    }
    make_folder(cluster.node(full.0), "after", 1, later())
        .await
        .expect("writes succeed, even through the full node");
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_deletions_succeed_when_all_nodes_are_full() {
    let cluster = Cluster::grown(3, Settings::default()).await;
    make_folder(cluster.node(1), "old", 1, later()).await.unwrap();
    for node in cluster.nodes.values() {
        cluster.world.spaces.fill(node.id);
    }
    let mut number = 2;
    until("writing is refused", || {
        number += 1;
        let (node, name) = (cluster.node(1), format!("f{number}"));
        async move { make_folder(node, &name, number, soon()).await == Err(ProposeError::NoSpace) }
    })
    .await;
    cluster
        .node(2)
        .metadata
        .propose(DATA, delete("old"), later())
        .await
        .expect("deleting succeeds");
    assert!(!has_folder(cluster.node(3), "old", later()).await.unwrap(), "the folder is deleted");
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_account_gets_no_more_room_than_a_quorum_has_even_from_a_new_leader() {
    let cluster = Cluster::grown(3, Settings::default()).await;
    let roomy = cluster.leader(DATA).await;
    let metadata = &cluster.node(roomy.0).metadata;
    cluster.world.spaces.set_free(roomy, 1 << 40);
    until("the room is measured", || async { metadata.room_bytes() > 1 << 30 }).await;
    // The group rejects this command, so it takes room only in the log.
    let is_admitted = |account: u8| async move {
        let path = Some(EntryPath::new(Bytes::new(), Vec::new()));
        let note = SetMeta { path, json: "1".repeat(1 << 20), ..SetMeta::default() };
        let tree = TreeCommand { what: Some(tree_command::What::SetMeta(note)) };
        let (account, what) = (vec![account; 16].into(), Some(command::What::Tree(tree)));
        let command = Command { account, what, ..Command::default() };
        metadata.propose(DATA, command, later()).await.err() != Some(ProposeError::NoSpace)
    };
    until("the account has had its share", || async { !is_admitted(1).await }).await;
    cluster.world.spaces.fill(roomy);
    until("another node leads", || async { cluster.leader(DATA).await != roomy }).await;
    until("it admits another account", || is_admitted(2)).await;
    assert!(!is_admitted(1).await);
    cluster.close().await;
}
