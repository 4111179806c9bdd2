//! Stores contents as erasure-coded chunks on the devices of all nodes, and keeps them whole.
//!
//! [`chunk_io`] writes, reads and repairs chunks, and [`chunk_rpc`] carries their shards between
//! nodes. Both choose devices by the [`cluster_map`] and by [`device_health`]. In the background,
//! the [`workers`] repair, move, scrub and collect shards.
//!
//! Invariants:
//! - A write returns only after each of its chunks has a write quorum of durable shards.
//!   `Code::write_quorum` in `placement` gives that number.
//! - A read never returns a byte that failed a checksum.
//! - Chunk records alone locate shards. The map only decides where new ones go.
//! - A shard that a record may refer to is never deleted.

#![expect(
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    reason = "only Skep itself calls this crate"
)]

pub mod chunk_io;
pub mod chunk_rpc;
pub mod clock;
pub mod cluster_map;
pub mod device_health;
pub mod measurements;
pub mod workers;
