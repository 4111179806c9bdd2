//! A gateway holds back newer commands until the level has risen, and a newer entry stops a node.

use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::cluster_command::What;
use skep_metadata::wire::meta::v1::{Command, RaiseLevel, RegisterBoot};
use skep_placement::ids::GroupId;

use super::harness::{self, Cluster, DATA, Settings, create_folder, later, soon};

fn raise(level: u32) -> Command {
    harness::cluster(What::RaiseLevel(RaiseLevel { level, prepared_nodes: vec![1] }))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_field_waits_for_its_level() {
    let cluster = Cluster::begin(Settings::default()).await;
    let metadata = &cluster.node(1).metadata;
    let level = async || Level::of(&*metadata.snapshot(DATA, later()).await.unwrap()).unwrap();
    // Release 0.1.0 lacks the field `level`, so it stands for any new field.
    let new = Command { level: 2, ..create_folder("new", 1) };
    let refusal = metadata.propose(DATA, new.clone(), later()).await.unwrap_err().to_string();
    assert!(refusal.contains("finish the upgrade first"), "{refusal}");
    assert_eq!(level().await, Level::ONE);
    let boot = RegisterBoot {
        node: 1,
        boot: 1,
        version: Level::TWO.announce("test"),
        rpc_address: "127.0.0.1:2".to_owned(),
        process: vec![1; 16].into(),
        ..RegisterBoot::default()
    };
    for command in [harness::cluster(What::RegisterBoot(boot)), raise(2)] {
        metadata.propose(GroupId::SYSTEM, command, later()).await.unwrap();
    }
    metadata.propose(DATA, new, later()).await.unwrap();
    assert_eq!(level().await, Level::TWO);
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_of_an_unknown_level_stops_the_node() {
    let cluster = Cluster::begin(Settings::default()).await;
    let node = cluster.node(1);
    node.metadata.propose(GroupId::SYSTEM, raise(Level::NEWEST.0 + 1), soon()).await.unwrap_err();
    harness::until("the node gives up", || async {
        node.take_fatal().iter().any(|why| why.contains("a newer release wrote this entry"))
    })
    .await;
    node.metadata.close().await;
}
