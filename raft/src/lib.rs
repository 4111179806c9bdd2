//! Replicates Skep's metadata with Raft.
//!
//! [`skep_metadata`] defines the state and its commands. This crate orders the commands, makes them
//! durable and applies them on every replica. There is one Raft group for the system state and one
//! per datasource. The rest of a node reaches all of them through [`handle::Metadata`], whether or
//! not the node holds a replica. File chunks never pass through this crate.
//!
//! # The path of a command
//!
//! 1. The gateway (the node that received the request) numbers the command within its session, so
//!    that a retry takes effect at most once.
//! 2. It forwards the command to the group's leader, unless it is the leader itself.
//! 3. The leader packs the waiting commands and its clock reading into one log entry.
//! 4. openraft replicates the entry. Each replica appends it to its node's [`log`], which all
//!    groups share so that one fsync serves many of them.
//! 5. Once a quorum has the entry, each replica applies it and commits the changes to its store.
//! 6. The outcome travels back to the gateway. If none arrives before the deadline, the result is
//!    *unknown*: the command may still take effect.
//!
//! A linearizable read gets a read index from the leader, waits until a replica has applied that
//! index, and then queries a snapshot of the replica's state.
//!
//! # Where to look
//!
//! - [`handle`], [`options`] and [`errors`]: the interface for the rest of the node.
//! - [`consensus`]: replicas, requests, snapshots and membership changes.
//! - [`log`] and [`store`]: the Raft log and the RocksDB state on disk.
//! - [`types`], [`mod@format`] and [`wire`]: openraft's types, their encodings, and the RPCs.
//! - [`recovery`]: the decisions for recovering a group that has lost its quorum.
//! - [`workers`]: the registry of the background workers of all crates.

pub mod consensus;
pub mod errors;
pub mod format;
pub mod handle;
pub mod log;
pub mod metrics;
pub mod options;
pub mod recovery;
pub mod store;
pub mod types;
pub mod wire;
pub mod workers;
