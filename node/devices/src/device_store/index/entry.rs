//! The keys and values of the index.
//!
//! - `p`, instance id, shard index → the shard's header and location.
//! - `g`, pool, placement group, instance id, shard index → an empty value, which nothing reads.
//!
//! Numbers in keys are big-endian, so keys sort in the order of their fields.

use skep_placement::ids::{ChunkId, DatasourceId, InstanceId, PgId, PoolId, Revision, Stamp};
use skep_placement::profile::Code;

use crate::device_store::fields::{DeviceFields, put};
use crate::device_store::record::Location;
use crate::device_store::shard::{ShardHeader, ShardKey};

const SHARD: u8 = b'p';
const GROUP: u8 = b'g';
const VERSION: u8 = 2;
const NAME_LENGTH: usize = InstanceId::LENGTH_BYTES + 1;

/// A shard's header and location.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::device_store) struct IndexEntry {
    pub(in crate::device_store) header: ShardHeader,
    pub(in crate::device_store) location: Location,
    /// CRC32C of its checksum table.
    pub(in crate::device_store) table_checksum: u32,
}

fn put_name(bytes: &mut Vec<u8>, key: ShardKey) {
    put(bytes, key.instance.to_bytes());
    put(bytes, [key.shard]);
}

fn decode_name(name: &[u8]) -> Option<ShardKey> {
    let name: &[u8; NAME_LENGTH] = name.try_into().ok()?;
    let mut fields = DeviceFields::new(name);
    Some(ShardKey { instance: InstanceId::from(fields.take()?), shard: fields.u8()? })
}

pub(super) fn shard_key(key: ShardKey) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(1 + NAME_LENGTH);
    put(&mut bytes, [SHARD]);
    put_name(&mut bytes, key);
    bytes
}

/// Returns the half-open key range of an instance's shards.
pub(super) fn instance_range(instance: InstanceId) -> (Vec<u8>, Vec<u8>) {
    let from = shard_key(ShardKey { instance, shard: 0 });
    let mut to = shard_key(ShardKey { instance, shard: u8::MAX });
    put(&mut to, [0]);
    (from, to)
}

pub(super) fn group_key(pg: PgId, key: ShardKey) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(13 + NAME_LENGTH);
    put(&mut bytes, [GROUP]);
    put(&mut bytes, pg.pool.0.to_be_bytes());
    put(&mut bytes, pg.index.to_be_bytes());
    put_name(&mut bytes, key);
    bytes
}

pub(super) fn decode_pair(key: &[u8], value: &[u8]) -> Option<ShardHeader> {
    let name = decode_name(key.get(1..)?)?;
    Some(IndexEntry::decode(name, value)?.header)
}

/// Returns exclusive bounds around all shard keys.
pub(super) fn shard_range() -> (Vec<u8>, Vec<u8>) {
    (vec![SHARD], vec![SHARD + 1])
}

pub(super) fn decode_entry(key: &[u8], value: &[u8]) -> Option<IndexEntry> {
    IndexEntry::decode(decode_name(key.get(1..)?)?, value)
}

impl IndexEntry {
    pub(super) fn encode(&self) -> Vec<u8> {
        let ShardHeader {
            datasource,
            chunk,
            code,
            began,
            pg,
            revision,
            plaintext_length,
            payload_length,
            key_version,
            ..
        } = self.header;
        let mut bytes = Vec::with_capacity(96);
        put(&mut bytes, [VERSION, code.data(), code.parity(), u8::from(key_version.is_some())]);
        put(&mut bytes, key_version.unwrap_or(0).to_le_bytes());
        put(&mut bytes, self.location.segment.to_le_bytes());
        put(&mut bytes, self.location.offset.to_le_bytes());
        put(&mut bytes, self.table_checksum.to_le_bytes());
        put(&mut bytes, datasource.0.to_le_bytes());
        put(&mut bytes, chunk.0.to_bytes());
        put(&mut bytes, began.0.to_le_bytes());
        put(&mut bytes, pg.pool.0.to_le_bytes());
        put(&mut bytes, pg.index.to_le_bytes());
        put(&mut bytes, revision.0.to_le_bytes());
        put(&mut bytes, plaintext_length.to_le_bytes());
        put(&mut bytes, payload_length.to_le_bytes());
        bytes
    }

    pub(super) fn decode(key: ShardKey, value: &[u8]) -> Option<Self> {
        let mut fields = DeviceFields::new(value);
        let [version, data, parity, encrypted] = fields.take()?;
        if version != VERSION {
            return None;
        }
        let key_version = fields.u32()?;
        let location = Location { segment: fields.u64()?, offset: fields.u64()? };
        let table_checksum = fields.u32()?;
        let header = ShardHeader {
            datasource: DatasourceId(fields.u64()?),
            chunk: ChunkId(InstanceId::from(fields.take()?)),
            instance: key.instance,
            shard: key.shard,
            code: Code::new(data, parity).ok()?,
            began: Stamp(fields.u64()?),
            pg: PgId { pool: PoolId(fields.u64()?), index: fields.u32()? },
            revision: Revision(fields.u64()?),
            plaintext_length: fields.u32()?,
            payload_length: fields.u32()?,
            key_version: (encrypted != 0).then_some(key_version),
        };
        fields.is_empty().then_some(Self { header, location, table_checksum })
    }
}
