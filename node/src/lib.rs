//! The `skep` binary: one node of a clustered file store, and its command line.
//!
//! Every node runs the same program. It serves clients through `skep_api`, replicates metadata
//! through `skep_raft`, and stores shards on its devices as `skep_placement` decides.
//!
//! - **Start-up.** [`cli`] parses the command and [`config`] reads the settings. [`form`] creates a
//!   cluster and [`join`] adds a node to one. [`node`] starts and stops all components; read it
//!   first.
//! - **Data path.** [`chunk_io`] splits contents into chunks and shards, [`chunk_rpc`] carries
//!   shards between nodes, and [`device_store`] stores them on disk. [`workers`] repair chunks and
//!   collect garbage in the background.
//! - **Between nodes.** [`rpc_server`] accepts connections and [`peers`] opens them, both with the
//!   mutual authentication of [`tls`].
//! - **Operations.** [`admin_rpc`] serves the administrative commands, [`status`] and [`telemetry`]
//!   report on the cluster, and [`dev`] runs a whole cluster on one machine.

pub mod admin_rpc;
pub mod admin_wire;
mod backup;
mod bottlenecks;
pub mod chunk_io;
pub mod chunk_rpc;
pub mod cli;
pub mod clock;
pub mod cluster_actions;
pub mod cluster_map;
pub mod config;
mod converter;
pub mod dev;
pub mod device_folders;
pub mod device_health;
pub mod device_store;
mod disks;
pub mod durable_file;
pub mod encryption;
pub mod failpoints;
mod file_system_type;
mod first_format;
mod folder_format;
pub mod form;
mod health;
pub mod identity;
pub mod join;
pub mod known_nodes;
pub mod master_key;
mod measurements;
pub mod node;
pub mod node_errors;
pub mod password;
pub mod peers;
mod readyz;
pub mod rpc_server;
pub mod status;
pub mod storage;
pub mod tasks;
pub mod telemetry;
pub mod tls;
mod upgrade;
pub mod workers;
mod writable;
