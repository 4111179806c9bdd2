//! Skep's metadata and the rules for changing it: the file tree, versions, locks, quotas, users,
//! rights and the cluster map.
//!
//! This crate is the deterministic state machine that `skep-raft` replicates. It has no clock, no
//! randomness, no async runtime and no I/O apart from the [`store`] traits, so replicas that apply
//! the same log entries hold the same bytes.
//!
//! Each Raft group has its own state. The system group holds the cluster map, identities,
//! workspaces and jobs. Each datasource has a group that holds its tree and contents.
//!
//! # Writes and reads
//!
//! A log entry carries a batch of proposals. [`apply`] gives each one a *stamp* (a strictly
//! increasing timestamp), recognises retries by their session, and runs the [`command`]. It returns
//! one outcome per proposal and the changes for the caller to commit. A rejected command is an
//! ordinary outcome. An error means that the store has failed or is corrupt, and the node must
//! stop.
//!
//! Reads run against an immutable snapshot of the store, through [`query`] or [`system_view`].
//!
//! # Layers, from the bottom up
//!
//! - [`wire`]: the protobuf records, commands, outcomes and queries.
//! - [`store`]: the traits of an ordered key-value store, and an in-memory implementation.
//! - [`keys`]: the stored keys, one file per kind.
//! - [`state`]: transactions, and the rules that several commands share.
//! - [`level`]: the versions of these rules, which let two releases share a cluster.
//! - [`command`] and [`query`]: the writes and reads.
//! - [`apply`]: applies a log entry, with sessions and the audit log around each command.
//! - [`lock_out`]: tries a command, to see whether it would lock its author out of the security
//!   policies.
//! - [`ceilings`]: the limits that a group has nearly reached.
//! - [`invariants`]: a consistency check of a whole state.

pub mod apply;
pub mod ceilings;
pub mod command;
pub mod invariants;
pub mod keys;
pub mod level;
pub mod lock_out;
pub mod query;
pub mod state;
pub mod store;
pub mod system_view;
pub mod undo;
pub mod wire;
