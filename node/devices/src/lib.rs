//! Keeps shards on one disk. This crate knows nothing of files, users or other nodes.
//!
//! [`device_store`] appends shards to segment files, finds them through an index, and frees their
//! space by compaction. [`durable_file`] writes the node's small files, and [`folder_format`] names
//! the formats of its folders.
//!
//! Invariants:
//! - A shard is acknowledged only after it has been synced to the disk.
//! - A read never returns a block that failed its checksum.
//! - The segments are the truth. The index can always be built again from them.
//! - A small file is replaced atomically, so a crash leaves the old one or the new one.

#![expect(clippy::missing_errors_doc, reason = "only Skep itself calls this crate")]

pub mod device_store;
pub mod durable_file;
pub mod file_system_type;
pub mod folder_format;
