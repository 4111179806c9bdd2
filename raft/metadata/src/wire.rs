//! The messages generated from `raft/metadata/proto`, by package and version.

use skep_placement::ids::{BootNumber, DeviceId, InstanceId, NodeId};

/// Stored values and records, commands, outcomes and queries.
#[expect(missing_docs, clippy::all, reason = "generated code, documented in the proto files")]
pub mod meta {
    /// Version 1 of the package.
    pub mod v1 {
        include!(concat!(env!("OUT_DIR"), "/skep.meta.v1.rs"));
    }
}

impl From<InstanceId> for meta::v1::InstanceId {
    fn from(id: InstanceId) -> Self {
        Self { node: id.node.0, boot: id.boot.0, counter: id.counter }
    }
}

impl From<&meta::v1::StoredChunk> for meta::v1::ChunkRecord {
    /// Returns the record of a newly stored chunk, which no content references yet.
    fn from(stored: &meta::v1::StoredChunk) -> Self {
        Self {
            instance: stored.instance,
            begun: stored.begun,
            length: stored.length,
            code: stored.code,
            away: stored.away,
            topology: stored.topology,
            devices: stored.devices.clone(),
            missing: stored.missing,
            key_version: stored.key_version,
            contents: 0,
            blake3: stored.blake3.clone(),
            crc64: stored.crc64,
            below_profile: stored.below_profile,
            harmless: stored.harmless,
            nonce: stored.nonce.clone(),
            damage_reports: 0,
            revision: 0,
            recorded_at: 0,
        }
    }
}

impl From<meta::v1::InstanceId> for InstanceId {
    fn from(id: meta::v1::InstanceId) -> Self {
        Self { node: NodeId(id.node), boot: BootNumber(id.boot), counter: id.counter }
    }
}

impl meta::v1::NodeRecord {
    /// Returns true if the node was removed, but counts for the profiles until a successor joins.
    #[must_use]
    pub fn awaits_successor(&self) -> bool {
        self.replaced && self.successor == 0 && !self.forgotten
    }
}

impl meta::v1::ChunkRecord {
    /// Returns the device of each shard.
    #[must_use]
    pub fn device_ids(&self) -> Vec<DeviceId> {
        self.devices.iter().copied().map(DeviceId).collect()
    }

    /// Returns true if the chunk belongs in the repair queue.
    #[must_use]
    pub fn needs_repair(&self) -> bool {
        self.missing != 0 || self.away != 0 || self.below_profile
    }

    /// Returns true if the chunk lacks more shards than it has parity.
    #[must_use]
    pub fn is_unreadable(&self) -> bool {
        self.missing.count_ones() > self.code.unwrap_or_default().parity
    }

    /// Returns the number of bytes that the chunk's next repair step handles. These are the shards
    /// to rebuild, the shards to move if none needs rebuilding, or the plaintext to re-encode.
    #[must_use]
    pub fn repair_bytes(&self) -> u64 {
        match (self.missing, self.away) {
            (0, 0) => u64::from(self.length),
            (0, shards) | (shards, _) => u64::from(shards.count_ones()) * self.shard_bytes(),
        }
    }

    pub(crate) fn shard_bytes(&self) -> u64 {
        u64::from(self.length.div_ceil(self.code.unwrap_or_default().data.max(1)))
    }
}

/// Returns the size that a command, or a part of one, takes in the log.
#[must_use]
pub fn encoded_bytes(message: &impl prost::Message) -> usize {
    message.encoded_len()
}
