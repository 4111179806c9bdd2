//! A gateway holds back newer commands until the level has risen, and a newer entry stops a node.

use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::cluster_command::What;
use skep_metadata::wire::meta::v1::{
    Command, ConnectorCommand, ConnectorRecord, CreateDatasource, GroupRole, IdentityCommand,
    PutConnector, RaiseLevel, RegisterBoot, SignInCommand, command, connector_command,
    identity_command, sign_in_command,
};
use skep_placement::ids::{DatasourceId, GroupId, NodeId};

use super::harness::{self, Cluster, DATA, Settings, create_folder, later, soon};

fn raise(level: u32) -> Command {
    harness::cluster(What::RaiseLevel(RaiseLevel { level, prepared_nodes: vec![1] }))
}

fn boot(supported: Level) -> Command {
    harness::cluster(What::RegisterBoot(RegisterBoot {
        node: 1,
        boot: 1,
        version: supported.announce("test"),
        rpc_address: "127.0.0.1:2".to_owned(),
        process: vec![1; 16].into(),
        ..RegisterBoot::default()
    }))
}

/// Returns a command that creates a connector, which level 2 has.
fn put_connector(name: &str, role: GroupRole) -> Command {
    let put = PutConnector { connector: Some(ConnectorRecord::default()), roles: vec![role] };
    let what = Some(connector_command::What::Put(put));
    let connector = ConnectorCommand { name: name.to_owned(), changed_at_was: 0, what };
    let what = Some(sign_in_command::What::Connector(connector));
    let what = Some(identity_command::What::SignIn(SignInCommand { what }));
    Command { what: Some(command::What::Identity(IdentityCommand { what })), ..Command::default() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_field_of_level_3_is_refused_until_the_level_has_risen() {
    let cluster = Cluster::begin(Settings { level: Level::ONE, ..Settings::default() }).await;
    let metadata = &cluster.node(1).metadata;
    let propose = async |command| metadata.propose(GroupId::SYSTEM, command, later()).await;
    let role = GroupRole {
        key: "staff".to_owned(),
        label: "Staff".to_owned(),
        id: vec![9; 16].into(),
        ..GroupRole::default()
    };
    let new = put_connector("new", GroupRole { label_follows: true, ..role.clone() });
    propose(boot(Level::THREE)).await.unwrap();
    propose(raise(2)).await.unwrap();
    propose(put_connector("old", role)).await.unwrap();
    let refusal = propose(new.clone()).await.unwrap_err().to_string();
    assert!(refusal.contains("needs level 3: finish the upgrade first"), "{refusal}");
    assert_eq!(metadata.system(later()).await.unwrap().connector("new").unwrap(), None);
    propose(raise(3)).await.unwrap();
    propose(new).await.unwrap();
    assert!(metadata.system(later()).await.unwrap().connector("new").unwrap().is_some());
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_field_waits_for_its_level() {
    let cluster = Cluster::begin(Settings { level: Level::ONE, ..Settings::default() }).await;
    let metadata = &cluster.node(1).metadata;
    let level = async || Level::of(&*metadata.snapshot(DATA, later()).await.unwrap()).unwrap();
    // Release 0.1.0 lacks the field `level`, so it stands for any new field.
    let new = Command { level: 2, ..create_folder("new", 1) };
    let refusal = metadata.propose(DATA, new.clone(), later()).await.unwrap_err().to_string();
    assert!(refusal.contains("finish the upgrade first"), "{refusal}");
    assert_eq!(level().await, Level::ONE);
    for command in [boot(Level::TWO), raise(2)] {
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_to_a_new_datasource_waits_for_the_voters_that_are_up() {
    let mut cluster = Cluster::grown(3, Settings::default()).await;
    let first = cluster.node(1).metadata.clone();
    let propose = async |command| first.propose(GroupId::SYSTEM, command, later()).await.unwrap();
    for nodes_up in [3, 2] {
        if nodes_up == 2 {
            cluster.kill(NodeId(3)).await;
        }
        let new = CreateDatasource {
            name: format!("with-{nodes_up}"),
            profile: harness::init().default_profile,
            bootstrap_node: 1,
            ..CreateDatasource::default()
        };
        let group =
            GroupId(propose(harness::cluster(What::CreateDatasource(new))).await.done.number);
        cluster.node(2).metadata.propose(group, create_folder("a", 1), later()).await.unwrap();
        assert!(cluster.node(1).replica(group).await.unwrap().voters.len() > 1);
        let record = first.system(later()).await.unwrap().datasource(DatasourceId(group.0));
        assert!(!record.unwrap().unwrap().awaits_voters);
    }
    cluster.close().await;
}
