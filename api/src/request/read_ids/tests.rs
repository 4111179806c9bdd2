//! Kept read ids against the metadata of a single node.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    Answer, ClusterRecord, Command, DeviceRecord, IdentityCommand, InitCluster, NodeRecord,
    Profile, PutUser, UserRecord, command, identity_command,
};
use skep_placement::ids::{BootNumber, ClusterId, GroupId, NodeId, RaftId, RecordId};
use skep_raft::consensus::replica::memory::MemoryStores;
use skep_raft::errors::PeerError;
use skep_raft::handle::Metadata;
use skep_raft::options::{MetadataOptions, NodeIdentity, Peers};
use tokio::time::Instant;

use super::{CommandInFlight, ReadIds, RequestMetadata, with_current};
use crate::limits;

pub(crate) const FILES: GroupId = GroupId(1);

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

pub(crate) fn later() -> Instant {
    Instant::now() + Duration::from_secs(60)
}

pub(crate) async fn in_request(test: impl AsyncFnOnce(&RequestMetadata)) {
    let folder = tempfile::tempdir().unwrap();
    let metadata = RequestMetadata(start(folder.path()).await);
    ReadIds::default().scope(Box::pin(test(&metadata))).await;
    metadata.close().await;
}

pub(crate) fn is_kept(group: GroupId) -> bool {
    with_current(|kept| kept.reads.iter().any(|it| it.read.group == group)).unwrap()
}

fn second_user(metadata: &Metadata) -> Command {
    let admin = metadata.system_stale().user(RecordId([1; 16])).unwrap().unwrap();
    let user = Some(UserRecord { id: id(2), login: "second".to_owned(), ..admin });
    let what = Some(identity_command::What::PutUser(PutUser { user, changed_at_was: 0 }));
    Command { what: Some(command::What::Identity(IdentityCommand { what })), ..Command::default() }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_early_read_is_discarded_after_a_change_of_rights() {
    in_request(async |metadata| {
        metadata.read_ahead(FILES);
        metadata.0.propose(GroupId::SYSTEM, second_user(metadata), later()).await.unwrap();
        assert!(is_kept(FILES));
        metadata.system(later()).await.unwrap();
        assert!(!is_kept(FILES), "it began before the user was let in");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_answer_discards_the_ids_that_may_be_older() {
    in_request(async |metadata| {
        let used = metadata.read_of(FILES);
        let index = metadata.system(later()).await.unwrap().index().unwrap();
        super::forget();
        metadata.read_ahead(FILES);
        metadata.read_ahead(GroupId::SYSTEM);
        for rights_index in [index, index + 1] {
            let answer = Answer { rights_index, ..Answer::default() };
            with_current(|kept| kept.note_answer(FILES, used.as_ref(), &answer));
            assert_eq!(is_kept(GroupId::SYSTEM), rights_index == index);
            assert!(!is_kept(FILES));
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_id_outlives_a_command_whatever_its_outcome() {
    in_request(async |metadata| {
        // The command is done, then refused, and then out of time.
        for (deadline, is_done) in [(later(), true), (later(), false), (Instant::now(), false)] {
            metadata.read_ahead(FILES);
            assert!(is_kept(FILES));
            let outcome = metadata.propose(GroupId::SYSTEM, second_user(metadata), deadline).await;
            assert_eq!(outcome.is_ok(), is_done);
            assert!(!is_kept(FILES), "{outcome:?}");
        }
        let _in_flight = CommandInFlight::begin();
        assert!(metadata.read_of(FILES).is_none());
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neither_a_slow_request_nor_another_task_keeps_an_id() {
    in_request(async |metadata| {
        let first = metadata.read_of(FILES).unwrap();
        with_current(|kept| kept.reads[0].began -= limits::READ_ID_KEPT);
        assert!(!Arc::ptr_eq(&first, &metadata.read_of(FILES).unwrap()));
        let of_task = RequestMetadata(metadata.0.clone());
        assert!(tokio::spawn(async move { of_task.read_of(FILES).is_none() }).await.unwrap());
    })
    .await;
}
