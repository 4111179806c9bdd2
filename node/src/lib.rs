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
mod backup;
pub mod cli;
mod converter;
pub mod dev;
pub mod failpoints;
mod first_format;
pub mod form;
mod health;
pub mod node;
pub mod password;
mod readyz;
pub mod storage;
pub mod tasks;
pub mod telemetry;
