//! Converts between wire messages and shard types, and validates input from peers.

use skep_placement::ids::{
    BootNumber, ChunkId, DatasourceId, InstanceId, NodeId, PgId, PoolId, Revision, Stamp,
};
use skep_placement::profile::Code;

use crate::shard::{ShardHeader, ShardKey};
use crate::wire;

/// The error for a message with a missing or invalid field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the message is malformed: {0}")]
pub struct Malformed(pub &'static str);

impl From<Malformed> for wire::Reply {
    fn from(malformed: Malformed) -> Self {
        wire::Reply {
            status: wire::Status::Invalid.into(),
            detail: malformed.to_string(),
            ..wire::Reply::default()
        }
    }
}

/// Converts a shard key to its wire form.
pub fn name_to_wire(key: ShardKey) -> wire::ShardName {
    wire::ShardName { instance: Some(instance_to_wire(key.instance)), index: u32::from(key.shard) }
}

/// Parses a shard key from its wire form.
///
/// # Errors
/// [`Malformed`] if the name is missing or its index exceeds 255.
pub fn name_from_wire(name: Option<wire::ShardName>) -> Result<ShardKey, Malformed> {
    let name = name.ok_or(Malformed("the shard name is missing"))?;
    Ok(ShardKey { instance: instance_from_wire(name.instance)?, shard: index(name.index)? })
}

/// Converts an instance id to its wire form.
pub fn instance_to_wire(instance: InstanceId) -> wire::InstanceId {
    wire::InstanceId { node: instance.node.0, boot: instance.boot.0, counter: instance.counter }
}

/// Parses an instance id from its wire form.
///
/// # Errors
/// [`Malformed`] if the id is missing.
pub fn instance_from_wire(instance: Option<wire::InstanceId>) -> Result<InstanceId, Malformed> {
    let wire::InstanceId { node, boot, counter } =
        instance.ok_or(Malformed("the instance id is missing"))?;
    Ok(InstanceId { node: NodeId(node), boot: BootNumber(boot), counter })
}

/// Converts a shard header to its wire form.
pub fn header_to_wire(header: &ShardHeader) -> wire::Shard {
    wire::Shard {
        datasource: header.datasource.0,
        chunk: Some(instance_to_wire(header.chunk.0)),
        instance: Some(instance_to_wire(header.instance)),
        index: u32::from(header.shard),
        code_data: u32::from(header.code.data()),
        code_parity: u32::from(header.code.parity()),
        begun: header.began.0,
        pool: header.pg.pool.0,
        pg: header.pg.index,
        revision: header.revision.0,
        plaintext_length: header.plaintext_length,
        payload_length: header.payload_length,
        key_version: header.key_version.unwrap_or(0),
    }
}

/// Parses a shard header from its wire form.
///
/// # Errors
/// [`Malformed`] if the header is missing or invalid.
pub fn header_from_wire(shard: Option<wire::Shard>) -> Result<ShardHeader, Malformed> {
    let shard = shard.ok_or(Malformed("it has no shard header"))?;
    let part = |number: u32| {
        u8::try_from(number).map_err(|_large| Malformed("its erasure code is invalid"))
    };
    let code = Code::new(part(shard.code_data)?, part(shard.code_parity)?)
        .map_err(|_invalid| Malformed("its erasure code is invalid"))?;
    let header = ShardHeader {
        datasource: DatasourceId(shard.datasource),
        chunk: ChunkId(instance_from_wire(shard.chunk)?),
        instance: instance_from_wire(shard.instance)?,
        shard: index(shard.index)?,
        code,
        began: Stamp(shard.begun),
        pg: PgId { pool: PoolId(shard.pool), index: shard.pg },
        revision: Revision(shard.revision),
        plaintext_length: shard.plaintext_length,
        payload_length: shard.payload_length,
        key_version: (shard.key_version != 0).then_some(shard.key_version),
    };
    match header.fault() {
        None => Ok(header),
        Some(_fault) => Err(Malformed("its shard header is inconsistent")),
    }
}

fn index(number: u32) -> Result<u8, Malformed> {
    u8::try_from(number).map_err(|_large| Malformed("its shard index is over 255"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_and_names_round_trip() {
        let instance = InstanceId { node: NodeId(1), boot: BootNumber(2), counter: 3 };
        let header = ShardHeader {
            datasource: DatasourceId(4),
            chunk: ChunkId(InstanceId { counter: 2, ..instance }),
            instance,
            shard: 2,
            code: Code::new(2, 1).unwrap(),
            began: Stamp(6),
            pg: PgId { pool: PoolId(7), index: 8 },
            revision: Revision(9),
            plaintext_length: 200_000,
            payload_length: 100_000,
            key_version: None,
        };
        assert_eq!(header_from_wire(Some(header_to_wire(&header))), Ok(header));
        assert_eq!(name_from_wire(Some(name_to_wire(header.key()))), Ok(header.key()));
        let wrong = wire::Shard { index: 3, ..header_to_wire(&header) };
        assert!(header_from_wire(Some(wrong)).is_err());
        assert!(header_from_wire(None).is_err());
    }
}
