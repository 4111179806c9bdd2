//! Makes machines into a cluster: their settings, keys, disks and connections, and their status.
//!
//! [`config`] reads a node's settings, [`identity`] and [`master_key`] say who it is, and [`join`]
//! admits it. [`rpc_server`] accepts connections and [`peers`] opens them, both through [`tls`].
//! [`disks`] opens and watches the devices. [`cluster_actions`] checks an operator's changes,
//! [`upgrade`] raises the level, and [`status`] reports on all of it.
//!
//! Invariants:
//! - Apart from joining, only a holder of one of the cluster's certificates can call a node.
//! - A folder opens only for the node and the cluster that it belongs to.
//! - No node or device is retired while a chunk record or a quorum depends on it.
//! - The status takes bounded time, and reports a node that does not answer as silent.

mod admin_wire;
mod bottlenecks;
mod cluster_actions;
mod config;
mod device_folders;
mod disks;
mod encryption;
mod identity;
mod join;
mod known_nodes;
mod master_key;
mod node_errors;
mod peers;
mod rpc_server;
mod status;
mod tls;
mod upgrade;
mod writable;
