//! Creates a cluster: `skep init` generates the certificate authority and the keys, and commits the
//! first command of the system group on a single node.
//!
//! Invariant: the data folder is marked "forming" until everything is durable. After an
//! interruption the next run starts over. That loses nothing, because no request has been served
//! yet.

use std::sync::Arc;

use bytes::Bytes;
use skep_api::auth::password::hash_password;
use skep_chunks::clock::System;
use skep_chunks::workers::placement::{place_first, profile_record};
use skep_cluster::config::Config;
use skep_cluster::device_folders::{DeviceFolder, DeviceFolders, weigh};
use skep_cluster::encryption::AtRest;
use skep_cluster::identity::{DataFolder, MembershipStage, StoredIdentity};
use skep_cluster::join::client::advertised;
use skep_cluster::master_key::{MasterKey, MasterKeyError, SealPurpose};
use skep_cluster::node_errors::NodeStartError;
use skep_cluster::peers::{AddressBook, NodePeers};
use skep_cluster::tls::authority::{PublicKeyInfo, fingerprint, hex};
use skep_cluster::tls::{Authority, NodeCredentials, NodeTls, PeerName};
use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{BootNumber, ClusterId, DeviceId, Generation, NodeId, RaftId};
use skep_placement::pool_layout::Disk;
use skep_placement::profile::Profile;
use skep_ports::secret::Secret;
use skep_raft::handle::Metadata;
use time::OffsetDateTime;
use zeroize::Zeroizing;

use crate::backup::lost_data_folder::LostDataFolder;
use crate::node::metadata::{METADATA_FOLDER, metadata_options};

/// The first node's ids.
const FIRST_NODE: NodeId = NodeId(1);
const FIRST_RAFT_ID: RaftId = RaftId(1);

/// The options for a new cluster.
pub struct FormOptions {
    /// The password of the user admin.
    pub admin_password: Zeroizing<String>,
    /// The default profile, or `None` to adapt it to the number of nodes.
    pub profile: Option<Profile>,
    /// The way in which a new cluster stores the homes of its users.
    pub homes: HomeLayout,
    /// The way in which a new cluster stores its files.
    pub at_rest: AtRest,
}

impl std::fmt::Debug for FormOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FormOptions").field("profile", &self.profile).finish_non_exhaustive()
    }
}

/// The details of a new cluster that the operator must keep.
pub struct Formed {
    /// The id of the cluster.
    pub cluster: ClusterId,
    /// The lines of the recovery sheet.
    pub recovery_sheet: Zeroizing<String>,
    /// The SHA-256 of the CA certificate, in hexadecimal.
    pub authority_sha256: String,
}

impl std::fmt::Debug for Formed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Formed({})", self.cluster)
    }
}

/// The way in which a new cluster stores the homes of its users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HomeLayout {
    /// One Raft group holds all homes.
    OneGroup,
    /// The homes are spread over several Raft groups.
    Spread,
}

/// Creates a cluster with the configured node as its first member.
///
/// # Errors
/// [`NodeStartError`]. The call can safely be retried.
pub async fn form(config: &Config, options: FormOptions) -> Result<Formed, NodeStartError> {
    let FormOptions { homes, at_rest, .. } = options;
    LostDataFolder::check(config).map_err(NodeStartError::Refused)?;
    let folder = DataFolder::lock(&config.node.data_dir)?;
    folder.check_vacant()?;
    let cluster =
        folder.identity()?.map_or_else(|| ClusterId(System.new_id()), |forming| forming.cluster);
    let identity = StoredIdentity {
        cluster,
        node: FIRST_NODE,
        system_raft_id: FIRST_RAFT_ID,
        system_generation: Generation(1),
        membership: MembershipStage::Forming,
        boot: BootNumber(1),
    };
    // The password is checked before anything is written.
    let mut salt = [0; 16];
    System.fill(&mut salt);
    let password_phc = hash_password(&Secret::new(options.admin_password.to_string()), salt)
        .map_err(|weak| NodeStartError::Refused(weak.detail))?;
    folder.write(identity, Level::NEWEST)?;
    let master = master_key(config, cluster)?;
    let authority = Authority::create(cluster, OffsetDateTime::now_utc())?;
    let disk_key = at_rest.key(&master);
    folder.write_new(identity, Level::NEWEST, disk_key.as_ref())?;
    let credentials = NodeCredentials::issue(&authority, PeerName { cluster, node: FIRST_NODE })?;
    credentials.store(folder.path(), disk_key.is_some().then_some(&master))?;
    let key = credentials.key_pair()?;
    let mut folders = DeviceFolders::load(folder.path())?;
    let devices = folders.of(&config.devices)?;
    let mut command = first_command(config, &master, &authority, &devices)?;
    command.admin = Some(meta::UserRecord {
        id: new_id(),
        login: "admin".to_owned(),
        password_phc,
        admin: true,
        display_name: "Administrator".to_owned(),
        ..meta::UserRecord::default()
    });
    command.default_profile = Some(match options.profile {
        Some(profile) => profile_record(profile, false),
        None => profile_record(Profile::auto(1, devices.len()), true),
    });
    if let Some(node) = command.node.as_mut() {
        node.public_key_sha256 = Bytes::copy_from_slice(&PublicKeyInfo::of(&key)?.sha256());
    }
    for (device, id) in
        devices.iter().zip(begin(config, &folder, identity, &credentials, command, homes).await?)
    {
        folders.set_device(&device.path, id)?;
    }
    folder.record_run(identity)?;
    Ok(Formed {
        cluster,
        recovery_sheet: master.sheet(),
        authority_sha256: hex(&fingerprint(authority.certificate())),
    })
}

/// Loads the master key of an interrupted attempt, or generates and stores a new one.
fn master_key(config: &Config, cluster: ClusterId) -> Result<MasterKey, NodeStartError> {
    let path = &config.node.master_key_file;
    match MasterKey::load(path) {
        Ok(key) if key.cluster() == cluster => Ok(key),
        Ok(_of_another) => Err(MasterKeyError::Exists { path: path.clone() }.into()),
        Err(MasterKeyError::Missing { .. }) => {
            let key = MasterKey::generate(cluster)?;
            key.store(path)?;
            Ok(key)
        }
        Err(error) => Err(error.into()),
    }
}

fn new_id() -> Bytes {
    Bytes::copy_from_slice(&System.new_id())
}

fn first_command(
    config: &Config,
    master: &MasterKey,
    authority: &Authority,
    folders: &[DeviceFolder],
) -> Result<meta::InitCluster, NodeStartError> {
    let cluster = meta::ClusterRecord {
        cluster: Bytes::copy_from_slice(&master.cluster().0),
        ca_certificate: Bytes::copy_from_slice(authority.certificate()),
        ca_key_sealed: master.seal(SealPurpose::AuthorityKey, &authority.key_pkcs8())?.into(),
        ..meta::ClusterRecord::default()
    };
    let node = meta::NodeRecord {
        name: config.node.name.clone(),
        zone: config.node.zone.clone(),
        api_address: advertised(config.api.advertise.as_ref(), config.api.listen),
        api_scheme: config.api_scheme().to_owned(),
        rpc_address: advertised(config.rpc.advertise.as_ref(), config.rpc.listen),
        boot: 1,
        version: skep_cluster::upgrade::version(),
        ..meta::NodeRecord::default()
    };
    let mut devices = Vec::with_capacity(config.devices.len());
    for device in &config.devices {
        devices.push(device_record(FIRST_NODE, weigh(device)?, device));
    }
    Ok(meta::InitCluster {
        cluster: Some(cluster),
        node: Some(node),
        devices,
        device_nonces: folders.iter().map(|folder| Bytes::copy_from_slice(&folder.nonce)).collect(),
        common_workspace: new_id(),
        common_folder: new_id(),
        personal_workspace: new_id(),
        ..meta::InitCluster::default()
    })
}

/// Builds the record that registers a new device.
pub(crate) fn device_record(
    node: NodeId,
    weight: u64,
    device: &skep_cluster::config::DeviceConfig,
) -> meta::DeviceRecord {
    meta::DeviceRecord {
        node: node.0,
        weight,
        label: device.path.display().to_string(),
        ..meta::DeviceRecord::default()
    }
}

fn empty_disk(folder: &std::path::Path) -> Option<Disk> {
    let space = rustix::fs::statvfs(folder).ok()?;
    let file_system = Some(rustix::fs::stat(folder).ok()?.st_dev);
    Some(Disk { capacity_bytes: space.f_bavail.saturating_mul(space.f_frsize), file_system })
}

/// Starts a single-node system group, commits the first command and shuts the group down. Returns
/// the ids of the devices.
async fn begin(
    config: &Config,
    folder: &DataFolder,
    identity: StoredIdentity,
    credentials: &NodeCredentials,
    command: meta::InitCluster,
    homes: HomeLayout,
) -> Result<Vec<DeviceId>, NodeStartError> {
    let leftover = folder.path().join(METADATA_FOLDER);
    if leftover.exists() {
        std::fs::remove_dir_all(&leftover)
            .map_err(skep_devices::durable_file::FileError::at("remove", &leftover))?;
    }
    let options =
        metadata_options(config, identity, true, skep_cluster::encryption::node_key(config)?)?;
    let peers =
        NodePeers::new(Arc::new(NodeTls::new(credentials)?), Arc::new(AddressBook::default()));
    let metadata = Metadata::start(options, Arc::new(peers)).await?;
    let mut begun = metadata.init_cluster(command).await;
    if begun.is_ok() && homes == HomeLayout::Spread {
        begun = metadata.spread_homes().await.and(begun);
    }
    let mut begun = begun.map_err(|error| error.to_string());
    if let Ok(first) = &begun {
        let ids = first.done.numbers.iter().copied().map(DeviceId);
        let disks =
            ids.zip(&config.devices).filter_map(|(id, it)| Some((id, empty_disk(&it.path)?)));
        begun = place_first(&metadata, disks.collect()).await.map_err(|it| it.detail).and(begun);
    }
    metadata.close().await;
    let begun = begun.map_err(|error| {
        NodeStartError::Refused(format!("the cluster could not be created: {error}"))
    })?;
    Ok(begun.done.numbers.into_iter().map(DeviceId).collect())
}
