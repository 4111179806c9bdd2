//! The wire format that Skep nodes use to transfer shards.
//!
//! - [`frame`] reads and writes length-prefixed frames: a protobuf header and a raw payload.
//! - [`wire`] contains the generated protobuf messages.
//! - [`shard`] defines the key and the header of a shard.
//! - [`messages`] converts between those types and the messages.
//!
//! This crate opens no connections or files and does not depend on RocksDB, so microbenchmarks can
//! count its instructions in isolation.
//!
//! Invariant: lengths from a peer are checked before anything is allocated, and headers are
//! validated before they become a [`shard::ShardHeader`].

pub mod frame;
pub mod limits;
pub mod messages;
pub mod shard;
pub mod wire;
