//! Backups of the metadata, and the restoration of a cluster from one.
//!
//! A backup holds the rows of every group, but no shards and no master key. To restore it, each
//! node first lists the shards on its devices (`prepare`). One node then matches the rows with all
//! those inventories and becomes the first replica of every group (`restore`). No node runs
//! meanwhile, so no worker can ever act on a record that is out of date.
//!
//! [`offsite`] builds on this, and adds the contents.

mod added_devices;
pub(crate) mod folder;
mod inventory;
pub(crate) mod lost_data_folder;
pub(crate) mod message_file;
mod newer_spares;
pub(crate) mod offline;
pub(crate) mod offsite;
pub(crate) mod prepare;
pub(crate) mod restore;
pub(crate) mod unfinished_restore;

use std::path::PathBuf;

use skep_cluster::device_folders::DeviceFoldersError;
use skep_cluster::encryption::UnlockError;
use skep_cluster::identity::IdentityError;
use skep_cluster::join::service::AuthorityError;
use skep_cluster::master_key::MasterKeyError;
use skep_cluster::node_errors::NodeStartError;
use skep_cluster::tls::TlsError;
use skep_devices::device_store::{ChangeError, DeviceIdentity, IndexError, OpenError};
use skep_devices::durable_file::FileError;
use skep_devices::folder_format::refusal;
use skep_metadata::store::StateError;
use skep_placement::ids::{ClusterId, NodeId};

/// A failure to write or restore a backup.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BackupError {
    #[error("{} is not empty; each backup needs a folder of its own", .0.display())]
    NotEmpty(PathBuf),
    #[error("{} holds no complete backup; an off-site backup needs --from", .0.display())]
    Incomplete(PathBuf),
    #[error("{} is damaged, or belongs to another backup or version of skep", .0.display())]
    Damaged(PathBuf),
    #[error("{}", refusal("backup", folder, *found))]
    Format { folder: PathBuf, found: u32 },
    #[error("the backup is of cluster {backup}, but the master key belongs to cluster {key}")]
    OtherKey { backup: String, key: ClusterId },
    #[error(
        "{} holds a master key, which is never overwritten; --new-key needs a node with empty \
         folders and no key, so move the file to a safe place",
        .0.display()
    )]
    KeyInPlace(PathBuf),
    #[error(
        "the join secret must change with the key: {0}. Give all nodes a new secret yourself, and \
         repeat this with `--set rpc.join_secret_file=`"
    )]
    JoinSecretKept(FileError),
    #[error(
        "no configured folder holds a device; mount the disks, or join this machine as a new node \
         after the restore"
    )]
    NoDevice,
    #[error(
        "{} holds {found}; configure each device once, and only devices of one node of the \
         backup's cluster",
        folder.display()
    )]
    OtherDevice { folder: PathBuf, found: DeviceIdentity },
    #[error("node {0} had been removed before the backup; leave it out")]
    RemovedNode(NodeId),
    #[error("two inventories are of a node {0}; remove one, or change node.name and prepare again")]
    TwoInventories(String),
    #[error("this node is not prepared, or its inventory is missing; run with --prepare first")]
    NotPrepared,
    #[error("the clock of node {0} was behind when it was prepared; set it and prepare again")]
    ClockBehind(NodeId),
    #[error("this node has no state of the group {0}; try another node")]
    NoState(String),
    #[error(
        "no configured device has a readable spare copy of the system group; list all disks of the \
         node in the configuration, and run `skep device adopt` on those that were copied. \
         Otherwise only an earlier backup helps: see `skep restore-cluster --help`"
    )]
    NoSpare,
    #[error(
        "nothing was changed, because the devices hold spare copies of the metadata with changes \
         that this backup lacks, and a restore replaces them. Save them with `skep backup NEW_DIR \
         --offline --config {}`. NEW_DIR is then the cluster as of its last spares, so restore it \
         to lose the least. But if that was itself the restore of an older backup, or you want to \
         go back, repeat this command with --force",
        .0.display()
    )]
    NewerSpares(PathBuf),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    State(#[from] StateError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    MasterKey(#[from] MasterKeyError),
    #[error(transparent)]
    Unlock(#[from] UnlockError),
    #[error(transparent)]
    Authority(#[from] AuthorityError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    DeviceList(#[from] DeviceFoldersError),
    #[error(transparent)]
    OpenDevice(#[from] OpenError),
    #[error(transparent)]
    ListDevice(#[from] IndexError),
    #[error(transparent)]
    CloseDevice(#[from] ChangeError),
    #[error(transparent)]
    Start(#[from] NodeStartError),
}
