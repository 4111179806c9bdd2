//! Early reads against the metadata of a single node.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use axum::body::Body;
use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    ClusterRecord, Command, DeviceRecord, IdentityCommand, InitCluster, NodeRecord, Profile,
    PutUser, UserRecord, command, identity_command,
};
use skep_placement::ids::{BootNumber, ClusterId, GroupId, NodeId, RaftId, RecordId};
use skep_raft::consensus::replica::memory::MemoryStores;
use skep_raft::errors::PeerError;
use skep_raft::handle::Metadata;
use skep_raft::options::{MetadataOptions, NodeIdentity, Peers};
use tokio::time::Instant;

use super::{GroupGuesses, ReadAhead};

const FILES: GroupId = GroupId(1);

struct NoPeers;

impl Peers for NoPeers {
    fn channel(&self, node: NodeId) -> Result<tonic::transport::Channel, PeerError> {
        Err(PeerError { node, why: "this node is alone".to_owned() })
    }
}

fn id(byte: u8) -> Bytes {
    Bytes::from(vec![byte; 16])
}

async fn start(folder: &Path) -> Metadata {
    let (cluster, data_dir) = (ClusterId([7; 16]), folder.to_owned());
    let identity = NodeIdentity { cluster, node: NodeId(1), boot: BootNumber(1), data_dir };
    let clock = Arc::new(|| u64::try_from(UNIX_EPOCH.elapsed().unwrap().as_micros()).unwrap());
    let mut options =
        MetadataOptions::new(identity, Arc::new(MemoryStores), clock, Arc::new(|_: &str| {}));
    options.system_raft_id = Some(RaftId(1));
    options.first_start = true;
    options.free_space_floor_percent = 0;
    let metadata = Metadata::start(options, Arc::new(NoPeers)).await.unwrap();
    let init = InitCluster {
        cluster: Some(ClusterRecord { cluster: id(7), ..ClusterRecord::default() }),
        node: Some(NodeRecord {
            name: "node".to_owned(),
            zone: "zone".to_owned(),
            api_address: "127.0.0.1:1".to_owned(),
            rpc_address: "127.0.0.1:2".to_owned(),
            version: "test".to_owned(),
            api_scheme: "http".to_owned(),
            ..NodeRecord::default()
        }),
        devices: vec![DeviceRecord {
            weight: 1,
            label: "disk".to_owned(),
            ..DeviceRecord::default()
        }],
        admin: Some(UserRecord { id: id(1), login: "admin".to_owned(), ..UserRecord::default() }),
        default_profile: Some(Profile { automatic: true, ..Profile::default() }),
        common_workspace: id(4),
        common_folder: id(44),
        personal_workspace: id(5),
        ..InitCluster::default()
    };
    metadata.init_cluster(init).await.unwrap();
    metadata
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_early_read_is_discarded_after_a_change_of_rights() {
    let folder = tempfile::tempdir().unwrap();
    let (metadata, guesses) = (start(folder.path()).await, Arc::<GroupGuesses>::default());
    let deadline = Instant::now() + Duration::from_secs(60);
    let begin = || {
        let request = http::Request::get("/dav/files/a").header("authorization", "Bearer a");
        ReadAhead::begin(&guesses, &metadata, &request.body(Body::empty()).unwrap()).unwrap()
    };
    let view = metadata.system(deadline).await.unwrap();
    let before = view.index().unwrap();
    assert!(begin().take(FILES, before).is_none(), "there is no guess yet");
    assert!(begin().take(FILES, before).is_some());

    let overtaken = begin();
    let admin = view.user(RecordId([1; 16])).unwrap().unwrap();
    let user = Some(UserRecord { id: id(2), login: "second".to_owned(), ..admin });
    let what = Some(identity_command::What::PutUser(PutUser { user, changed_at_was: 0 }));
    let what = Some(command::What::Identity(IdentityCommand { what }));
    let command = Command { what, ..Command::default() };
    metadata.propose(GroupId::SYSTEM, command, deadline).await.unwrap();
    let after = metadata.system(deadline).await.unwrap().index().unwrap();
    assert!(overtaken.take(FILES, after).is_none(), "it began before the user was let in");
    assert!(begin().take(FILES, after).is_some());
    assert!(begin().take(GroupId(2), after).is_none(), "the guess was wrong");
    metadata.close().await;
}
