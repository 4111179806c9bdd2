//! Makes machines into a cluster: their settings, keys, disks and connections, and their status.
//!
//! [`config`] reads a node's settings, [`identity`] and [`master_key`] say who it is, and [`join`]
//! admits it. [`rpc_server`] accepts connections and [`peers`] opens them, both through [`tls`].
//! [`disks`] opens and watches the devices. [`cluster_actions`] checks an operator's changes,
//! [`upgrade`] raises the level, and [`status`] reports on all of it.
//!
//! Invariants:
//! - Apart from joining, only a holder of one of the cluster's certificates can call a node
//!   ([`rpc_server`]).
//! - A folder opens only for the node and the cluster that it belongs to.
//! - No node or device is retired while a chunk record or a quorum depends on it.
//! - The status takes bounded time, and reports a node that does not answer as silent.

#![expect(
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    reason = "only Skep itself calls this crate"
)]

pub mod admin_wire;
pub mod bottlenecks;
pub mod certificate;
pub mod cluster_actions;
pub mod config;
pub mod device_folders;
pub mod disks;
pub mod encryption;
pub mod identity;
pub mod join;
pub mod known_nodes;
pub mod master_key;
pub mod node_errors;
pub mod peers;
pub mod rpc_server;
pub mod status;
pub mod tls;
pub mod upgrade;
pub mod writable;
