//! Inventories: files that describe one node and list every shard on its devices.
//!
//! Together they can be larger than memory, so a restore sorts them by chunk in a scratch database.

use std::fs;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use skep_chunks::chunk_rpc::messages::header_from_wire;
use skep_chunks::chunk_rpc::wire::Shard;
use skep_devices::device_store::ShardHeader;
use skep_devices::durable_file::FileError;
use skep_metadata::state::restored::FoundShard;
use skep_metadata::store::{Changes, Direction, Family, ReadState, StateError};
use skep_metadata::wire::meta::v1::{DeviceRecord, NodeRecord};
use skep_placement::ids::{ChunkId, DeviceId, NodeId};
use skep_raft::store::ReplicaStore;

use super::BackupError;
use super::folder::Backup;
use super::message_file::MessageReader;

/// The extension of a complete inventory.
pub(super) const EXTENSION: &str = "inventory";

/// The first message of an inventory.
#[derive(Clone, Message)]
pub(crate) struct InventoryHead {
    /// The backup that this inventory was made for, identified by its creation time.
    #[prost(uint64, tag = "1")]
    pub(crate) backup: u64,
    /// Microseconds since the Unix epoch.
    #[prost(uint64, tag = "2")]
    pub(crate) made_at: u64,
    #[prost(message, required, tag = "3")]
    pub(crate) node: NodeRecord,
    #[prost(message, repeated, tag = "4")]
    pub(crate) devices: Vec<DeviceRecord>,
}

/// A page of the shard list. Every message after the first has this type.
#[derive(Clone, Message)]
pub(super) struct InventoryPage {
    #[prost(uint64, tag = "1")]
    pub(super) device: u64,
    #[prost(message, repeated, tag = "2")]
    pub(super) shards: Vec<Shard>,
}

/// The contents of all inventories.
pub(super) struct Inventories {
    pub(super) heads: Vec<InventoryHead>,
    /// The highest node id in any instance id.
    pub(super) last_writer: NodeId,
    /// The highest revision in any shard header. A revision is a Raft log index.
    pub(super) last_revision: u64,
    /// Maps (chunk, instance, shard, device) to the shard's header.
    pub(super) shards: Arc<dyn ReplicaStore>,
}

impl Inventories {
    /// Reads the inventories beside a backup into the empty store `shards`.
    pub(super) fn read(
        backup: &Backup,
        shards: Arc<dyn ReplicaStore>,
    ) -> Result<Self, BackupError> {
        let mut all = Self { heads: Vec::new(), last_writer: NodeId(0), last_revision: 0, shards };
        let (folder, mut files) = (backup.inventories(), Vec::new());
        for entry in fs::read_dir(&folder).map_err(FileError::at("list", &folder))? {
            let path = entry.map_err(FileError::at("list", &folder))?.path();
            if path.extension().is_some_and(|extension| extension == EXTENSION) {
                let mut file = MessageReader::open(path, backup.file_key.as_ref())?;
                let head = file.read::<InventoryHead>()?;
                let head = head.filter(|head| head.backup == backup.made_at);
                all.add_node(head.ok_or_else(|| file.damaged())?)?;
                files.push(file);
            }
        }
        all.heads.sort_by_key(|head| head.node.id);
        for mut file in files {
            while let Some(InventoryPage { device, shards }) = file.read::<InventoryPage>()? {
                let mut changes = Changes::new();
                for shard in shards {
                    let value = Bytes::from(shard.encode_to_vec());
                    let header = header_from_wire(Some(shard)).map_err(|_bad| file.damaged())?;
                    all.note_ids(&header)?;
                    let (chunk, instance) = (header.chunk.0.to_bytes(), header.instance.to_bytes());
                    let key = [&chunk[..], &instance, &[header.shard], &device.to_be_bytes()];
                    changes.put(Family::Data, key.concat().into(), value);
                }
                all.shards.commit(changes)?;
            }
        }
        Ok(all)
    }

    fn add_node(&mut self, head: InventoryHead) -> Result<(), BackupError> {
        let NodeRecord { id, name, .. } = &head.node;
        if self.heads.iter().any(|other| other.node.id == *id || other.node.name == *name) {
            return Err(BackupError::TwoInventories(name.clone()));
        }
        self.heads.push(head);
        Ok(())
    }

    /// Tracks the highest node id and revision in the shard headers, so that the restored cluster
    /// never reuses an id. Fails if a shard was written under a higher boot number than the one its
    /// node will continue from.
    fn note_ids(&mut self, header: &ShardHeader) -> Result<(), BackupError> {
        self.last_revision = self.last_revision.max(header.revision.0);
        for id in [header.chunk.0, header.instance] {
            self.last_writer = self.last_writer.max(id.node);
            if self.heads.iter().any(|head| head.node.id == id.node.0 && head.node.boot < id.boot.0)
            {
                return Err(BackupError::ClockBehind(id.node));
            }
        }
        Ok(())
    }
}

/// Returns all copies of all shards of a chunk, from a snapshot of [`Inventories::shards`].
pub(super) fn find(shards: &dyn ReadState, chunk: ChunkId) -> Result<Vec<FoundShard>, StateError> {
    let start = chunk.0.to_bytes();
    let end = skep_metadata::keys::after_prefix(&start);
    let (start, end) = (Bound::Included(&start[..]), Bound::Excluded(&end[..]));
    let mut found = Vec::new();
    for row in shards.scan(Family::Data, start, end, Direction::Forward) {
        let (key, value) = row?;
        let header = header_from_wire(Shard::decode(value).ok());
        let (Ok(header), Some(device)) = (header, key.last_chunk::<8>()) else {
            return Err(StateError::corrupt("a row of the sorted inventories"));
        };
        let ShardHeader { instance, shard, code, began, revision, .. } = header;
        let device = DeviceId(u64::from_be_bytes(*device));
        found.push(FoundShard { device, instance, shard, code, began, revision });
    }
    Ok(found)
}
