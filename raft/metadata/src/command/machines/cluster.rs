//! Cluster initialization. The first command creates the cluster record, the first node and its
//! devices, a pool, two datasources, two workspaces and an administrator.
//!
//! Invariant: initialization succeeds only once. Later attempts are rejected.

use bytes::Bytes;
use skep_placement::ids::{DatasourceId, EntryId, GroupId, NodeId, RecordId};

use super::{datasource, device, placement};
use crate::command::access::workspace;
use crate::command::accounts::user;
use crate::keys::{ClusterKey, NodeKey};
use crate::level::Level;
use crate::state::policy;
use crate::state::rejection::{Stop, id, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    ClusterRecord, Done, InitCluster, NodeRecord, NodeState, Permission, RejectionCode,
    WorkspaceRecord, WorkspaceRoot, WorkspaceScope,
};

/// The name of the datasource for shared files.
const COMMON_DATASOURCE: &str = "pydiods1";
/// The name of the datasource for users' personal files.
const PERSONAL_DATASOURCE: &str = "personal";

/// Initializes the cluster.
pub(crate) fn init(transaction: &mut Transaction<'_>, command: &InitCluster) -> Result<Done, Stop> {
    if transaction.get(&ClusterKey {})?.is_some() {
        return Err(refuse(RejectionCode::AlreadyExists, "the cluster is already initialized"));
    }
    let given = required(command.cluster.as_ref(), "cluster")?;
    id::<skep_placement::ids::ClusterId>(&given.cluster, "cluster id")?;
    let stamp = transaction.stamp();
    let level = command.node.as_ref().map(|node| Level::announced_in(&node.version));
    let default_policy =
        if level >= Some(Level::TWO) { policy::keep_until_deleted().id } else { Bytes::new() };
    let cluster = ClusterRecord {
        default_policy,
        created_at: stamp,
        next_node: 2,
        next_device: 1,
        next_datasource: 1,
        next_raft_id: 1,
        next_pool: 1,
        ..given.clone()
    };
    transaction.put(&ClusterKey {}, &cluster);
    let node = NodeId(1);
    let record = NodeRecord {
        id: node.0,
        state: NodeState::Active.into(),
        joined_at: stamp,
        ..required(command.node.as_ref(), "node")?.clone()
    };
    transaction.put(&NodeKey { node }, &record);
    datasource::create_group(transaction, GroupId::SYSTEM, node)?;
    let devices = add_devices(transaction, command)?;
    let profile = required(command.default_profile.as_ref(), "default profile")?;
    let pool = placement::pool_of(transaction, profile)?;
    for name in [COMMON_DATASOURCE, PERSONAL_DATASOURCE] {
        let new = datasource::DatasourceSettings {
            name,
            pool,
            encrypted: false,
            quota_bytes: 0,
            degraded_writes_device: false,
        };
        datasource::add(transaction, new, node)?;
    }
    add_workspaces(transaction, command)?;
    let mut admin = required(command.admin.as_ref(), "administrator")?.clone();
    admin.admin = true;
    admin.disabled = false;
    // The group rises to the founder's level only after this command.
    if level >= Some(Level::THREE) {
        crate::command::accounts::desktop::begin(transaction, id(&admin.id, "user id")?);
    }
    user::add(transaction, admin)?;
    Ok(Done { number: node.0, numbers: devices, created: true, ..Done::default() })
}

fn add_devices(transaction: &mut Transaction<'_>, command: &InitCluster) -> Result<Vec<u64>, Stop> {
    if command.devices.is_empty() {
        return Err(invalid("the first node needs at least one device"));
    }
    if !command.device_nonces.is_empty() && command.device_nonces.len() != command.devices.len() {
        return Err(invalid("some devices have a nonce and some have none"));
    }
    let mut ids = Vec::new();
    for (place, device) in command.devices.iter().enumerate() {
        let nonce = command.device_nonces.get(place);
        let mut device = device.clone();
        device.node = 1;
        ids.push(device::create(transaction, device, nonce.map(AsRef::as_ref))?);
    }
    Ok(ids)
}

fn add_workspaces(transaction: &mut Transaction<'_>, command: &InitCluster) -> Result<(), Stop> {
    let workspaces = [
        (&command.common_workspace, "common-files", "Common Files", DatasourceId(1), false),
        (&command.personal_workspace, "personal-files", "Personal Files", DatasourceId(2), true),
    ];
    for (workspace, slug, label, datasource, folder_per_user) in workspaces {
        id::<RecordId>(workspace, "workspace id")?;
        // The common files get their own folder, so that workspaces created next to it are not
        // visible to every user.
        let tree_root = Bytes::copy_from_slice(&EntryId::ROOT.0);
        let (entry, above) = if folder_per_user {
            (tree_root, Vec::new())
        } else if command.common_folder.is_empty() {
            (workspace.clone(), vec![tree_root])
        } else {
            (command.common_folder.clone(), vec![tree_root])
        };
        let root = WorkspaceRoot {
            datasource: datasource.0,
            entry,
            folder_per_user,
            above,
            ..WorkspaceRoot::default()
        };
        let record = WorkspaceRecord {
            id: workspace.clone(),
            slug: slug.to_owned(),
            label: label.to_owned(),
            description: String::new(),
            scope: WorkspaceScope::Admin.into(),
            roots: vec![root],
            default_permission: Permission::ReadWrite.into(),
            ..WorkspaceRecord::default()
        };
        workspace::write(transaction, record, None)?;
    }
    Ok(())
}
